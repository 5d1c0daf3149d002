//! The ordinals that a read needs.
use roaring::RoaringBitmap;

/// A set of ordinals with one bit for each. A read tests every column of a block, for which a compressed bitmap is too slow.
pub(crate) struct OrdinalSet(Vec<u64>);

impl OrdinalSet {
    pub(crate) fn contains(&self, ordinal: u32) -> bool {
        let word = self.0.get(ordinal as usize / 64);
        word.is_some_and(|word| word >> (ordinal % 64) & 1 == 1)
    }
}

/// Iterates over those `ordinals` that are `wanted`. These are mostly close to each other, so that few need a look-up.
pub(crate) fn wanted_among(ordinals: &[u32], wanted: &RoaringBitmap) -> impl Iterator<Item = u32> {
    let near = wanted.min().unwrap_or(0)..=wanted.max().unwrap_or(0);
    let is_wanted = move |ordinal: &u32| near.contains(ordinal) && wanted.contains(*ordinal);
    ordinals.iter().copied().filter(is_wanted)
}

impl From<&RoaringBitmap> for OrdinalSet {
    fn from(ordinals: &RoaringBitmap) -> Self {
        let mut words = vec![0; ordinals.max().map_or(0, |max| max as usize / 64 + 1)];
        ordinals
            .iter()
            .for_each(|ordinal| words[ordinal as usize / 64] |= 1 << (ordinal % 64));
        Self(words)
    }
}
