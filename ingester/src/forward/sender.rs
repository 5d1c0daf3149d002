//! The loop of one queue: finds the shards that are this ingester's turn, and sends them in a round.
use std::{collections::BTreeMap, sync::Arc, time::Duration};

use cluster::Cluster;
use coverage::{Forward, ShardSet, Turn};
use futures::future::join3;
use hashring::Replicas;
use model::{NodeId, Shard, Timestamp};
use remote::Version;
use runtime::Chain;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use tsdb::TsdbError;

use super::{
    Forwarding, OtherReplicas,
    endpoint::Endpoint,
    exchange::Reports,
    lanes::Effort,
    marks::MARK_LIFETIME,
    metadata,
    packer::Packer,
    plan::{Plan, Planning},
    queue::Queue,
    reader::Reader,
    relatives::{LastRound, Relations, View},
    removed::Answering,
    round::{Finished, Round},
    settings::QueueSettings,
};

/// How long the shards of a member that has a lease but does not answer stay with it.
const TAKEOVER_DELAY: Duration = Duration::from_secs(15);
/// How soon a round follows one that has waited for another ingester: to let go of a shard, or to send the backlog of a family.
const RETRY: Duration = Duration::from_secs(1);
/// How long rounds wait for every shard to have a sender that has announced its series.
const MAX_INTRODUCTION: Duration = Duration::from_secs(15);
/// How long later rows wait for those that only an unreachable member may have.
const MAX_WAIT: Duration = Duration::from_secs(120);

/// Sends the rows of one queue.
pub(super) struct Sender {
    forwarding: Arc<Forwarding>,
    endpoint: Endpoint,
    relations: Arc<Relations>,
    ranks: (Arc<Replicas>, Vec<(NodeId, ShardSet)>),
    answering: Answering,
    /// Since when any member has not answered.
    any_silent_since: Option<Instant>,
    /// Since when a member with a lease has not answered.
    healthy_silent_since: Option<Instant>,
    /// Since when a shard has had no sender that has announced its series.
    unintroduced_since: Option<Instant>,
    /// The shards whose unsent pushed samples are all among the unread ones of the queue …
    searched: ShardSet,
    /// … as long as the coverage has this version.
    searched_version: u64,
    /// Whether shards were taken over since the last round, also from the sender before an edit.
    has_gained: bool,
    /// When the last round began, if it has reached the present.
    current_since: Option<Instant>,
    effort: Effort,
}

/// Which shards of its turn a sender holds.
enum Held {
    All,
    /// Another ingester may still be sending some.
    NotAll,
    /// It has just taken some over.
    More,
}

impl Sender {
    pub(super) fn new(
        forwarding: &Arc<Forwarding>,
        replicas: &Arc<dyn OtherReplicas>,
        queue: Arc<Queue>,
        settings: QueueSettings,
        stop: CancellationToken,
    ) -> Self {
        Self {
            relations: Relations::new(
                forwarding,
                replicas,
                &queue,
                settings.remote.message == Version::V2,
            ),
            endpoint: Endpoint::new(forwarding, queue, settings, stop),
            forwarding: Arc::clone(forwarding),
            ranks: Default::default(),
            answering: Answering::default(),
            any_silent_since: None,
            healthy_silent_since: None,
            unintroduced_since: None,
            searched: ShardSet::EMPTY,
            searched_version: 0,
            has_gained: true,
            current_since: None,
            effort: Effort::default(),
        }
    }

    /// Sends until it is stopped, and waits for the requests that are under way.
    pub(super) async fn run(self) {
        let (forwarding, endpoint) = (Arc::clone(&self.forwarding), self.endpoint.clone());
        let relations = Arc::clone(&self.relations);
        let _exposed = forwarding.metrics.removal_of(&endpoint.metrics);
        let follow_clock = async {
            loop {
                let (queue, now) = (Arc::clone(&endpoint.queue), forwarding.node.now());
                endpoint.metrics.set_times(now, *queue.sent_until.lock());
                endpoint.metrics.too_old[2].inc_by(queue.take_dropped_exemplars());
                if queue.follow_clock(now) {
                    forwarding.node.offload().run(move || queue.save()).await;
                }
                sleep(Duration::from_secs(1)).await;
            }
        };
        let metadata = metadata::send_periodically(&forwarding, &endpoint);
        tokio::select! {
            () = self.send_rounds() => {}
            _ = join3(follow_clock, metadata, relations.announce_continuously()) => {}
        }
    }

    async fn send_rounds(mut self) {
        let stop = self.endpoint.stop.clone();
        while !stop.is_cancelled() {
            let next = self.send_next().await;
            let queue = Arc::clone(&self.endpoint.queue);
            self.forwarding
                .node
                .offload()
                .run(move || queue.save())
                .await;
            if next > Instant::now() {
                stop.run_until_cancelled(sleep_until(next)).await;
            }
        }
    }

