//! Sealing: the rows of days that have ended become a volume, in steps that a restart resumes.
//!
//! ```text
//! segments, blocks and older volumes ──> plan: which days ──> job: group by group ──> index ──> publish ──> drop the sources
//! ```
//!
//! A day that is written while it is sealed keeps its sources, and is sealed again later. Until then, readers merge both.
//! Callers hold the lock of maintenance.
mod group;
mod job;
pub(crate) mod merged;
mod plan;
mod predecessors;
pub(crate) mod sources;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::atomic::Ordering::Relaxed,
};

use model::{Millis, TimeRange, Timestamp};
use store::Batch;

pub(crate) use self::plan::has_ended;
use self::{job::Job, plan::Writes};
use crate::{
    db::{
        Tsdb,
        read::store_reader::ReadPurpose,
        state::{
            commit::Change,
            families::written_days::WrittenDays,
            volumes::{groups_entry, sealing_key},
        },
    },
    error::{ErrorKind, TsdbError},
    keys::{FamilyKind, META},
    volume::{IndexId, Volume},
};

/// How long sealing pauses when the disk is full. It needs room for the volume before it frees that of the sources.
const FULL_DISK_PAUSE: Millis = Millis::from_seconds(15 * 60);

/// The state of sealing between two steps.
#[derive(Debug, Default)]
pub(crate) struct Sealing {
    job: Option<Job>,
    writes: BTreeMap<i64, Writes>,
    /// The days whose segments and blocks are all in a volume, and wait for their last readers.
    absorbed: BTreeSet<i64>,
    /// The days that cannot be sealed before they are repaired, with the description of the damage.
    damaged: BTreeMap<i64, String>,
    /// The slot before which the oldest volume must lose its rows to meet the size limit.
    pub(crate) trim_until: Option<Timestamp>,
    paused_until: Option<Timestamp>,
    /// Whether sources were dropped whose space the store may not have reclaimed.
    has_garbage: bool,
}

/// How long sealing waits for more writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// Until a day is quiet, and a late write is worth the work.
    Background,
    Now,
}

impl Sealing {
    /// Returns true if `day` is old enough to be sealed, and not known to be damaged.
    pub(crate) fn will_take(&self, day: i64, now: Timestamp) -> bool {
        has_ended(day, now) && !self.damaged.contains_key(&day)
    }

    /// Forgets what waits for a time on the clock, which was set back.
    pub(crate) fn forget_times(&mut self) {
        self.writes.clear();
        self.paused_until = None;
    }

    /// Returns true while a volume is being trimmed or waits for that.
    pub(crate) fn is_trimming(&self) -> bool {
        self.trim_until.is_some() || self.job.as_ref().is_some_and(|job| job.since.is_some())
    }

    /// Returns the damage that keeps a day of `volume` from being sealed.
    pub(crate) fn damage_in(&self, volume: Volume) -> Option<&String> {
        self.damaged
            .range(volume.days())
            .next()
            .map(|(_, what)| what)
    }
}

impl Tsdb {
    /// Prepares a database that was just opened, before anything is written.
    pub(crate) fn prepare_sealing(&self) -> Result<(), TsdbError> {
        for volume in self.families.volumes.shelf().iter() {
            self.times.note_inactive_day(volume.days().end - 1);
            // A crash may have interrupted the rebuilding of an index.
            let index = IndexId::Volume(volume);
            if !self.families.index(index).has_periods().unwrap_or(false) {
                self.damage.rebuild_indexes([index]);
            }
        }
        if let Some(volume) = self.incomplete_volume()? {
            self.families.written.lock().watched = volume.days();
        }
        Ok(())
    }

    /// Does the next part of the work, which takes a few seconds at most. Returns true if more may be due.
    pub(crate) fn seal_step(
        &self,
        state: &mut Sealing,
        urgency: Urgency,
    ) -> Result<bool, TsdbError> {
        let now = self.times.now();
        self.drop_replaced(state)?;
        let n_waiting = self.unsealed_days(state).len() as u64;
        self.counters.unsealed_days.store(n_waiting, Relaxed);
        if urgency == Urgency::Background && state.paused_until.is_some_and(|until| now < until) {
            return Ok(false);
        }
        match self.advance_sealing(state, urgency) {
            Err(error) if error.kind() == ErrorKind::Limit => {
                state.paused_until = Some(now + FULL_DISK_PAUSE);
                self.abandon_job(state, TimeRange::ALL).and(Err(error))
            }
            Ok(false) if n_waiting == 0 && std::mem::take(&mut state.has_garbage) => {
                self.store.truncate_log()?;
                Ok(false)
            }
            result => result,
        }
    }

