//! Keeps the rows of targets that share series in the order of their times, whichever ingesters send them.
//!
//! A row waits until its relatives have no earlier row left, and no scrape under way that could bring one.
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Weak},
    time::Duration,
};

use coverage::ShardSet;
use foldhash::HashSet;
use futures::future::join_all;
use model::{GroupKey, Labels, Millis, RowHeader, TimeRange, Timestamp};
use parking_lot::Mutex;
use proto::v1;
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::{Forwarding, marks::series_hash, peers::Peer, queue::Queue};
use crate::targets::TargetState;

/// In a cluster, rows leave this long after their slots at the earliest. By then, all senders know the series of new targets.
pub(super) const NOTICE: Millis = Millis::from_seconds(1);
/// How often new targets are looked for.
const LEARNING_PERIOD: Duration = Duration::from_millis(250);
/// How often a waiting row asks how far its relatives are.
const POLL: Duration = Duration::from_millis(50);
/// The new series of one call.
const MAX_NEWS: usize = 1 << 19;
/// Relatives take turns only while that is this many times as fast as they are scraped. Otherwise a backlog would never end.
const MIN_SPEED: u32 = 3;
/// The speed is judged by the fastest of this many turns …
const N_TURNS: usize = 8;
/// … in this time.
const TURN_LIFETIME: Duration = Duration::from_secs(600);

/// What the relatives of one target mean for its rows.
#[derive(Default)]
pub(super) struct Relatives {
    /// The time of the earliest row that they have left.
    bound: Option<Timestamp>,
    /// The series that it shares with each, and the time of a recent row of that relative.
    shared: Vec<(Arc<HashSet<u64>>, Timestamp)>,
    /// Whether another ingester has rows of the target itself before the first one here.
    pub(super) has_earlier_rows: bool,
}

/// What the reader has to know of a target before it goes on.
#[derive(Clone, Copy)]
pub(super) struct Question {
    pub(super) group: GroupKey,
    /// The slots before its first row, if the coverage does not show that it has no others.
    pub(super) before_first_row: Option<TimeRange>,
}

/// The part of a sender that knows the relatives of its targets.
pub(super) struct Relations {
    forwarding: Arc<Forwarding>,
    queue: Arc<Queue>,
    view: Mutex<View>,
    /// Locked while new series are announced.
    new_targets: tokio::sync::Mutex<NewTargets>,
    /// When the last rounds ended that only relatives have waited for, and how long they took.
    turns: Mutex<VecDeque<(Instant, Duration)>>,
}

/// The targets that have no row yet. One that is removed may still get its first one.
#[derive(Default)]
struct NewTargets {
    states: BTreeMap<GroupKey, Weak<TargetState>>,
    /// The version of the set of targets in which they were looked for.
    version: Option<u64>,
}

#[derive(Default)]
struct View {
    peers: Vec<Peer>,
    /// Whether every ingester with a lease answers, so that each shard is about to have a sender.
    is_complete: bool,
}

impl Relatives {
    /// Returns the time by which `row` is ordered. The end of a target comes after the first rows of its successor.
    pub(super) fn time_of(row: &RowHeader) -> Timestamp {
        row.at.max(row.slot)
    }

    pub(super) fn allow(&self, row: &RowHeader) -> bool {
        self.bound.is_none_or(|bound| Self::time_of(row) <= bound)
    }

    /// Returns true if a relative with the series `labels` was scraped at the time `at` or later.
    pub(super) fn continue_after(&self, labels: &Labels, at: Timestamp) -> bool {
        let mut later = self.shared.iter().filter(|(_, scraped)| *scraped >= at);
        later.any(|(series, _)| series.contains(&series_hash(labels)))
    }
}

impl Relations {
    pub(super) fn new(forwarding: &Arc<Forwarding>, queue: &Arc<Queue>) -> Self {
        Self {
            forwarding: Arc::clone(forwarding),
            queue: Arc::clone(queue),
            view: Mutex::default(),
            new_targets: tokio::sync::Mutex::default(),
            turns: Mutex::default(),
        }
    }

