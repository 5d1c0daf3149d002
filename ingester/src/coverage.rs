//! Records for which shards and times this ingester has all rows.
//!
//! From some time after it begins to store the new rows of a shard, the coverage is open towards the future. Whatever interrupts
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
use coverage::{Coverage, ShardSet};
use hashring::Replicas;
use model::{GroupKey, Millis, NodeId, Shard, Timestamp};
use parking_lot::Mutex;
use runtime::Chain;
use tracing::{info, warn};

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
/// How long after a change some writers may still use the previous replicas: the lease and a reserve.
pub(crate) const HANDOVER: Millis = Millis::from_seconds(12);
/// How long a push may take to reach all replicas. An earlier import would not find its samples.
const PUSH_TIME: Millis = Millis::from_seconds(6);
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
    epoch: u64,
    confirmed: Timestamp,
    expired: Timestamp,
    last_tick: Timestamp,
    /// A short pause that the watermark has not passed yet. Until then, nothing is claimed from its start on.
    stall: Option<Range<Timestamp>>,
    /// Whether the own coverage has changed since it was saved.
    is_unsaved: bool,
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
        let mut own = saved.restarted();
        own.rows.insert(&scraped, now + START_DELAY..Timestamp::MAX);
        let mut state = State {
            own,
            reported: VecDeque::new(),
            // Versions increase over restarts, since queriers remember them.
            version: now.as_millis().unsigned_abs(),
            owned: scraped.clone(),
            scraped,
            epoch: checkpoint.epoch,
            confirmed: checkpoint.confirmed,
            expired: checkpoint.expired,
            last_tick: now,
            stall: None,
            is_unsaved: true,
        };
        state.report(now);
        Self {
            state: Mutex::new(state),
            missed: Mutex::new(None),
            has_lost_rows: AtomicBool::new(false),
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

    /// Records that the ingester had a lease and knew the current state of the cluster at `confirmed`. By that state, it last lost
    /// its lease at `expired`.
    fn confirm(&self, confirmed: Timestamp, expired: Timestamp, now: Timestamp) {
        let mut state = self.state.lock();
        if expired != state.expired {
            let skipped = state.confirmed + CERTAIN_LEASE..now + HANDOVER;
            state.expired = expired;
            state.update(now, |own| own.rows.remove(&ShardSet::ALL, skipped));
        }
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
        let Some((shards, mut range)) = self.missed.lock().take() else {
            return;
        };
        if state.own.rows.pieces().count() > MAX_PIECES {
            let (start, end) = (range.start.as_millis(), range.end.as_millis() - 1);
            let hours = [start.div_euclid(HOUR), end.div_euclid(HOUR) + 1];
            let [start, end] = hours.map(|hour| Timestamp::from_millis(hour * HOUR));
            range = start..end;
        }
        let shards = shards.into_iter().collect();
        state.update(now, |own| own.rows.remove(&shards, range));
    }

    /// Records that a row could not be stored. The next tick ends the coverage of all shards for the time since the last one:
    /// while the store fails, holes of single targets would be many.
    pub(crate) fn lose_rows(&self) {
        self.has_lost_rows.store(true, Ordering::Relaxed);
    }

    /// Records at once that samples which were pushed at `now` could not be stored.
    pub(crate) fn lose_push(&self, now: Timestamp) {
        // Whole seconds, so that not every push makes a new version.
        let second = now - Millis::new(now.as_millis().rem_euclid(1000));
        let hole = second..second + Millis::from_seconds(1) + PUSH_TIME;
        self.update(now, |own| own.rows.remove(&ShardSet::ALL, hole));
    }

    /// Changes the coverage after an import, whose rows must be stored.
    pub(crate) fn update(&self, now: Timestamp, change: impl FnOnce(&mut Coverage)) {
        self.state.lock().update(now, change);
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
            state.update(now, |own| own.rows.remove(&ShardSet::ALL, since..now));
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
        self.update(now, |own| {
            own.rows.insert(&added, now + HANDOVER..Timestamp::MAX);
            own.rows.remove(&removed, removed_at..Timestamp::MAX);
        });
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
            report.rows.remove(&ShardSet::ALL, unconfirmed);
        }
        if let Some(stall) = &self.stall {
            report
                .rows
                .remove(&ShardSet::ALL, stall.start..Timestamp::MAX);
        }
        if let Some(newest) = self.reported.back_mut() {
            if (&newest.rows, &newest.heard) == (&report.rows, &report.heard) {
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
            self.update(now, |own| own.rows.remove(&ShardSet::ALL, pause));
            self.last_tick = now;
        } else if now - self.last_tick > MAX_STALL {
            self.stall.get_or_insert(self.last_tick..now).end = now;
            self.report(now);
        }
    }
}

