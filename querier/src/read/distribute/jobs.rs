//! Runs jobs on the ingesters that have pinned a selection.
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use cluster::{Aggregation, IngesterError, Pin, ReadBatch, ReadBatches, ReadMode, SentQuery};
use futures::TryStreamExt as _;
use merge::Slices;
use model::{GroupKey, NodeId, TimeRange};
use promql::partial::{Partial, PartialSeries};
use tokio::time::Instant;
use tracing::{Instrument as _, Span, field::Empty};

use super::{Distribution, Pinned, assign::Job, dispatch::Replicas};
use crate::read::{
    Answers, ReadError, Retry,
    completeness::Needed,
    explain::id_of,
    fanout::{GRACE, LATE, run_call},
    fetch::Fetch,
};

/// How long a busy ingester takes for an hour of one series. A job that is merely large is not repeated.
const MICROS_PER_SERIES_HOUR: u64 = 20;

/// One selection, or the sides of a join, on the ingesters that have answered.
pub(super) struct PinnedReplicas<'a> {
    pub(super) distribution: &'a Distribution<'a>,
    pub(super) needed: Needed<'a>,
    pub(super) answers: &'a Answers<Pinned>,
    pub(super) aggregation: Option<&'a Aggregation>,
    /// The hedge delay of jobs whose groups differ on other replicas.
    pub(super) hedge: Option<Duration>,
    pub(super) begun: Instant,
}

/// The response to a job, which counts towards the limits of the query until it is dropped.
pub(super) struct Output {
    fetch: Arc<Fetch>,
    batches: Vec<ReadBatch>,
    n_samples: i64,
    n_bytes: i64,
}

impl Output {
    /// Receives the `answer` of the ingester `id`, and records its size in the current span.
    pub(super) async fn receive(
        fetch: Arc<Fetch>,
        id: String,
        answer: ReadBatches,
    ) -> Result<Self, ReadError> {
        let mut output = Self {
            fetch,
            batches: Vec::new(),
            n_samples: 0,
            n_bytes: 0,
        };
        let mut answer = answer.map_err(|status| match IngesterError::of_read(status) {
            IngesterError::Rejected(why) => IngesterError::Rejected(format!("{id}: {why}")),
            failed => failed,
        });
        while let Some(batch) = answer.try_next().await? {
            output.add(batch)?;
        }
        (Span::current().record("series", output.sum(|batch| batch.n_series)))
            .record("samples", output.sum(|batch| batch.n_samples));
        Ok(output)
    }

    fn sum(&self, count: fn(&ReadBatch) -> u64) -> u64 {
        self.batches.iter().map(count).sum()
    }

    /// Adds a batch. Fails if the query is over a limit.
    fn add(&mut self, batch: ReadBatch) -> Result<(), ReadError> {
        let n_samples = batch.slices.iter().map(merge::n_samples).sum::<usize>() as i64;
        let n_bytes =
            batch.slices.iter().map(merge::n_bytes).sum::<usize>() as i64 + state_bytes(&batch);
        self.batches.push(batch);
        self.n_samples += n_samples;
        self.n_bytes += n_bytes;
        self.fetch.count(n_samples, n_bytes);
        self.fetch.check_limits()
    }

    /// Moves the slices to those of their selection among `sides`.
    pub(super) fn move_slices_to(&mut self, sides: &mut BTreeMap<usize, Slices>) {
        self.fetch
            .n_fetched
            .fetch_add(self.n_samples.unsigned_abs(), Ordering::Relaxed);
        for batch in self.batches.drain(..) {
            for slice in batch.slices {
                sides.entry(batch.selection).or_default().add(slice);
            }
        }
    }

    /// Makes the response part of the result: adds its slices to their selection, and returns its states.
    pub(super) fn commit(mut self) -> Vec<(usize, Partial)> {
        let (fetch, batches) = (Arc::clone(&self.fetch), std::mem::take(&mut self.batches));
        drop(self);
        let commit = |batch: ReadBatch| {
            fetch.count(0, state_bytes(&batch));
            for slice in batch.slices {
                fetch.add(batch.selection, slice);
            }
            batch.partial
        };
        batches.into_iter().filter_map(commit).collect()
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        self.fetch.count(-self.n_samples, -self.n_bytes);
    }
}

fn state_bytes(batch: &ReadBatch) -> i64 {
    let series = batch
        .partial
        .iter()
        .flat_map(|(_, partial)| &partial.series);
    series.map(PartialSeries::n_bytes).sum::<usize>() as i64
}

