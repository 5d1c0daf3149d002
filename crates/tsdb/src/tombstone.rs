//! Tombstones: deletions whose samples are still stored.
//!
//! A tombstone selects series and a time range. Samples that are appended after the deletion must stay visible, even
//! within its range. Three rules tell them from deleted samples:
//!
//! - A scraped row with a slot after the commit is newer than the deletion.
//! - A dictionary of a pushed group that was in memory and had a selected series has an entry in `positions`: data of its
//!   group beyond that position is newer than the deletion.
//! - A dictionary with an ID from `next_dictionary` on was created after the deletion.
//! - Any other dictionary has only data from before the deletion, since a selected series that appears later gets its
//!   ordinal in a new dictionary.
use std::collections::BTreeMap;

use model::{GroupKey, Labels, MatchOp, Matcher, Millis, RowHeader, TimeRange, Timestamp};

use crate::{
    codec::{DecodeError, Reader, open_any, put_bytes, put_uvarint, put_varint, seal},
    db::explicit_times,
    row::{DictionaryId, OWN_TIME, Ordinal},
    table::{Column, Table},
    volume::Volume,
};

/// Version 1 has no time of the commit.
const VERSION: u8 = 2;
const OPS: [MatchOp; 4] = [
    MatchOp::Equal,
    MatchOp::NotEqual,
    MatchOp::Regex,
    MatchOp::NotRegex,
];

/// A deletion of the samples of some series in a time range.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Tombstone {
    /// Selects the series that match all matchers of one of these sets.
    pub(crate) selectors: Vec<Vec<Matcher>>,
    pub(crate) range: TimeRange,
    /// Scraped rows with a later slot are not covered.
    pub(crate) committed: Timestamp,
    /// The first dictionary that was created after the deletion.
    pub(crate) next_dictionary: DictionaryId,
    /// Up to which position data is deleted: a slot, or the sequence number of a batch in a pushed group.
    pub(crate) positions: BTreeMap<(GroupKey, DictionaryId), i64>,
}

impl Tombstone {
    /// Returns true if the tombstone covers the series.
    pub(crate) fn selects(&self, labels: &Labels) -> bool {
        let mut selectors = self.selectors.iter();
        selectors.any(|matchers| Matcher::all_match(matchers, labels))
    }

    /// Returns true if `volume` may have samples that this tombstone hides.
    pub(crate) fn concerns(&self, volume: Volume) -> bool {
        let slots = volume.range();
        let times = explicit_times(slots.start()).union(explicit_times(slots.end()));
        volume.dictionary < self.next_dictionary && self.range.overlaps(times)
    }

    /// Returns up to which position data of a dictionary is deleted, or `None` if the dictionary is newer than the
    /// deletion.
    fn position(&self, group: GroupKey, dictionary: DictionaryId) -> Option<i64> {
        let position = self.positions.get(&(group, dictionary)).copied();
        let all = if group.is_pushed() {
            i64::MAX
        } else {
            self.committed.as_millis()
        };
        (dictionary < self.next_dictionary).then(|| position.unwrap_or(all))
    }

    /// Returns a time after which no sample is covered. Pushed samples may be `max_ahead` newer than the clock.
    pub(crate) fn end(&self, max_ahead: Millis) -> Timestamp {
        self.range.end().min(self.committed + max_ahead)
    }

    /// Replaces the deleted samples of `table` by [`model::DELETED_NAN`] and returns true if there were any.
    ///
    /// `labels` returns the labels of the table's series.
    pub(crate) fn hide_deleted<'a>(
        &self,
        group: GroupKey,
        table: &mut Table,
        labels: impl Fn(Ordinal) -> Option<&'a Labels>,
    ) -> bool {
        let Some(position) = self.position(group, table.dictionary) else {
            return false;
        };
        // A table of a pushed group contains samples up to its position. Samples from before and after a deletion are
        // never in the same table.
        if group.is_pushed() && table.position > position {
            return false;
        }
        let last_slot = Timestamp::from_millis(position);
        let mut has_deleted = false;
        for column in &mut table.columns {
            if labels(column.ordinal).is_some_and(|labels| self.selects(labels)) {
                has_deleted |= delete_samples(group, column, &table.rows, self.range, last_slot);
            }
        }
        has_deleted
    }

    /// Encodes the tombstone.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut dst = vec![VERSION];
        put_varint(&mut dst, self.range.start().as_millis());
        put_varint(&mut dst, self.range.end().as_millis());
        put_varint(&mut dst, self.committed.as_millis());
        put_uvarint(&mut dst, u64::from(self.next_dictionary.0));
        put_uvarint(&mut dst, self.selectors.len() as u64);
        for matchers in &self.selectors {
            put_uvarint(&mut dst, matchers.len() as u64);
            for matcher in matchers {
                let op = OPS.iter().position(|op| *op == matcher.op());
                dst.push(op.expect("all operators are listed") as u8);
                put_bytes(&mut dst, matcher.name().as_bytes());
                put_bytes(&mut dst, matcher.value().as_bytes());
            }
        }
        put_uvarint(&mut dst, self.positions.len() as u64);
        for ((group, dictionary), position) in &self.positions {
            dst.extend_from_slice(&group.0.to_le_bytes());
            put_uvarint(&mut dst, u64::from(dictionary.0));
            put_varint(&mut dst, *position);
        }
        seal(dst)
    }

    /// Decodes what [`Tombstone::encode`] wrote.
    pub(crate) fn decode(src: &[u8]) -> Result<Self, DecodeError> {
        let (version, body) = open_any(src)?;
        let mut reader = Reader::new(body);
        if !(1..=VERSION).contains(&version) {
            return Err(reader.error("unknown version"));
        }
        let start = Timestamp::from_millis(reader.varint()?);
        let end = Timestamp::from_millis(reader.varint()?);
        let range = TimeRange::new(start, end).map_err(|_| reader.error("range out of order"))?;
        let committed = if version == 1 {
            Timestamp::MAX
        } else {
            Timestamp::from_millis(reader.varint()?)
        };
        let next_dictionary = read_dictionary_id(&mut reader)?;
        let n_selectors = reader.count(reader.rest().len())?;
        let mut selectors = Vec::new();
        for _ in 0..n_selectors {
            let n_matchers = reader.count(reader.rest().len())?;
            let matchers = (0..n_matchers).map(|_| read_matcher(&mut reader));
            selectors.push(matchers.collect::<Result<_, _>>()?);
        }
        let mut positions = BTreeMap::new();
        for _ in 0..reader.count(reader.rest().len())? {
            let group = GroupKey(reader.u64_le()?);
            let dictionary = read_dictionary_id(&mut reader)?;
            positions.insert((group, dictionary), reader.varint()?);
        }
        reader.finish()?;
        Ok(Self {
            selectors,
            range,
            committed,
            next_dictionary,
            positions,
        })
    }
}