/// Keeps the coverage current: compares it with the state of the cluster, and saves it with the watermark.
pub(crate) async fn track(shared: Arc<Shared>, membership: Membership) {
    let mut ticks = ticks(TICK);
    let (mut states, mut known) = (shared.cluster.clone(), Placement::default());
    loop {
        let is_tick = tokio::select! {
            _ = ticks.tick() => true,
            Ok(()) = states.changed() => false,
        };
        let cluster = Arc::clone(&states.borrow_and_update());
        follow(&shared, &membership, &cluster, &mut known);
        if !is_tick {
            continue;
        }
        let now = shared.now();
        let (checkpoint, changed) = shared.coverage.tick(shared.targets.watermark(now), now);
        let store = shared.state_store.clone();
        let save = move || store.save_coverage(checkpoint, changed.as_ref());
        if let Err(error) = shared.offload().run(save).await {
            shared.coverage.retry_save();
            warn!(error = %Chain(&error), "saving the coverage failed");
        }
    }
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
        shared.coverage.confirm(confirmed, expired, now);
    }
}

#[cfg(test)]
mod tests {
    use coverage::ShardTimes;

    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    fn shards(shards: &[u16]) -> ShardSet {
        shards.iter().copied().map(Shard).collect()
    }

    /// Returns a tracker that was confirmed at second 1 and scrapes `scraped` since.
    fn tracker(scraped: &[u16]) -> CoverageTracker {
        let checkpoint = Checkpoint {
            confirmed: at(1),
            ..Checkpoint::default()
        };
        CoverageTracker::new(Coverage::default(), checkpoint, shards(scraped), at(1))
    }

    /// Confirms the state of each second up to `end`, in which nothing changes.
    fn pass(tracker: &CoverageTracker, seconds: Range<i64>) {
        for second in seconds {
            let expired = tracker.state.lock().expired;
            tracker.confirm(at(second), expired, at(second));
            tracker.tick(at(second - 1), at(second));
        }
    }

    /// Returns the ranges of seconds in which `shard` is covered.
    fn covered(tracker: &CoverageTracker, shard: u16, now: i64) -> String {
        let (_, coverage) = tracker.current(at(now));
        let of_shard = ShardTimes::of(Shard(shard).into(), at(0)..at(1000));
        let covered = coverage.rows.intersection(&of_shard);
        let seconds = |at: Timestamp| at.as_millis() / 1000;
        let text = |range: Range<Timestamp>| {
            let (start, end) = (seconds(range.start), seconds(range.end));
            format!("{start}..{end}")
        };
        let pieces: Vec<String> = covered.pieces().map(|(range, _)| text(range)).collect();
        pieces.join(", ")
    }

    #[test]
    fn shards_are_covered_until_they_move_away() {
        let tracker = tracker(&[1]);
        pass(&tracker, 2..6);
        tracker.set_scraped(shards(&[1, 2]), at(6));
        assert_eq!(covered(&tracker, 2, 7), "");
        tracker.tick(at(6), at(7));
        tracker.set_owned(1, shards(&[2]), at(8));
        // Writers may have skipped it since the last confirmation.
        assert_eq!(covered(&tracker, 1, 8), "2..5");
        assert_eq!(covered(&tracker, 2, 8), "20..1000");
    }

