//! A compact list of label sets: each pair of name and value is stored once, and a label set is a list of pair numbers.
use std::{cmp::Ordering, collections::HashMap, hash::BuildHasher as _, ops::Range};

use foldhash::fast::FixedState;
use hashbrown::HashTable;
use model::{InstanceHash, Labels, METRIC_NAME, PairList, shrink_to_len};

/// A growing list of label sets.
#[derive(Clone, Debug, Default)]
pub(crate) struct LabelSets {
    texts: PairList,
    /// The pair numbers, by the hash of their text.
    numbers: HashTable<u32>,
    /// The pair numbers of all sets, one set after the other.
    pairs: Vec<u32>,
    /// Where the pairs of each set end in `pairs`.
    sets: Vec<u32>,
    /// For each pair, 1 if its name is `job`, 2 if it is `instance`, and otherwise 0.
    roles: Vec<u8>,
    /// The instance of all label sets, unless two differ in `job` or `instance`, which those of most targets do not.
    only_instance: Option<InstanceHash>,
}

/// What [`LabelSets::reduced`] remembers of the previous label set, and its scratch space.
#[derive(Debug, Default)]
pub(crate) struct Reducer {
    buffer: String,
    kept: Vec<u32>,
    /// The pairs that were kept last, and their label set.
    last: (Vec<u32>, Option<Labels>),
    /// The last pair at each position of a set, and whether it is kept.
    decided: Vec<(u32, bool)>,
}

impl Reducer {
    /// Prepares for other label sets, whose pairs have other numbers.
    pub(super) fn reset(&mut self) {
        self.last.1 = None;
        self.decided.clear();
    }
}

impl LabelSets {
    /// Returns the number of label sets.
    pub(crate) fn len(&self) -> usize {
        self.sets.len()
    }

    /// Appends a label set.
    pub(crate) fn push(&mut self, labels: &Labels) {
        for (name, value) in labels.iter() {
            let number = self.number(name, value);
            self.pairs.push(number);
        }
        self.end_set();
    }

