//! Divides a query among the ingesters, so that each group is read once and aggregated where it is stored.
//!
//! ```text
//! Summarize on every ingester -> for each group, a replica that has the merge result -> Read: states or samples
//!                                └─ assign ───────────────────────────────────────┘    └─ dispatch ─────────┘
//! ```
//!
//! `docs/queries.md` explains why the result is that of merging all replicas.
mod assign;
mod dispatch;
mod remote;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use cluster::{IngesterClient, IngesterError, Pin, SummaryBatch};
use coverage::Coverage;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::{GroupContent, GroupSummary, NodeId, Outcome};
use parking_lot::Mutex;
use promql::{Plan, partial::Partial};
use proto::v1;
use tokio::time::{Instant, timeout_at};

use self::{
    assign::{Survey, needs_exact_digests},
    dispatch::dispatch,
    remote::RemoteReplicas,
};
use crate::{
    Strategy,
    completeness::Needed,
    explain::{Handling, id_of},
    fanout::{Answers, AskError, Ingesters, Scope, Stop},
    fetch::Fetch,
};

/// The number of selections of a query that are read at once.
const MAX_SELECTIONS: usize = 4;
/// Ingesters parse no query with a longer text, or with larger compiled regular expressions.
const MAX_TEXT_BYTES: usize = 64 << 10;
const MAX_PATTERN_BYTES: usize = 4 << 20;

/// One attempt to get the data of a query.
pub(crate) struct Distribution<'a> {
    pub(crate) ingesters: &'a Ingesters,
    pub(crate) needed: Needed<'a>,
    pub(crate) scope: Scope,
    /// Receives the samples.
    pub(crate) fetch: &'a Arc<Fetch>,
    pub(crate) text: &'a str,
    pub(crate) plan: &'a Plan,
    pub(crate) strategy: Strategy,
    /// Whether replicas of pushed groups are compared without reading their samples, where possible.
    pub(crate) with_running_digests: bool,
    /// The hedge delay, unless the query waits for slow ingesters.
    pub(crate) hedge: Option<Duration>,
    /// The memory that the query may take in each ingester, in bytes.
    pub(crate) max_memory: u64,
}

/// The result of a [`Distribution`], apart from the samples.
pub(crate) struct Distributed {
    pub(crate) answers: Answers<Pinned>,
    /// The states by the index of their cut.
    pub(crate) partials: BTreeMap<usize, Vec<Partial>>,
    /// The number of groups by how they were read.
    pub(crate) groups: BTreeMap<Handling, usize>,
}

/// An ingester that has described its groups.
pub(crate) struct Pinned {
    client: IngesterClient,
    pin: Option<Arc<Pin>>,
}

/// Why a [`Distribution`] has no result.
pub(crate) enum Interruption {
    Stop(Stop),
    /// The query must be repeated with this strategy, for this reason.
    Fallback(Strategy, String),
    /// The query must be repeated without running digests, since too many of them differ.
    DigestsDiffer,
}

/// What the ingesters report in response to `Summarize`.
struct Reports {
    fetch: Arc<Fetch>,
    /// One for each selection, until its groups are assigned.
    surveys: Vec<Mutex<Option<Survey>>>,
    /// The first ingester that declined, and why.
    declined: OnceLock<(NodeId, String)>,
    /// The hedge delay. `None` once an ingester has reported a failed scrape, since a slow replica may have a successful one.
    hedge: Mutex<Option<Duration>>,
}

