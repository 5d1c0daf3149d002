//! Retention: drops whole days, by age and by size.
use std::{collections::BTreeMap, sync::atomic::Ordering::Relaxed};

use model::Timestamp;
use parking_lot::Mutex;
use store::{Batch, Store};

use super::{
    Database, MAX_AHEAD, arrivals::Arrivals, changes::ChangeLog, damage::Damage, delete::Deleter,
    families::Families, head::Head, time_bounds::TimeBounds,
};
use crate::{
    codec::{DecodeError, Reader, open, put_varint, seal},
    error::TsdbError,
    keys::{FamilyKind, META},
};

/// The key of the time range of the stored samples, which maintenance updates.
const TIME_RANGE_KEY: &[u8] = b"time range";
/// The key of [`Tsdb::dropped_until`](super::Tsdb::dropped_until).
const DROPPED_KEY: &[u8] = b"dropped until";
const VERSION: u8 = 1;

/// The families that retention drops.
const KINDS: [FamilyKind; 4] = [
    FamilyKind::Segments,
    FamilyKind::Series,
    FamilyKind::Blocks,
    FamilyKind::Index,
];

/// Reads [`Tsdb::dropped_until`](super::Tsdb::dropped_until) in milliseconds.
pub(super) fn load_dropped(store: &dyn Store) -> Result<i64, TsdbError> {
    let bytes = store.get(META, DROPPED_KEY)?.unwrap_or_default();
    Ok(bytes.try_into().map_or(0, i64::from_be_bytes))
}

/// Drops what is beyond the retention by time or size.
pub(super) struct Expirer<'d> {
    store: &'d dyn Store,
    head: &'d Head,
    families: &'d Families,
    times: &'d TimeBounds,
    damage: &'d Damage,
    arrivals: &'d Arrivals,
    changes: &'d Mutex<ChangeLog>,
    deleter: Deleter<'d>,
}

impl<'d> Expirer<'d> {
    pub(super) fn new(db: &'d Database) -> Self {
        Self {
            store: &*db.store,
            head: &db.head,
            families: &db.families,
            times: &db.times,
            damage: &db.damage,
            arrivals: &db.arrivals,
            changes: &db.changes,
            deleter: Deleter::new(db),
        }
    }

    /// Drops the families that are older than the retention time, and then the oldest days until the size limit is met.
    /// Returns the number of dropped families.
    pub(super) fn apply_retention(&self) -> Result<usize, TsdbError> {
        let oldest = self.times.retention_start();
        self.damage.forget_losses(oldest)?;
        self.arrivals.forget(self.store, oldest)?;
        let mut n_dropped = 0;
        for kind in KINDS {
            for span in self.families.spans(kind) {
                if kind.start(span + 1) <= oldest {
                    self.drop_span(kind, span)?;
                    n_dropped += 1;
                }
            }
        }
        let max_bytes = self.times.retention.read().bytes;
        if let Some(max_bytes) = max_bytes {
            n_dropped += self.limit_size(max_bytes)?;
        }
        self.deleter
            .forget_tombstones(|_, tombstone| tombstone.end(MAX_AHEAD) < oldest)?;
        let first = [FamilyKind::Segments, FamilyKind::Blocks]
            .into_iter()
            .filter_map(|kind| Some(kind.start(*self.families.spans(kind).first()?)))
            .min();
        if let Some(first) = first.filter(|_| n_dropped > 0) {
            self.times.min_time.fetch_max(first.as_millis(), Relaxed);
        }
        Ok(n_dropped)
    }

    fn limit_size(&self, max_bytes: u64) -> Result<usize, TsdbError> {
        let mut days: BTreeMap<i64, (Vec<(FamilyKind, i64)>, u64)> = BTreeMap::new();
        for kind in KINDS {
            for span in self.families.spans(kind) {
                let day = FamilyKind::Blocks.span_at(kind.start(span));
                let (families, size) = days.entry(day).or_default();
                *size += self.store.size_bytes(&kind.family(span))?;
                families.push((kind, span));
            }
        }
        let mut total: u64 = days.values().map(|(_, size)| size).sum();
        let mut n_dropped = 0;
        // The newest day stays, since it is being written.
        while total > max_bytes && days.len() > 1 {
            let Some((day, (families, size))) = days.pop_first() else {
                break;
            };
            let end = FamilyKind::Blocks.start(day + 1).as_millis();
            let end = self.times.dropped_until.fetch_max(end, Relaxed).max(end);
            let mut batch = Batch::new();
            batch.put(META, DROPPED_KEY, end.to_be_bytes());
            // On a full disk, this fails until the day is dropped.
            let recorded = self.store.write_synced(batch.clone());
            for (kind, span) in families {
                self.drop_span(kind, span)?;
                n_dropped += 1;
            }
            recorded.or_else(|_| self.store.write_synced(batch))?;
            total -= size;
        }
        Ok(n_dropped)
    }

    fn drop_span(&self, kind: FamilyKind, span: i64) -> Result<(), TsdbError> {
        self.head.invalidate_digests(kind.range(span).end());
        self.families.remove(&kind.family(span))?;
        if kind == FamilyKind::Series {
            self.head.forget_labels_of(span);
        }
        self.changes.lock().record(Timestamp::MIN);
        Ok(())
    }
}

/// Stores the time range of the stored samples for the next start.
pub(super) fn store_time_range(store: &dyn Store, times: &TimeBounds) -> Result<(), TsdbError> {
    let Some(range) = times.range() else {
        return Ok(());
    };
    let mut body = vec![VERSION];
    put_varint(&mut body, range.start().as_millis());
    put_varint(&mut body, range.end().as_millis());
    let mut batch = Batch::new();
    batch.put(META, TIME_RANGE_KEY, seal(body));
    Ok(store.write(batch)?)
}

/// Loads the time range that [`store_time_range`] wrote.
pub(super) fn load_time_range(
    store: &dyn Store,
    times: &TimeBounds,
    damage: &Damage,
) -> Result<(), TsdbError> {
    let Some(stored) = store.get(META, TIME_RANGE_KEY)? else {
        return Ok(());
    };
    let decode = |stored: &[u8]| -> Result<[i64; 2], DecodeError> {
        let mut reader = Reader::new(open(stored, VERSION)?);
        Ok([reader.varint()?, reader.varint()?])
    };
    match decode(&stored) {
        Ok(bounds) => {
            for millis in bounds {
                times.extend(Timestamp::from_millis(millis));
            }
        }
        Err(source) => {
            damage.report(&TsdbError::corrupt(META, "the time range", source));
        }
    }
    Ok(())
}
