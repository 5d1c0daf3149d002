//! The loop of one queue: asks the other ingesters, plans, takes the shards of its turn, and sends a round.
mod peers;
mod round;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use coverage::ShardSet;
use hashring::Replicas;
use model::{NodeId, Shard, Timestamp};
use proto::v1;
use remote::Version;
use runtime::Chain;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::warn;

pub(super) use self::peers::Peers;
use self::round::Round;
use super::{
    decide::{Plan, View},
    deliver::{EXEMPLARS, Effort, Endpoint, Packer, send_metadata},
    queue::Queue,
};

/// How long the shards of a member that has a lease but does not answer stay with it.
const TAKEOVER_DELAY: Duration = Duration::from_secs(15);
/// How soon a round follows one that has waited for another ingester.
const RETRY: Duration = Duration::from_secs(1);
/// How long a shard waits for an unreachable ingester that may have the only copy of its next rows. Newer rows are then sent first.
const MAX_WAIT: Duration = Duration::from_secs(120);

/// What a sender remembers from one round to the next.
#[derive(Default)]
struct Sender {
    replicas: Arc<Replicas>,
    /// [`View::ranks`] of `replicas`.
    ranks: BTreeMap<(usize, NodeId), ShardSet>,
    origins: BTreeMap<NodeId, v1::Origins>,
    /// Since when each member has not answered.
    silent: BTreeMap<NodeId, Instant>,
    /// Stays the same as long as all that sources have read for it was sent, and no shard was taken over.
    token: Option<u64>,
    /// Whether a round has ended since the last takeover or edit, so that the next one repeats nothing.
    is_settled: bool,
    /// When the last round began, if it has reached the present.
    current_since: Option<Instant>,
    effort: Effort,
}

/// Sends until the endpoint is stopped, and waits for the requests that are under way.
pub(super) async fn run(endpoint: Arc<Endpoint>) {
    let rounds = async {
        let mut sender = Sender::default();
        while !endpoint.stop.is_cancelled() {
            let next = sender.send_next(&endpoint).await;
            endpoint.queue.offload(Queue::save).await;
            let pause = timeout_at(next, endpoint.queue.wake.notified());
            endpoint.stop.run_until_cancelled(pause).await;
        }
    };
    tokio::select! {
        () = rounds => {}
        _ = futures::future::join(tick(&endpoint), send_metadata(&endpoint)) => {}
    }
}

/// Follows the clock and the new series, also while a round waits for the receiver.
async fn tick(Endpoint { queue, metrics, .. }: &Endpoint) {
    loop {
        let now = queue.host.node.now();
        let has_returned = {
            let mut state = queue.state();
            metrics.set_times(now, state.sent_until);
            metrics.too_old[EXEMPLARS].inc_by(std::mem::take(&mut state.n_dropped_exemplars));
            state.marks.follow_clock(now);
            state.position.follow_clock(now)
        };
        if has_returned {
            queue.offload(Queue::save).await;
        }
        queue.offload(Queue::update_origins).await;
        sleep(Duration::from_secs(1)).await;
    }
}

impl Sender {
    /// Sends one round. Returns when the next one begins.
    async fn send_next(&mut self, endpoint: &Arc<Endpoint>) -> Instant {
        let began = Instant::now();
        let queue = &endpoint.queue;
        let period = endpoint.settings.period();
        let plan = self.plan(endpoint).await;
        let turn = plan
            .as_ref()
            .map(|plan| plan.turn.clone())
            .unwrap_or_default();
        let held = Peers(queue).keep(&turn, self.answering(queue)).await;
        let Some(mut plan) = plan else {
            return began + RETRY;
        };
        let first = plan.first;
        queue.offload(move |queue| queue.expire(first)).await;
        if held != turn && self.take_over(queue, &turn.difference(&held)).await {
            self.token = None;
            self.is_settled = false;
            // Their last holder may have advanced the position since the exchange.
            return began;
        }
        for window in &mut plan.windows {
            window.shards = window.shards.intersection(&held);
        }
        plan.windows.retain(|window| !window.shards.is_empty());
        let is_behind = plan.is_behind;
        let node = &queue.host.node;
        let new_token = u64::from(node.id().0) << 48 ^ node.now().as_millis() as u64;
        let metadata = self.origins.values().flat_map(|one| &one.metadata);
        let n_lanes = self.n_lanes(endpoint, is_behind);
        let packer = Packer::new(endpoint, metadata, n_lanes, !self.is_settled);
        let round = Round::begin(plan, endpoint, self.effort.n_requests == 0).await;
        let token = self.token.unwrap_or(new_token);
        let Some((round, effort)) = round.run(endpoint, packer, token).await else {
            return began;
        };
        self.token = round.token;
        self.is_settled = true;
        self.effort = effort;
        self.current_since = (!is_behind).then_some(began);
        let sent = round.plan.sent(round.unfinished, period);
        // If the clock was set back during the round, the later time will have other rows.
        let sent = sent.within(Timestamp::MIN..node.now());
        queue.state().position.add_sent(&sent);
        if is_behind && !sent.is_empty() {
            began
        } else if is_behind || held != turn {
            began + RETRY
        } else {
            began + period.to_std()
        }
    }

