//! Retention: drops whole days and volumes by age and by size, and the first hours of those that are large against the size limit.
use std::{collections::VecDeque, ops::Range, sync::atomic::Ordering::Relaxed};

use model::{Millis, TimeRange, Timestamp};
use store::{Batch, Store};

use super::seal::Sealing;
use crate::{
    db::{
        MAX_AHEAD, Tsdb,
        read::store_reader::ReadPurpose,
        state::{commit::Change, stored_block::StoredBlock},
    },
    error::TsdbError,
    keys::{FamilyKind, META},
    volume::{IndexId, Volume, range_of_days},
};

/// The key of [`Tsdb::dropped_until`].
const DROPPED_KEY: &[u8] = b"dropped until";

/// The oldest days are dropped as a whole if they take at most one of this many parts of the size limit.
const PARTS_OF_LIMIT: u64 = 4;

/// Reads [`Tsdb::dropped_until`] in milliseconds.
pub(crate) fn load_dropped(store: &dyn Store) -> Result<i64, TsdbError> {
    let bytes = store.get(META, DROPPED_KEY)?.unwrap_or_default();
    Ok(bytes.try_into().map_or(0, i64::from_be_bytes))
}

impl Tsdb {
    /// Returns the end of the last day that was dropped because of the size limit; 0 if there is none.
    pub fn dropped_until(&self) -> Timestamp {
        Timestamp::from_millis(self.times.dropped_until.load(Relaxed))
    }

    /// Returns the start of the first day that retention by time keeps; [`Timestamp::MIN`] if it keeps all.
    pub fn first_kept(&self) -> Timestamp {
        self.times.first_kept()
    }

    /// Drops the families that are older than the retention time, and then the oldest days until the size limit is met.
    /// Returns the number of dropped families.
    pub(crate) fn apply_retention(&self, sealing: &mut Sealing) -> Result<usize, TsdbError> {
        let _transfers = self.transfers.lock();
        let oldest = self.times.first_kept();
        self.damage.forget_losses(oldest)?;
        self.arrivals.forget(&*self.store, oldest)?;
        let (mut n_dropped, mut oldest_stored) = (0, oldest);
        for (days, volume) in self.families.stored_days() {
            let is_archived = self.archiving.iter().all(|all| all.has_all(days.clone()));
            if range_of_days(&days).end() >= oldest {
                break;
            } else if !is_archived {
                oldest_stored = oldest_stored.min(range_of_days(&days).start());
            } else {
                // The saved horizon tells the next process that these days are gone. A full disk may fail until they are.
                let synced = self.store.sync();
                n_dropped += self.drop_days(sealing, &days, volume)?;
                synced.or_else(|_| self.store.sync())?;
            }
        }
        let max_bytes = self.times.retention.read().bytes;
        if let Some(max_bytes) = max_bytes {
            n_dropped += self.limit_size(sealing, max_bytes)?;
        }
        let shelf = self.families.volumes.shelf();
        self.tombstones.forget(&self.families, |_, tombstone| {
            tombstone.end(MAX_AHEAD) < oldest_stored && !shelf.iter().any(|v| tombstone.concerns(v))
        })?;
        let families = self.families.with_slots_in(&shelf, TimeRange::ALL);
        let starts = families.map(|family| FamilyKind::range_of(&family).start());
        if let Some(first) = starts.min().filter(|_| n_dropped > 0) {
            self.times.min_time.fetch_max(first.as_millis(), Relaxed);
        }
        Ok(n_dropped)
    }

