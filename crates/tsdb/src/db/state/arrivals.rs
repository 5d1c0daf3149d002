//! The arrival times of pushed samples that are much older or newer than their arrival.
//!
//! An ingester that received no pushes for some time lacks the samples that arrived then, whatever their timestamps.
//! Most samples arrive within minutes of their timestamp, so that an export finds them by it. For all others, a record
//! says which timestamps arrived when.
use model::{Millis, TimeRange, Timestamp, protocol::PUSH_SPREAD};
use parking_lot::Mutex;
use store::{Batch, KeyRange, Store};

use crate::{
    error::TsdbError,
    keys::{FamilyKind, Key, KeyParts, META},
};

/// The prefix of the keys of records in [`META`]; four times follow. The values are empty.
const PREFIX: &[u8] = b"arrival ";

/// Samples without a record have timestamps less than this before their arrival …
const MAX_BEFORE: Millis = Millis::from_seconds(45 * 60);
/// … and less than this after it.
const MAX_AFTER: Millis = Millis::from_seconds(30 * 60);

/// Says that some pushed samples with timestamps in `sampled` arrived in `arrived`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The time range of the arrival.
    pub arrived: TimeRange,
    /// The time range of the timestamps.
    pub sampled: TimeRange,
}

/// The records of a database.
#[derive(Debug, Default)]
pub(crate) struct Arrivals(Mutex<Vec<Arrival>>);

impl Arrival {
    /// Returns the record for samples with timestamps in `sampled` that arrive at `now`, or `None` if they need none.
    pub(crate) fn of_push(now: Timestamp, sampled: TimeRange) -> Option<Self> {
        let kind = FamilyKind::Rows;
        let quarters = |first, last| kind.range(first).union(kind.range(last));
        let quarter = kind.span_at(now);
        if includes(quarters(quarter - 1, quarter + 1), sampled) {
            return None;
        }
        // The clock of the database may be some seconds late.
        let arrived = quarters(quarter, quarter + 1);
        // Wide records keep their number small when old data is pushed in the order of time.
        let day = |at| FamilyKind::Blocks.range(FamilyKind::Blocks.span_at(at));
        let sampled = if day(sampled.end()).end() < now {
            day(sampled.start()).union(day(sampled.end()))
        } else {
            quarters(kind.span_at(sampled.start()), kind.span_at(sampled.end())).union(arrived)
        };
        Some(Self { arrived, sampled })
    }

    /// Returns true if an export that finds the samples of `self` also finds those of `other`.
    fn covers(&self, other: &Self) -> bool {
        includes(self.arrived, other.arrived) && includes(self.sampled, other.sampled)
    }

    fn key(&self) -> Vec<u8> {
        let times = Key::default()
            .time(self.arrived.start())
            .time(self.arrived.end())
            .time(self.sampled.start())
            .time(self.sampled.end());
        [PREFIX, &times.bytes()].concat()
    }

    fn from_key(key: &[u8]) -> Option<Self> {
        let mut parts = KeyParts(key.strip_prefix(PREFIX)?);
        let mut range = || TimeRange::new(parts.time()?, parts.time()?).ok();
        Some(Self {
            arrived: range()?,
            sampled: range()?,
        })
    }
}

fn includes(outer: TimeRange, inner: TimeRange) -> bool {
    outer.union(inner) == outer
}

impl Arrivals {
    pub(crate) fn load(store: &dyn Store) -> Result<Self, TsdbError> {
        let mut all = Vec::new();
        for entry in store.scan(META, KeyRange::prefix(PREFIX))? {
            all.extend(Arrival::from_key(&entry?.0));
        }
        Ok(Self(Mutex::new(all)))
    }

    /// Puts the record `arrival` into `batch`, unless another one covers it. The caller passes the result to
    /// [`Arrivals::confirm`] when the batch is written.
    pub(super) fn stage(&self, arrival: Arrival, batch: &mut Batch) -> Option<Arrival> {
        let is_covered = self.0.lock().iter().any(|known| known.covers(&arrival));
        (!is_covered).then(|| {
            batch.put(META, arrival.key(), []);
            arrival
        })
    }

    /// Adds records that were written.
    pub(super) fn confirm(&self, new: Vec<Arrival>) {
        if !new.is_empty() {
            self.0.lock().extend(new);
        }
    }

    /// Returns the records of samples that arrived in `range`.
    pub(crate) fn in_range(&self, range: TimeRange) -> Vec<Arrival> {
        let all = self.0.lock();
        let found = all.iter().filter(|arrival| arrival.arrived.overlaps(range));
        found.copied().collect()
    }

