//! Identifies the answer to an instant selector without building its series.
use model::{GroupKey, RowHeader, TimeRange, Timestamp, Windows};
use roaring::RoaringBitmap;
use xxhash_rust::xxh3::Xxh3Default;

use super::PinnedSelection;
use crate::db::read::head::{last_row, times_of};

/// The latest values of some series.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LatestValues {
    /// A hash of the series, their values, and which groups have other samples in the range. It is valid only in this process.
    pub digest: u128,
    /// The rows that hold the values. A read has seen these values if the rows are the same before and after it.
    rows: Vec<RowHeader>,
}

impl PinnedSelection {
    /// Identifies what an instant selector with `windows` finds in the groups `keys`.
    ///
    /// Returns `None` unless the answer for each group lies in one scraped row, without histograms and explicit timestamps.
    pub fn latest_values(
        &self,
        keys: &[GroupKey],
        windows: Option<Windows>,
    ) -> Option<LatestValues> {
        let (at, mut hasher) = (self.view.latest(windows, self.range)?, Xxh3Default::new());
        let rows = keys
            .iter()
            .map(|key| self.hash_latest(*key, at, &mut hasher))
            .collect::<Option<_>>()?;
        Some(LatestValues {
            digest: hasher.digest128(),
            rows,
        })
    }

    fn hash_latest(
        &self,
        key: GroupKey,
        at: Timestamp,
        hasher: &mut Xxh3Default,
    ) -> Option<RowHeader> {
        let mut others = self.groups.get(&key)?.series.clone();
        let group = self.db.head.group(key)?;
        let group = group.lock();
        let (row, newest) = last_row(&group, at)?;
        let (header, id, since) = (row.header, row.values.dictionary(), times_of(row).start());
        let is_decisive = self.range.contains(header.at)
            && newest.contains(header.at)
            && self.view.dictionaries.contains(id)
            && self.view.includes(group.dictionary(id)?, &row.values)
            && !group.rows.iter().any(|row| row.values.has_times());
        if !is_decisive {
            return None;
        }
        let (mut cursor, mut absent) = (row.values.cursor(), RoaringBitmap::new());
        let mut add = |a: u64, b: u64| hasher.update([a, b].map(u64::to_le_bytes).as_flattened());
        add(key.0, id.0.into());
        for ordinal in others.remove(&id).unwrap_or_default() {
            match cursor.get(ordinal as usize) {
                Some(value) => add(ordinal.into(), value.to_bits()),
                None => absent.extend([ordinal]),
            }
        }
        drop(group);
        others.extend((!absent.is_empty()).then_some((id, absent)));

        if self
            .db
            .has_stored(
                key,
                TimeRange::at(since).union(TimeRange::at(self.range.end())),
            )
            .ok()?
        {
            return None;
        }
        let read = || {
            self.intact(key, |reader| {
                reader.read_group(key, &others, self.range, &self.view)
            })
        };
        let rest = if others.is_empty() {
            None
        } else {
            read().ok()?
        };
        add(u64::MAX, rest.is_some().into());
        // The other series have ended, unless they have timestamps of their own, or their staleness marker is older than their last sample.
        let have_ended = rest.is_none_or(|rest| {
            rest.rows.is_sorted_by(|a, b| a.at < b.at)
                && rest.series.iter().all(|series| series.times.is_empty())
        });
        have_ended.then_some(header)
    }
}
