//! The key space: the column families and their keys.
//!
//! ```text
//! meta                "format"                                             -> version
//! rows-<generation>   00 | group 8 | dictionary 4                  -> flush mark
//!                     01 | group 8 | slot 8                        -> row record, of a scraped group
//!                     01 | group 8 | sequence 8 | dictionary 4     -> batch record, of a pushed group
//! series-<day>        group 8 | dictionary 4 | first ordinal 4     -> dictionary chunk
//! segments-<period>   00 | group 8 | dictionary 4                  -> flush mark
//!                     01 | group 8 | 00 | block 20                 -> head of a block of 32 rows
//!                     01 | group 8 | 01 | block 20 | chunk 2       -> chunk of its columns
//! blocks-<day>        00 | group 8                                 -> dictionary of received rows
//!                     01 as in segments-<period>, of two hours
//! index-<day>         see index/day_index.rs
//! sealed-<volume>     00                                           -> the groups
//!                     01 as in segments-<period>, of some days
//!                     01 | group 8 | 02 | block 20 | chunk 2       -> summary of a chunk
//!                     01 | group 8 | 03 | first ordinal 4          -> dictionary chunk
//!                     01 | group 8 | 06 | number 4                 -> page with chunks of this group and later ones
//!                     01 | group 8 | 07 | number 4                 -> page with their summaries
//! postings-<volume>   as index-<day>
//! ```
//!
//! A block's key consists of its latest time 8, its dictionary 4 and its position 8. The position says up to where the
//! group was flushed with the block: a slot for a scraped group, a sequence number for a pushed one. A block of received
//! rows has a number that no other block has.
//!
//! Numbers are big-endian and times have their sign flipped, so that keys sort as numbers do.
use model::{GroupKey, Millis, TimeRange, Timestamp};
use store::KeyRange;

use crate::{row::DictionaryId, volume::Volume};

/// The family of facts about the database itself.
pub(crate) const META: &str = "meta";
/// The key of the format version in [`META`].
pub(crate) const FORMAT_KEY: &[u8] = b"format";

const MINUTE: i64 = 60_000;

/// The first byte of the keys of rows and blocks.
pub(crate) const DATA: u8 = 1;
/// The first byte of the keys of flush marks, which are in the same families.
pub(crate) const MARK: u8 = 0;

/// A kind of column family of which there is one for each span of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FamilyKind {
    /// Records of rows and batches, by the time of writing, in generations of 15 minutes.
    Rows,
    /// Segments by slot, in periods of two hours.
    Segments,
    /// Dictionaries by slot, in UTC days.
    Series,
    /// Blocks by slot, in UTC days.
    Blocks,
    /// Postings by slot, in UTC days.
    Index,
}

impl FamilyKind {
    /// The kinds that are divided by the slots of their data.
    pub(crate) const BY_SLOT: [Self; 4] = [Self::Segments, Self::Blocks, Self::Index, Self::Series];

