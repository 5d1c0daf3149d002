//! The scrape loops: started, updated and stopped as assignments and the configuration change.
use std::{
    collections::{BTreeMap, HashMap},
    convert::Infallible,
    panic::AssertUnwindSafe,
    sync::Arc,
};

use futures::{FutureExt as _, StreamExt as _};
use model::{GroupKey, Target};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
};
use tokio_util::{
    sync::CancellationToken,
    time::{DelayQueue, delay_queue},
};
use tracing::error;

use super::{ends::Ends, job::Job, plan::Plan, target::scrape_target};
use crate::{
    scrape::Scraping, storage::state::PendingEnd, storage::target_change::TargetChange,
    targets::TargetState,
};

/// The scrape jobs by name.
pub(crate) type Jobs = HashMap<String, Arc<Job>>;

/// An assigned target.
struct AssignedTarget {
    state: Arc<TargetState>,
    /// `None` if the configuration does not have the target's job.
    scrape_loop: Option<ScrapeLoop>,
}

/// A running scrape loop. Dropping it stops the loop.
struct ScrapeLoop {
    plan: watch::Sender<Plan>,
    stop: CancellationToken,
}

impl Drop for ScrapeLoop {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// The scrape loops of all targets.
pub(crate) struct Pool {
    scraping: Arc<Scraping>,
    jobs: watch::Receiver<Arc<Jobs>>,
    assigned: BTreeMap<GroupKey, AssignedTarget>,
    /// Targets that have moved to another ingester. They are scraped for one more interval, since the other ingester
    /// may learn of them after their next slot; duplicate rows for a slot are merged. Also removed targets whose last slot is due.
    moved: HashMap<GroupKey, (ScrapeLoop, delay_queue::Key)>,
    /// Returns moved targets at the end of that interval.
    moved_until: DelayQueue<GroupKey>,
    ends: Ends,
    tasks: JoinSet<()>,
}

impl Pool {
    /// Returns a pool without targets. It writes the `ends` that the previous process has left.
    pub(crate) fn new(
        scraping: Arc<Scraping>,
        jobs: watch::Receiver<Arc<Jobs>>,
        ends: Vec<(GroupKey, PendingEnd)>,
    ) -> Self {
        Self {
            ends: Ends::new(Arc::clone(&scraping), ends),
            scraping,
            jobs,
            assigned: BTreeMap::new(),
            moved: HashMap::new(),
            moved_until: DelayQueue::new(),
            tasks: JoinSet::new(),
        }
    }

    /// Applies `changes` until `stop`. Returns when all loops have ended; unfinished scrapes are cancelled.
    pub(crate) async fn run(
        mut self,
        mut changes: mpsc::Receiver<Vec<TargetChange>>,
        stop: CancellationToken,
    ) -> Result<(), Infallible> {
        loop {
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Ok(()) = self.jobs.changed() => self.update_all(),
                Some(changes) = changes.recv() => {
                    for change in changes {
                        self.apply(change).await;
                    }
                    self.scraping.metrics.targets.set(self.assigned.len() as i64);
                }
                Some(expired) = self.moved_until.next() => {
                    let key = expired.into_inner();
                    self.scraping.targets.remove(key);
                    self.moved.remove(&key);
                }
                Some(key) = self.ends.next() => self.ends.write(key).await,
                Some(_) = self.tasks.join_next() => {}
            }
        }
        self.assigned.clear();
        self.moved.clear();
        while self.tasks.join_next().await.is_some() {}
        Ok(())
    }

    async fn apply(&mut self, change: TargetChange) {
        match change {
            TargetChange::Upsert {
                key,
                target,
                rank,
                zone,
            } => {
                self.ends.cancel(key).await;
                self.upsert(key, target, rank, zone);
            }
            TargetChange::Moved(key) => self.set_moved(key),
            TargetChange::Removed(key) => self.remove(key).await,
        }
    }

