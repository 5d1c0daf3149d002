//! The place through which every read passes: selections in; series, states of aggregations and gaps out.
//!
//! ```text
//! Request -> archive: the disks, packs or both -> distribute: who reads what -> fanout: calls to all ingesters -> fetch: the data so far -> Response
//! ```
//!
//! A read needs no PromQL. A [`Request::aggregation`] only allows the source to send states in place of samples.
mod archive;
mod completeness;
mod damage;
mod distribute;
mod error;
pub(crate) mod explain;
mod fanout;
mod fetch;
mod gaps;
mod reach;
mod restricted;
mod risk;
mod sources;
mod tiers;

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use cluster::{Aggregation, ArchiveReport, Cluster, IngesterClient, IngesterError};
use coverage::Coverage;
use futures::TryFutureExt as _;
use merge::Slices;
use model::{
    Changes, DataVersion, GroupSlice, MAX_END_DELAY, Millis, NodeId, TimeRange, Timestamp,
};
use parking_lot::Mutex;
use promql::{partial::Partial, source::Selection};
use runtime::{Components, MemoryLimits, MemoryShare, RequestMemory};
use tokio::{sync::watch, time::Instant};
use tracing::{Instrument as _, field};

use self::{
    archive::Packs, distribute::Distribution, explain::Explanation, fanout::Scope, fetch::Fetch,
};
pub(crate) use self::{
    archive::UnreadArchive,
    completeness::{Gap, Missing},
    error::{ReadError, Retry},
    fanout::{Answers, Failure, Ingesters},
    gaps::{Gaps, Incomplete},
    reach::Reach,
    sources::{Foreign, Source},
    tiers::{PIECE, Tiers},
};
use crate::{QuerySettings, Strategy, metrics::Metrics, visible::Visible};

/// What to read.
#[derive(Clone)]
pub(crate) struct Request<'a> {
    pub(crate) selections: &'a [Selection],
    /// The query whose selections these are, if its aggregations may be computed where the samples are.
    pub(crate) aggregation: Option<Aggregation>,
    /// The steps of that query, if the read may fail with [`ReadError::Divided`].
    pub(crate) divisible: Option<Reach>,
    /// The series of [other servers](Reader::read_sources), which are merged with the stored ones.
    pub(crate) foreign: &'a [(usize, GroupSlice)],
    /// The first strategy to try, unless the configured one is a later one.
    pub(crate) strategy: Strategy,
    pub(crate) purpose: Purpose,
    pub(crate) deadline: Instant,
}

/// Who reads, which decides for whom the read waits. No read waits for an ingester that is known to hang.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Goes on without a slow ingester if the others have all data.
    Query,
    /// Waits for slow ingesters, since only a scraper may have the newest rows.
    Rule,
    /// Waits for all ingesters, since coverage says nothing about targets, metadata and exemplars.
    State,
}

/// The shortcuts of an attempt. A read gives up those that do not suit its data.
#[derive(Clone, Copy)]
struct Shortcuts {
    /// Whether replicas of pushed groups are compared without reading their samples, where possible.
    running_digests: bool,
    /// Whether the only replica that sends a group may thin its series.
    thinned_samples: bool,
    /// Whether groups with a common instance are taken to share series, without a look at their label sets.
    instances_suffice: bool,
    /// Whether a replica that has only copies of a group leaves it to their writer.
    writers_suffice: bool,
    /// Whether ingesters read the groups that are probably theirs without a second call.
    picks: bool,
}

/// The series of a [`Request`].
#[derive(Default)]
pub(crate) struct Data {
    /// The slices of each selection.
    pub(crate) slices: Vec<Slices>,
    /// The states of aggregations over the other groups, by the index of their cut.
    pub(crate) partials: BTreeMap<usize, Vec<Partial>>,
}

/// The answer to a [`Request`].
pub(crate) struct Response {
    pub(crate) data: Data,
    /// Counts the memory of `data`.
    pub(crate) memory: Arc<RequestMemory>,
    /// What the data may lack. `None` if nothing was selected.
    pub(crate) gaps: Option<Gaps>,
    /// The state of the ingesters all of whose data counts, from before the read. `None` if one of them has not reported it.
    pub(crate) sources: Option<DataState>,
    pub(crate) explanation: Explanation,
    /// What the packs have, if only those were read.
    archived: Option<ArchiveReport>,
}

/// The state of the data in a cluster.
#[derive(Clone, Debug)]
pub(crate) struct DataState {
    pub(crate) last_deletion: u64,
    /// The reports of the ingesters that answered. Together, they have all selected series.
    pub(crate) changes: BTreeMap<NodeId, Changes>,
}

/// Reads from the ingesters. Clones share limits and the record of failures.
#[derive(Clone)]
pub(crate) struct Reader {
    pub(crate) ingesters: Ingesters,
    /// No other series are read.
    pub(crate) visible: Visible,
    settings: QuerySettings,
    memory: Arc<MemoryLimits>,
    /// Where the memory of its requests also counts.
    pub(crate) share: Option<Arc<MemoryShare>>,
    /// The memory of all requests together in bytes.
    pub(crate) max_total_memory: u64,
    metrics: Arc<Metrics>,
    /// When the ingesters were last asked where their samples begin, and their answer.
    beginning: Arc<Mutex<Option<(Instant, Timestamp)>>>,
}

