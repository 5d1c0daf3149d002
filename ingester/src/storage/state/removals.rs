//! Saves what is left to do for removed targets: the rows that end their series, and the gaps in which replicas may differ.
use model::{GroupKey, Millis, TimeRange, Timestamp};
use store::{Batch, KeyRange, Store, StoreError};

use super::{FAMILY, StateStore};

/// The prefix of the keys of pending ends.
const END: &[u8] = b"end/";
/// The prefix of the keys of the times in which targets were removed, while replicas may differ in their rows. The values are empty.
const GAP: &[u8] = b"gap/";

/// The row that will end the series of a removed target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingEnd {
    /// The first slot that this ingester has not scraped.
    pub(crate) since: Timestamp,
    /// When the series end.
    pub(crate) at: Timestamp,
    pub(crate) slot: Timestamp,
    /// The scrape interval of the target.
    pub(crate) interval: Millis,
    /// Whether the row is written, and only the answer of a replica about later rows is missing.
    pub(crate) is_written: bool,
}

impl StateStore {
    /// Saves or deletes the pending end of a group.
    pub(crate) fn save_end(
        &self,
        key: GroupKey,
        end: Option<PendingEnd>,
    ) -> Result<(), StoreError> {
        let (key, mut batch) = ([END, &key.0.to_be_bytes()].concat(), Batch::new());
        match end {
            Some(end) => {
                let [at, slot, since] = [end.at, end.slot, end.since].map(Timestamp::as_millis);
                let numbers = [
                    at,
                    slot,
                    end.interval.as_millis(),
                    end.is_written.into(),
                    since,
                ];
                batch.put(FAMILY, key, numbers.map(i64::to_be_bytes).concat());
            }
            None => batch.delete(FAMILY, key),
        }
        self.store.write(batch)
    }

    /// Saves that the replicas may differ in the rows of `slots`, or forgets that.
    pub(crate) fn save_gap(
        &self,
        key: GroupKey,
        slots: TimeRange,
        is_open: bool,
    ) -> Result<(), StoreError> {
        let [start, end] = [slots.start(), slots.end()].map(|time| time.as_millis().to_be_bytes());
        let (key, mut batch) = (
            [GAP, &key.0.to_be_bytes(), &start, &end].concat(),
            Batch::new(),
        );
        if is_open {
            batch.put(FAMILY, key, Vec::new());
        } else {
            batch.delete(FAMILY, key);
        }
        self.store.write(batch)
    }
}

pub(super) fn ends(store: &dyn Store) -> Result<Vec<(GroupKey, PendingEnd)>, StoreError> {
    let mut all = Vec::new();
    for entry in store.scan(FAMILY, KeyRange::prefix(END))? {
        let (key, value) = entry?;
        all.extend(decode_end(&key[END.len()..], &value));
    }
    Ok(all)
}

pub(super) fn gaps(store: &dyn Store) -> Result<Vec<(GroupKey, TimeRange)>, StoreError> {
    let mut all = Vec::new();
    for entry in store.scan(FAMILY, KeyRange::prefix(GAP))? {
        all.extend(decode_gap(&entry?.0[GAP.len()..]));
    }
    Ok(all)
}

fn decode_end(key: &[u8], value: &[u8]) -> Option<(GroupKey, PendingEnd)> {
    let mut numbers = value.as_chunks().0.iter().copied().map(i64::from_be_bytes);
    let (at, slot) = (numbers.next()?, numbers.next()?);
    let end = PendingEnd {
        at: Timestamp::from_millis(at),
        slot: Timestamp::from_millis(slot),
        // Earlier releases save only the two times, which are about an interval apart.
        interval: Millis::new(numbers.next().unwrap_or(slot - at).max(1)),
        is_written: numbers.next() == Some(1),
        since: Timestamp::from_millis(numbers.next().unwrap_or(at)),
    };
    Some((GroupKey(u64::from_be_bytes(key.try_into().ok()?)), end))
}

fn decode_gap(key: &[u8]) -> Option<(GroupKey, TimeRange)> {
    let [group, start, end] = <[[u8; 8]; 3]>::try_from(key.as_chunks().0).ok()?;
    let [start, end] = [start, end].map(|time| Timestamp::from_millis(i64::from_be_bytes(time)));
    Some((
        GroupKey(u64::from_be_bytes(group)),
        TimeRange::new(start, end).ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_that_an_earlier_release_has_saved_is_read() {
        let at = Timestamp::from_millis;
        let earlier = decode_end(&[0; 8], [9, 10].map(i64::to_be_bytes).as_flattened());
        let times = earlier.map(|(_, end)| (end.since, end.at, end.slot, end.is_written));
        assert_eq!(times, Some((at(9), at(9), at(10), false)));
    }
}
