//! Records for which shards and times this ingester has all rows.
//!
//! After the handover of a shard, its coverage is open towards the future. Whatever interrupts
//! that leaves a hole: a pause of the process, a slot that was skipped, a row that could not be stored, a time without a lease.
//! [`CoverageTracker::tick`] saves the coverage with a watermark in the log of the rows, so that a crash loses rows only together
//! with the claim to have them.
use std::{
    collections::{BTreeSet, VecDeque},
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use cluster::{Cluster, Membership};
use coverage::{Coverage, Handovers, ShardSet, ShardTimes};
use hashring::Replicas;
use model::{GroupKey, Millis, NodeId, Shard, Timestamp};
use parking_lot::Mutex;
use runtime::Chain;
use tracing::{info, warn};
use tsdb::Tsdb;

use crate::{maintenance::ticks, shared::Shared};

/// How long it may take after a start until the scrape loops of all saved targets run.
pub(crate) const START_DELAY: Millis = Millis::from_seconds(1);
/// How often the watermark is saved.
const TICK: Duration = Duration::from_secs(1);
/// A longer time between two ticks means that the process was paused, and that scrapes were missed.
const MAX_SILENCE: Millis = Millis::from_seconds(5);
/// After a longer time between two ticks, scrape loops may have missed slots that they have not recorded yet.
const MAX_STALL: Millis = Millis::from_seconds(2);
/// How long after its last confirmed heartbeat nobody skips an ingester: the lease, less the difference of two clocks, with a
/// reserve.
const CERTAIN_LEASE: Millis = Millis::from_seconds(8);
/// How long a push may take to reach all replicas. An earlier import would not find its samples.
const PUSH_TIME: Millis = Millis::from_seconds(6);
/// A target that this ingester learns of within this time begins, for queries, when it does. An election fits into it.
const MAX_DISCOVERY_DELAY: Millis = Millis::from_seconds(30);
/// Holes are extended to whole hours while the coverage has more pieces than this, so that it stays small on an ingester that is
/// overloaded for days.
const MAX_PIECES: usize = 500;
const HOUR: i64 = 3_600_000;
/// The number of versions that are kept for queries in progress.
const N_VERSIONS: usize = 64;

/// The coverage of this ingester.
pub(crate) struct CoverageTracker {
    state: Mutex<State>,
    /// The shards and the time of slots that were missed since the coverage was last read.
    missed: Mutex<Option<(BTreeSet<Shard>, Range<Timestamp>)>>,
    /// True if rows could not be stored since the last tick.
    has_lost_rows: AtomicBool,
    /// Keeps an older coverage from being written after a newer one.
    saving: tokio::sync::Mutex<()>,
}

/// What is saved every second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Checkpoint {
    /// All rows for slots up to this time are stored.
    pub(crate) watermark: Timestamp,
    /// The time of the last heartbeat after which this ingester knew the current state of the cluster.
    pub(crate) confirmed: Timestamp,
    /// When this ingester last lost its lease, according to the discoverers; 0 if it never did.
    pub(crate) expired: Timestamp,
    /// The epoch of the last shard map that the coverage accounts for.
    pub(crate) epoch: u64,
    /// The version of the cluster's state at `confirmed`.
    pub(crate) cluster_version: u64,
}

struct State {
    own: Coverage,
    /// What was reported: `own`, as far as the cluster has confirmed it. The newest version, which equals `version`, comes last.
    reported: VecDeque<Arc<Coverage>>,
    version: u64,
    /// The shards whose targets are scraped.
    scraped: ShardSet,
    /// The shards of which this ingester is a replica.
    owned: ShardSet,
    /// The shards that are both, but not covered yet.
    handovers: Handovers,
    epoch: u64,
    cluster_version: u64,
    confirmed: Timestamp,
    expired: Timestamp,
    last_tick: Timestamp,
    /// A short pause that the watermark has not passed yet. Until then, nothing is claimed from its start on.
    stall: Option<Range<Timestamp>>,
    /// Whether the own coverage has changed since it was saved.
    is_unsaved: bool,
    /// Whether the process is about to give up its lease.
    has_ended: bool,
}