impl Reader {
    pub(crate) fn new(
        components: &Components,
        cluster: watch::Receiver<Arc<Cluster>>,
        settings: QuerySettings,
        metrics: &Arc<Metrics>,
    ) -> Self {
        let max_total =
            (settings.max_total_memory).unwrap_or_else(|| components.memory.capacity() / 2);
        Self {
            ingesters: Ingesters::new(components, cluster, Arc::clone(metrics)),
            visible: Visible::default(),
            share: None,
            settings,
            memory: MemoryLimits::within(&components.memory, settings.max_memory, max_total),
            max_total_memory: max_total,
            beginning: Arc::default(),
            metrics: Arc::clone(metrics),
        }
    }

    /// Returns a reader that uses what is set aside for rules.
    pub(crate) fn for_rules(&self) -> Self {
        Self {
            memory: self.memory.with_priority(),
            ..self.clone()
        }
    }

    /// Makes this the reader of a team: it reads only `visible` series, counts its memory in `share`, and lets ingesters take `max_memory`.
    pub(crate) fn restrict(
        &mut self,
        visible: Visible,
        share: Option<Arc<MemoryShare>>,
        max_memory: Option<u64>,
    ) {
        (self.visible, self.share) = (visible, share);
        self.settings.max_memory = self.settings.max_memory.into_iter().chain(max_memory).min();
    }

    /// Begins to count the memory of a request.
    pub(crate) fn new_request(&self) -> Arc<RequestMemory> {
        Arc::new(self.memory.new_request_in(self.share.clone()))
    }

    /// Reads the visible series with the first strategy that gives the exact result.
    ///
    /// # Errors
    /// A limit, the deadline, or [`ReadError::NoCluster`].
    pub(crate) async fn read(&self, request: Request<'_>) -> Result<Response, ReadError> {
        let Some(range) = range_of(request.selections) else {
            return Ok(self.empty_response());
        };
        if self.visible.is_all() {
            return self.read_tiers(request, range).await;
        }
        Box::pin(self.read_restricted(request, range)).await
    }

    /// Reads from the disks, the archive or both.
    async fn read_tiers(
        &self,
        request: Request<'_>,
        range: TimeRange,
    ) -> Result<Response, ReadError> {
        if self
            .last_tiers()
            .is_none_or(|tiers| !tiers.needs_archive(range))
        {
            let response = self.read_from(request.clone(), None).await?;
            if (response.gaps.iter()).all(|gaps| self.tiers_for(&gaps.answers, range).is_none()) {
                return Ok(response);
            }
        }
        Box::pin(self.read_with_archive(request, range)).await
    }

    fn empty_response(&self) -> Response {
        Response {
            data: Data::default(),
            memory: self.new_request(),
            gaps: None,
            sources: None,
            explanation: Explanation::default(),
            archived: None,
        }
    }

    /// Reads from `packs`, or else from the disks.
    async fn read_from(
        &self,
        mut request: Request<'_>,
        packs: Option<&Packs>,
    ) -> Result<Response, ReadError> {
        request.strategy = request.strategy.max(self.settings.strategy);
        // A series from `remote_read` may have the labels of a stored one, so the ingesters must not aggregate.
        request.aggregation.take_if(|_| !request.foreign.is_empty());
        let (mut fallbacks, mut excluded) = (Vec::new(), Vec::new());
        let mut shortcuts = Shortcuts {
            running_digests: true,
            instances_suffice: true,
            writers_suffice: true,
            picks: true,
            thinned_samples: request.foreign.is_empty() && packs.is_none_or(|packs| packs.is_alone),
        };
        loop {
            let span = tracing::info_span!(
                "attempt",
                strategy = request.strategy.as_str(),
                groups = field::Empty,
                fallback = field::Empty
            );
            let attempt = self.attempt(&request, shortcuts, &excluded, packs);
            let retry = match attempt.instrument(span.clone()).await {
                Ok(mut response) => {
                    response.explanation.fallbacks = fallbacks;
                    return Ok(response);
                }
                Err(ReadError::Retry(retry)) => retry,
                Err(error) => return Err(error),
            };
            span.record("fallback", retry.to_string());
            match retry {
                Retry::Outdated => {}
                Retry::InstancesShared => shortcuts.instances_suffice = false,
                Retry::NeedsCopies => (shortcuts.writers_suffice, shortcuts.picks) = (false, false),
                Retry::PicksConflict => shortcuts.picks = false,
                Retry::DigestsDiffer => shortcuts.running_digests = false,
                Retry::NeedsRawSamples => shortcuts.thinned_samples = false,
                Retry::Without(node) => excluded.push(node),
                Retry::Fallback(next, why) => {
                    self.metrics.fallbacks.inc();
                    fallbacks.push(why);
                    request.strategy = next;
                }
            }
        }
    }

