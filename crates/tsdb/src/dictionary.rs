//! A group's dictionary: an append-only list of label sets. Rows refer to a label set by its ordinal.
mod label_sets;

use std::collections::BTreeMap;

use foldhash::{HashMap, HashMapExt as _};
use model::{GroupKey, InstanceHash, Labels, shrink_to_len};
use roaring::RoaringBitmap;
use store::Batch;

use crate::{
    codec::{DecodeError, Reader, open, put_bytes, put_uvarint, seal},
    keys::{FamilyKind, Key},
    row::{DictionaryId, Ordinal},
};

use self::label_sets::LabelSets;
pub(crate) use self::label_sets::Reducer;

const VERSION: u8 = 1;
/// The largest number of label sets that are stored under one key.
const MAX_CHUNK: usize = 1 << 15;
/// The error of a chunk whose predecessor is missing.
pub(crate) const OUT_OF_ORDER: DecodeError = DecodeError {
    offset: 0,
    what: "dictionary chunk is out of order",
};

/// The label sets of a group, in the order in which they first appeared.
#[derive(Clone, Debug)]
pub(crate) struct Dictionary {
    pub(crate) id: DictionaryId,
    label_sets: LabelSets,
    /// The ordinals sorted by metric name, then by labels. Used for look-ups and for the order of columns in blocks.
    order: Vec<u32>,
    /// The IDs of the series in the active index, by ordinal.
    pub(crate) series_ids: Vec<u32>,
    /// The ordinals of the series whose samples are all compacted.
    pub(crate) dormant: RoaringBitmap,
    /// True if some of the label sets are lost.
    pub(crate) damaged: bool,
    /// The newest period of two hours that has segments of this dictionary.
    pub(crate) last_period: Option<i64>,
    /// How many label sets the family of each day contains.
    stored: BTreeMap<i64, usize>,
}

/// The label sets that [`Dictionary::store`] put into a batch. Must be passed to [`Dictionary::confirm_stored`] when
/// the batch is written.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub(crate) struct PendingLabels {
    day: i64,
    n_sets: usize,
}

