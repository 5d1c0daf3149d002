//! Divides a query among the ingesters, so that each group is read once and aggregated where it is stored.
//!
//! ```text
//! Summarize on every ingester -> for each group, a replica that has the merge result -> Read: states or samples
//!                                └─ assign ───────────────────────────────────────┘    └─ dispatch ─────────┘
//!                             -> the groups that an ingester has picked -> their states or samples, in the same call
//!                                └─ picks ──────────────────────────────────────────────────────────────────────────┘
//! ```
//!
//! `docs/internals/queries.md` explains why the result is that of merging all replicas.
mod archived;
mod assign;
mod batches;
mod dispatch;
mod jobs;
mod moves;
mod picks;
mod reports;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use cluster::{Aggregation, Cluster, IngesterError, PickRequest, SummaryRequest};
use futures::{StreamExt as _, TryStreamExt as _, future::try_join, stream};
use merge::Slices;
use model::{Millis, NodeId, SummaryOptions, TimeRange};
use proto::v1;
use tokio::time::{Instant, timeout_at};

use self::{
    assign::{Group, Survey, needs_exact_digests, needs_label_sets},
    dispatch::dispatch,
    jobs::{Output, PinnedReplicas},
    moves::Moves,
    picks::Picked,
    reports::{Pinned, Reports},
};
use super::{
    Answers, Data, DataState, Gaps, Ingesters, Purpose, ReadError, Request, Response, Retry,
    Shortcuts,
    completeness::Needed,
    damage,
    explain::{Explanation, Handling},
    fanout::Scope,
    fetch::Fetch,
};
use crate::Strategy;

/// The number of selections of a query that are read at once.
const MAX_SELECTIONS: usize = 4;
/// Ingesters parse no query with a longer text, or with larger compiled regular expressions.
const MAX_TEXT_BYTES: usize = 64 << 10;
const MAX_PATTERN_BYTES: usize = 4 << 20;
/// Sending the samples of a shorter range costs little more than listing their label sets.
const MIN_COMPARED_RANGE: Millis = Millis::from_seconds(30 * 60);
/// In a longer range, summaries cost little beside the samples, and a large read that seems slow should race its copy, not begin again.
const MAX_LEFT_RANGE: Millis = Millis::from_seconds(2 * 3600);
/// With fewer steps, sending the states of an inner aggregation costs less than comparing its groupings.
const MIN_NESTED_STEPS: usize = 64;

/// One attempt to read.
pub(super) struct Distribution<'a> {
    pub(super) ingesters: &'a Ingesters,
    pub(super) cluster: &'a Arc<Cluster>,
    pub(super) request: &'a Request<'a>,
    pub(super) scope: Scope,
    /// Receives the samples.
    pub(super) fetch: &'a Arc<Fetch>,
    pub(super) shortcuts: Shortcuts,
    /// The ingesters that are not asked, after a [`Retry::Without`].
    pub(super) excluded: &'a [NodeId],
    /// Whether ingesters may join selections. From the archive, they download one at a time.
    pub(super) may_join: bool,
    pub(super) max_small_series: u64,
    /// The memory that the query may take in each ingester, in bytes.
    pub(super) max_memory: u64,
    /// See [`SummaryRequest::has_priority`].
    pub(super) has_priority: bool,
}

