//! Reads or aggregates the groups that a query has pinned.
use std::{num::NonZeroUsize, sync::Arc, time::Duration};

use cluster::{Division, Pin, ReadBatch, ReadBatches, ReadMode, SentQuery, SummaryRequest};
use futures::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use merge::Groups;
use model::{Damage, GroupKey, GroupSlice, Windows};
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use promql::{Check, Clock, EvalError, Plan};
use runtime::{AllocationCounter, Canceled, Chain, MemoryLimits, Offload, RequestMemory};
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};
use tonic::Status;
use tsdb::{ErrorKind, Needs, TsdbError};

use super::{
    picks::PickedJob,
    selected::{Selected, Unreadable},
};
use crate::{batches::Messages, error::status, node::Node};

/// Queries may take one of this many parts of the memory.
const MEMORY_PARTS: u64 = 4;
/// The number of aggregations that run at once. Each uses all cores, so more would only delay scrapes.
const MAX_AGGREGATIONS: usize = 4;
/// How long an aggregation waits for others. Then its querier reads the samples instead.
const MAX_QUEUED: Duration = Duration::from_secs(1);
/// A batch is complete at this size, so that the querier takes one while the next is read.
const BATCH_BYTES: usize = 1 << 20;
/// The number of series that justify another thread.
const SERIES_PER_THREAD: u64 = 256;
/// The maximum number of damaged entries that a batch describes.
const MAX_DAMAGE: usize = 100;

/// Converts a batch to what the caller receives. It runs on the thread that has read the batch.
pub(super) type Encode<M> = fn(ReadBatch) -> Vec<M>;

/// The threads and the memory that all queries share.
pub(crate) struct QueryResources {
    pub(super) offload: Offload,
    pub(super) threads: NonZeroUsize,
    of_rules: Allowance,
    of_others: Allowance,
    /// Reads of the archive take long, and must not keep those of the disk waiting.
    archived_aggregations: Arc<Semaphore>,
}

/// What one class of queries may use at once.
struct Allowance {
    memory: Arc<MemoryLimits>,
    aggregations: Arc<Semaphore>,
}

impl QueryResources {
    pub(crate) fn new(node: &Node) -> Arc<Self> {
        let process = &node.components.memory;
        let memory = MemoryLimits::within(process, None, process.capacity() / MEMORY_PARTS);
        let allowance = |memory| Allowance {
            memory,
            aggregations: Arc::new(Semaphore::new(MAX_AGGREGATIONS)),
        };
        Arc::new(Self {
            offload: node.offload(),
            threads: node.offload().n_threads(),
            of_rules: allowance(memory.with_priority()),
            of_others: allowance(memory),
            archived_aggregations: Arc::new(Semaphore::new(MAX_AGGREGATIONS)),
        })
    }

    /// Returns the memory of the queries that are no rules.
    pub(super) const fn memory(&self) -> &Arc<MemoryLimits> {
        &self.of_others.memory
    }
}

/// The selections of one query.
pub(super) struct PinnedQuery {
    pub(super) selections: Vec<Selected>,
    /// The windows of each selection, if its series may be thinned.
    pub(super) windows: Vec<Option<Windows>>,
    pub(super) picked: Vec<PickedJob>,
    resources: Arc<QueryResources>,
    pub(super) memory: Arc<RequestMemory>,
    aggregations: Arc<Semaphore>,
    max_queued: Duration,
    /// The limit of the querier.
    max_memory: u64,
    n_open: Gauge,
}

/// What a read does with corrupt data.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OnDamage {
    Fail,
    Report,
}

/// How the samples of groups are read.
#[derive(Clone, Copy)]
pub(super) struct SampleOptions {
    pub(super) on_damage: OnDamage,
    /// Whether series are thinned, if their selection has windows.
    pub(super) is_thinned: bool,
}

impl PinnedQuery {
    /// Returns a query without selections, which counts in `n_open` until it is dropped.
    pub(super) fn new(
        resources: &Arc<QueryResources>,
        request: &SummaryRequest,
        n_open: &Gauge,
    ) -> Self {
        let allowance = if request.has_priority {
            &resources.of_rules
        } else {
            &resources.of_others
        };
        let (aggregations, max_queued) = match request.archived {
            Some(_) if !request.has_priority => (&resources.archived_aggregations, Duration::MAX),
            _ => (&allowance.aggregations, MAX_QUEUED),
        };
        n_open.inc();
        Self {
            selections: Vec::new(),
            windows: Vec::new(),
            picked: Vec::new(),
            resources: Arc::clone(resources),
            memory: Arc::new(allowance.memory.new_request()),
            aggregations: Arc::clone(aggregations),
            max_queued,
            max_memory: request.max_memory,
            n_open: n_open.clone(),
        }
    }

