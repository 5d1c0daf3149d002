//! The loop of one queue: finds the shards and times that are this ingester's turn, and sends them in a round.
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

use cluster::Cluster;
use coverage::{Forward, ShardSet, ShardTimes};
use futures::future::join_all;
use hashring::Replicas;
use model::{Millis, NodeId, Shard, TimeRange, Timestamp};
use parking_lot::Mutex;
use runtime::Chain;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use tsdb::TsdbError;

use super::{
    Forwarding,
    endpoint::Endpoint,
    exchange::Reports,
    idle,
    lane::{self, Round},
    late::LOOKBACK,
    metadata,
    queue::{GroupTimes, Queue, extend},
    rows::Marks,
    settings::QueueSettings,
};

/// How long the shards of a member that has a lease but does not answer stay with it.
const TAKEOVER_DELAY: Duration = Duration::from_secs(15);
/// How long later rows wait for those that only an unreachable member may have.
const MAX_WAIT: Duration = Duration::from_secs(120);
/// The longest time range of a round.
const MAX_STEP: Millis = Millis::from_seconds(15 * 60);
/// Rounds grow while they have fewer samples of any one group, which are in memory together.
const MAX_GROUP_SAMPLES: usize = 1 << 17;
/// A lane is worth its last, partly filled request if it has this many.
const REQUESTS_PER_LANE: usize = 8;

/// Sends the rows of one queue.
pub(super) struct Sender {
    forwarding: Arc<Forwarding>,
    endpoint: Endpoint,
    /// The shards whose latest round was this sender's, at the end of that round.
    continued: ShardTimes,
    marks: Arc<Marks>,
    ranks: (Arc<Replicas>, Vec<(NodeId, ShardSet)>),
    /// Since when any member has not answered.
    any_silent_since: Option<Instant>,
    /// Since when a member with a lease has not answered.
    healthy_silent_since: Option<Instant>,
    /// The time on the clock at which it has last looked for a round.
    looked_at: Timestamp,
    step: Millis,
    n_requests: usize,
}

impl Sender {
    pub(super) fn new(
        forwarding: &Arc<Forwarding>,
        queue: Arc<Queue>,
        settings: QueueSettings,
    ) -> Self {
        Self {
            step: settings.period(),
            endpoint: Endpoint::new(forwarding, queue, settings),
            forwarding: Arc::clone(forwarding),
            continued: ShardTimes::new(),
            marks: Arc::default(),
            ranks: Default::default(),
            any_silent_since: None,
            healthy_silent_since: None,
            looked_at: Timestamp::MIN,
            n_requests: 0,
        }
    }