    async fn attempt(
        &self,
        request: &Request<'_>,
        shortcuts: Shortcuts,
        excluded: &[NodeId],
        packs: Option<&Packs>,
    ) -> Result<Response, ReadError> {
        let (memory, range) = (
            self.new_request(),
            range_of(request.selections).unwrap_or(TimeRange::ALL),
        );
        let fetch = Arc::new(Fetch::new(
            request.selections.len(),
            self.settings.max_samples,
            memory,
        ));
        for (selection, slice) in request.foreign {
            fetch.add(*selection, slice.clone());
        }
        let max_memory = self.settings.max_memory.unwrap_or(u64::MAX);
        let distribution = Distribution {
            ingesters: &self.ingesters,
            cluster: &self.ingesters.cluster()?,
            request,
            scope: self.scope(range, request.purpose, request.deadline),
            fetch: &fetch,
            shortcuts,
            excluded,
            may_join: packs.is_none(),
            max_small_series: self.settings.max_small_series,
            has_priority: self.memory.has_priority(),
            max_memory: max_memory.min(self.max_total_memory),
        };
        let response = match packs {
            Some(packs) => Box::pin(distribution.run_archived(packs)).await,
            None => distribution.run().await,
        };
        self.metrics
            .fetched_samples
            .inc_by(fetch.n_fetched.load(Ordering::Relaxed));
        response
    }

    /// Asks each ingester what it has written since its `version`. Returns `None` if that remains unknown for some data in `range`.
    pub(crate) async fn changes(
        &self,
        range: TimeRange,
        purpose: Purpose,
        deadline: Instant,
        version: impl Fn(NodeId) -> DataVersion,
    ) -> Option<DataState> {
        let (cluster, scope) = (
            self.ingesters.cluster().ok()?,
            self.scope(range, purpose, deadline),
        );
        let ask = |node, ingester: IngesterClient| {
            ingester
                .changes_since(version(node))
                .map_err(|error| match error {
                    IngesterError::Rejected(why) => {
                        Retry::Fallback(Strategy::AllReplicas, why).into()
                    }
                    error => error.into(),
                })
        };
        let asked = self
            .ingesters
            .ask(&cluster, &[], scope, || scope.hedge, ask)
            .await
            .ok()?;
        (asked.missing.is_none()).then(|| DataState {
            changes: asked.answers.into_iter().collect(),
            last_deletion: cluster.last_deletion,
        })
    }

    /// Calls `ask` with a client of every ingester, for labels, metadata and everything else but samples.
    ///
    /// # Errors
    /// [`ReadError::Timeout`] or [`ReadError::NoCluster`]
    pub(crate) async fn ask<T, F>(
        &self,
        range: TimeRange,
        purpose: Purpose,
        ask: impl Fn(IngesterClient) -> F,
    ) -> Result<Answers<T>, ReadError>
    where
        T: Send + 'static,
        F: Future<Output = Result<(Arc<Coverage>, T), IngesterError>> + Send + 'static,
    {
        loop {
            let cluster = self.ingesters.cluster()?;
            match self
                .ask_members(&cluster, range, purpose, |_, ingester| ask(ingester))
                .await
            {
                Err(ReadError::Retry(_)) => {}
                asked => return asked,
            }
        }
    }

    /// Like [`Self::ask`], for calls that depend on the state `cluster`.
    ///
    /// # Errors
    /// [`ReadError::Timeout`] or [`Retry::Outdated`]
    pub(crate) async fn ask_members<T, F>(
        &self,
        cluster: &Cluster,
        range: TimeRange,
        purpose: Purpose,
        ask: impl Fn(NodeId, IngesterClient) -> F,
    ) -> Result<Answers<T>, ReadError>
    where
        T: Send + 'static,
        F: Future<Output = Result<(Arc<Coverage>, T), IngesterError>> + Send + 'static,
    {
        let scope = self.scope(range, purpose, Instant::now() + self.settings.timeout);
        let ask = |node, ingester| ask(node, ingester).err_into();
        self.ingesters
            .ask(cluster, &[], scope, || scope.hedge, ask)
            .await
    }

    fn scope(&self, range: TimeRange, purpose: Purpose, deadline: Instant) -> Scope {
        let may_hedge = purpose == Purpose::Query && self.ingesters.is_replicated(range);
        Scope {
            range,
            deadline,
            hedge: may_hedge.then_some(self.settings.hedge_delay),
        }
    }
}

/// Extends the selections that end in the past. Only later samples show whether another target continues the series of a removed one.
pub(crate) fn look_ahead(selections: &mut [Selection], now: Timestamp) {
    // The end of a target is written more than a second after the first row of its successor.
    let settled = now - Millis::from_seconds(1);
    for Selection { range, .. } in selections {
        let end = (range.end() + MAX_END_DELAY).min(settled).max(range.end());
        *range = range.union(TimeRange::at(end));
    }
}

/// Returns the time range of all `selections`, if there are any.
pub(crate) fn range_of(selections: &[Selection]) -> Option<TimeRange> {
    selections.iter().map(|s| s.range).reduce(TimeRange::union)
}