    fn upsert(&mut self, key: GroupKey, target: Target, rank: u8, zone: Box<str>) {
        let current = self.assigned.get(&key).map(|assigned| &*assigned.state);
        if current
            .is_some_and(|state| state.target == target && state.rank == rank && state.zone == zone)
        {
            return;
        }
        let moved = self.scraping.targets.moved(key);
        let previous = current.or(moved.as_deref());
        let state = Arc::new(TargetState::new(key, target, rank, zone, previous));
        self.scraping.targets.insert(Arc::clone(&state));
        let scrape_loop = match self.assigned.remove(&key) {
            Some(assigned) => assigned.scrape_loop,
            None => self.take_moved(key),
        };
        let assigned = AssignedTarget { state, scrape_loop };
        self.assigned.insert(key, assigned);
        self.update(key);
    }

    fn set_moved(&mut self, key: GroupKey) {
        if let Some(AssignedTarget {
            state,
            scrape_loop: Some(scrape_loop),
        }) = self.assigned.remove(&key)
        {
            self.scraping.targets.set_moved(key);
            let interval = state.target.settings.interval.to_std();
            let expiry = self.moved_until.insert(key, interval);
            self.moved.insert(key, (scrape_loop, expiry));
        } else if !self.moved.contains_key(&key) {
            self.scraping.targets.remove(key);
        }
    }

    /// Ends the series of a target, also of one that has just moved away. If a slot is due, its loop finishes that one: another replica may have a row for the slot, so
    /// that it would be a hole here.
    async fn remove(&mut self, key: GroupKey) {
        let now = self.scraping.node.now();
        let assigned = self.assigned.get(&key);
        let state = assigned.map(|assigned| Arc::clone(&assigned.state));
        let state = state.or_else(|| self.scraping.targets.moved(key));
        if let Some(assigned) = assigned
            && let Some(scrape_loop) = &assigned.scrape_loop
            && assigned.state.slots().is_due(now)
        {
            let end = |plan: &mut Plan| plan.removed_at = Some(now);
            scrape_loop.plan.send_modify(end);
            self.set_moved(key);
        } else {
            drop(self.take_moved(key));
            self.scraping.targets.remove(key);
            self.assigned.remove(&key);
        }
        if let Some(state) = state {
            self.ends.add(&state, now).await;
        }
    }

    /// Returns the loop of a moved target, which does not expire any more.
    fn take_moved(&mut self, key: GroupKey) -> Option<ScrapeLoop> {
        let (scrape_loop, expiry) = self.moved.remove(&key)?;
        self.moved_until.remove(&expiry);
        Some(scrape_loop)
    }

    /// Applies the current configuration to all targets.
    fn update_all(&mut self) {
        let keys: Vec<_> = self.assigned.keys().copied().collect();
        keys.into_iter().for_each(|key| self.update(key));
    }

    /// Starts or updates the scrape loop of a target. Stops the loop if the configuration does not have the target's
    /// job.
    fn update(&mut self, key: GroupKey) {
        let Some(assigned) = self.assigned.get_mut(&key) else {
            return;
        };
        let job = &assigned.state.target.job;
        let Some(job) = self.jobs.borrow().get(job).cloned() else {
            assigned.scrape_loop = None;
            assigned.state.slots().next = None;
            return;
        };
        let plan = Plan::new(Arc::clone(&assigned.state), job);
        if let Some(scrape_loop) = &assigned.scrape_loop {
            scrape_loop.plan.send_replace(plan);
            return;
        }
        let (plan_to, plan) = watch::channel(plan);
        let stop = CancellationToken::new();
        let scrape_loop = catch_panics(Arc::clone(&self.scraping), key, plan, stop.clone());
        self.tasks.spawn(scrape_loop);
        assigned.scrape_loop = Some(ScrapeLoop {
            plan: plan_to,
            stop,
        });
    }
}

/// Runs a scrape loop and starts it again after a panic, which must not affect other targets.
async fn catch_panics(
    scraping: Arc<Scraping>,
    key: GroupKey,
    plan: watch::Receiver<Plan>,
    stop: CancellationToken,
) {
    loop {
        let scrape_loop = scrape_target(Arc::clone(&scraping), plan.clone(), stop.clone());
        match AssertUnwindSafe(scrape_loop).catch_unwind().await {
            Ok(()) => return,
            Err(_) => error!(group = %key, "scrape loop panicked"),
        }
        // The slot that caused the panic has passed, so this does not loop without a pause.
        tokio::task::yield_now().await;
    }
}