/// Replaces the samples of `column` in `range` by [`model::DELETED_NAN`], except those in scraped rows with a slot after `last_slot`.
/// Returns true if there were any.
pub(crate) fn delete_samples(
    group: GroupKey,
    column: &mut Column,
    rows: &[RowHeader],
    range: TimeRange,
    last_slot: Timestamp,
) -> bool {
    let mut has_deleted = false;
    for i in 0..column.rows.len() {
        let row = column.rows.get(i).expect("below its length");
        let row = &rows[row as usize];
        let at = match column.times.get(i) {
            None | Some(&OWN_TIME) => row.at,
            Some(millis) => Timestamp::from_millis(*millis),
        };
        if (group.is_pushed() || row.slot <= last_slot) && range.contains(at) {
            column.delete(i);
            has_deleted = true;
        }
    }
    has_deleted
}

fn read_dictionary_id(reader: &mut Reader<'_>) -> Result<DictionaryId, DecodeError> {
    let number = u32::try_from(reader.uvarint()?);
    let number = number.map_err(|_| reader.error("dictionary ID out of bounds"))?;
    Ok(DictionaryId(number))
}

fn read_matcher(reader: &mut Reader<'_>) -> Result<Matcher, DecodeError> {
    let op = OPS.get(usize::from(reader.u8()?));
    let op = *op.ok_or_else(|| reader.error("unknown operator"))?;
    let (name, value) = (reader.text()?, reader.text()?);
    Matcher::new(op, name, value).map_err(|_| reader.error("pattern does not compile"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use proptest::prelude::*;

    use super::*;

    fn tombstone() -> Tombstone {
        let range = TimeRange::new(Timestamp::from_millis(10), Timestamp::from_millis(20));
        Tombstone {
            selectors: vec![
                vec![Matcher::equal("__name__", "up")],
                vec![Matcher::new(MatchOp::NotRegex, "pod", "a.*").unwrap()],
            ],
            range: range.unwrap(),
            committed: Timestamp::from_millis(15),
            next_dictionary: DictionaryId(9),
            positions: BTreeMap::from([((GroupKey(7), DictionaryId(3)), -5)]),
        }
    }

    #[test]
    fn golden_bytes() {
        let bytes = tombstone().encode();
        expect!["02 14 28 1e 09 02 01 00 08 5f 5f 6e 61 6d 65 5f 5f 02 75 70 01 03 03 70 6f 64 03 61 2e 2a 01 07 00 00 00 00 00 00 00 03 09 14 27 bb 6b"].assert_eq(&crate::codec::hex(&bytes));
        assert_eq!(Tombstone::decode(&bytes), Ok(tombstone()));
    }

    #[test]
    fn tombstones_without_the_time_of_the_commit_are_decoded() {
        let bytes = tombstone().encode();
        let body = &bytes[..bytes.len() - 4];
        let earlier = seal([&[1], &body[1..3], &body[4..]].concat());
        let committed = Timestamp::MAX;
        let expected = Tombstone {
            committed,
            ..tombstone()
        };
        assert_eq!(Tombstone::decode(&earlier), Ok(expected));
    }

    #[test]
    fn newer_dictionaries_are_not_covered() {
        let tombstone = tombstone();
        let position = |group, number| tombstone.position(GroupKey(group), DictionaryId(number));
        assert_eq!(position(7, 3), Some(-5));
        assert_eq!(position(7, 4), Some(15));
        assert_eq!(position(7, 9), None);
    }

    proptest! {
        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>) {
            let mut body = vec![VERSION];
            body.extend(bytes);
            let _ = Tombstone::decode(&seal(body));
        }
    }
}