impl PinnedReplicas<'_> {
    fn pinned(&self, node: NodeId) -> Option<(Arc<dyn Pin>, bool)> {
        let pinned = self.answers.of(node)?;
        Some((pinned.pin.clone()?, pinned.client.is_local()))
    }

    /// Returns true if other replicas may have groups of `job` that they have not described.
    fn has_hidden_copies(&self, job: &Job) -> bool {
        !job.is_replaceable && self.answers.needed_writers().any(|node| node == job.node)
    }

    /// Returns how long a busy ingester takes for `n_series` in `range`.
    pub(super) fn expected_time(n_series: u64, range: TimeRange) -> Duration {
        let n_hours = (range.end() - range.start()).as_millis().unsigned_abs() / 3_600_000;
        let work = n_series.saturating_mul(n_hours + 1);
        Duration::from_micros(work.saturating_mul(MICROS_PER_SERIES_HOUR)).min(GRACE)
    }

    /// Records that `node` has read the groups `keys`.
    pub(super) fn record_work(&self, node: NodeId, keys: &[GroupKey], output: &Output) {
        self.distribution.fetch.record(node, |work| {
            work.add(
                keys,
                output.sum(|batch| batch.n_series),
                output.sum(|batch| batch.n_samples),
                output.sum(|batch| batch.n_omitted),
            );
            work.time = self.begun.elapsed();
        });
    }
}

impl Replicas for PinnedReplicas<'_> {
    type Output = Output;

    async fn read(&self, job: &Job) -> Result<Output, ReadError> {
        let unpinned = || IngesterError::Failed("its summaries have no pin".to_owned());
        let (pin, is_local) = self.pinned(job.node).ok_or_else(unpinned)?;
        let (selection, keys) = (job.selection(), job.keys());
        let mode = match self.aggregation {
            Some(aggregation) if job.is_aggregated => ReadMode::Aggregated {
                query: SentQuery::Planned(aggregation.clone()),
                division: job.division(),
            },
            _ if job.is_only_copy && self.distribution.shortcuts.thinned_samples => {
                ReadMode::Thinned
            }
            _ => ReadMode::Raw,
        };

        let id = id_of(self.needed.cluster, job.node);
        let span = tracing::info_span!("read", ingester = %id, selection, aggregated = job.is_aggregated, groups = keys.len(), series = Empty, samples = Empty);
        let answer = pin.read(selection, keys.clone(), mode);
        let call = Output::receive(Arc::clone(self.distribution.fetch), id, answer);
        let output = run_call(call.instrument(span), is_local).await?;

        self.record_work(job.node, &keys, &output);
        Ok(output)
    }

    fn are_complete_without(&self, nodes: &[NodeId]) -> bool {
        self.answers.are_complete_without(nodes, self.needed)
    }

    fn is_slow(&self, node: NodeId) -> bool {
        self.distribution.ingesters.is_slow(node)
    }

    fn hedge_delay(&self, job: &Job) -> Duration {
        let has_copies = job.is_replaceable || self.has_hidden_copies(job);
        let for_copies = self.distribution.scope.hedge.filter(|_| has_copies);
        let range = self.distribution.request.selections[job.selection()].range;
        let expected = Self::expected_time(job.n_series(), range);
        (for_copies.or(self.hedge)).map_or(GRACE, |delay| delay + expected)
    }

    fn record_slow(&self, job: &Job) {
        self.distribution.ingesters.record_slow(job.node);
        self.distribution.fetch.record(job.node, |work| {
            work.is_hedged = true;
            if !job.is_replaceable {
                work.error = Some(LATE.to_owned());
            }
        });
    }

    fn accept_replacement(&self, job: &Job) -> Result<(), ReadError> {
        if job.is_replaceable || job.groups.iter().all(|group| group.key.is_pushed()) {
            return Ok(());
        }
        if self.has_hidden_copies(job) {
            return Err(Retry::NeedsCopies.into());
        }
        self.distribution.do_without(job.node)
    }

    fn record_failure(&self, node: NodeId, error: &str) {
        let Distribution {
            ingesters,
            cluster,
            fetch,
            ..
        } = self.distribution;
        ingesters.failed(
            node.0,
            id_of(cluster, node),
            IngesterError::Failed(error.to_owned()),
        );
        fetch.record(node, |work| work.error = Some(error.to_owned()));
    }
}