impl Dictionary {
    pub(crate) fn new(id: DictionaryId) -> Self {
        Self {
            id,
            label_sets: LabelSets::default(),
            order: Vec::new(),
            series_ids: Vec::new(),
            dormant: RoaringBitmap::new(),
            damaged: false,
            last_period: None,
            stored: BTreeMap::new(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.label_sets.len()
    }

    /// Returns the label set of `ordinal`.
    pub(crate) fn labels(&self, ordinal: Ordinal) -> Option<Labels> {
        self.label_sets.get(ordinal.0 as usize, &mut String::new())
    }

    /// Returns those of `ordinals` that exist, with their label sets. These are [reduced](LabelSets::reduced) if there are `names`.
    pub(crate) fn labels_of(
        &self,
        ordinals: &RoaringBitmap,
        names: Option<&[&str]>,
    ) -> Vec<(u32, Labels)> {
        let mut found = Vec::with_capacity(ordinals.len() as usize);
        found.extend(self.labels_with(ordinals, names, &mut Reducer::default()));
        found
    }

    /// Like [`Self::labels_of`], with the memory of `reducer`.
    pub(crate) fn labels_with(
        &self,
        ordinals: &RoaringBitmap,
        names: Option<&[&str]>,
        reducer: &mut Reducer,
    ) -> impl Iterator<Item = (u32, Labels)> {
        reducer.reset();
        ordinals.iter().filter_map(move |ordinal| {
            Some((
                ordinal,
                self.label_sets.reduced(ordinal as usize, names, reducer)?,
            ))
        })
    }

    /// Iterates over the values that `ordinals` have for the label `name`, some of them more than once.
    pub(crate) fn values(
        &self,
        name: &str,
        ordinals: impl Iterator<Item = Ordinal>,
    ) -> impl Iterator<Item = &str> {
        // Most series have the value of the one before, which shows without reading texts.
        let mut last = None;
        ordinals.filter_map(move |ordinal| {
            let pairs = self.pairs(ordinal.0 as usize).next()?;
            if last.is_some_and(|last| pairs.contains(&last)) {
                return None;
            }
            let found = *pairs.iter().find(|pair| self.pair(**pair).0 == name)?;
            last = Some(found);
            Some(self.pair(found).1)
        })
    }

    /// Returns all label sets by ordinal.
    pub(crate) fn all_labels(&self) -> impl Iterator<Item = Labels> {
        self.label_sets.from(0)
    }

    /// Returns the label pairs of each label set from ordinal `from` on, as numbers for [`Dictionary::pair`].
    pub(crate) fn pairs(&self, from: usize) -> impl Iterator<Item = &[u32]> {
        self.label_sets.pairs(from)
    }

    /// Returns the name and value of the label pair `number`.
    pub(crate) fn pair(&self, number: u32) -> (&str, &str) {
        self.label_sets.pair(number)
    }

    /// Appends the instances of `ordinals` to `instances`, some of them more than once.
    pub(crate) fn instances(
        &self,
        ordinals: impl Iterator<Item = u32>,
        instances: &mut Vec<InstanceHash>,
    ) {
        self.label_sets.instances(ordinals, instances);
    }

    /// Returns a number that depends on the memory that [`Self::instances`] mostly reads.
    pub(crate) fn prefetch(&self) -> usize {
        self.id.0 as usize ^ self.label_sets.prefetch()
    }

    /// The same for the numbers of the pairs of `ordinal`.
    pub(crate) fn prefetch_pairs(&self, ordinal: u32) -> usize {
        let pairs = self.pairs(ordinal as usize).next().unwrap_or_default();
        self.prefetch() ^ pairs.last().map_or(0, |number| *number as usize)
    }

    /// The same for their texts. Those of the target's labels are next to each other.
    pub(crate) fn prefetch_texts(&self, ordinal: u32) -> usize {
        let pairs = self.pairs(ordinal as usize).next().unwrap_or_default();
        let some = pairs.iter().step_by(3);
        some.map(|number| self.pair(*number).1.len()).sum()
    }

    /// Returns the ordinals sorted by their label sets.
    pub(crate) fn order(&self) -> &[u32] {
        &self.order
    }

    /// Returns the ordinal of `labels`.
    pub(crate) fn find(&self, labels: &Labels) -> Option<Ordinal> {
        let at = |i: &u32| self.label_sets.cmp(*i as usize, labels);
        let found = self.order.binary_search_by(at).ok()?;
        Some(Ordinal(self.order[found]))
    }

    /// Returns the ordinal of each of `all`. This is fast if they mostly have the order of the dictionary, as the lines of a page do.
    pub(crate) fn find_all(&self, all: &[Labels]) -> impl Iterator<Item = Option<Ordinal>> {
        let mut next = 0;
        all.iter().map(move |labels| {
            let is_next = next < self.len() && self.label_sets.cmp(next, labels).is_eq();
            let found = if is_next {
                Ordinal(next as u32)
            } else {
                self.find(labels)?
            };
            next = found.0 as usize + 1;
            Some(found)
        })
    }

    /// Appends the label sets of `new` that the dictionary does not contain. Returns the ordinals of all of `new`.
    pub(crate) fn extend(&mut self, new: &[Labels]) -> Vec<Ordinal> {
        let (found, mut added) = (Vec::from_iter(self.find_all(new)), HashMap::default());
        let ordinal = |(found, labels): (Option<Ordinal>, _)| {
            found.unwrap_or_else(|| *added.entry(labels).or_insert_with(|| self.push(labels)))
        };
        let ordinals = found.into_iter().zip(new).map(ordinal).collect();
        self.sort();
        ordinals
    }

    /// Appends a label set that the dictionary does not contain. The caller must call [`Dictionary::sort`] before the
    /// next look-up.
    pub(crate) fn push(&mut self, labels: &Labels) -> Ordinal {
        self.label_sets.push(labels);
        Ordinal(self.label_sets.len() as u32 - 1)
    }

    /// Restores the order after label sets were pushed or loaded.
    pub(crate) fn sort(&mut self) {
        let (n_sorted, len) = (self.order.len(), self.label_sets.len());
        if n_sorted == len {
            return;
        }
        let is_mostly_new = n_sorted < len / 2;
        self.order = if is_mostly_new {
            self.label_sets.sorted()
        } else {
            self.label_sets.sorted_after(&self.order)
        };
        // Most dictionaries never grow again. The spare capacity of a large one is not resident.
        if is_mostly_new || len < MAX_CHUNK {
            self.label_sets.shrink();
            shrink_to_len(&mut self.order);
        }
    }

    /// Puts the label sets that the family of `day` lacks into `batch`.
    pub(crate) fn store(&self, group: GroupKey, day: i64, batch: &mut Batch) -> PendingLabels {
        let n_stored = self.stored.get(&day).copied().unwrap_or(0);
        for first in (n_stored..self.len()).step_by(MAX_CHUNK) {
            let key = Key::of(group).dictionary(self.id).u32(first as u32);
            let new: Vec<Labels> = self.label_sets.from(first).take(MAX_CHUNK).collect();
            let chunk = encode(&new);
            batch.put(&FamilyKind::Series.family(day), key.bytes(), chunk);
        }
        PendingLabels {
            day,
            n_sets: self.len(),
        }
    }

    /// Records that the label sets are written.
    pub(crate) fn confirm_stored(&mut self, pending: PendingLabels) {
        self.stored.insert(pending.day, pending.n_sets);
    }

    /// Records that the family of `day` was dropped, so that a later sample of that day writes all label sets again.
    pub(crate) fn forget_day(&mut self, day: i64) {
        self.stored.remove(&day);
    }

    /// Returns true if the family of `day` contains all label sets.
    pub(crate) fn is_stored(&self, day: i64) -> bool {
        self.stored.get(&day) == Some(&self.len())
    }

    /// Loads an entry of the family of `day`: the chunk that begins at ordinal `first`.
    ///
    /// The chunks of a day must come in order. They may overlap with the label sets of another day.
    pub(crate) fn load(&mut self, day: i64, first: u32, value: &[u8]) -> Result<(), DecodeError> {
        let stored = self.stored.entry(day).or_default();
        let chunk = Chunk::decode(value)?;
        let (first, end) = (first as usize, first as usize + chunk.len());
        if first > *stored {
            return Err(OUT_OF_ORDER);
        }
        *stored = end.max(*stored);
        if end > self.label_sets.len() {
            let n_loaded = self.label_sets.len() - first;
            self.label_sets.append(&chunk.texts, chunk.sets(n_loaded));
        }
        Ok(())
    }
}

/// Encodes label sets: each text once, then each set as numbers of texts.
pub(crate) fn encode(labels: &[Labels]) -> Vec<u8> {
    let (mut texts, mut numbers) = (Vec::new(), HashMap::new());
    let mut sets = Vec::new();
    put_uvarint(&mut sets, labels.len() as u64);
    for set in labels {
        put_uvarint(&mut sets, set.len() as u64);
        for text in set.iter().flat_map(|(n, v)| [n, v]) {
            let number = *numbers.entry(text).or_insert_with(|| {
                texts.push(text);
                texts.len() - 1
            });
            put_uvarint(&mut sets, number as u64);
        }
    }
    let mut dst = vec![VERSION];
    put_uvarint(&mut dst, texts.len() as u64);
    for text in texts {
        put_bytes(&mut dst, text.as_bytes());
    }
    dst.extend(sets);
    seal(dst)
}

/// Decodes the label sets that [`encode`] wrote.
pub(crate) fn decode(chunk: &[u8]) -> Result<Vec<Labels>, DecodeError> {
    let chunk = Chunk::decode(chunk)?;
    Ok(chunk
        .sets(0)
        .map(|set| labels_of(set, &chunk.texts))
        .collect())
}

/// Decodes the label sets of `wanted` from a chunk that begins at the ordinal `first`, and adds them to `found`. Returns the ordinal
/// after the chunk.
///
/// This is several times faster than loading the dictionary if few are wanted.
pub(crate) fn decode_some(
    chunk: &[u8],
    first: u32,
    wanted: &RoaringBitmap,
    found: &mut Vec<(u32, Labels)>,
) -> Result<u32, DecodeError> {
    let mut reader = Reader::new(open(chunk, VERSION)?);
    let (texts, mut pairs) = (read_texts(&mut reader)?, Vec::new());
    let end = first.saturating_add(reader.count(reader.rest().len())? as u32);
    let mut next = first;
    for ordinal in wanted.range(first..end) {
        for _ in next..ordinal {
            let n_labels = reader.count(reader.rest().len())?;
            skip_uvarints(&mut reader, 2 * n_labels)?;
        }
        next = ordinal + 1;
        pairs.clear();
        read_set(&mut reader, &texts, &mut pairs)?;
        found.push((ordinal, labels_of(&pairs, &texts)));
    }
    Ok(end)
}

fn skip_uvarints(reader: &mut Reader<'_>, mut n: usize) -> Result<(), DecodeError> {
    // Each one has exactly one byte without the continuation bit.
    while n > 0 {
        n = reader.take(n)?.iter().filter(|byte| **byte >= 0x80).count();
    }
    Ok(())
}

fn read_texts<'a>(reader: &mut Reader<'a>) -> Result<Vec<&'a str>, DecodeError> {
    let n_texts = reader.count(reader.rest().len())?;
    (0..n_texts).map(|_| reader.text()).collect()
}