    /// Returns `None` if this ingester is no member, or cannot read its disk.
    async fn plan(
        &mut self,
        Endpoint {
            queue, settings, ..
        }: &Endpoint,
    ) -> Option<Plan> {
        if let Err(error) = queue.offload(Queue::load_origins).await {
            warn!(error = %Chain(&error), "reading samples for remote write failed");
            return None;
        }
        let node = &queue.host.node;
        // The reports must be newer than all that the round sends.
        let now = node.now();
        let has_metadata = settings.remote.message == Version::V2;
        let answers = Peers(queue).reports(&mut self.origins, has_metadata).await;
        let cluster = Arc::clone(&node.cluster.borrow());
        cluster.member(node.id()).and(answers.get(&node.id()))?;
        let mut silent = Peers(queue).others();
        silent.retain(|other| !answers.contains_key(other));
        let since = |other| {
            self.silent
                .get(&other)
                .copied()
                .unwrap_or_else(Instant::now)
        };
        self.silent = silent.into_iter().map(|one| (one, since(one))).collect();
        if !Arc::ptr_eq(&self.replicas, &cluster.replicas) {
            self.replicas = Arc::clone(&cluster.replicas);
            self.ranks = ranks(&self.replicas);
        }
        let position = queue.state().position.clone();
        let first_kept = queue.host.storage.db.first_kept();
        let view = View {
            me: node.id(),
            wanted: position.first_unsent().max(first_kept)..now,
            sent: &position.sent,
            answers: &answers,
            origins: &self.origins,
            ranks: &self.ranks,
            lifetimes: &cluster.lifetimes,
            skips_silent: self.silent.values().any(|since| since.elapsed() > MAX_WAIT),
        };
        Some(Plan::new(&view, settings.period()))
    }

    /// Returns true if it has taken some of `shards`. It takes none while a member with a lease has only just fallen silent, and may still be sending.
    async fn take_over(&self, queue: &Arc<Queue>, shards: &ShardSet) -> bool {
        let is_new = |since: &Instant| since.elapsed() < TAKEOVER_DELAY;
        let may_send = |node| self.silent.get(&node).is_some_and(is_new);
        !self.replicas.healthy_members().any(may_send)
            && Peers(queue).take_over(shards, self.answering(queue)).await
    }

    fn answering(&self, queue: &Arc<Queue>) -> Vec<NodeId> {
        let mut nodes = Peers(queue).others();
        nodes.retain(|node| !self.silent.contains_key(node));
        nodes
    }

    /// Returns enough lanes for the requests of the last round to take half a period, and all of them for a backlog.
    ///
    /// A round that may repeat samples has all of them, too. The lanes of the last sender have come differently far, and a receiver refuses
    /// a whole row if it has newer samples of one series.
    fn n_lanes(&self, endpoint: &Endpoint, is_behind: bool) -> usize {
        let settings = &endpoint.settings;
        let period = settings.period().to_std();
        let is_punctual =
            (self.current_since).is_some_and(|at| at.elapsed() < 2 * (period + RETRY));
        let mut n_lanes = settings.max_lanes();
        if self.is_settled && !is_behind && (is_punctual || self.effort.n_requests == 0) {
            let needed = (2.0 * self.effort.busy.div_duration_f64(period)).ceil() as u64;
            n_lanes = (needed.max(settings.remote.queue.min_shards as u64)).clamp(1, n_lanes);
        }
        endpoint.metrics.set_lanes(n_lanes as usize);
        n_lanes as usize
    }
}

fn ranks(replicas: &Replicas) -> BTreeMap<(usize, NodeId), ShardSet> {
    let mut shards = BTreeMap::<_, Vec<Shard>>::new();
    for shard in Shard::all().filter(|_| !replicas.map().members().is_empty()) {
        for place in replicas.healthy(shard).enumerate() {
            shards.entry(place).or_default().push(shard);
        }
    }
    let set = |(place, shards)| (place, ShardSet::from_iter(shards));
    shards.into_iter().map(set).collect()
}