    /// Appends label sets whose names and values are indexes into `texts`, ascending by name within a set.
    pub(crate) fn append<'a>(
        &mut self,
        texts: &[&str],
        sets: impl Iterator<Item = &'a [(u32, u32)]>,
    ) {
        // Hashes the text of each pair only once.
        let mut pair_numbers: HashMap<(u32, u32), u32, FixedState> = HashMap::default();
        for set in sets {
            for (name, value) in set {
                let text = |number: u32| texts[number as usize];
                let number = *pair_numbers
                    .entry((*name, *value))
                    .or_insert_with(|| self.number(text(*name), text(*value)));
                self.pairs.push(number);
            }
            self.end_set();
        }
    }

    /// Makes a label set of the pairs after the last one.
    fn end_set(&mut self) {
        self.sets.push(self.pairs.len() as u32);
        if self.len() == 1 {
            self.only_instance = Some(self.hash_of(self.instance(0)));
        } else if self.only_instance.is_some() && self.instance(self.len() - 1) != self.instance(0)
        {
            self.only_instance = None;
        }
    }

    fn hash_of(&self, instance: [Option<u32>; 2]) -> InstanceHash {
        InstanceHash::new(instance.map(|pair| pair.map_or("", |pair| self.pair(pair).1)))
    }

    /// Returns the pairs `job` and `instance` of the label set at `index`.
    fn instance(&self, index: usize) -> [Option<u32>; 2] {
        let mut by_role = [None; 3];
        for pair in self.numbers_of(index) {
            by_role[usize::from(self.roles[*pair as usize])] = Some(*pair);
        }
        let [_, pairs @ ..] = by_role;
        pairs
    }

    /// Returns the label set at `index`. `buffer` is scratch space.
    pub(crate) fn get(&self, index: usize, buffer: &mut String) -> Option<Labels> {
        (index < self.len()).then(|| self.texts.labels(self.numbers_of(index), buffer))
    }

    /// Returns the metric name and the labels `names` of the set at `index`, or all its labels without `names`. A set with another label that
    /// begins with `__` stays whole.
    ///
    /// Neighbors are compared by the numbers of their pairs, and share an equal result.
    pub(crate) fn reduced(
        &self,
        index: usize,
        names: Option<&[&str]>,
        reducer: &mut Reducer,
    ) -> Option<Labels> {
        let Reducer {
            buffer,
            kept,
            last,
            decided,
        } = reducer;
        let Some(names) = names.filter(|_| index < self.len()) else {
            return self.get(index, buffer);
        };
        let numbers = self.numbers_of(index);
        decided.resize(decided.len().max(numbers.len()), (u32::MAX, false));
        kept.clear();
        for (number, (known, is_kept)) in numbers.iter().zip(decided) {
            if known != number {
                (*known, *is_kept) = match self.pair(*number).0 {
                    METRIC_NAME => (*number, true),
                    name if name.starts_with("__") => return self.get(index, buffer),
                    name => (*number, names.contains(&name)),
                };
            }
            kept.extend(is_kept.then_some(*number));
        }
        if *kept != last.0 {
            std::mem::swap(&mut last.0, kept);
            last.1 = None;
        }
        let labels = (last.1).get_or_insert_with(|| self.texts.labels(&last.0, buffer));
        Some(labels.clone())
    }

    /// Returns the label sets from `index` on.
    pub(crate) fn from(&self, index: usize) -> impl Iterator<Item = Labels> {
        let mut buffer = String::new();
        self.pairs(index)
            .map(move |numbers| self.texts.labels(numbers, &mut buffer))
    }

    /// Appends the instances of the label sets at `indexes` to `instances`, some of them more than once.
    pub(crate) fn instances(
        &self,
        indexes: impl Iterator<Item = u32>,
        instances: &mut Vec<InstanceHash>,
    ) {
        let mut last = None;
        let mut indexes = indexes
            .map(|index| index as usize)
            .filter(|index| *index < self.len());
        if let Some(only) = self.only_instance {
            return instances.extend(indexes.next().map(|_| only));
        }
        for index in indexes {
            let pairs = self.instance(index);
            // Most series have the instance of the one before, which shows without reading texts.
            if last.replace(pairs) != Some(pairs) {
                instances.push(self.hash_of(pairs));
            }
        }
    }

    /// Returns a number that depends on the memory of most fields.
    pub(crate) fn prefetch(&self) -> usize {
        self.len() ^ self.texts.n_pairs() as usize ^ usize::from(self.only_instance.is_some())
    }

    /// Compares the label set at `index` with `labels`: by metric name, then by labels.
    pub(crate) fn cmp(&self, index: usize, labels: &Labels) -> Ordering {
        series_order(self.pairs_at(index), labels.iter())
    }

    /// Compares the label sets at `a` and `b`.
    pub(crate) fn cmp_at(&self, a: usize, b: usize) -> Ordering {
        series_order(self.pairs_at(a), self.pairs_at(b))
    }

    /// Returns all indexes in the order of [`LabelSets::cmp_at`].
    ///
    /// Sorts the texts of the pairs first, so that label sets are compared by numbers.
    pub(crate) fn sorted(&self) -> Vec<u32> {
        let mut by_text: Vec<u32> = (0..self.texts.n_pairs()).collect();
        by_text.sort_unstable_by(|a, b| self.pair(*a).cmp(&self.pair(*b)));
        let (mut ranks, mut is_metric) = (vec![0; by_text.len()], vec![false; by_text.len()]);
        for (rank, number) in by_text.iter().enumerate() {
            // 0 is the rank of a missing metric name.
            ranks[*number as usize] = rank as u32 + 1;
            is_metric[*number as usize] = self.pair(*number).0 == METRIC_NAME;
        }
        let ranked: Vec<u32> = self.pairs.iter().map(|n| ranks[*n as usize]).collect();
        let metric = |index: u32| {
            let numbers = self.numbers_of(index as usize);
            let metric = numbers.iter().find(|n| is_metric[**n as usize]);
            metric.map_or(0, |number| ranks[*number as usize])
        };
        let indexes = 0..self.len() as u32;
        let mut indexes: Vec<(u32, u32)> = indexes.map(|index| (metric(index), index)).collect();
        let set = |index: u32| &ranked[self.bounds(index as usize)];
        indexes.sort_unstable_by(|a, b| a.0.cmp(&b.0).then_with(|| set(a.1).cmp(set(b.1))));
        indexes.into_iter().map(|(_, index)| index).collect()
    }

    /// Like [`Self::sorted`], given the order `old` of the first label sets. Compares only the others.
    pub(crate) fn sorted_after(&self, mut old: &[u32]) -> Vec<u32> {
        let compare = |a: &u32, b: &u32| self.cmp_at(*a as usize, *b as usize);
        let mut new = Vec::from_iter(old.len() as u32..self.len() as u32);
        new.sort_by(compare);
        let mut all = Vec::with_capacity(self.len());
        for index in new {
            let before;
            (before, old) =
                old.split_at(old.partition_point(|other| compare(other, &index).is_le()));
            all.extend_from_slice(before);
            all.push(index);
        }
        all.extend_from_slice(old);
        all
    }

    /// Frees unused capacity.
    pub(crate) fn shrink(&mut self) {
        self.texts.shrink();
        shrink_to_len(&mut self.pairs);
        shrink_to_len(&mut self.sets);
        shrink_to_len(&mut self.roles);
    }

    /// Returns the pair numbers of each label set from `index` on.
    pub(crate) fn pairs(&self, index: usize) -> impl Iterator<Item = &[u32]> {
        (index..self.len()).map(|index| self.numbers_of(index))
    }

    /// Returns the pairs of the label set at `index`, sorted by name.
    fn pairs_at(&self, index: usize) -> impl Iterator<Item = (&str, &str)> + Clone {
        let numbers = self.numbers_of(index);
        numbers.iter().map(|number| self.pair(*number))
    }

    fn numbers_of(&self, index: usize) -> &[u32] {
        &self.pairs[self.bounds(index)]
    }

    /// Returns the range of the label set at `index` in `pairs`.
    fn bounds(&self, index: usize) -> Range<usize> {
        let first = match index {
            0 => 0,
            _ => self.sets[index - 1] as usize,
        };
        first..self.sets[index] as usize
    }

    /// Returns the name and value of the pair `number`.
    pub(crate) fn pair(&self, number: u32) -> (&str, &str) {
        self.texts.get(number)
    }

    /// Returns the number of a pair, which is added if it is new.
    fn number(&mut self, name: &str, value: &str) -> u32 {
        let hash = |pair: (&str, &str)| FixedState::default().hash_one(pair);
        let found = self
            .numbers
            .find(hash((name, value)), |n| self.pair(*n) == (name, value));
        if let Some(number) = found {
            return *number;
        }
        let number = self.texts.push(name, value);
        let role = InstanceHash::LABELS.iter().position(|other| *other == name);
        self.roles.push(role.map_or(0, |index| index as u8 + 1));
        let mut numbers = std::mem::take(&mut self.numbers);
        numbers.insert_unique(hash((name, value)), number, |n| hash(self.pair(*n)));
        self.numbers = numbers;
        number
    }
}

