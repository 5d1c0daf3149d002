//! One round: reads what is unsent in the windows of a plan, and waits until the receiver has answered for all of it.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::future::join_all;
use model::{GroupKey, NodeId, Shard, Timestamp};
use proto::v1;
use tonic::Status;
use tracing::warn;

use super::peers::Peers;
use crate::{
    error::status,
    forward::{
        decide::{Cursor, Listed, Plan, Step},
        deliver::{Effort, Endpoint, Lanes, Packer},
    },
};

/// How many requests are prepared before the lanes get them.
const N_PREPARED: usize = 4;
/// After this many steps, other work of the queues gets the core.
const MAX_STEPS: usize = 256;

/// The reading half of a round.
#[derive(Default)]
pub(super) struct Round {
    pub(super) plan: Plan,
    /// `None` if a source counts samples as read that were not sent.
    pub(super) token: Option<u64>,
    /// See [`Plan::sent`].
    pub(super) unfinished: BTreeMap<Timestamp, Vec<Shard>>,
    listed: Listed,
    cursor: Option<Cursor>,
    /// The answers that the cursor gets next.
    answers: Vec<Option<Step>>,
    /// The other ingesters that have failed in this round, which does not wait for them again.
    failed: BTreeSet<NodeId>,
}

impl Round {
    /// Asks the sources for the groups of each window. If the last round `was_idle`, a window also passes all time without rows.
    pub(super) async fn begin(mut plan: Plan, endpoint: &Endpoint, was_idle: bool) -> Self {
        let mut round = Self::default();
        'windows: for mut window in std::mem::take(&mut plan.windows) {
            let is_skipping = was_idle && window.end < window.complete;
            let mut idle_end = if is_skipping {
                window.complete
            } else {
                window.start
            };
            let mut listed = Listed::new();
            for &node in &window.sources {
                let request = v1::GroupsRequest {
                    name: endpoint.queue.name.clone(),
                    shards: window.shards.encode(),
                    start_millis: window.start.as_millis(),
                    end_millis: window.end.as_millis(),
                    max_idle_end_millis: idle_end.as_millis(),
                };
                if round.failed.contains(&node) {
                    continue 'windows;
                }
                let answer = Peers(&endpoint.queue).list(node, request).await;
                let Some(answer) = round.check(node, answer) else {
                    continue 'windows;
                };
                idle_end = Timestamp::from_millis(answer.idle_end_millis);
                for group in answer.groups {
                    listed.entry(GroupKey(group)).or_default().insert(node);
                }
            }
            window.end = window.end.max(idle_end);
            round.listed.append(&mut listed);
            plan.windows.push(window);
        }
        Self { plan, ..round }
    }

    fn check<T>(&mut self, node: NodeId, answer: Result<T, Status>) -> Option<T> {
        if let Err(error) = &answer
            && self.failed.insert(node)
        {
            warn!(
                source = node.0,
                error = error.message(),
                "reading samples for remote write failed"
            );
        }
        answer.ok()
    }

    /// Returns `None` if the sender was stopped meanwhile. What the receiver has got is in the marks either way.
    pub(super) async fn run(
        mut self,
        endpoint: &Arc<Endpoint>,
        mut packer: Packer,
        token: u64,
    ) -> Option<(Self, Effort)> {
        let queue = &endpoint.queue;
        let mut lanes = Lanes::start(endpoint, packer.n_lanes());
        self.token = Some(token);
        loop {
            let core = queue.host.core.acquire().await;
            let reads;
            let prepare = move |_: &_| (self.prepare(&mut packer, token), self, packer);
            (reads, self, packer) = queue.offload(prepare).await;
            drop(core);
            let is_open = lanes.send(&mut packer).await;
            let Some(mut reads) = reads.filter(|_| is_open) else {
                let effort = lanes.finish().await?;
                return (!endpoint.stop.is_cancelled()).then_some((self, effort));
            };
            if reads.keys().any(|node| self.failed.contains(node)) {
                reads.clear();
                self.answers.push(None);
            }
            let read =
                |(node, request)| async move { (node, Peers(queue).read(node, request).await) };
            let answers = join_all(reads.into_iter().map(read));
            for (node, answer) in endpoint
                .stop
                .run_until_cancelled(answers)
                .await
                .unwrap_or_default()
            {
                let answer = self.check(node, answer);
                self.answers.push(answer);
            }
        }
    }

    /// Prepares some requests. Returns the reads that need other ingesters, or `None` at the end of the round. Blocks.
    fn prepare(
        &mut self,
        packer: &mut Packer,
        token: u64,
    ) -> Option<BTreeMap<NodeId, v1::UnsentRequest>> {
        let endpoint = Arc::clone(&packer.endpoint);
        let me = endpoint.queue.host.node.id();
        for _ in 0..MAX_STEPS {
            if packer.ready.len() >= N_PREPARED {
                break;
            }
            if packer.pack() {
                continue;
            }
            let cursor = self.cursor.take().or_else(|| {
                let state = endpoint.queue.state();
                Cursor::next(
                    &mut self.plan,
                    &mut self.listed,
                    &state.marks,
                    &state.position,
                )
            });
            let Some(mut cursor) = cursor.filter(|_| !endpoint.stop.is_cancelled()) else {
                packer.flush();
                return None;
            };
            if !self.answers.is_empty() {
                packer.begin(cursor.advance(self.answers.drain(..).collect()));
                self.cursor = Some(cursor);
                continue;
            }
            let reads = cursor.reads(token);
            if reads.is_empty() {
                self.token.take_if(|_| cursor.has_dropped_answers);
                endpoint.metrics.duplicates.inc_by(cursor.n_duplicates);
                let (since, groups) = cursor.finish(endpoint.settings.period());
                let shards = self.unfinished.entry(since).or_default();
                shards.extend(groups.map(GroupKey::shard));
                continue;
            }
            self.cursor = Some(cursor);
            if !reads.keys().eq([&me]) {
                return Some(reads);
            }
            let answer = endpoint.queue.read(&reads[&me]);
            let answer = self.check(me, answer.map_err(|error| status(&error)));
            self.answers.push(answer);
        }
        Some(BTreeMap::new())
    }
}