impl CoverageTracker {
    /// Continues the coverage that the previous process saved. It scraped the targets of the shards `scraped`, and so does this
    /// one from `now` on.
    pub(crate) fn new(
        saved: Coverage,
        checkpoint: Checkpoint,
        scraped: ShardSet,
        now: Timestamp,
    ) -> Self {
        let resumed = now + START_DELAY;
        let mut own = saved.restarted(resumed);
        let open = own.rows.at(Timestamp::MAX - Millis::new(1));
        // The assignment is saved before the coverage, which may thus not know that shards have moved away.
        let moved = open.difference(&scraped);
        own.remove(&moved, checkpoint.confirmed.min(resumed)..Timestamp::MAX);
        // An unfinished handover starts again when the first state of the cluster arrives.
        let owned = scraped.intersection(&open);
        own.remove(&ShardSet::ALL.difference(&owned), resumed..Timestamp::MAX);
        let mut state = State {
            own,
            reported: VecDeque::new(),
            // Versions increase over restarts, since queriers remember them.
            version: now.as_millis().unsigned_abs(),
            owned,
            scraped,
            handovers: Handovers::default(),
            cluster_version: checkpoint.cluster_version,
            epoch: checkpoint.epoch,
            confirmed: checkpoint.confirmed,
            expired: checkpoint.expired,
            last_tick: now,
            stall: None,
            is_unsaved: true,
            has_ended: false,
        };
        state.report(now);
        Self {
            state: Mutex::new(state),
            missed: Mutex::new(None),
            has_lost_rows: AtomicBool::new(false),
            saving: tokio::sync::Mutex::new(()),
        }
    }

    /// Returns the current coverage and its version. Rows that are read afterwards include all that it claims.
    pub(crate) fn current(&self, now: Timestamp) -> (u64, Arc<Coverage>) {
        let mut state = self.state.lock();
        state.record_pause(now);
        self.apply_missed(&mut state, now);
        if state.is_overdue(now) {
            state.report(now);
        }
        (state.version, Arc::clone(state.newest()))
    }

    /// Returns a recent version.
    pub(crate) fn version(&self, version: u64) -> Option<Arc<Coverage>> {
        let state = self.state.lock();
        let age = usize::try_from(state.version.checked_sub(version)?).ok()?;
        let index = state.reported.len().checked_sub(age + 1)?;
        Some(Arc::clone(&state.reported[index]))
    }

    /// Returns the time of the last heartbeat after which this ingester knew the current state of the cluster.
    pub(crate) fn confirmed(&self) -> Timestamp {
        self.state.lock().confirmed
    }

    /// Returns the version of the cluster's state at that time. It is kept over restarts.
    pub(crate) fn cluster_version(&self) -> u64 {
        self.state.lock().cluster_version
    }

    /// Returns the gained shards that are not covered yet, each with the time since it was gained.
    pub(crate) fn handovers(&self) -> ShardTimes {
        self.state.lock().handovers.pairs().clone()
    }

    /// Covers the shards that `finish` returns, as soon as the pushes that are under way have arrived.
    pub(crate) fn open(&self, now: Timestamp, finish: impl FnOnce(&mut Handovers) -> ShardSet) {
        let mut state = self.state.lock();
        let shards = finish(&mut state.handovers);
        let future = push_time(now).end..Timestamp::MAX;
        if !state.has_ended {
            state.update(now, |own| own.rows.insert(&shards, future));
        }
    }

    /// Claims nothing from now on, since writers will skip this ingester before its lease would expire.
    pub(crate) fn end(&self, now: Timestamp) {
        let mut state = self.state.lock();
        state.has_ended = true;
        // The next process could not tell which shards have moved away since the last confirmation.
        let future = state.confirmed.min(now - Millis::from(TICK))..Timestamp::MAX;
        state.update(now, |own| own.remove(&ShardSet::ALL, future));
    }