    /// Runs `work` with a check that fails once it is `canceled` or has allocated too much.
    pub(super) fn limit<T>(&self, canceled: &Canceled, work: impl FnOnce(&Check<'_>) -> T) -> T {
        let allocations = AllocationCounter::start(&self.memory);
        work(&|n_bytes| {
            if canceled.get() {
                Err(EvalError::Canceled)
            } else if allocations.check(n_bytes) && self.memory.n_bytes() <= self.max_memory {
                Ok(())
            } else {
                Err(EvalError::TooMuchMemory)
            }
        })
    }

    /// Returns the groups `keys` of a selection, or the states of aggregations over them. Fails if data is damaged.
    pub(super) fn groups<M: Send + 'static>(
        self: Arc<Self>,
        selection: usize,
        keys: Vec<GroupKey>,
        mode: ReadMode,
        encode: Encode<M>,
    ) -> Messages<M> {
        if let ReadMode::Aggregated { query, division } = mode {
            return self.aggregates(selection, keys, division, query, encode);
        }
        let options = SampleOptions {
            on_damage: OnDamage::Fail,
            is_thinned: matches!(mode, ReadMode::Thinned),
        };
        self.samples(selection, keys, options, encode)
    }

    /// Returns the same for the picked groups, one selection after the other.
    pub(super) fn picked_groups<M: Send + 'static>(
        self: Arc<Self>,
        encode: Encode<M>,
    ) -> Messages<M> {
        let jobs = stream::iter(self.picked.clone());
        jobs.flat_map(move |job| {
            Arc::clone(&self).groups(job.selection, job.groups, job.mode, encode)
        })
        .boxed()
    }

    /// Returns the samples of the groups `keys`. Each thread reads a batch when the caller is ready for it.
    pub(super) fn samples<M: Send + 'static>(
        self: Arc<Self>,
        selection: usize,
        keys: Vec<GroupKey>,
        options: SampleOptions,
        encode: Encode<M>,
    ) -> Messages<M> {
        let n_series: u64 = keys
            .iter()
            .map(|key| self.selections[selection].n_series(*key))
            .sum();
        let n_threads = self
            .resources
            .threads
            .get()
            .min(1 + (n_series / SERIES_PER_THREAD) as usize);
        let keys = Arc::new(Mutex::new(keys));
        let next_batch = move || {
            let (query, keys) = (Arc::clone(&self), Arc::clone(&keys));
            let has_more = !keys.lock().is_empty();
            has_more.then_some(async move {
                let read = || {
                    let (query, keys) = (Arc::clone(&query), Arc::clone(&keys));
                    query
                        .resources
                        .offload
                        .run(move || query.batch_of(selection, &keys, options).map(encode))
                };
                query.selections[selection].with_downloads(read).await
            })
        };
        let batches = stream::iter(std::iter::from_fn(next_batch)).buffer_unordered(n_threads);
        batches
            .map_ok(|messages| stream::iter(messages).map(Ok))
            .try_flatten()
            .boxed()
    }

    /// Reads a batch of the last of `keys`. They are put back if that fails.
    fn batch_of(
        &self,
        selection: usize,
        keys: &Mutex<Vec<GroupKey>>,
        options: SampleOptions,
    ) -> Result<ReadBatch, Status> {
        let mut taken = Vec::new();
        let batch = self.batch(
            selection,
            |_| keys.lock().pop().inspect(|key| taken.push(*key)),
            options,
        );
        batch.inspect_err(|_| keys.lock().extend(taken))
    }

    /// Reads groups until the batch is complete or `next_key`, which sees the batch so far, has no more.
    pub(super) fn batch(
        &self,
        selection: usize,
        mut next_key: impl FnMut(&ReadBatch) -> Option<GroupKey>,
        options: SampleOptions,
    ) -> Result<ReadBatch, Status> {
        let (mut errors, mut n_bytes) = (Vec::new(), 0);
        let mut batch = ReadBatch {
            selection,
            ..ReadBatch::default()
        };
        while n_bytes < BATCH_BYTES
            && let Some(key) = next_key(&batch)
        {
            let selected = &self.selections[selection];
            let slices = match (self.group(selection, key, options.is_thinned), selected) {
                (Ok(slices), _) => slices,
                (Err(_), Selected::Stored(pinned)) if options.on_damage == OnDamage::Report => {
                    pinned.read_intact(key, &mut errors).into_iter().collect()
                }
                (Err(error), _) => return Err(error.into()),
            };
            for slice in slices {
                n_bytes += merge::n_bytes(&slice);
                batch.n_series += slice.series.len() as u64;
                batch.n_samples += merge::n_samples(&slice) as u64;
                batch.n_omitted += merge::n_omitted(&slice);
                batch.slices.push(slice);
            }
        }
        batch.damage = damage(&errors)?;
        Ok(batch)
    }

    fn group(
        &self,
        selection: usize,
        key: GroupKey,
        is_thinned: bool,
    ) -> Result<Vec<GroupSlice>, Unreadable> {
        let pinned = &self.selections[selection];
        if is_thinned {
            return pinned.read_only_copy(key, self.windows[selection]);
        }
        pinned.read(key)
    }

    /// Returns the states of the cuts over the groups `keys`. After any error, the querier evaluates the query itself, and so finds the
    /// error to report.
    fn aggregates<M: Send + 'static>(
        self: Arc<Self>,
        selection: usize,
        keys: Vec<GroupKey>,
        division: Division,
        query: SentQuery,
        encode: Encode<M>,
    ) -> Messages<M> {
        let job = Arc::new((keys, division, query));
        let messages = async move {
            let evaluate = || {
                let (this, job) = (Arc::clone(&self), Arc::clone(&job));
                async move {
                    let queue = Arc::clone(&this.aggregations);
                    let permit = timeout(this.max_queued, queue.acquire_owned()).await;
                    let permit = permit.map_err(|_| decline("it is busy with other queries"))?;
                    let (canceled, offload) = (Canceled::default(), this.resources.offload);
                    let _guard = canceled.on_drop();
                    let work = move || {
                        // Released when the work ends, even if the caller is gone.
                        let (_permit, (keys, division, query)) = (permit, &*job);
                        this.limit(&canceled, |check| {
                            let plan = query.plan(this.resources.threads).map_err(decline)?;
                            this.aggregate(selection, keys, division, &plan, check)
                        })
                    };
                    offload.run(work).await
                }
            };
            let batches = self.selections[selection].with_downloads(evaluate).await?;
            Ok(stream::iter(batches.into_iter().flat_map(encode)).map(Ok))
        };
        messages.try_flatten_stream().boxed()
    }

    fn aggregate(
        &self,
        selection: usize,
        keys: &[GroupKey],
        division: &Division,
        plan: &Plan,
        check: &Check<'_>,
    ) -> Result<Vec<ReadBatch>, Status> {
        if plan.selections.len() != self.selections.len() || plan.cuts_of(selection).is_empty() {
            return Err(decline("its plan differs from that of the querier"));
        }
        let pinned = &self.selections;
        let labels = plan.grouping_labels(selection);
        let is_read_once = plan.cuts_of(selection).len() == 1;
        let needs = |side: usize| Needs {
            windows: self.windows[side],
            labels: labels.as_deref(),
            is_read_once,
            takes_columns: plan.takes_histogram_columns(side),
        };
        let groups = Groups {
            selection,
            keys,
            bundle_sizes: &division.bundle_sizes,
            is_nested: division.is_nested,
            read_whole: &|side, key, windows| Ok(pinned[side].read_only_copy(key, windows)?),
            n_series: &|side, key| pinned[side].n_series(key),
            read_batch: &|side, keys, visit| pinned[side].read_batch(keys, needs(side), visit),
            read: |side: usize, key| pinned[side].open(key, needs(side)),
        };
        let begun = Instant::now();
        let clock = || begun.elapsed();
        let clock: Option<&Clock<'_>> = plan.options.measure_parts.then_some(&clock);
        let aggregated = merge::aggregate(plan, &groups, check, clock).map_err(decline)?;
        let last = ReadBatch {
            n_series: aggregated.n_series,
            n_samples: aggregated.n_samples,
            n_omitted: aggregated.n_omitted,
            ..ReadBatch::default()
        };
        let states = aggregated.partials.into_iter().map(|state| ReadBatch {
            partial: Some(state),
            ..ReadBatch::default()
        });
        Ok(states.chain([last]).collect())
    }
}