    /// Deletes the records of samples that arrived before `oldest`.
    pub(crate) fn forget(&self, store: &dyn Store, oldest: Timestamp) -> Result<(), TsdbError> {
        let mut all = self.0.lock();
        let is_old = |arrival: &Arrival| arrival.arrived.end() < oldest;
        let mut batch = Batch::new();
        for arrival in all.iter().filter(|arrival| is_old(arrival)) {
            batch.delete(META, arrival.key());
        }
        if !batch.is_empty() {
            store.write(batch)?;
            all.retain(|arrival| !is_old(arrival));
        }
        Ok(())
    }

    /// Returns a range in which all samples with timestamps in `sampled` arrived.
    pub(crate) fn arrived_range(&self, sampled: TimeRange) -> TimeRange {
        let (start, end) = (sampled.start() - MAX_AFTER, sampled.end() + MAX_BEFORE);
        let usual = TimeRange::between(start, end);
        let all = self.0.lock();
        let recorded = all.iter().filter(|a| a.sampled.overlaps(sampled));
        recorded.fold(usual, |range, arrival| range.union(arrival.arrived))
    }
}

/// Returns when samples may have arrived here that arrived in `range` at another replica.
pub(crate) fn with_spread(range: TimeRange) -> TimeRange {
    TimeRange::between(range.start() - PUSH_SPREAD, range.end() + PUSH_SPREAD)
}

/// Returns ranges with the timestamps of all samples that arrived in `range`, of which `arrivals` are the records.
pub(crate) fn sampled_ranges(range: TimeRange, arrivals: &[Arrival]) -> Vec<TimeRange> {
    let (start, end) = (range.start() - MAX_BEFORE, range.end() + MAX_AFTER);
    let usual = TimeRange::between(start, end);
    let recorded = arrivals.iter().map(|arrival| arrival.sampled);
    recorded.chain([usual]).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use store::MemoryStore;

    use super::*;

    const MINUTE: i64 = 60_000;

    fn minutes(from: i64, to: i64) -> TimeRange {
        let at = |minute| Timestamp::from_millis(minute * MINUTE);
        TimeRange::new(at(from), at(to)).unwrap()
    }

    #[test]
    fn golden_bytes() {
        let arrival = Arrival {
            arrived: minutes(0, 15),
            sampled: minutes(-60, 15),
        };
        expect!["61 72 72 69 76 61 6c 20 80 00 00 00 00 00 00 00 80 00 00 00 00 0d bb a0 7f ff ff ff ff c9 11 80 80 00 00 00 00 0d bb a0"].assert_eq(&crate::codec::hex(&arrival.key()));
        assert_eq!(Arrival::from_key(&arrival.key()), Some(arrival));
    }

    #[test]
    fn only_samples_far_from_their_arrival_have_a_record() {
        let store = MemoryStore::new();
        store.create_family(META).unwrap();
        let arrivals = Arrivals::load(&store).unwrap();
        let push = |now: i64, sampled| {
            let (now, mut batch) = (Timestamp::from_millis(now * MINUTE), Batch::new());
            let staged = Arrival::of_push(now, sampled).and_then(|a| arrivals.stage(a, &mut batch));
            store.write(batch).unwrap();
            arrivals.confirm(Vec::from_iter(staged));
            staged.is_some()
        };
        assert!(!push(1000, minutes(985, 1014)));
        assert!(push(1000, minutes(200, 201)));
        // The rest of a backfill in the order of time.
        assert!(!push(1001, minutes(300, 999)));
        assert!(push(1001, minutes(1050, 1060)));
        let sampled = |from, to| {
            let range = minutes(from, to);
            let found = Arrivals::load(&store).unwrap().in_range(range);
            assert_eq!(found, arrivals.in_range(range));
            sampled_ranges(range, &found)
        };
        let (late, usual) = (sampled(1000, 1001), sampled(2000, 2001));
        for pushed in [minutes(200, 999), minutes(1050, 1060)] {
            assert!(late.iter().any(|range| includes(*range, pushed)));
        }
        assert_eq!(usual, [minutes(1955, 2031)]);
        // A very old sample adds its day, and not the days since.
        assert!(push(100_000, minutes(200, 200)));
        assert!(!push(100_000, minutes(0, 1439)));
        assert_eq!(
            sampled(100_000, 100_000),
            [FamilyKind::Blocks.range(0), minutes(99_955, 100_030)]
        );
    }
}