    /// Continues the job, or begins one. After an error, the job is resumed from what the store has.
    fn advance_sealing(&self, state: &mut Sealing, urgency: Urgency) -> Result<bool, TsdbError> {
        let job = match (state.job.take(), self.incomplete_volume()?) {
            (Some(job), _) => Ok(Some(job)),
            (None, Some(volume)) => Job::resume(self, volume),
            (None, None) => match self.next_days(state, urgency)? {
                Some(days) => self.begin_job(state, days),
                None => return Ok(false),
            },
        };
        let advanced = job.and_then(|job| {
            // A new tombstone would also hide samples that were pushed after it, once they are in the volume.
            let Some(mut job) =
                job.filter(|job| job.last_deletion == self.tombstones.last_deletion())
            else {
                return self.abandon_job(state, TimeRange::ALL);
            };
            job.advance(self)?;
            if job.is_done() {
                return self.commit_job(state, &job);
            }
            state.job = Some(job);
            Ok(())
        });
        match (advanced, self.incomplete_volume()?) {
            (Err(error), Some(volume)) if error.kind() == ErrorKind::Corrupt => {
                // The intact parts of damaged blocks remain readable where they are.
                self.damage.report(&error);
                let days = volume.days().map(|day| (day, error.chain()));
                state.damaged.extend(days);
                self.abandon_job(state, TimeRange::ALL).map(|()| true)
            }
            (advanced, _) => advanced.map(|()| true),
        }
    }

    /// Returns the volume that is being written.
    pub(crate) fn incomplete_volume(&self) -> Result<Option<Volume>, TsdbError> {
        let (families, shelf) = (&self.families, self.families.volumes.shelf());
        for volume in families.volumes.stored() {
            if shelf.of_day(volume.first_day) != Some(volume)
                && families
                    .store
                    .get(META, sealing_key(volume).as_bytes())?
                    .is_some()
            {
                return Ok(Some(volume));
            }
        }
        Ok(None)
    }

    /// Returns a volume of `days` with an ID that was never used.
    pub(crate) fn new_volume(&self, days: &Range<i64>) -> Result<Volume, TsdbError> {
        let mut ids = self.head.dictionary_ids.lock();
        ids.reserve(&*self.store)?;
        Ok(Volume {
            first_day: days.start,
            n_days: days.end - days.start,
            dictionary: ids.allocate(),
        })
    }

    /// Lists the groups and the series of the blocks of `volume`, so that it can be published.
    pub(crate) fn complete_volume(&self, volume: Volume) -> Result<(), TsdbError> {
        let groups = self
            .reader(ReadPurpose::Maintenance)
            .groups(&volume.family())?;
        self.families
            .ingest(&volume.family(), [Ok(groups_entry(&groups))].into_iter())?;
        self.times.note_inactive_day(volume.days().end - 1);
        self.build_index(IndexId::Volume(volume))
    }

    /// Calls `flush`, whose rows have arrived long ago, so that their days stay silent.
    pub(crate) fn flush_silently<T>(
        &self,
        state: &mut Sealing,
        flush: impl FnOnce(&Sealing) -> T,
    ) -> T {
        self.note_writes(state);
        let flushed = flush(state);
        self.note_writes_at(state, self.times.now() - plan::SILENCE);
        flushed
    }

    fn note_writes(&self, state: &mut Sealing) {
        self.note_writes_at(state, self.times.now());
    }

    fn note_writes_at(&self, state: &mut Sealing, at: Timestamp) {
        let days = std::mem::take(&mut self.families.written.lock().days);
        for day in days {
            let writes = state.writes.entry(day).or_insert(Writes::at(at));
            writes.last = writes.last.max(at);
            state.absorbed.remove(&day);
            if let Some(what) = state.damaged.remove(&day) {
                state.damaged.retain(|_, other| *other != what);
            }
        }
    }

    fn begin_job(&self, state: &mut Sealing, days: Range<i64>) -> Result<Option<Job>, TsdbError> {
        let end = FamilyKind::Blocks.start(days.end);
        let is_due = |period| FamilyKind::Segments.start(period) < end;
        self.flush_silently(state, |_| {
            self.flush_before(is_due)?;
            self.compact_periods(is_due, |_| true)
        })?;
        let volume = self.new_volume(&days)?;
        let since = state.trim_until.take_if(|at| volume.range().contains(*at));
        let _transfers = self.transfers.lock();
        Job::begin(self, volume, since).map(Some)
    }