/// Compares two label sets by metric name, then by labels.
fn series_order<'a>(
    a: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    b: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Ordering {
    metric_name(a.clone())
        .cmp(metric_name(b.clone()))
        .then_with(|| a.cmp(b))
}

fn metric_name<'a>(mut pairs: impl Iterator<Item = (&'a str, &'a str)>) -> &'a str {
    pairs
        .find(|(name, _)| *name == METRIC_NAME)
        .map_or("", |(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn label_sets_read_back_and_sort_by_metric_name_first(
            sets in prop::collection::vec(prop::collection::vec(("[a-c]|__name__", "[a-cé]{0,3}"), 0..4), 0..12),
        ) {
            let sets: Vec<_> = sets.into_iter().map(Labels::from_pairs).collect();
            let mut label_sets = LabelSets::default();
            sets.iter().for_each(|set| label_sets.push(set));
            label_sets.shrink();
            prop_assert_eq!(&label_sets.from(0).collect::<Vec<_>>(), &sets);
            prop_assert_eq!(label_sets.get(sets.len(), &mut String::new()), None);
            let indexes: Vec<u32> = (0..sets.len() as u32).collect();
            let mut expected = indexes.clone();
            expected.sort_by(|a, b| label_sets.cmp_at(*a as usize, *b as usize));
            let sorted = label_sets.sorted();
            let same = |(a, b): (&u32, &u32)| label_sets.cmp_at(*a as usize, *b as usize).is_eq();
            prop_assert!(sorted.iter().zip(&expected).all(same));
            let mut each = sorted;
            each.sort_unstable();
            prop_assert_eq!(each, indexes);
            for (i, a) in sets.iter().enumerate() {
                for (j, b) in sets.iter().enumerate() {
                    let expected = a.metric_name().cmp(b.metric_name()).then_with(|| a.cmp(b));
                    prop_assert_eq!(label_sets.cmp(i, b), expected);
                    prop_assert_eq!(label_sets.cmp_at(i, j), expected);
                }
            }
        }
    }
}
