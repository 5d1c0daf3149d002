//! Collects the series that a query needs from all ingesters.
use std::{
    collections::BTreeMap,
    num::NonZeroUsize,
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
};

use cluster::IngesterClient;
use coverage::Coverage;
use futures::future::try_join_all;
use merge::{Slices, n_bytes, n_samples};
use model::{Damage, GroupSlice, NodeId};
use parking_lot::Mutex;
use promql::source::Selection;
use runtime::RequestMemory;
use tokio::{sync::Semaphore, time::Instant};

use crate::{
    explain::Work,
    fanout::{AskError, Stop},
};

/// The maximum number of fetched samples per sample that the evaluation may load: encoded, a sample takes half the
/// memory.
const FETCHED_PER_EVALUATED: i64 = 2;
/// The maximum number of concurrent calls of a query to one ingester, which limits the calls of all queries together.
const MAX_CALLS: usize = 16;

/// The data of one query, which the calls to all ingesters fill at the same time.
///
/// Slices that have arrived are valid even if their call fails later: groups are sent whole, and the coverage check finds
/// out what an ingester did not send.
#[derive(Debug)]
pub(crate) struct Fetch {
    selections: Vec<FetchedSelection>,
    pub(crate) deadline: Instant,
    /// What each ingester has done for the query.
    pub(crate) work: Mutex<BTreeMap<NodeId, Work>>,
    /// The number of samples that may still be held; below zero, the query is over its limit.
    remaining: AtomicI64,
    memory: Arc<RequestMemory>,
    /// The number of threads that read from a local ingester.
    n_threads: NonZeroUsize,
    /// The number of samples that have arrived, counting every replica.
    pub(crate) n_fetched: AtomicU64,
}

/// One selection of the query and the slices that have arrived for it.
#[derive(Debug)]
struct FetchedSelection {
    selection: Selection,
    slices: Mutex<Slices>,
}

impl Fetch {
    /// Returns an empty fetch of `selections` for a query that may load `max_samples`.
    pub(crate) fn new(
        selections: &[Selection],
        deadline: Instant,
        max_samples: usize,
        memory: Arc<RequestMemory>,
        n_threads: NonZeroUsize,
    ) -> Self {
        let empty = |selection: &Selection| FetchedSelection {
            selection: selection.clone(),
            slices: Mutex::default(),
        };
        let max_samples = i64::try_from(max_samples).unwrap_or(i64::MAX);
        Self {
            selections: selections.iter().map(empty).collect(),
            deadline,
            work: Mutex::default(),
            remaining: AtomicI64::new(max_samples.saturating_mul(FETCHED_PER_EVALUATED)),
            memory,
            n_threads,
            n_fetched: AtomicU64::new(0),
        }
    }

    /// Adds the data of `ingester` for all selections. Returns the coverage of the ingester and the data that it cannot read.
    pub(crate) async fn add_from(
        self: Arc<Self>,
        node: NodeId,
        ingester: IngesterClient,
    ) -> Result<(Arc<Coverage>, Vec<Damage>), AskError> {
        let (fetch, calls) = (&self, &Semaphore::new(MAX_CALLS));
        let selects = (0..self.selections.len()).map(|i| {
            let (shared, ingester) = (Arc::clone(&self), ingester.clone());
            async move {
                let _call = calls.acquire().await;
                let Selection { matchers, range } = &fetch.selections[i].selection;
                let take = move |slice| shared.receive(node, i, slice);
                let select =
                    ingester.select(matchers, *range, fetch.deadline, fetch.n_threads, take);
                let answer = select.await?;
                match fetch.exceeded_limit() {
                    Some(limit) => Err(AskError::Stop(limit)),
                    None => Ok(answer),
                }
            }
        });
        let (coverages, damage): (Vec<_>, Vec<_>) =
            try_join_all(selects).await?.into_iter().unzip();
        self.record(node, |work| work.n_bytes = ingester.n_received());
        let mut damage = damage.concat();
        damage.sort_by(|a, b| (a.group, &a.text).cmp(&(b.group, &b.text)));
        damage.dedup();
        // The selections were read one after the other, and the coverage may have changed meanwhile.
        let common = |a: Arc<Coverage>, b: Arc<Coverage>| {
            if a == b {
                a
            } else {
                Arc::new(a.intersection(&b))
            }
        };
        let coverage = coverages.into_iter().reduce(common);
        Ok((coverage.unwrap_or_default(), damage))
    }

    /// Updates what an ingester has done.
    pub(crate) fn record(&self, node: NodeId, update: impl FnOnce(&mut Work)) {
        update(self.work.lock().entry(node).or_default());
    }

    /// Adds `slice` like [`Self::add`], as the work of an ingester.
    pub(crate) fn receive(&self, node: NodeId, selection: usize, slice: GroupSlice) -> bool {
        let (n_series, n_samples) = (slice.series.len() as u64, n_samples(&slice) as u64);
        self.record(node, |work| work.add(&[slice.group], n_series, n_samples));
        self.add(selection, slice)
    }

    /// Adds `slice` to a selection; returns false if the query is over its limit.
    pub(crate) fn add(&self, selection: usize, slice: GroupSlice) -> bool {
        let n_new = n_samples(&slice);
        self.n_fetched.fetch_add(n_new as u64, Ordering::Relaxed);
        let new_bytes = n_bytes(&slice);
        let dropped = self.selections[selection].slices.lock().add(slice);
        self.count(
            n_new as i64 - dropped.n_samples as i64,
            new_bytes as i64 - dropped.n_bytes as i64,
        )
    }

    /// Counts samples and bytes that the query holds, or has dropped if they are negative. Returns false if it is over its limit.
    pub(crate) fn count(&self, n_samples: i64, n_bytes: i64) -> bool {
        self.remaining.fetch_sub(n_samples, Ordering::Relaxed);
        self.memory.add(n_bytes);
        self.exceeded_limit().is_none()
    }

    /// Returns the limit that the data exceeds, if any.
    pub(crate) fn exceeded_limit(&self) -> Option<Stop> {
        if self.remaining.load(Ordering::Relaxed) < 0 {
            Some(Stop::TooManySamples)
        } else {
            self.memory.is_exceeded().then_some(Stop::TooMuchMemory)
        }
    }

    /// Returns the slices of each selection.
    pub(crate) fn take(&self) -> Vec<Slices> {
        let slices = self.selections.iter().map(|fetched| &fetched.slices);
        slices
            .map(|slices| std::mem::take(&mut *slices.lock()))
            .collect()
    }
}