/// Appends the names and values of the next label set to `pairs`, as indexes into `texts`.
fn read_set(
    reader: &mut Reader<'_>,
    texts: &[&str],
    pairs: &mut Vec<(u32, u32)>,
) -> Result<(), DecodeError> {
    let n_labels = reader.count(reader.rest().len())?;
    let mut last = None;
    for _ in 0..n_labels {
        let (name, value) = (reader.uvarint()?, reader.uvarint()?);
        let text = |number: u64| texts.get(usize::try_from(number).ok()?);
        let (Some(text), Some(_)) = (text(name), text(value)) else {
            return Err(reader.error("text number out of bounds"));
        };
        if Some(text) <= last {
            return Err(reader.error("label names do not ascend"));
        }
        last = Some(text);
        pairs.push((name as u32, value as u32));
    }
    Ok(())
}

fn labels_of(pairs: &[(u32, u32)], texts: &[&str]) -> Labels {
    Labels::from_sorted(
        pairs
            .iter()
            .map(|(name, value)| (texts[*name as usize], texts[*value as usize])),
    )
}

/// A decoded chunk of label sets.
struct Chunk<'a> {
    texts: Vec<&'a str>,
    /// The names and values of all label sets, as numbers of texts.
    pairs: Vec<(u32, u32)>,
    /// Where the pairs of each label set end.
    ends: Vec<usize>,
}