    /// Sets the shards whose targets are scraped from `now` on.
    pub(crate) fn set_scraped(&self, shards: ShardSet, now: Timestamp) {
        let mut state = self.state.lock();
        let owned = state.owned.clone();
        state.assign(shards, owned, now);
    }

    /// Sets the shards of which this ingester is a replica by the shard map of `epoch`.
    fn set_owned(&self, epoch: u64, shards: ShardSet, now: Timestamp) {
        let mut state = self.state.lock();
        let scraped = state.scraped.clone();
        if epoch > state.epoch + 1 {
            // In the maps that were missed, any shard may have moved away and back.
            state.assign(scraped.clone(), ShardSet::EMPTY, now);
        }
        state.epoch = epoch;
        state.assign(scraped, shards, now);
    }

    /// Records that the ingester had a lease and knew the current `version` of the cluster's state at `confirmed`. By that state,
    /// it last lost its lease at `expired`.
    fn confirm(&self, version: u64, confirmed: Timestamp, expired: Timestamp, now: Timestamp) {
        let mut state = self.state.lock();
        if expired != state.expired {
            let skipped = state.confirmed + CERTAIN_LEASE..Timestamp::MAX;
            state.expired = expired;
            state.update(now, |own| own.remove(&ShardSet::ALL, skipped));
            let assigned = state.scraped.intersection(&state.owned);
            state.handovers.begin(&assigned, now);
        }
        state.cluster_version = version;
        state.confirmed = state.confirmed.max(confirmed);
    }

    /// Records that rows of `group` are missing for slots in `range`.
    pub(crate) fn miss(&self, group: GroupKey, range: Range<Timestamp>) {
        let mut missed = self.missed.lock();
        let (shards, all) = missed.get_or_insert_with(|| (BTreeSet::new(), range.clone()));
        shards.insert(group.shard());
        *all = all.start.min(range.start)..all.end.max(range.end);
    }

    /// Removes the slots from the coverage that were missed since the last call. Many targets may miss slots at once; one hole for
    /// all of them keeps the coverage small.
    fn apply_missed(&self, state: &mut State, now: Timestamp) {
        let Some((shards, range)) = self.missed.lock().take() else {
            return;
        };
        let hole = state.hole(shards.into_iter().collect(), range);
        state.update(now, |own| own.miss_slots(&hole));
    }

    /// Records that new targets of `shards` have no rows here from their `first` slot until `now`.
    pub(crate) fn miss_first_slots(&self, shards: ShardSet, first: Timestamp, now: Timestamp) {
        let mut state = self.state.lock();
        let hole = state.hole(shards, first..now);
        state.update(now, |own| {
            if now - first <= MAX_DISCOVERY_DELAY {
                own.miss_first_slots(&hole);
            } else {
                own.miss_slots(&hole);
            }
        });
    }

    /// Records that a row could not be stored. The next tick ends the coverage of all shards for the time since the last one:
    /// while the store fails, holes of single targets would be many.
    pub(crate) fn lose_rows(&self) {
        self.has_lost_rows.store(true, Ordering::Relaxed);
    }

    /// Records at once that samples which were pushed at `now` could not be stored.
    pub(crate) fn lose_push(&self, now: Timestamp) {
        self.update(now, |own| own.remove(&ShardSet::ALL, push_time(now)));
    }

    /// Changes the coverage after an import, whose rows must be stored.
    pub(crate) fn update(&self, now: Timestamp, change: impl FnOnce(&mut Coverage)) {
        self.state.lock().update(now, change);
    }

    /// Records where the samples of `db` begin.
    pub(crate) fn begin_with(&self, db: &Tsdb, now: Timestamp) {
        self.update(now, |own| {
            own.beginning.first_day = db.first_day();
            own.beginning.dropped_until = own.beginning.dropped_until.max(db.dropped_until());
        });
    }

