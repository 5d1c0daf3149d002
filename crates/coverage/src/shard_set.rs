//! A set of shards.
use std::{fmt, sync::Arc};

use model::{N_SHARDS, Shard};

/// The number of words of a bitmap.
const WORDS: usize = N_SHARDS / 64;

type Bitmap = [u64; WORDS];

/// A set of shards. Cloning is cheap.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ShardSet(Content);

/// Each set has one representation, so that equal sets compare equal.
#[derive(Clone, Default, PartialEq, Eq)]
enum Content {
    #[default]
    Empty,
    All,
    /// Neither empty nor all.
    Some(Arc<Bitmap>),
}

impl ShardSet {
    /// The set without shards.
    pub const EMPTY: Self = Self(Content::Empty);
    /// The set of all shards.
    pub const ALL: Self = Self(Content::All);

    /// Returns true if the set has no shard.
    pub fn is_empty(&self) -> bool {
        matches!(self.0, Content::Empty)
    }

    /// Returns true if the set has all shards.
    pub fn is_all(&self) -> bool {
        matches!(self.0, Content::All)
    }

    /// Returns the number of shards.
    pub fn len(&self) -> usize {
        match &self.0 {
            Content::Empty => 0,
            Content::All => N_SHARDS,
            Content::Some(bits) => bits.iter().map(|word| word.count_ones() as usize).sum(),
        }
    }

    /// Returns true if the set contains `shard`.
    pub fn contains(&self, shard: Shard) -> bool {
        match &self.0 {
            Content::Empty => false,
            Content::All => true,
            Content::Some(bits) => bits[shard.index() / 64] & bit(shard) != 0,
        }
    }

    /// Returns the shards in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = Shard> {
        (0..WORDS).flat_map(|index| {
            let mut word = self.word(index);
            std::iter::from_fn(move || {
                let lowest = (word != 0).then(|| word.trailing_zeros())?;
                word &= word - 1;
                Some(Shard((index * 64) as u16 + lowest as u16))
            })
        })
    }

    /// Returns the shards that are in either set.
    #[must_use]
    pub fn union(&self, other: &Self) -> Self {
        match (&self.0, &other.0) {
            (Content::Empty, _) | (_, Content::All) => other.clone(),
            (_, Content::Empty) | (Content::All, _) => self.clone(),
            (Content::Some(a), Content::Some(b)) if Arc::ptr_eq(a, b) => self.clone(),
            (Content::Some(a), Content::Some(b)) => Self::combine(a, b, |a, b| a | b),
        }
    }

    /// Returns the shards that are in both sets.
    #[must_use]
    pub fn intersection(&self, other: &Self) -> Self {
        match (&self.0, &other.0) {
            (Content::Empty, _) | (_, Content::All) => self.clone(),
            (_, Content::Empty) | (Content::All, _) => other.clone(),
            (Content::Some(a), Content::Some(b)) if Arc::ptr_eq(a, b) => self.clone(),
            (Content::Some(a), Content::Some(b)) => Self::combine(a, b, |a, b| a & b),
        }
    }

    /// Returns the shards that are in this set and not in `other`.
    #[must_use]
    pub fn difference(&self, other: &Self) -> Self {
        match (&self.0, &other.0) {
            (Content::Empty, _) | (_, Content::All) => Self::EMPTY,
            (_, Content::Empty) => self.clone(),
            (Content::Some(a), Content::Some(b)) if Arc::ptr_eq(a, b) => Self::EMPTY,
            (Content::All, Content::Some(b)) => Self::combine(b, b, |b, _| !b),
            (Content::Some(a), Content::Some(b)) => Self::combine(a, b, |a, b| a & !b),
        }
    }

    /// Returns true if all shards of this set are in `other`.
    pub fn is_subset(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Content::Empty, _) | (_, Content::All) => true,
            (_, Content::Empty) | (Content::All, _) => false,
            (Content::Some(a), Content::Some(b)) => {
                Arc::ptr_eq(a, b) || a.iter().zip(&**b).all(|(a, b)| a & !b == 0)
            }
        }
    }

    pub(crate) fn from_bitmap(bits: Bitmap) -> Self {
        if bits.iter().all(|word| *word == 0) {
            Self::EMPTY
        } else if bits.iter().all(|word| *word == u64::MAX) {
            Self::ALL
        } else {
            Self(Content::Some(Arc::new(bits)))
        }
    }

    /// A result that equals an operand shares its memory, and so do the versions of a coverage.
    fn combine(a: &Arc<Bitmap>, b: &Arc<Bitmap>, op: impl Fn(u64, u64) -> u64) -> Self {
        let bits: Bitmap = std::array::from_fn(|index| op(a[index], b[index]));
        match [a, b].into_iter().find(|operand| ***operand == bits) {
            Some(equal) => Self(Content::Some(Arc::clone(equal))),
            None => Self::from_bitmap(bits),
        }
    }

    /// Returns 64 shards as bits, the lowest first.
    pub(crate) fn word(&self, index: usize) -> u64 {
        match &self.0 {
            Content::Empty => 0,
            Content::All => u64::MAX,
            Content::Some(bits) => bits[index],
        }
    }
}

fn bit(shard: Shard) -> u64 {
    1 << (shard.index() % 64)
}

impl FromIterator<Shard> for ShardSet {
    fn from_iter<I: IntoIterator<Item = Shard>>(shards: I) -> Self {
        let mut bits = [0; WORDS];
        for shard in shards {
            bits[shard.index() / 64] |= bit(shard);
        }
        Self::from_bitmap(bits)
    }
}

impl From<Shard> for ShardSet {
    fn from(shard: Shard) -> Self {
        Self::from_iter([shard])
    }
}

impl fmt::Debug for ShardSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.len() {
            N_SHARDS => write!(f, "all shards"),
            0..=8 => f.debug_set().entries(self.iter().map(|s| s.0)).finish(),
            n => write!(f, "{n} shards"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    /// A set with all shards of some words, and a few others.
    fn shards() -> impl Strategy<Value = BTreeSet<u16>> {
        let few = proptest::collection::btree_set(0..200_u16, 0..20);
        let all = Just((0..=u16::MAX).collect::<BTreeSet<u16>>());
        let most = few.clone().prop_map(|few| {
            let is_kept = |shard: &u16| !few.contains(shard);
            (0..=u16::MAX).filter(is_kept).collect()
        });
        prop_oneof![few, all, most]
    }

    fn set(shards: &BTreeSet<u16>) -> ShardSet {
        shards.iter().copied().map(Shard).collect()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn operations_equal_those_of_a_set_of_numbers(a in shards(), b in shards()) {
            prop_assert_eq!(set(&a).union(&set(&b)), set(&(&a | &b)));
            prop_assert_eq!(set(&a).intersection(&set(&b)), set(&(&a & &b)));
            prop_assert_eq!(set(&a).difference(&set(&b)), set(&(&a - &b)));
            prop_assert_eq!(set(&a).is_subset(&set(&b)), a.is_subset(&b));
            prop_assert_eq!(set(&a).len(), a.len());
            prop_assert!(set(&a).iter().map(|shard| shard.0).eq(a.iter().copied()));
            prop_assert_eq!(set(&a).contains(Shard(7)), a.contains(&7));
        }
    }
}