    /// Sends one round. Returns when the next one begins.
    async fn send_next(&mut self) -> Instant {
        let began = Instant::now();
        let (forwarding, queue) = (
            Arc::clone(&self.forwarding),
            Arc::clone(&self.endpoint.queue),
        );
        let cluster = Arc::clone(&forwarding.node.cluster.borrow());
        let period = self.endpoint.settings.period();
        let retry = began + RETRY;
        let version = forwarding.coverage_version();
        // The reader of an aborted sender may have outlasted its round.
        queue.shared.lock().families.release_all();
        let reports = forwarding.exchange(&queue, &cluster).await;
        self.follow_members(&reports);
        if cluster.member(forwarding.node.id()).is_none() {
            *queue.held.lock() = ShardSet::EMPTY;
            self.relations.keep(&ShardSet::EMPTY);
            return retry;
        }
        let mut turn = self.turn(&cluster, &reports);
        *queue.sent_until.lock() = turn.first;
        let (expiring, all, first) = (Arc::clone(&queue), Arc::clone(&forwarding), turn.first);
        let expire = move || expiring.expire(first, &all.removed_targets);
        forwarding.compute(expire).await;
        let next = match self.hold(&mut turn, &reports).await {
            Held::All => began + period.to_std(),
            Held::NotAll => retry,
            // Their last sender may have advanced the position since the exchange.
            Held::More => return began,
        };
        let planning = Planning {
            period,
            reports: &reports,
            ranks: &self.ranks.1,
            is_idle: self.effort.n_requests == 0,
        };
        let plan = Arc::new(forwarding.plan(turn, &planning).await);
        let Finished {
            effort,
            left,
            has_more,
        } = match self.send_round(&plan, &reports, version).await {
            Ok(Some(finished)) => finished,
            Ok(None) => return retry.min(next),
            Err(error) => {
                warn!(error = %Chain(&error), "reading samples for remote write failed");
                self.searched = ShardSet::EMPTY;
                self.relations.keep(&ShardSet::EMPTY);
                return next;
            }
        };
        (self.effort, self.current_since) = (effort, plan.is_current.then_some(began));
        let (held, now) = (queue.held.lock().clone(), forwarding.node.now());
        let has_new_replica = |group| self.answering.has_new_replica(&cluster.replicas, group);
        forwarding.note_removed(&queue, &held, has_new_replica);
        let settled = plan.settled(left, now);
        queue.position.lock().add_sent(&settled);
        if has_more || !plan.is_current && !settled.is_empty() {
            began
        } else if !plan.is_current && left.is_some() {
            retry.min(next)
        } else {
            next
        }
    }

    /// Returns true if the last round has reached the present, and has not waited long for the receiver.
    fn is_punctual(&self) -> bool {
        let limit = 2 * self.endpoint.settings.period().to_std() + Duration::from_secs(2);
        self.current_since
            .is_some_and(|began| began.elapsed() < limit)
    }

    /// Records which ingesters answer.
    fn follow_members(&mut self, reports: &Reports) {
        for (since, lasts) in [
            (&mut self.any_silent_since, reports.lacks_any),
            (&mut self.healthy_silent_since, reports.lacks_healthy),
        ] {
            *since = lasts.then(|| since.unwrap_or_else(Instant::now));
        }
        self.answering.set(&reports.peers);
        self.relations.set_view(View {
            peers: reports.peers.clone(),
            is_complete: !reports.lacks_healthy,
            has_new_silence: self.has_new_silence(),
        });
    }

    /// Returns true if a member with a lease has only just fallen silent, and may still be sending.
    fn has_new_silence(&self) -> bool {
        (self.healthy_silent_since).is_some_and(|since| since.elapsed() < TAKEOVER_DELAY)
    }

    fn turn(&mut self, cluster: &Cluster, reports: &Reports) -> Turn {
        if !Arc::ptr_eq(&self.ranks.0, &cluster.replicas) {
            self.ranks = (Arc::clone(&cluster.replicas), ranks(&cluster.replicas));
        }
        let (Forwarding { node, storage, .. }, queue) = (&*self.forwarding, &self.endpoint.queue);
        let position = queue.position.lock().clone();
        let answers = reports
            .all
            .iter()
            .map(|report| (report.node, &report.coverage));
        let kept = if self.is_punctual() {
            ShardSet::EMPTY
        } else {
            queue.held.lock().clone()
        };
        let forward = Forward {
            me: node.id(),
            wanted: &(position.first_unsent().max(storage.db.first_kept())..node.now()),
            sent: &position.sent,
            answers: &answers.collect::<Vec<_>>(),
            ranks: &self.ranks.1,
            lifetimes: &cluster.lifetimes,
            kept: &kept,
            skips_silent: self
                .any_silent_since
                .is_some_and(|since| since.elapsed() > MAX_WAIT),
        };
        forward.turn()
    }

