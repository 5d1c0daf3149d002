//! Collects the data that the ingesters send for one read, within its limits.
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64, Ordering},
    },
};

use merge::{Slices, n_bytes, n_omitted, n_samples};
use model::{GroupSlice, NodeId};
use parking_lot::Mutex;
use runtime::RequestMemory;

use super::{ReadError, explain::Work};

/// The maximum number of fetched samples per sample that the evaluation may load: encoded, a sample takes half the
/// memory.
const FETCHED_PER_EVALUATED: i64 = 2;

/// The data of one query, which the calls to all ingesters fill at the same time.
///
/// Slices that have arrived are valid even if their call fails later: groups are sent whole, and the coverage check finds
/// out what an ingester did not send.
#[derive(Debug)]
pub(crate) struct Fetch {
    /// The slices of each selection.
    slices: Vec<Mutex<Slices>>,
    /// What each ingester has done for the query.
    pub(crate) work: Mutex<BTreeMap<NodeId, Work>>,
    /// The number of samples that may still be held; below zero, the query is over its limit.
    remaining: AtomicI64,
    pub(crate) memory: Arc<RequestMemory>,
    /// The number of samples that have arrived, counting every replica.
    pub(crate) n_fetched: AtomicU64,
}

impl Fetch {
    /// Returns an empty fetch for a query that may load `max_samples`.
    pub(crate) fn new(n_selections: usize, max_samples: usize, memory: Arc<RequestMemory>) -> Self {
        let max_samples = i64::try_from(max_samples).unwrap_or(i64::MAX);
        Self {
            slices: (0..n_selections).map(|_| Mutex::default()).collect(),
            work: Mutex::default(),
            remaining: AtomicI64::new(max_samples.saturating_mul(FETCHED_PER_EVALUATED)),
            memory,
            n_fetched: AtomicU64::new(0),
        }
    }

    /// Updates what an ingester has done.
    pub(crate) fn record(&self, node: NodeId, update: impl FnOnce(&mut Work)) {
        update(self.work.lock().entry(node).or_default());
    }

    /// Adds `slice` like [`Self::add`], as the work of an ingester.
    pub(crate) fn receive(&self, node: NodeId, selection: usize, slice: GroupSlice) {
        let (n_series, n_samples) = (slice.series.len() as u64, n_samples(&slice) as u64);
        let n_omitted = n_omitted(&slice);
        self.record(node, |work| {
            work.add(&[slice.group], n_series, n_samples, n_omitted)
        });
        self.add(selection, slice);
    }

    /// Adds `slice` to a selection.
    pub(crate) fn add(&self, selection: usize, slice: GroupSlice) {
        let (n_new, new_bytes) = (n_samples(&slice), n_bytes(&slice));
        self.n_fetched.fetch_add(n_new as u64, Ordering::Relaxed);
        let dropped = self.slices[selection].lock().add(slice);
        self.count(
            n_new as i64 - dropped.n_samples as i64,
            new_bytes as i64 - dropped.n_bytes as i64,
        );
    }

    /// Counts samples and bytes that the query holds, or has dropped if they are negative.
    pub(crate) fn count(&self, n_samples: i64, n_bytes: i64) {
        self.remaining.fetch_sub(n_samples, Ordering::Relaxed);
        self.memory.add(n_bytes);
    }

    /// Fails if the data exceeds a limit.
    pub(crate) fn check_limits(&self) -> Result<(), ReadError> {
        if self.remaining.load(Ordering::Relaxed) < 0 {
            Err(ReadError::TooManySamples)
        } else if self.memory.is_exceeded() {
            Err(ReadError::TooMuchMemory)
        } else {
            Ok(())
        }
    }

    /// Returns the slices of each selection.
    pub(crate) fn take(&self) -> Vec<Slices> {
        let take = |slices: &Mutex<Slices>| std::mem::take(&mut *slices.lock());
        self.slices.iter().map(take).collect()
    }
}