    pub(super) fn set_peers(&self, peers: Vec<Peer>, is_complete: bool) {
        *self.view.lock() = View { peers, is_complete };
    }

    /// Records the duration of a round that only relatives have waited for.
    pub(super) fn record_turn(&self, duration: Duration) {
        let mut turns = self.turns.lock();
        turns.truncate(N_TURNS - 1);
        turns.push_front((Instant::now(), duration));
    }

    /// Learns the series of new targets as they are scraped, also while a round waits for the receiver.
    pub(super) async fn learn_continuously(&self) {
        loop {
            sleep(LEARNING_PERIOD).await;
            self.learn().await;
        }
    }

    /// Learns the series of the targets that have their first rows, and announces all new series.
    ///
    /// Every replica does, since the sender of a target may have missed these rows.
    pub(super) async fn learn(&self) {
        let (mut new, targets) = (self.new_targets.lock().await, &self.forwarding.targets);
        let version = Some(targets.version());
        if std::mem::replace(&mut new.version, version) != version {
            let all = targets.all().into_iter();
            (new.states).extend(all.map(|state| (state.key, Arc::downgrade(&state))));
        }
        let mut scraped = Vec::new();
        {
            let shared = self.queue.shared.lock();
            new.states.retain(|key, state| {
                let state = state.upgrade().filter(|_| !shared.knows(*key));
                let slot = state.as_ref().and_then(|state| state.slots().last_row());
                scraped.extend(slot.map(|slot| (*key, slot)));
                state.is_some() && slot.is_none()
            });
        }
        let has_peers = !self.view.lock().peers.is_empty();
        for (group, slot) in scraped {
            let (forwarding, queue) = (Arc::clone(&self.forwarding), Arc::clone(&self.queue));
            // The round reports a store that fails.
            let learn = move || {
                if let Ok(Some(slice)) = forwarding.storage.db.tail(group, TimeRange::at(slot)) {
                    queue.shared.lock().learn(&slice, has_peers);
                }
            };
            self.forwarding.compute(learn).await;
        }
        loop {
            let news = self.queue.shared.lock().take_news(MAX_NEWS);
            if news.is_empty() {
                return;
            }
            let request = v1::RelativesRequest {
                new_series: news,
                ..Default::default()
            };
            for one in self
                .ask(request)
                .await
                .into_iter()
                .flat_map(|answer| answer.shared)
            {
                (self.queue.shared.lock()).relate(
                    GroupKey(one.group),
                    GroupKey(one.relative),
                    one.series,
                );
            }
        }
    }

    /// Returns true if a shard is about to get a sender that has not announced its series yet, so that any target may have unknown relatives.
    pub(super) async fn lacks_introductions(&self) -> bool {
        if self.view.lock().peers.is_empty() {
            return false;
        }
        let answers = self.ask(v1::RelativesRequest::default()).await;
        let introduced = (answers.iter())
            .filter_map(|answer| ShardSet::decode(&answer.introduced).ok())
            .fold(self.queue.introduced(), |all, some| all.union(&some));
        introduced != ShardSet::ALL && self.view.lock().is_complete
    }