impl Distribution<'_> {
    /// Gets the data.
    ///
    /// # Errors
    /// [`Interruption`]
    pub(crate) async fn run(&self) -> Result<Distributed, Interruption> {
        let begun = Instant::now();
        let is_cheap =
            self.text.len() <= MAX_TEXT_BYTES && self.plan.n_pattern_bytes <= MAX_PATTERN_BYTES;
        let is_aggregated = |selection| {
            self.strategy == Strategy::Pushdown
                && is_cheap
                && !self.plan.cuts_of(selection).is_empty()
        };
        let aggregated: Vec<bool> = (0..self.plan.selections.len()).map(is_aggregated).collect();
        let query = aggregated
            .contains(&true)
            .then(|| cluster::partial::query_message(self.text, self.plan));
        let (answers, reports) = self.survey(&aggregated).await?;
        let has_answered = |node| answers.answers.iter().any(|(other, _)| *other == node);
        let (mut counts, mut reads) = (BTreeMap::new(), Vec::new());
        for (selection, survey) in reports.surveys.iter().enumerate() {
            let groups = survey
                .lock()
                .take()
                .unwrap_or_default()
                .into_groups(aggregated[selection], has_answered);
            if needs_exact_digests(&groups) {
                return Err(Interruption::DigestsDiffer);
            }
            for group in &groups {
                *counts.entry(group.handling).or_default() += 1;
            }
            let replicas = RemoteReplicas {
                distribution: self,
                answers: &answers,
                selection,
                query: query.as_ref(),
                hedge: reports.hedge(),
                begun,
            };
            reads.push(async move {
                let outputs = dispatch(&replicas, groups, &[]).await?.into_iter();
                Ok::<Vec<_>, _>(
                    outputs
                        .flat_map(|output| output.commit(selection))
                        .collect(),
                )
            });
        }
        let reads = stream::iter(reads)
            .buffer_unordered(MAX_SELECTIONS)
            .try_concat();
        let states = timeout_at(self.fetch.deadline, reads)
            .await
            .unwrap_or(Err(AskError::Stop(Stop::Timeout)));
        let states = states.map_err(|error| match error {
            AskError::Stop(stop) => Interruption::Stop(stop),
            AskError::Failed(IngesterError::Rejected(why)) if query.is_some() => {
                Interruption::Fallback(Strategy::OneCopy, why)
            }
            AskError::Failed(error) => {
                Interruption::Fallback(Strategy::AllReplicas, error.to_string())
            }
        })?;
        let mut partials: BTreeMap<usize, Vec<Partial>> = BTreeMap::new();
        for (cut, partial) in states {
            partials.entry(cut).or_default().push(partial);
        }
        for (node, pinned) in &answers.answers {
            self.fetch
                .record(*node, |work| work.n_bytes = pinned.client.n_received());
        }
        Ok(Distributed {
            answers,
            partials,
            groups: counts,
        })
    }

    /// Asks the ingesters what they have. `aggregated` states for each selection whether ingesters may aggregate it.
    async fn survey(
        &self,
        aggregated: &[bool],
    ) -> Result<(Answers<Pinned>, Arc<Reports>), Interruption> {
        let selections = self.plan.selections.iter().zip(aggregated);
        let selections =
            selections.map(
                |(selection, is_aggregated)| v1::summarize_request::Selection {
                    selector: Some(selection.matchers[..].into()),
                    range: Some(selection.range.into()),
                    with_instances: *is_aggregated,
                    with_running_digests: self.with_running_digests,
                },
            );
        let request = v1::SummarizeRequest {
            selections: selections.collect(),
            max_memory: self.max_memory,
        };
        let reports = Arc::new(Reports {
            fetch: Arc::clone(self.fetch),
            surveys: aggregated
                .iter()
                .map(|_| Mutex::new(Some(Survey::default())))
                .collect(),
            declined: OnceLock::new(),
            hedge: Mutex::new(self.hedge),
        });
        let cluster = self.needed.cluster;
        let ask = |node, client| Arc::clone(&reports).add_from(node, client, request.clone());
        let answers = self
            .ingesters
            .ask(
                cluster,
                self.scope,
                self.fetch.deadline,
                || reports.hedge(),
                ask,
            )
            .await;
        if let Some((node, why)) = reports.declined.get() {
            let why = format!("{}: {why}", id_of(cluster, *node));
            return Err(Interruption::Fallback(Strategy::AllReplicas, why));
        }
        Ok((answers.map_err(Interruption::Stop)?, reports))
    }
}

impl Reports {
    fn hedge(&self) -> Option<Duration> {
        *self.hedge.lock()
    }

    async fn add_from(
        self: Arc<Self>,
        node: NodeId,
        client: IngesterClient,
        request: v1::SummarizeRequest,
    ) -> Result<(Arc<Coverage>, Pinned), AskError> {
        let mut stop = None;
        let take = |batch| {
            self.add(node, batch);
            stop = self.fetch.exceeded_limit();
            stop.is_none()
        };
        match (client.clone().summarize(request, take).await, stop) {
            (_, Some(stop)) => Err(AskError::Stop(stop)),
            (Ok((coverage, pin)), None) => Ok((
                coverage,
                Pinned {
                    client,
                    pin: pin.map(Arc::new),
                },
            )),
            (Err(IngesterError::Rejected(why)), None) => {
                self.declined.get_or_init(|| (node, why));
                Err(AskError::Stop(Stop::Declined))
            }
            (Err(error), None) => Err(error.into()),
        }
    }

    fn add(&self, node: NodeId, batch: SummaryBatch) {
        let mut survey = self.surveys[batch.selection].lock();
        // A call that was given up may still run. Its slices would count twice if their groups were aggregated meanwhile.
        let Some(survey) = &mut *survey else {
            return;
        };
        self.fetch
            .count(0, batch.summaries.iter().map(n_bytes).sum::<usize>() as i64);
        if has_failed_scrape(&batch) {
            *self.hedge.lock() = None;
        }
        for summary in batch.summaries {
            survey.add_summary(node, summary);
        }
        for slice in batch.slices {
            survey.add_slice(&slice);
            self.fetch.receive(node, batch.selection, slice);
        }
    }
}

fn has_failed_scrape(batch: &SummaryBatch) -> bool {
    let runs = batch
        .summaries
        .iter()
        .flat_map(|summary| match &summary.content {
            GroupContent::Rows(runs) => &runs[..],
            GroupContent::Digest(_) | GroupContent::RunningDigest(_) => &[],
        });
    let rows = batch.slices.iter().flat_map(|slice| &slice.rows);
    let stamps = runs.filter(|run| run.is_in_range).map(|run| run.stamp);
    stamps
        .chain(rows.map(|row| row.stamp))
        .any(|stamp| stamp.outcome == Outcome::Failed)
}

/// Returns the approximate memory of a summary in a [`Survey`].
fn n_bytes(summary: &GroupSummary) -> usize {
    let rows = match &summary.content {
        GroupContent::Rows(runs) => size_of_val(&runs[..]),
        GroupContent::Digest(_) | GroupContent::RunningDigest(_) => 0,
    };
    rows + 3 * (size_of_val(summary) + size_of_val(&summary.instances[..]))
}