    /// Lets go of the shards that are not in `turn`, and takes the new ones. Removes those from `turn` that were not held before.
    async fn hold(&mut self, turn: &mut Turn, reports: &Reports) -> Held {
        let queue = &self.endpoint.queue;
        let wanted =
            (turn.backlogs.iter()).fold(ShardSet::EMPTY, |all, one| all.union(&one.shards));
        let kept = queue.held.lock().intersection(&wanted);
        queue.held.lock().clone_from(&kept);
        self.relations.keep(&kept);
        self.searched = self.searched.intersection(&kept);
        for backlog in &mut turn.backlogs {
            backlog.shards = backlog.shards.intersection(&kept);
        }
        turn.backlogs.retain(|backlog| !backlog.shards.is_empty());
        let new = wanted.difference(&kept);
        if new.is_empty() {
            return Held::All;
        }
        if self.has_new_silence() {
            return Held::NotAll;
        }
        queue.shared.lock().forget(&new);
        let taken = self.forwarding.take_over(queue, &new, &reports.peers);
        if taken.await.is_empty() {
            return Held::NotAll;
        }
        self.has_gained = true;
        Held::More
    }

    /// Returns enough lanes for the requests of the last round to take half a period, and all of them for a backlog.
    ///
    /// A round that `may_repeat` has all of them, too. The lanes of the last sender have come differently far, and a receiver refuses
    /// a whole row if it has newer samples of one series.
    fn n_lanes(&self, is_current: bool, may_repeat: bool) -> usize {
        let settings = &self.endpoint.settings;
        let (min, max) = (
            settings.remote.queue.min_shards,
            settings.remote.queue.max_shards,
        );
        let needed = (2.0
            * self
                .effort
                .busy
                .div_duration_f64(settings.period().to_std()))
        .ceil();
        let is_behind = !is_current || self.effort.n_requests > 0 && !self.is_punctual();
        let n_lanes = if is_behind || may_repeat {
            max
        } else {
            (needed as i64).clamp(min, max)
        };
        let n_lanes = n_lanes.clamp(1, settings.max_lanes() as i64) as usize;
        self.endpoint.metrics.set_lanes(n_lanes);
        n_lanes
    }

    /// Sends the windows of `plan`. The coverage had the `version` before the `reports` were asked for.
    /// Returns `None` if the round has to wait for other senders, or was stopped.
    async fn send_round(
        &mut self,
        plan: &Arc<Plan>,
        reports: &Reports,
        version: u64,
    ) -> Result<Option<Finished>, TsdbError> {
        let (forwarding, endpoint) = (Arc::clone(&self.forwarding), self.endpoint.clone());
        let held = endpoint.queue.held.lock().clone();
        let mut searched = std::mem::replace(&mut self.searched, held.clone());
        if std::mem::replace(&mut self.searched_version, version) != forwarding.coverage_version() {
            // Repair may have brought samples.
            searched = ShardSet::EMPTY;
        }
        let unsearched = held.difference(&searched);
        let late = reports.all.iter().flat_map(|report| report.position.late());
        let late: Vec<_> = late
            .filter(|(group, _)| unsearched.contains(group.shard()))
            .collect();
        let starts = plan
            .windows
            .iter()
            .map(|(_, window)| window.start - MARK_LIFETIME);
        // Earlier releases have no journal, and note all old samples in their positions.
        let oldest_marked = starts
            .chain(late.iter().map(|(_, time)| time.start()))
            .min()
            .unwrap_or(Timestamp::MIN);
        let windows = plan.windows.clone();
        let may_repeat = self.has_gained;
        let n_lanes = self.n_lanes(plan.is_current, may_repeat);
        let (plan, has_peers) = (Arc::clone(plan), !reports.peers.is_empty());
        let prepare = move || {
            let queue = Arc::clone(&endpoint.queue);
            queue.unread.lock().keep(&held);
            forwarding.find_unread(&queue, &plan.windows, &unsearched, late)?;
            let groups = forwarding.groups(&queue, &plan.windows)?;
            forwarding.learn_round(&queue, &plan, &groups)?;
            Ok::<_, TsdbError>(Round::new(
                Reader::new(
                    Arc::clone(&forwarding),
                    queue,
                    groups,
                    oldest_marked,
                    has_peers,
                ),
                Packer::new(forwarding, endpoint, n_lanes, may_repeat),
            ))
        };
        let round = self.forwarding.compute(prepare).await?;
        self.relations.announce().await;
        self.relations.set_last_round(LastRound {
            windows,
            oldest_marked,
        });
        let held = self.endpoint.queue.held.lock().clone();
        self.endpoint.queue.shared.lock().introduced = held;
        let must_wait = self.relations.lacks_introductions().await;
        let since = &mut self.unintroduced_since;
        *since = must_wait.then(|| since.unwrap_or_else(Instant::now));
        if since.is_some_and(|since| since.elapsed() < MAX_INTRODUCTION) {
            return Ok(None);
        }
        if must_wait {
            self.relations.stop_awaiting_senders();
        }
        self.has_gained = false;
        round
            .run(&self.forwarding, &self.endpoint, &self.relations, n_lanes)
            .await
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