impl<'a> Chunk<'a> {
    fn decode(chunk: &'a [u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(open(chunk, VERSION)?);
        let texts = read_texts(&mut reader)?;
        let n_sets = reader.count(reader.rest().len())?;
        let mut pairs = Vec::with_capacity(reader.rest().len() / 2);
        let mut ends = Vec::with_capacity(n_sets);
        for _ in 0..n_sets {
            read_set(&mut reader, &texts, &mut pairs)?;
            ends.push(pairs.len());
        }
        reader.finish()?;
        Ok(Self { texts, pairs, ends })
    }

    /// Returns the number of label sets.
    fn len(&self) -> usize {
        self.ends.len()
    }

    /// Returns the label sets from `index` on.
    fn sets(&self, index: usize) -> impl Iterator<Item = &[(u32, u32)]> {
        let starts = [0].into_iter().chain(self.ends.iter().copied());
        let sets = starts.zip(&self.ends).skip(index);
        sets.map(|(start, end)| &self.pairs[start..*end])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;
    use proptest::prelude::*;

    fn series(name: &str, pod: &str) -> Labels {
        Labels::from_pairs([("__name__", name), ("pod", pod)])
    }

    #[test]
    fn each_label_set_has_one_ordinal_and_sorts_by_name() {
        let mut dictionary = Dictionary::new(DictionaryId(0));
        dictionary.extend(&[series("b", "1"), series("a", "2"), series("b", "1")]);
        assert_eq!(dictionary.len(), 2);
        dictionary.extend(&[series("a", "1"), series("a", "2")]);
        assert_eq!(dictionary.len(), 3);
        assert_eq!(dictionary.find(&series("a", "1")), Some(Ordinal(2)));
        assert_eq!(dictionary.find(&series("c", "1")), None);
        assert_eq!(dictionary.order(), [2, 1, 0]);
    }

    #[test]
    fn golden_bytes() {
        let bytes = encode(&[series("up", "a"), series("up", "b")]);
        expect!["01 05 08 5f 5f 6e 61 6d 65 5f 5f 02 75 70 03 70 6f 64 01 61 01 62 02 02 00 01 02 03 02 00 01 02 04 9d c9 2c 97"]
            .assert_eq(&crate::codec::hex(&bytes));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn encoded_data_round_trips(
            sets in prop::collection::vec(prop::collection::vec(("[a-c]{0,2}", "[a-cé]{0,3}"), 0..4), 0..8),
        ) {
            let sets: Vec<_> = sets.into_iter().map(Labels::from_pairs).collect();
            let (chunk, day) = (encode(&sets), 0);
            let mut loaded = Dictionary::new(DictionaryId(0));
            loaded.load(day, 0, &chunk).unwrap();
            prop_assert_eq!(&loaded.all_labels().collect::<Vec<_>>(), &sets);
            // The next day contains the same label sets in a longer chunk.
            let half = sets.len() / 2;
            let mut loaded = Dictionary::new(DictionaryId(0));
            loaded.load(day, 0, &encode(&sets[..half])).unwrap();
            loaded.load(day + 1, 0, &chunk).unwrap();
            prop_assert_eq!(&loaded.all_labels().collect::<Vec<_>>(), &sets);
        }

        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>) {
            let mut body = vec![VERSION];
            body.extend(bytes);
            let _ = Dictionary::new(DictionaryId(0)).load(0, 0, &seal(body));
        }
    }

    #[test]
    fn single_label_sets_are_decoded_from_a_large_chunk() {
        let set =
            |i: u32| Labels::from_pairs([("a", i.to_string()), ("b", "x".repeat(i as usize % 3))]);
        let chunk = encode(&(10..400).map(set).collect::<Vec<_>>());
        let (wanted, mut found) = ([9, 10, 300, 301, 399, 400].into(), Vec::new());
        assert_eq!(decode_some(&chunk, 10, &wanted, &mut found), Ok(400));
        assert_eq!(found, [10, 300, 301, 399].map(|i| (i, set(i))));
    }
}
