//! The loop of one queue: asks the other ingesters, plans, takes the shards of its turn, and sends a round.
mod expiry;
mod peers;
mod round;

use std::{sync::Arc, time::Duration};

use coverage::ShardSet;
use remote::Version;
use runtime::Chain;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::warn;

pub(super) use self::peers::Peers;
use super::{
    decide::{Pace, Plan, RETRY, Round, View},
    deliver::{EXEMPLARS, Endpoint, Packer, send_metadata},
    queue::Queue,
};

/// Sends until the endpoint is stopped, and waits for the requests that are under way.
pub(super) async fn run(endpoint: Arc<Endpoint>) {
    let rounds = async {
        while !endpoint.stop.is_cancelled() {
            tokio::select! {
                biased;
                () = send_rounds(&endpoint) => {}
                () = until_stuck(&endpoint.queue, true) => {
                    endpoint.queue.state().holding.keep(&ShardSet::EMPTY);
                    endpoint.stop.run_until_cancelled(until_stuck(&endpoint.queue, false)).await;
                }
            }
        }
    };
    tokio::select! {
        () = rounds => {}
        _ = futures::future::join4(tick(&endpoint), expiry::watch(&endpoint), send_metadata(&endpoint), compare(&endpoint)) => {}
    }
}

async fn send_rounds(endpoint: &Arc<Endpoint>) {
    let mut view = View::default();
    let mut pace = Pace::default();
    while !endpoint.stop.is_cancelled() {
        let next = Instant::now() + send_next(endpoint, &mut view, &mut pace).await;
        endpoint.queue.offload(Queue::save).await;
        let pause = timeout_at(next, endpoint.queue.wake.notified());
        endpoint.stop.run_until_cancelled(pause).await;
    }
}

/// Waits until the ingester is stuck, or no longer is: its disk hangs, and it has lost its lease. A round would then hold its shards for ever.
async fn until_stuck(queue: &Queue, wanted: bool) {
    let node = &queue.host.node;
    let has_lease = || {
        node.replicas()
            .healthy_members()
            .any(|one| one == node.id())
    };
    while (queue.host.storage.disk.is_stalled() && !has_lease()) != wanted {
        sleep(Duration::from_secs(1)).await;
    }
}

/// Compares this ingester with the others whenever a request is slow or fails.
async fn compare(endpoint: &Endpoint) {
    let (queue, node) = (&endpoint.queue, &endpoint.queue.host.node);
    let member = |other| node.cluster.borrow().member(other).cloned();
    let peers = || Vec::from_iter(Peers(queue).others().into_iter().filter_map(member));
    let probe = || async { vec![endpoint.probe().await] };
    queue
        .fitness
        .checkup
        .run(&node.components.channels, peers, probe)
        .await;
}

/// Follows the clock and the new series, also while a round waits for the receiver.
async fn tick(endpoint: &Endpoint) {
    let Endpoint { queue, metrics, .. } = endpoint;
    let mut last_look = Instant::now();
    loop {
        metrics.set_lanes(endpoint.turns.limit());
        let previous_look = std::mem::replace(&mut last_look, Instant::now());
        let now = queue.host.node.now();
        let has_returned = {
            let mut state = queue.state();
            metrics.set_times(now, state.sent_until);
            metrics.too_old[EXEMPLARS].inc_by(std::mem::take(&mut state.n_dropped_exemplars));
            state.marks.follow_clock(now);
            (state.position).follow_clock(now, previous_look.elapsed().into())
        };
        if has_returned {
            queue.offload(Queue::save).await;
        }
        queue.offload(Queue::update_origins).await;
        sleep(Duration::from_secs(1)).await;
    }
}

/// Sends one round. Returns how long after its start the next one begins.
async fn send_next(endpoint: &Arc<Endpoint>, view: &mut View, pace: &mut Pace) -> Duration {
    let began = Instant::now().into_std();
    let queue = &endpoint.queue;
    let peers = Peers(queue);
    let Some(plan) = plan(endpoint, view).await else {
        view.is_steady = false;
        peers.keep(&ShardSet::EMPTY, view).await;
        return RETRY;
    };
    let (held, has_let_go) = peers.keep(&plan.turn, view).await;
    queue.offload(move |queue| queue.expire(plan.first)).await;
    let wanted = plan.turn.difference(&held);
    view.is_steady = wanted.is_empty() && !has_let_go && !view.may_lack_progress;
    if view.allows_takeover && !wanted.is_empty() && peers.take_over(&wanted, view).await {
        *pace = Pace::default();
        // Their last holder may have advanced the position since the exchange.
        return Duration::ZERO;
    }

    let token = u64::from(view.me.0) << 48 ^ endpoint.now().as_millis() as u64;
    if !plan.is_behind {
        endpoint.splits.reset();
    }
    let (round, windows) = Round::new(plan, &held, *pace, token);
    let (min, max) = (endpoint.settings.min_lanes(), endpoint.settings.max_lanes());
    // A round that may repeat samples has all lanes. Those of the last sender have come differently far, and a receiver refuses a whole
    // row if it has newer samples of one series.
    let n_lanes = if pace.is_settled {
        round.n_lanes(min, max, Instant::now().into())
    } else {
        max
    };

    let metadata = view.origins.values().flat_map(|one| &one.metadata);
    let packer = Packer::new(endpoint, metadata, n_lanes, !pace.is_settled);
    let Some(round) = round::run(round, windows, packer).await else {
        return Duration::ZERO;
    };
    *pace = round.pace(began, endpoint.turns.effort());
    let (sent, pause) = round.finish(has_let_go, endpoint.now());
    queue.state().position.add_sent(&sent);
    pause
}

/// Returns `None` if this ingester is no member, or cannot read its disk.
async fn plan(endpoint: &Endpoint, view: &mut View) -> Option<Plan> {
    let queue = &endpoint.queue;
    if let Err(error) = queue.offload(Queue::load_origins).await {
        warn!(error = %Chain(&error), "reading samples for remote write failed");
        return None;
    }
    // The reports must be newer than all that the round sends.
    let now = endpoint.now();
    view.me = queue.host.node.id();
    let has_metadata = endpoint.settings.remote.message == Version::V2;
    let reports = Peers(queue).reports(view, has_metadata).await;
    let cluster = Arc::clone(&queue.host.node.cluster.borrow());
    if !queue.host.node.is_member_as(view.me, &cluster) || !reports.contains_key(&view.me) {
        return None;
    }

    let others = Peers(queue).others();
    view.update(reports, &others, &cluster.replicas, Instant::now().into());
    view.lifetimes = cluster.lifetimes.to_vec();
    queue.state().has_exchanged = true;
    let position = queue.state().position.clone();
    let first_kept = queue.host.storage.db.first_kept();
    view.wanted = position.first_unsent().max(first_kept)..now;
    Some(Plan::new(view, &position.sent, endpoint.settings.period()))
}