impl Pin for PinnedQuery {
    fn read(
        self: Arc<Self>,
        selection: usize,
        groups: Vec<GroupKey>,
        mode: ReadMode,
    ) -> ReadBatches {
        self.groups(selection, groups, mode, unencoded)
    }

    fn read_picked(self: Arc<Self>) -> ReadBatches {
        self.picked_groups(unencoded)
    }
}

impl Drop for PinnedQuery {
    fn drop(&mut self) {
        self.n_open.dec();
    }
}

/// Returns a batch as a caller in the same process receives it.
pub(super) fn unencoded(batch: ReadBatch) -> Vec<ReadBatch> {
    vec![batch]
}

/// Describes corrupt data. Fails if one of `errors` has another cause.
pub(super) fn damage(errors: &[TsdbError]) -> Result<Vec<Damage>, Status> {
    if let Some(failure) = errors.iter().find(|e| e.kind() != ErrorKind::Corrupt) {
        return Err(status(failure));
    }
    let describe = |error: &TsdbError| Damage {
        group: error.group(),
        text: Chain(error).to_string(),
    };
    Ok(errors.iter().take(MAX_DAMAGE).map(describe).collect())
}

/// Returns the status that makes the querier get the data in another way.
pub(super) fn decline(reason: impl ToString) -> Status {
    Status::aborted(reason.to_string())
}