    /// Returns what the names of the families begin with.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Rows => "rows-",
            Self::Segments => "segments-",
            Self::Series => "series-",
            Self::Blocks => "blocks-",
            Self::Index => "index-",
        }
    }

    const fn span_millis(self) -> i64 {
        match self {
            Self::Rows => 15 * MINUTE,
            Self::Segments => 120 * MINUTE,
            Self::Series | Self::Blocks | Self::Index => 1440 * MINUTE,
        }
    }

    /// Returns the length of a span.
    pub(crate) const fn span_length(self) -> Millis {
        Millis::new(self.span_millis())
    }

    /// Returns the number of the span that contains `at`.
    pub(crate) const fn span_at(self, at: Timestamp) -> i64 {
        at.as_millis().div_euclid(self.span_millis())
    }

    /// Returns the first instant of span `number`.
    pub(crate) const fn start(self, number: i64) -> Timestamp {
        Timestamp::from_millis(number.saturating_mul(self.span_millis()))
    }

    /// Returns the day in which span `number` begins.
    pub(crate) const fn day_of(self, number: i64) -> i64 {
        Self::Blocks.span_at(self.start(number))
    }

    /// Returns the time range of span `number`.
    pub(crate) fn range(self, number: i64) -> TimeRange {
        let (start, next) = (self.start(number), self.start(number.saturating_add(1)));
        TimeRange::new(start, next - Millis::new(1)).expect("a span is not empty")
    }

    /// Returns the time range of the span of `family`, which is of any kind; all time for other families.
    pub(crate) fn range_of(family: &str) -> TimeRange {
        let kinds = Self::BY_SLOT.into_iter().chain([Self::Rows]);
        let range = |kind: Self| Some(kind.range(kind.span_of(family)?));
        let range = kinds.into_iter().find_map(range);
        let range = range.or_else(|| Volume::of_family(family).map(Volume::range));
        range.unwrap_or(TimeRange::ALL)
    }

    /// Returns the name of the family for span `number`.
    pub(crate) fn family(self, number: i64) -> String {
        format!("{}{number}", self.name())
    }

    /// Returns the span number of `family`, if it is of this kind.
    pub(crate) fn span_of(self, family: &str) -> Option<i64> {
        family.strip_prefix(self.name())?.parse().ok()
    }

    /// Returns true if `family` is of this kind.
    pub(crate) fn includes(self, family: &str) -> bool {
        family.starts_with(self.name())
    }

    /// Returns the span numbers of the `families` that are of this kind, ascending.
    pub(crate) fn spans<'a>(self, families: impl IntoIterator<Item = &'a String>) -> Vec<i64> {
        let mut numbers: Vec<i64> = families
            .into_iter()
            .filter_map(|name| self.span_of(name))
            .collect();
        numbers.sort_unstable();
        numbers
    }
}

/// A range of group keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct GroupKeyRange {
    first: u64,
    last: u64,
}

impl GroupKeyRange {
    /// All groups.
    pub(crate) const ALL: Self = Self {
        first: 0,
        last: u64::MAX,
    };

    /// Splits all group keys into `n` ranges of about the same length, or one if `n` is zero.
    pub(crate) fn split(n: usize) -> impl Iterator<Item = Self> {
        let n = n.max(1) as u128;
        let start = move |i: u128| (i << 64) / n;
        (0..n).map(move |i| Self {
            first: start(i) as u64,
            last: (start(i + 1) - 1) as u64,
        })
    }

    pub(crate) const fn contains(self, group: GroupKey) -> bool {
        self.first <= group.0 && group.0 <= self.last
    }

    /// Returns the range of the keys that begin with `prefix` and one of the groups. Keys too short to contain a group
    /// belong to the first range.
    pub(crate) fn keys(self, prefix: &[u8]) -> KeyRange {
        let mut range = KeyRange::prefix(prefix);
        if self.first > 0 {
            range.from.extend(self.first.to_be_bytes());
        }
        if let Some(next) = self.last.checked_add(1) {
            range.to = Some([prefix, &next.to_be_bytes()].concat());
        }
        range
    }
}

/// The size of the key of a chunk. Most other keys are shorter.
const USUAL_KEY_BYTES: usize = 32;

/// A key under construction.
#[derive(Clone, Debug, Default)]
pub(crate) struct Key(Vec<u8>);

impl Key {
    pub(crate) fn of(group: GroupKey) -> Self {
        Self(group.0.to_be_bytes().to_vec())
    }

    pub(crate) fn tag(tag: u8) -> Self {
        let mut bytes = Vec::with_capacity(USUAL_KEY_BYTES);
        bytes.push(tag);
        Self(bytes)
    }

    pub(crate) fn group(mut self, group: GroupKey) -> Self {
        self.0.extend_from_slice(&group.0.to_be_bytes());
        self
    }

    pub(crate) fn time(mut self, at: Timestamp) -> Self {
        let flipped = at.as_millis() as u64 ^ (1 << 63);
        self.0.extend_from_slice(&flipped.to_be_bytes());
        self
    }