    /// Raises the watermark: all rows for slots up to `watermark` are stored. Returns what has to be saved; the coverage only if
    /// it has changed.
    fn tick(&self, watermark: Timestamp, now: Timestamp) -> (Checkpoint, Option<Coverage>) {
        let has_lost_rows = self.has_lost_rows.swap(false, Ordering::Relaxed);
        let mut state = self.state.lock();
        state.record_pause(now);
        self.apply_missed(&mut state, now);
        if has_lost_rows {
            // The slot of a slow scrape lies before the last tick.
            let since = (state.last_tick - Millis::from(TICK)).min(state.own.watermark);
            state.update(now, |own| own.remove(&ShardSet::ALL, since..now));
        }
        state.last_tick = now;
        state.own.watermark = state.own.watermark.max(watermark);
        state.stall.take_if(|stall| stall.end <= watermark);
        state.report(now);
        let checkpoint = Checkpoint {
            watermark: state.own.watermark,
            confirmed: state.confirmed,
            expired: state.expired,
            epoch: state.epoch,
            cluster_version: state.cluster_version,
        };
        let is_unsaved = std::mem::take(&mut state.is_unsaved);
        (checkpoint, is_unsaved.then(|| state.own.clone()))
    }

    fn retry_save(&self) {
        self.state.lock().is_unsaved = true;
    }
}

impl State {
    fn newest(&self) -> &Arc<Coverage> {
        self.reported.back().expect("there is a newest version")
    }

    /// Returns the pairs to remove for a hole of `shards` in `range`; see [`MAX_PIECES`].
    fn hole(&self, shards: ShardSet, mut range: Range<Timestamp>) -> ShardTimes {
        if self.own.rows.pieces().count() > MAX_PIECES {
            let (start, end) = (range.start.as_millis(), range.end.as_millis() - 1);
            let hours = [start.div_euclid(HOUR), end.div_euclid(HOUR) + 1];
            let [start, end] = hours.map(|hour| Timestamp::from_millis(hour * HOUR));
            range = start..end;
        }
        ShardTimes::of(shards, range)
    }

    /// Applies `change` to the own coverage.
    fn update(&mut self, now: Timestamp, change: impl FnOnce(&mut Coverage)) {
        let before = self.own.clone();
        change(&mut self.own);
        if self.own != before {
            self.is_unsaved = true;
            self.report(now);
        }
    }

    /// Changes the shards whose new rows are stored: those that are both scraped and owned.
    fn assign(&mut self, scraped: ShardSet, owned: ShardSet, now: Timestamp) {
        let before = self.scraped.intersection(&self.owned);
        let after = scraped.intersection(&owned);
        (self.scraped, self.owned) = (scraped, owned);
        let (added, removed) = (after.difference(&before), before.difference(&after));
        // Writers may have skipped this ingester since it last knew the current state.
        let removed_at = self.confirmed.min(now);
        self.update(now, |own| own.remove(&removed, removed_at..Timestamp::MAX));
        self.handovers.cancel(&removed);
        self.handovers.begin(&added, now);
    }

    /// Returns true if others may have begun to skip this ingester.
    fn is_overdue(&self, now: Timestamp) -> bool {
        now > self.confirmed + CERTAIN_LEASE
    }

    /// Reports the own coverage, as far as the cluster has confirmed it. It gets a new version unless only the watermark has
    /// changed.
    fn report(&mut self, now: Timestamp) {
        let mut report = self.own.clone();
        report.watermark = report.watermark.min(self.confirmed);
        if self.is_overdue(now) {
            let unconfirmed = self.confirmed + CERTAIN_LEASE..Timestamp::MAX;
            report.remove(&ShardSet::ALL, unconfirmed);
        }
        if let Some(stall) = &self.stall {
            report.remove(&ShardSet::ALL, stall.start..Timestamp::MAX);
        }
        if let Some(newest) = self.reported.back_mut() {
            if claims(newest) == claims(&report) {
                *newest = Arc::new(report);
                return;
            }
            self.version += 1;
        }
        self.reported.push_back(Arc::new(report));
        if self.reported.len() > N_VERSIONS {
            self.reported.pop_front();
        }
    }