    /// Indexes and publishes the volume of a job that is done.
    fn commit_job(&self, state: &mut Sealing, job: &Job) -> Result<(), TsdbError> {
        let volume = job.volume;
        self.complete_volume(volume)?;
        let _transfers = self.transfers.lock();
        self.note_writes(state);
        let mut unchanged = Vec::new();
        for day in volume.days() {
            if self.store.get(META, &WrittenDays::key(day))?.is_none() {
                unchanged.push(day);
            }
        }
        self.end_job(volume)?;
        // The end of the job must outlive a damaged log, or a start would repeat the job without its sources.
        self.store.compact(META)?;
        match job.since {
            None => self.families.volumes.publish(volume),
            Some(until) => self.commit(&Change::Trimmed { until }, Batch::new(), |_| {
                self.families.volumes.publish(volume);
                Ok(())
            })?,
        }
        state.writes.retain(|day, _| !unchanged.contains(day));
        state.absorbed.extend(unchanged);
        self.counters
            .sealed_days
            .fetch_add(volume.n_days as u64, Relaxed);
        self.drop_replaced(state)
    }

    /// Removes the records of the job for `volume`. From then on the volume counts, if it exists.
    fn end_job(&self, volume: Volume) -> Result<(), TsdbError> {
        let (families, mut batch) = (&self.families, Batch::new());
        batch.delete(META, sealing_key(volume));
        families.store.write_synced(batch)?;
        families.written.lock().watched = 0..0;
        Ok(())
    }

    /// Gives up the volume that is being written, if it overlaps `range`.
    pub(crate) fn abandon_job(
        &self,
        state: &mut Sealing,
        range: TimeRange,
    ) -> Result<(), TsdbError> {
        let Some(volume) = self
            .incomplete_volume()?
            .filter(|v| v.range().overlaps(range))
        else {
            return Ok(());
        };
        state.job = None;
        self.families.remove_volume(volume)?;
        self.end_job(volume)
    }

    /// Drops the volumes, segments, blocks, indexes and labels that volumes have replaced, unless a reader may still need them.
    fn drop_replaced(&self, state: &mut Sealing) -> Result<(), TsdbError> {
        let _transfers = self.transfers.lock();
        self.note_writes(state);
        if !self.families.volumes.are_settled() {
            return Ok(());
        }
        let (shelf, incomplete) = (self.families.volumes.shelf(), self.incomplete_volume()?);
        for volume in self.families.volumes.stored() {
            if shelf.of_day(volume.first_day) != Some(volume) && incomplete != Some(volume) {
                self.families.remove_volume(volume)?;
            }
        }
        for period in self.families.spans(FamilyKind::Segments) {
            if state
                .absorbed
                .contains(&FamilyKind::Segments.day_of(period))
            {
                self.drop_segments(period, self.flushed_groups(period)?)?;
            }
        }
        while let Some(day) = state.absorbed.first() {
            self.families.remove(&FamilyKind::Blocks.family(*day))?;
            state.absorbed.pop_first();
            state.has_garbage = true;
        }
        let in_use = self.days_with_rows();
        let is_unused = |day: &i64| shelf.of_day(*day).is_some() && !in_use.contains(day);
        for day in self
            .families
            .spans(FamilyKind::Index)
            .into_iter()
            .filter(is_unused)
        {
            self.families.remove(&FamilyKind::Index.family(day))?;
            self.damage.mark_index_intact(IndexId::Day(day));
        }
        let mut unused = self.families.spans(FamilyKind::Series);
        unused.retain(is_unused);
        if !unused.is_empty() {
            // From here on, a new row of these days writes its labels again. Rows in memory rely on those that are there.
            unused
                .iter()
                .for_each(|day| self.head.forget_labels_of(*day));
            let in_memory = self.head.days_in_memory();
            unused.retain(|day| in_memory.iter().all(|(_, other)| other != day));
        }
        for day in unused {
            let written = self.families.written.lock();
            if !written.days.contains(&day) {
                self.families.remove(&FamilyKind::Series.family(day))?;
            }
        }
        Ok(())
    }

    /// Returns the days that have segments or blocks.
    fn days_with_rows(&self) -> BTreeSet<i64> {
        let days = |kind: FamilyKind| {
            let spans = self.families.spans(kind).into_iter();
            spans.map(move |span| kind.day_of(span))
        };
        (days(FamilyKind::Segments).chain(days(FamilyKind::Blocks))).collect()
    }

    /// Returns the days that have ended, and have rows that no volume has.
    fn unsealed_days(&self, state: &Sealing) -> BTreeSet<i64> {
        let (mut days, now) = (self.days_with_rows(), self.times.now());
        days.retain(|day| has_ended(*day, now) && !state.absorbed.contains(day));
        days
    }
}