impl Distribution<'_> {
    /// Gets the data.
    ///
    /// # Errors
    /// A limit, the deadline, or a reason to retry.
    pub(super) async fn run(&self) -> Result<Response, ReadError> {
        let (begun, now) = (Instant::now(), self.ingesters.now());
        let needed = Needed {
            cluster: self.cluster,
            range: self.scope.range,
            now,
        };
        let (answers, reports) = self.survey().await?;
        self.check_writers(&answers)?;
        let replicas = |aggregation| PinnedReplicas {
            distribution: self,
            needed,
            answers: &answers,
            aggregation,
            hedge: reports.hedge(),
            begun,
        };
        let (mut counts, mut reads) = (BTreeMap::new(), Vec::new());
        let mut picked = BTreeMap::<NodeId, Picked>::new();
        for selection in 0..reports.surveys.len() {
            let aggregation = self.aggregation_of(selection);
            // The first side of a join takes the groups of all.
            let sides = self.unit_of(selection);
            let mut surveys = reports.take(&sides);
            let mut n_picked = 0;
            for (node, picks) in self.accept_picks(&mut surveys, &answers)? {
                if !picks.groups.is_empty() {
                    let handling =
                        aggregation.map_or(Handling::SamplesNeeded, |_| Handling::Aggregated);
                    *counts.entry(handling).or_default() += picks.groups.len();
                    picked.entry(node).or_default().add(&picks);
                    n_picked += picks.n_series;
                }
            }

            let mut groups =
                Survey::groups(surveys, aggregation.is_some(), |node| answers.has(node));
            self.check_shortcuts(selection, &groups, n_picked, &answers)?;
            for group in &groups {
                *counts.entry(group.handling).or_default() += 1;
            }
            let replicas = replicas(aggregation);
            let selected = sides
                .iter()
                .map(|side| self.request.selections[*side].range);
            let range = selected.fold(self.request.selections[selection].range, TimeRange::union);
            reads.push(async move {
                let mut states = Vec::new();
                if let Some(query) = aggregation {
                    for batch in batches::take(&mut groups, range, query.plan.options.max_samples) {
                        states.extend(
                            Box::pin(batches::aggregate(&replicas, query, selection, batch))
                                .await?,
                        );
                    }
                }
                let outputs = dispatch(&replicas, groups, &[]).await?.into_iter();
                states.extend(outputs.flat_map(Output::commit));
                Ok(states)
            });
        }
        let reads = stream::iter(reads)
            .buffer_unordered(MAX_SELECTIONS)
            .try_concat();
        let pickers = replicas(None);
        let reads = try_join(reads, Box::pin(pickers.read_picked(&picked)));
        let read = timeout_at(self.scope.deadline, reads).await;
        let read = read.unwrap_or(Err(ReadError::Timeout));
        let (mut states, outputs) = read.map_err(|error| self.fall_back(error))?;
        states.extend(outputs.into_iter().flat_map(Output::commit));

        let mut data = Data::default();
        for (cut, partial) in states {
            data.partials.entry(cut).or_default().push(partial);
        }
        data.slices = self.fetch.take();
        // The slices of an answer arrive one selection after the other, and an unfinished answer has only the first ones.
        let senders = Vec::from_iter(self.fetch.work.lock().keys().copied());
        if let Some(node) = senders.into_iter().find(|node| !answers.has(*node)) {
            self.do_without(node)?;
        }
        if data.slices.iter().any(Slices::needs_raw_samples) {
            return Err(Retry::NeedsRawSamples.into());
        }
        let mut response = self.response(data, answers, needed);
        tracing::Span::current().record("groups", tracing::field::debug(&counts));
        response.explanation.groups = counts;
        Ok(response)
    }

    /// Returns the ingesters to which the others may leave groups.
    fn writers(&self) -> Vec<NodeId> {
        let range = self.scope.range;
        if !self.shortcuts.writers_suffice
            || self.request.strategy == Strategy::AllReplicas
            || range.end() - range.start() > MAX_LEFT_RANGE
        {
            return Vec::new();
        }
        let mut writers = self.ingesters.writers(self.cluster, range.start());
        writers.retain(|node| !self.excluded.contains(node));
        writers
    }

    /// Fails unless the ingesters to which others have left groups have answered, and still have the rows that they have shipped.
    fn check_writers(&self, answers: &Answers<Pinned>) -> Result<(), ReadError> {
        let mut intact = BTreeSet::new();
        for (node, pinned) in &answers.answers {
            self.ingesters.record_kept_since(*node, pinned.kept_since);
            intact.extend((pinned.kept_since <= self.scope.range.start()).then_some(*node));
        }
        if answers.needed_writers().all(|node| intact.contains(&node)) {
            Ok(())
        } else {
            Err(Retry::NeedsCopies.into())
        }
    }

    /// Goes on without some rows that only `node` has. Fails if another selection may have got them: an ingester counts for all or none.
    fn do_without(&self, node: NodeId) -> Result<(), ReadError> {
        if self.request.selections.len() > 1 {
            return Err(Retry::Without(node).into());
        }
        Ok(())
    }

    /// Fails if asking in another way costs less than reading the `groups` of `selection`, and its `n_picked` other series.
    fn check_shortcuts(
        &self,
        selection: usize,
        groups: &[Group],
        n_picked: u64,
        answers: &Answers<Pinned>,
    ) -> Result<(), ReadError> {
        let range = self.request.selections[selection].range;
        let moves = Moves::of(groups, n_picked, range, &answers.coverages);
        // Each piece would have a warning of its own.
        if let Some((moves, reach)) = moves
            .as_ref()
            .zip(self.request.divisible)
            .filter(|_| answers.missing.is_none())
        {
            let pieces = moves.divide(reach);
            if pieces.len() > 1 {
                return Err(ReadError::Divided(pieces));
            }
        }
        // Across a move, the exact digests differ, too.
        if moves.is_none() && needs_exact_digests(groups, n_picked) {
            return Err(Retry::DigestsDiffer.into());
        }
        if self.shortcuts.instances_suffice
            && self.may_compare_label_sets(selection)
            && needs_label_sets(groups, n_picked, range)
        {
            return Err(Retry::InstancesShared.into());
        }
        Ok(())
    }

    /// Returns the query if ingesters may aggregate a selection.
    fn aggregation_of(&self, selection: usize) -> Option<&Aggregation> {
        self.request
            .aggregation
            .as_ref()
            .filter(|Aggregation { text, plan, .. }| {
                self.request.strategy == Strategy::Pushdown
                    && text.len() <= MAX_TEXT_BYTES
                    && plan.n_pattern_bytes <= MAX_PATTERN_BYTES
                    && !plan.cuts_of(selection).is_empty()
                    && (self.may_join || plan.sides_of(selection).len() == 1)
            })
    }

    /// Returns the selections that are read together with `selection`, which is among them.
    fn unit_of(&self, selection: usize) -> Vec<usize> {
        let aggregation = self.aggregation_of(selection);
        aggregation.map_or(vec![selection], |query| query.plan.sides_of(selection))
    }

    /// Returns true if groups without a common label set may be aggregated apart, and a selection is long enough to gain by that.
    fn may_compare_label_sets(&self, selection: usize) -> bool {
        let range = self.request.selections[selection].range;
        range.end() - range.start() >= MIN_COMPARED_RANGE
            && self
                .aggregation_of(selection)
                .is_some_and(|query| !query.plan.combines_series(selection))
    }

    /// Returns the labels of the inner aggregation of a selection, if it pays to finish the outer one in the ingesters, too.
    fn grouping_labels(&self, selection: usize) -> Option<Vec<String>> {
        let plan = &self.aggregation_of(selection)?.plan;
        let (_, names) = plan.nested_cut_of(selection)?;
        (plan.steps.count() >= MIN_NESTED_STEPS).then(|| names.to_vec())
    }

    /// Asks the ingesters what they have. Where there is nothing to choose, they send their samples at once.
    async fn survey(&self) -> Result<(Answers<Pinned>, Arc<Reports>), ReadError> {
        let is_alone = self.cluster.members_of(v1::Role::Ingester).count() == 1;
        let is_last_strategy = self.request.strategy == Strategy::AllReplicas;
        let options = |selection| {
            let is_aggregated = self.aggregation_of(selection).is_some();
            (is_aggregated || !(is_alone || is_last_strategy)).then_some(SummaryOptions {
                with_instances: is_aggregated,
                with_label_sets: !self.shortcuts.instances_suffice
                    && self.may_compare_label_sets(selection),
                with_running_digests: self.shortcuts.running_digests,
                without_content: is_alone,
            })
        };
        let grouping_labels = (0..self.request.selections.len())
            .filter_map(|selection| Some((selection, self.grouping_labels(selection)?)));
        let grouping_labels = BTreeMap::from_iter(grouping_labels);
        let picks = self.pick_request(|selection| {
            options(selection).is_some_and(|options| !options.with_label_sets)
                && !grouping_labels.contains_key(&selection)
        });
        let reports = self.reports(SummaryRequest {
            grouping_labels,
            accepts_thinned: is_alone && !is_last_strategy && self.shortcuts.thinned_samples,
            writers: self.writers(),
            picks,
            ..self.summary_request(options)
        });
        let ask = |node, client| Arc::clone(&reports).add_from(node, client);
        let answers = self.ingesters.ask(
            self.cluster,
            self.excluded,
            self.scope,
            || reports.hedge(),
            ask,
        );
        Ok((answers.await?, reports))
    }

    /// Returns a request with the `options` of each selection, and without shortcuts.
    fn summary_request(&self, options: impl Fn(usize) -> Option<SummaryOptions>) -> SummaryRequest {
        let selections = self.request.selections.iter().enumerate();
        SummaryRequest {
            selections: selections
                .map(|(i, selection)| (selection.clone(), options(i)))
                .collect(),
            grouping_labels: BTreeMap::new(),
            max_memory: self.max_memory,
            has_priority: self.has_priority,
            max_small_series: self.max_small_series,
            accepts_thinned: false,
            archived: None,
            writers: Vec::new(),
            picks: PickRequest::default(),
        }
    }

    /// Turns the failure of a job that no replica could repeat into the reason for another strategy.
    fn fall_back(&self, error: ReadError) -> ReadError {
        let is_aggregated = |selection| self.aggregation_of(selection).is_some();
        match error {
            ReadError::Ingester(IngesterError::Rejected(why))
                if (0..self.request.selections.len()).any(is_aggregated) =>
            {
                Retry::Fallback(Strategy::OneCopy, why).into()
            }
            ReadError::Ingester(error) => {
                Retry::Fallback(Strategy::AllReplicas, error.to_string()).into()
            }
            error => error,
        }
    }

    fn response(&self, data: Data, answers: Answers<Pinned>, needed: Needed<'_>) -> Response {
        let mut work = std::mem::take(&mut *self.fetch.work.lock());
        let mut sources = Vec::new();
        for (node, pinned) in &answers.answers {
            let work = work.entry(*node).or_default();
            work.n_bytes = pinned.client.n_received();
            sources.extend(work.error.is_none().then(|| Some((*node, pinned.changes?))));
        }
        let sources = Option::from_iter(sources).map(|changes| DataState {
            last_deletion: self.cluster.last_deletion,
            changes,
        });
        let mut explanation = Explanation::of_answers(self.cluster, &answers, work);
        explanation.strategy = self.request.strategy;
        let answers = answers.map(|pinned| pinned.damage);
        // A catalog lacks the names of the last second, so queries warn where rules go on.
        let catalogs = match self.request.purpose {
            Purpose::Rule => self.ingesters.last_catalogs(self.cluster),
            Purpose::Query | Purpose::State => Vec::new(),
        };
        let gaps = Gaps {
            cluster: Arc::clone(self.cluster),
            damage: damage::warning(self.cluster, needed.range, &answers),
            archive: None,
            answers: answers.map(drop),
            catalogs,
            now: self.ingesters.now(),
        };
        Response {
            data,
            memory: Arc::clone(&self.fetch.memory),
            gaps: Some(gaps),
            sources,
            explanation,
            archived: None,
        }
    }
}