    pub(crate) fn dictionary(self, dictionary: DictionaryId) -> Self {
        self.u32(dictionary.0)
    }

    pub(crate) fn byte(mut self, byte: u8) -> Self {
        self.0.push(byte);
        self
    }

    pub(crate) fn u32(mut self, n: u32) -> Self {
        self.0.extend_from_slice(&n.to_be_bytes());
        self
    }

    pub(crate) fn u64(mut self, n: u64) -> Self {
        self.0.extend_from_slice(&n.to_be_bytes());
        self
    }

    pub(crate) fn u16(mut self, n: u16) -> Self {
        self.0.extend_from_slice(&n.to_be_bytes());
        self
    }

    pub(crate) fn bytes(self) -> Vec<u8> {
        self.0
    }
}

/// Reads the parts of a key from front to back. Each method returns `None` if the key is too short.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyParts<'a>(pub(crate) &'a [u8]);

impl KeyParts<'_> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (head, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*head)
    }

    pub(crate) fn tag(&mut self) -> Option<u8> {
        self.array::<1>().map(|[tag]| tag)
    }

    pub(crate) fn group(&mut self) -> Option<GroupKey> {
        self.array().map(|b| GroupKey(u64::from_be_bytes(b)))
    }

    pub(crate) fn time(&mut self) -> Option<Timestamp> {
        let flipped = self.array().map(u64::from_be_bytes)?;
        Some(Timestamp::from_millis((flipped ^ (1 << 63)) as i64))
    }

    pub(crate) fn dictionary(&mut self) -> Option<DictionaryId> {
        self.u32().map(DictionaryId)
    }

    pub(crate) fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_be_bytes)
    }

    pub(crate) fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_sort_as_times_do() {
        let key = |millis| {
            Key::of(GroupKey(1))
                .time(Timestamp::from_millis(millis))
                .bytes()
        };
        assert!(key(i64::MIN) < key(-1) && key(-1) < key(0) && key(0) < key(i64::MAX));
        let bytes = key(-5);
        let mut parts = KeyParts(&bytes);
        assert_eq!(parts.group(), Some(GroupKey(1)));
        assert_eq!(parts.time(), Some(Timestamp::from_millis(-5)));
        assert_eq!(parts.u32(), None);
    }

    #[test]
    fn each_key_is_in_exactly_one_group_range() {
        for n in [0, 1, 2, 3, 7] {
            let ranges: Vec<GroupKeyRange> = GroupKeyRange::split(n).collect();
            assert_eq!(ranges.len(), n.max(1));
            for group in [0, 1, u64::MAX / 2, u64::MAX / 2 + 1, u64::MAX - 1, u64::MAX] {
                let group = GroupKey(group);
                let key = Key::tag(DATA).group(group).byte(7).bytes();
                let within = |range: &&GroupKeyRange| {
                    let KeyRange { from, to } = range.keys(&[DATA]);
                    from <= key && to.is_none_or(|to| key < to)
                };
                let having: Vec<&GroupKeyRange> = ranges.iter().filter(within).collect();
                assert_eq!(having.len(), 1, "{group} in {n}");
                assert!(having[0].contains(group));
            }
            let short = KeyRange::prefix(&[DATA]).from;
            assert_eq!(ranges[0].keys(&[DATA]).from, short);
        }
        assert_eq!(
            GroupKeyRange::split(1).collect::<Vec<_>>(),
            [GroupKeyRange::ALL]
        );
    }

    #[test]
    fn families_are_named_after_their_span() {
        let at = Timestamp::from_millis(-1);
        assert_eq!(
            FamilyKind::Blocks.family(FamilyKind::Blocks.span_at(at)),
            "blocks--1"
        );
        let names = ["rows-3", "rows-x", "meta", "rows--2"].map(str::to_owned);
        assert_eq!(FamilyKind::Rows.spans(&names), [-2, 3]);
    }
}