    /// Sends until `stop`, and finishes the current round.
    pub(super) async fn run(self, stop: CancellationToken) {
        let (forwarding, endpoint) = (Arc::clone(&self.forwarding), self.endpoint.clone());
        let _exposed = forwarding.metrics.removal_of(&endpoint.metrics);
        let follow_clock = async {
            loop {
                if endpoint
                    .queue
                    .position
                    .lock()
                    .follow_clock(forwarding.node.now())
                {
                    let queue = Arc::clone(&endpoint.queue);
                    forwarding.node.offload().run(move || queue.save()).await;
                }
                endpoint
                    .metrics
                    .set_times(forwarding.node.now(), *endpoint.queue.sent_until.lock());
                sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            () = self.send_rounds(stop) => {}
            _ = futures::future::join(follow_clock, metadata::send_periodically(&forwarding, &endpoint)) => {}
        }
    }

    async fn send_rounds(mut self, stop: CancellationToken) {
        loop {
            let (cluster, queue) = (
                Arc::clone(&self.forwarding.node.cluster.borrow()),
                Arc::clone(&self.endpoint.queue),
            );
            let reports = self.forwarding.exchange(&queue, &cluster).await;
            self.forwarding
                .node
                .offload()
                .run(move || queue.save())
                .await;
            if stop.is_cancelled() {
                return;
            }
            if let Some((range, shards)) = self.next_round(&cluster, &reports).await {
                match self.send_round(range, &shards, &reports).await {
                    Ok(()) => continue,
                    Err(error) => {
                        warn!(error = %Chain(&error), "listing groups for remote write failed")
                    }
                }
            }
            stop.run_until_cancelled(sleep(self.endpoint.settings.period().to_std()))
                .await;
        }
    }

    /// Returns what this ingester should send next.
    async fn next_round(
        &mut self,
        cluster: &Cluster,
        reports: &Reports,
    ) -> Option<(Range<Timestamp>, ShardSet)> {
        let Forwarding { node, storage, .. } = &*self.forwarding;
        let Endpoint {
            queue, settings, ..
        } = &self.endpoint;
        let silence = |since: &mut Option<Instant>, lasts: bool| {
            *since = lasts.then(|| since.unwrap_or_else(Instant::now));
            since.map(|since| since.elapsed())
        };
        let of_any = silence(&mut self.any_silent_since, reports.lacks_any);
        let of_healthy = silence(&mut self.healthy_silent_since, reports.lacks_healthy);
        if cluster.member(node.id()).is_none()
            || of_healthy.is_some_and(|silence| silence < TAKEOVER_DELAY)
        {
            return None;
        }
        if !Arc::ptr_eq(&self.ranks.0, &cluster.replicas) {
            self.ranks = (Arc::clone(&cluster.replicas), ranks(&cluster.replicas));
        }
        let own = reports.all.iter().find(|report| report.node == node.id())?;
        if std::mem::replace(&mut self.looked_at, node.now()).is_ahead_of(node.now()) {
            self.continued = ShardTimes::new();
            self.marks.set_back(node.now());
        }
        self.continued = self.continued.difference(&own.position.sent);
        let continued = self.continued.shards();
        queue
            .pushed
            .lock()
            .retain(|group, _| continued.contains(group.shard()));
        // Rounds that end at the same times keep the set of sent pairs small.
        let on_grid = |at: Timestamp| {
            at - Millis::new(at.as_millis().rem_euclid(settings.period().as_millis()))
        };
        let expired = storage.db.first_kept();
        let forward = Forward {
            me: node.id(),
            wanted: &(own.position.first_unsent().max(expired)..on_grid(own.coverage.watermark)),
            sent: &own.position.sent,
            answers: &Vec::from_iter(
                reports
                    .all
                    .iter()
                    .map(|report| (report.node, &report.coverage)),
            ),
            ranks: &self.ranks.1,
            lifetimes: &cluster.lifetimes,
            skips_silent: of_any.is_some_and(|silence| silence > MAX_WAIT),
        };
        let (turn, first) = forward.turn();
        *queue.sent_until.lock() = first.max(forward.wanted.start);
        let (range, shards) = turn.pieces().next()?;
        let mut end = on_grid(range.start + self.step).min(first + Forward::MAX_LEAD);
        if self.n_requests == 0 && range.end - range.start > MAX_STEP {
            let (db, shards, time) = (storage.db.clone(), shards.clone(), range.clone());
            let idle_until = self
                .forwarding
                .compute(move || idle::first_slot(&db, &shards, time, MAX_STEP));
            // The round reports a store that fails.
            end = idle_until.await.map_or(end, |slot| end.max(on_grid(slot)));
        }
        (end > range.start).then(|| (range.start..range.end.min(end), shards.clone()))
    }

    async fn send_round(
        &mut self,
        range: Range<Timestamp>,
        shards: &ShardSet,
        reports: &Reports,
    ) -> Result<(), TsdbError> {
        let slots = TimeRange::at(range.start).union(TimeRange::at(range.end - Millis::new(1)));
        let gained = shards.difference(&self.continued.at(range.start));
        let mut late = GroupTimes::new();
        let own = self.endpoint.queue.position.lock().clone();
        let recorded = reports
            .all
            .iter()
            .map(|report| &report.position)
            .chain([&own])
            .flat_map(|position| position.late());
        recorded
            .filter(|(group, _)| gained.contains(group.shard()))
            .for_each(|(group, times)| extend(&mut late, group, times));
        let (forwarding, endpoint, marks, all) = (
            Arc::clone(&self.forwarding),
            self.endpoint.clone(),
            Arc::clone(&self.marks),
            shards.clone(),
        );
        let prepare = move || {
            let lookback = slots.union(TimeRange::at(slots.start() - LOOKBACK));
            let mut groups = forwarding.storage.db.groups(all.iter(), lookback)?;
            let taken_over = groups
                .iter()
                .filter(|group| group.is_pushed() && gained.contains(group.shard()));
            let mut pushed = endpoint.queue.pushed.lock();
            taken_over
                .map(|group| (*group, lookback))
                .chain(late)
                .for_each(|(group, times)| extend(&mut pushed, group, times));
            groups.extend(pushed.keys().filter(|group| all.contains(group.shard())));
            drop(pushed);
            marks.expire(slots.start());
            Ok::<_, TsdbError>(Round::new(
                forwarding,
                endpoint,
                slots,
                marks,
                Mutex::new(groups),
            ))
        };
        let round = Arc::new(self.forwarding.compute(prepare).await?);
        let (settings, n_desired) = (&self.endpoint.settings, self.n_requests / REQUESTS_PER_LANE);
        let n_lanes = (n_desired as i64).clamp(
            settings.remote.queue.min_shards,
            settings.remote.queue.max_shards,
        );
        self.endpoint.metrics.set_lanes(n_lanes);
        let lanes = join_all((0..n_lanes).map(|_| lane::run(&round))).await;
        self.n_requests = lanes.iter().map(|lane| lane.n_requests).sum();
        let is_small = lanes
            .iter()
            .all(|lane| lane.largest_group < MAX_GROUP_SAMPLES);
        let length = (range.end - range.start).as_millis();
        self.step = Millis::new(if is_small { length * 2 } else { length / 2 })
            .clamp(settings.period(), MAX_STEP);
        if range.end.is_ahead_of(self.forwarding.node.now()) {
            // The clock was set back during the round, whose time will have other rows.
            return Ok(());
        }
        self.continued
            .insert(shards, range.end..range.end + Millis::new(1));
        self.endpoint
            .queue
            .position
            .lock()
            .add_sent(&ShardTimes::of(shards.clone(), range));
        Ok(())
    }
}

/// Returns [`Forward::ranks`].
fn ranks(replicas: &Replicas) -> Vec<(NodeId, ShardSet)> {
    let mut shards: BTreeMap<(usize, NodeId), Vec<Shard>> = BTreeMap::new();
    for shard in Shard::all().filter(|_| !replicas.map().members().is_empty()) {
        replicas
            .healthy(shard)
            .enumerate()
            .for_each(|place| shards.entry(place).or_default().push(shard));
    }
    shards
        .into_iter()
        .map(|((_, node), shards)| (node, shards.into_iter().collect()))
        .collect()
}