    /// Returns the answers of the peers. One that fails is not asked again until the next round.
    async fn ask(&self, mut request: v1::RelativesRequest) -> Vec<v1::RelativesResponse> {
        request.name.clone_from(&self.queue.name);
        let peers = self.view.lock().peers.clone();
        let ask = async |peer: &Peer| {
            let call = peer.call(request.clone(), async |mut client, request| {
                client.find_relatives(request).await
            });
            let answer = call.await;
            if let Err(status) = &answer {
                let mut view = self.view.lock();
                view.peers.retain(|other| other.node != peer.node);
                // The next round finds out whether it has stopped or failed.
                view.is_complete &=
                    matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded);
            }
            answer.ok()
        };
        join_all(peers.iter().map(ask))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// Announces the new series, and returns what other targets and replicas mean for a target now.
    pub(super) async fn answer(&self, question: Question) -> Relatives {
        self.learn().await;
        let mut relatives = self.current(question.group).await;
        if let Some(slots) = question.before_first_row {
            let request = v1::RelativesRequest {
                before_first_row: Some(v1::TargetTime {
                    group: question.group.0,
                    slots: Some(slots.into()),
                }),
                ..Default::default()
            };
            relatives.has_earlier_rows = self
                .ask(request)
                .await
                .iter()
                .any(|answer| answer.has_earlier_row);
        }
        relatives
    }

    async fn current(&self, group: GroupKey) -> Relatives {
        let shared = self.queue.shared.lock().relatives(group);
        if shared.is_empty() {
            return Relatives::default();
        }
        let mut groups: Vec<_> = shared.keys().copied().collect();
        let (forwarding, queue, wanted) = (
            Arc::clone(&self.forwarding),
            Arc::clone(&self.queue),
            groups.clone(),
        );
        let own = move || forwarding.progress(&queue, wanted.into_iter());
        let mut progress = self
            .forwarding
            .node
            .offload()
            .run(own)
            .await
            .unwrap_or_default();
        groups.retain(|group| progress.iter().all(|one| one.group != group.0));
        if !groups.is_empty() {
            let request = v1::RelativesRequest {
                groups: groups.iter().map(|group| group.0).collect(),
                ..Default::default()
            };
            progress.extend(
                self.ask(request)
                    .await
                    .into_iter()
                    .flat_map(|answer| answer.progress),
            );
        }
        let progress: BTreeMap<_, _> = progress
            .into_iter()
            .map(|one| (GroupKey(one.group), one))
            .collect();
        let (mut relatives, is_complete) = (Relatives::default(), self.view.lock().is_complete);
        let mut bounds = Vec::new();
        for (other, series) in shared {
            match progress.get(&other) {
                Some(one) if one.is_finished => self.queue.shared.lock().separate(group, other),
                Some(one) => {
                    bounds.push(Timestamp::from_millis(one.sent_until_millis));
                    relatives
                        .shared
                        .push((series, Timestamp::from_millis(one.scraped_millis)));
                }
                // Its shard is on the way to another sender.
                None if is_complete => bounds.push(Timestamp::MIN),
                None => {}
            }
        }
        let n_waiting = bounds.iter().filter(|at| **at < Timestamp::MAX).count();
        relatives.bound = bounds
            .into_iter()
            .min()
            .filter(|_| self.can_take_turns(group, n_waiting + 1));
        relatives
    }

    /// Returns false if `n_targets` with the interval of `group` would fall behind by taking turns.
    fn can_take_turns(&self, group: GroupKey, n_targets: usize) -> bool {
        let mut turns = self.turns.lock();
        turns.retain(|(at, _)| at.elapsed() < TURN_LIFETIME);
        let fastest = turns.iter().map(|(_, duration)| *duration).min();
        let turn = POLL
            + fastest
                .filter(|_| turns.len() == N_TURNS)
                .unwrap_or_default();
        let target = self.forwarding.targets.get(group);
        target.is_none_or(|state| {
            turn * MIN_SPEED * n_targets as u32 <= state.target.settings.interval.to_std()
        })
    }

    /// Returns when one of the `waiting` targets may send its row of the given time.
    pub(super) async fn wait(&self, waiting: &[(GroupKey, Timestamp)]) {
        loop {
            for (group, at) in waiting {
                if self
                    .current(*group)
                    .await
                    .bound
                    .is_none_or(|bound| *at <= bound)
                {
                    return;
                }
            }
            sleep(POLL * waiting.len().max(1) as u32).await;
        }
    }
}