    /// Records a hole or a stall if there was no tick for long.
    fn record_pause(&mut self, now: Timestamp) {
        if now - self.last_tick > MAX_SILENCE {
            let pause = self.last_tick..now;
            info!(pause = ?(now - self.last_tick).to_std(), "process was paused");
            self.update(now, |own| own.remove(&ShardSet::ALL, pause));
            self.last_tick = now;
        } else if now - self.last_tick > MAX_STALL {
            self.stall.get_or_insert(self.last_tick..now).end = now;
            self.report(now);
        }
    }
}

/// Returns all of `coverage` but its watermark.
fn claims(coverage: &Coverage) -> impl PartialEq {
    let holes = (&coverage.missed_slots, &coverage.late_targets);
    (&coverage.rows, holes, &coverage.heard, coverage.beginning)
}

/// Returns the time in which a push of `now` reaches all replicas. It has whole seconds, so that the coverage changes less often.
fn push_time(now: Timestamp) -> Range<Timestamp> {
    let second = now - Millis::new(now.as_millis().rem_euclid(1000));
    second..second + Millis::from_seconds(1) + PUSH_TIME
}

/// Keeps the coverage current: compares it with the state of the cluster, and saves it with the watermark. `node` is the number
/// under which it was saved last.
pub(crate) async fn track(shared: Arc<Shared>, membership: Membership, node: NodeId) {
    let mut ticks = ticks(TICK);
    let mut states = shared.cluster.clone();
    let mut known = Placement {
        node,
        ..Placement::default()
    };
    loop {
        let is_tick = tokio::select! {
            _ = ticks.tick() => true,
            Ok(()) = states.changed() => false,
        };
        let cluster = Arc::clone(&states.borrow_and_update());
        follow(&shared, &membership, &cluster, &mut known);
        if is_tick {
            save(&shared).await;
        }
    }
}

/// Saves the coverage with the current watermark. Returns false if that fails.
pub(crate) async fn save(shared: &Shared) -> bool {
    let _saving = shared.coverage.saving.lock().await;
    let now = shared.now();
    shared.coverage.begin_with(&shared.db, now);
    let (checkpoint, changed) = shared.coverage.tick(shared.targets.watermark(now), now);
    let store = shared.state_store.clone();
    let save = move || store.save_coverage(checkpoint, changed.as_ref());
    let saved = shared.offload().run(save).await;
    if let Err(error) = &saved {
        shared.coverage.retry_save();
        warn!(error = %Chain(error), "saving the coverage failed");
    }
    saved.is_ok()
}

/// What decides which shards an ingester owns.
#[derive(Default)]
struct Placement {
    node: NodeId,
    epoch: u64,
    replicas: Arc<Replicas>,
}

/// Applies the placement of `cluster` unless it is `known`. Confirms the coverage if `cluster` was current at the last heartbeat.
fn follow(shared: &Shared, membership: &Membership, cluster: &Cluster, known: &mut Placement) {
    let (now, node, epoch) = (shared.now(), shared.node(), cluster.epoch);
    if cluster.member(node).is_none() {
        return;
    }
    if node != known.node {
        // Writers may have skipped the previous number.
        shared.coverage.set_owned(epoch, ShardSet::EMPTY, now);
    }
    let replicas = Arc::clone(&cluster.replicas);
    if (node, epoch) != (known.node, known.epoch) || !Arc::ptr_eq(&known.replicas, &replicas) {
        let owned = replicas.shards_of(node).collect();
        shared.coverage.set_owned(epoch, owned, now);
        *known = Placement {
            node,
            epoch,
            replicas,
        };
    }
    let away = cluster.away(node);
    // An ingester with a full disk sees its lease expire. The end of the hole is known only when it has a lease again.
    let has_lease = away.is_none_or(|away| away.end() < Timestamp::MAX);
    if has_lease && let Some(renewed) = membership.confirmed(cluster) {
        let expired = away.map_or(Timestamp::default(), |away| away.start());
        let confirmed = now - Millis::from(renewed.elapsed());
        shared
            .coverage
            .confirm(cluster.version, confirmed, expired, now);
    }
}

#[cfg(test)]
mod tests;