    #[test]
    fn a_short_pause_is_covered_only_when_the_scrape_loops_have_passed_it() {
        let tracker = tracker(&[1]);
        pass(&tracker, 2..6);
        assert_eq!(covered(&tracker, 1, 9), "2..5");
        tracker.tick(at(5), at(9));
        assert_eq!(covered(&tracker, 1, 9), "2..5");
        pass(&tracker, 10..11);
        assert_eq!(covered(&tracker, 1, 10), "2..1000");
    }

    #[test]
    fn a_missed_shard_map_leaves_a_hole() {
        let tracker = tracker(&[1]);
        pass(&tracker, 2..6);
        tracker.set_owned(1, shards(&[1]), at(6));
        assert_eq!(covered(&tracker, 1, 6), "2..1000");
        tracker.set_owned(3, shards(&[1]), at(7));
        assert_eq!(covered(&tracker, 1, 7), "2..5, 19..1000");
    }

    #[test]
    fn a_restart_a_pause_and_lost_rows_leave_holes() {
        let tracker = tracker(&[1]);
        pass(&tracker, 2..5);
        let (checkpoint, _) = tracker.tick(at(4), at(5));
        let saved = Coverage {
            watermark: checkpoint.watermark,
            ..tracker.state.lock().own.clone()
        };
        let tracker = CoverageTracker::new(saved, checkpoint, shards(&[1]), at(10));
        pass(&tracker, 10..12);
        assert_eq!(covered(&tracker, 1, 11), "2..4, 11..1000");
        tracker.confirm(at(20), Timestamp::default(), at(20));
        assert_eq!(covered(&tracker, 1, 20), "2..4, 20..1000");
        tracker.tick(at(20), at(21));
        tracker.lose_rows();
        tracker.tick(at(22), at(22));
        assert_eq!(covered(&tracker, 1, 23), "2..4, 22..1000");
        assert_eq!(tracker.tick(at(23), at(23)).1, None);
    }

    #[test]
    fn without_a_lease_only_the_time_in_which_others_skipped_the_ingester_is_missing() {
        let tracker = tracker(&[1]);
        pass(&tracker, 2..11);
        let tick = |seconds: Range<i64>| {
            for second in seconds {
                tracker.tick(at(second), at(second));
            }
        };
        tick(11..41);
        assert_eq!(covered(&tracker, 1, 40), "2..18");
        // The discoverers were down, but nobody was skipped.
        tracker.confirm(at(40), Timestamp::default(), at(40));
        tick(41..42);
        assert_eq!(covered(&tracker, 1, 41), "2..1000");
        // Others took over for some time.
        tick(42..60);
        tracker.confirm(at(60), at(55), at(60));
        tracker.tick(at(60), at(60));
        assert_eq!(covered(&tracker, 1, 60), "2..48, 72..1000");
    }

    #[test]
    fn the_hole_of_a_lost_row_includes_the_slot_of_a_slow_scrape() {
        let tracker = tracker(&[1]);
        pass(&tracker, 2..6);
        tracker.tick(at(4), at(8));
        tracker.lose_rows();
        tracker.tick(at(9), at(9));
        assert_eq!(covered(&tracker, 1, 9), "2..4, 9..1000");
    }

    #[test]
    fn slots_that_many_targets_missed_are_one_hole() {
        let tracker = tracker(&[1, 2, 3]);
        let group = |shard: u64| GroupKey(shard << 48);
        tracker.miss(group(1), at(3)..at(4));
        tracker.miss(group(2), at(4)..at(6));
        for shard in [1, 2] {
            assert_eq!(covered(&tracker, shard, 2), "2..3, 6..1000");
        }
        assert_eq!(covered(&tracker, 3, 2), "2..1000");
    }

    #[test]
    fn queries_see_the_version_that_was_valid_before_they_read() {
        let tracker = tracker(&[1]);
        let (version, coverage) = tracker.current(at(1));
        tracker.update(at(2), |own| own.rows.remove(&ShardSet::ALL, at(3)..at(4)));
        assert_eq!(tracker.version(version), Some(coverage));
        assert_eq!(tracker.version(version + 2), None);
        assert_eq!(tracker.version(version - 1), None);
    }
}