    fn limit_size(&self, sealing: &mut Sealing, max_bytes: u64) -> Result<usize, TsdbError> {
        let mut stored = VecDeque::new();
        for (days, volume) in self.families.stored_days() {
            let sealed = volume.map_or(Ok(0), |volume| self.families.volume_bytes(volume))?;
            stored.push_back((sealed + self.families.unsealed_bytes(&days)?, days, volume));
        }
        let (mut total, mut n_dropped) = (stored.iter().map(|(size, ..)| size).sum::<u64>(), 0);
        while total > max_bytes
            && let Some((size, days, volume)) = stored.pop_front()
        {
            total -= size;
            let is_small = size <= max_bytes / PARTS_OF_LIMIT;
            if stored.is_empty() || (total < max_bytes && !is_small) {
                // A tenth of the room stays free, so that the next rows do not cause the same work again.
                let share = max_bytes.saturating_sub(total) as f64 * 0.9 / size as f64;
                let until = self.start_of_share(range_of_days(&days), share);
                self.record_drop(until, || self.trim(sealing, days.start, volume, until))?;
                break;
            }
            let end = FamilyKind::Blocks.start(days.end);
            n_dropped += self.record_drop(end, || self.drop_days(sealing, &days, volume))?;
        }
        Ok(n_dropped)
    }

    /// Returns the start of the first period in the last `share` of the stored time in `range`. The newest period is always among them.
    fn start_of_share(&self, range: TimeRange, share: f64) -> Timestamp {
        let stored = self.times.range().unwrap_or(range);
        let (start, end) = (
            range.start().max(stored.start()),
            range.end().min(stored.end()),
        );
        let kept = Millis::new(((end - start).as_millis() as f64 * share) as i64);
        let period = |at| FamilyKind::Segments.span_at(at);
        FamilyKind::Segments.start((period(end - kept) + 1).min(period(end)))
    }

    /// Calls `drop`, and records that the size limit has cost the data before `until`, so that no repair copies it again.
    fn record_drop<T>(
        &self,
        until: Timestamp,
        drop: impl FnOnce() -> Result<T, TsdbError>,
    ) -> Result<T, TsdbError> {
        let until = until.as_millis();
        let until = self
            .times
            .dropped_until
            .fetch_max(until, Relaxed)
            .max(until);
        let mut batch = Batch::new();
        batch.put(META, DROPPED_KEY, until.to_be_bytes());
        // On a full disk, this fails until the data is dropped.
        let recorded = self.store.write_synced(batch.clone());
        let dropped = drop()?;
        recorded.or_else(|_| self.store.write_synced(batch))?;
        Ok(dropped)
    }

    /// Removes the blocks of `day` before `until`, or has `volume` rewritten without these rows.
    fn trim(
        &self,
        sealing: &mut Sealing,
        day: i64,
        volume: Option<Volume>,
        until: Timestamp,
    ) -> Result<(), TsdbError> {
        if until.as_millis() <= self.times.min_time.load(Relaxed) || sealing.is_trimming() {
            return Ok(());
        }
        if volume.is_some() {
            sealing.trim_until = Some(until);
            return Ok(());
        }
        let (family, mut batch) = (FamilyKind::Blocks.family(day), Batch::new());
        for block in self.reader(ReadPurpose::Maintenance).all_blocks(&family)? {
            let StoredBlock { id, head, .. } = block?;
            if head.slots().end() < until {
                id.delete(&family, &head, &mut batch);
            }
        }
        if !batch.is_empty() {
            self.commit(&Change::Trimmed { until }, batch, |batch| {
                self.families.write_synced(batch)
            })?;
            self.store.compact(&family)?;
            self.build_index(IndexId::Day(day))?;
        }
        Ok(())
    }

    /// Drops all data of `days`. Returns the number of its families.
    fn drop_days(
        &self,
        sealing: &mut Sealing,
        days: &Range<i64>,
        volume: Option<Volume>,
    ) -> Result<usize, TsdbError> {
        let (range, unsealed) = (range_of_days(days), self.families.of_days(days));
        self.abandon_job(sealing, range)?;
        self.commit(
            &Change::Dropped { days: days.clone() },
            Batch::new(),
            |_| {
                for (kind, span) in &unsealed {
                    self.families.remove(&kind.family(*span))?;
                    if *kind == FamilyKind::Series {
                        self.head.forget_labels_of(*span);
                    }
                }
                volume.map_or(Ok(()), |volume| self.families.remove_volume(volume))
            },
        )?;
        Ok(unsealed.len() + 2 * usize::from(volume.is_some()))
    }
}
