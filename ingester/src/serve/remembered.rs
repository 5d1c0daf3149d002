//! Remembers the aggregations of rules while their series keep their values.
//!
//! Many rules contain the same `max by (…) (kube_pod_info)`. They run at different times, but between the same two scrapes.
use std::sync::Arc;

use cluster::Aggregation;
use merge::Aggregated;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use promql::partial::PartialSeries;
use quick_cache::{Weighter, unsync::Cache};
use tsdb::LatestValues;

/// The size of all remembered states in bytes.
const MAX_BYTES: u64 = 32 << 20;

/// The last evaluation of the cuts of each selection, by their text.
pub(super) struct Remembered {
    entries: Mutex<Cache<String, Entry, Bytes>>,
    n_hits: Counter,
}

#[derive(Clone)]
struct Entry {
    /// See [`LatestValues::digest`].
    digest: u128,
    /// Whether the digest has come more than once.
    is_repeated: bool,
    /// Kept only if this digest or the one before was repeated, so that values that always change take no memory.
    states: Option<Arc<Aggregated>>,
}

#[derive(Clone)]
struct Bytes;

impl Weighter<String, Entry> for Bytes {
    fn weight(&self, text: &String, entry: &Entry) -> u64 {
        let partials = entry.states.iter().flat_map(|states| &states.partials);
        let series = partials.flat_map(|(_, partial)| &partial.series);
        (size_of::<(String, Entry)>()
            + text.len()
            + series.map(PartialSeries::n_bytes).sum::<usize>()) as u64
    }
}

impl Remembered {
    pub(super) fn new(n_hits: Counter) -> Self {
        Self {
            entries: Mutex::new(Cache::with_weighter(MAX_BYTES, Bytes)),
            n_hits,
        }
    }

    /// Returns the states of the cuts of a selection, from `evaluate` unless they are known for its `latest` values.
    pub(super) fn get_or<E>(
        &self,
        query: &Aggregation,
        selection: usize,
        latest: impl Fn() -> Option<LatestValues>,
        evaluate: impl FnOnce() -> Result<Aggregated, E>,
    ) -> Result<Aggregated, E> {
        let Aggregation {
            text,
            plan,
            is_rule,
        } = query;
        let is_suitable = *is_rule && plan.needs_only_latest_values(selection);
        let Some(values) = is_suitable.then(&latest).flatten() else {
            return evaluate();
        };
        let cuts = plan.cuts_of(selection);
        let texts = Vec::from_iter(cuts.iter().map(|cut| &text[plan.cuts[*cut].span()]));
        // Joins narrow the same text to different series.
        let key = format!("{texts:?}{:?}", plan.selections[selection].matchers);
        let last = self.entries.lock().get(&key).cloned();
        let was_repeated = last.as_ref().is_some_and(|last| last.is_repeated);
        let last = last.filter(|last| last.digest == values.digest);
        let is_repeated = last.is_some();
        if let Some(states) = last.and_then(|last| last.states) {
            self.n_hits.inc();
            // Later hits skip the insertion, which weighs all series under the lock.
            if !was_repeated {
                self.insert(key, values.digest, true, Some(Arc::clone(&states)));
            }
            let mut states = Aggregated::clone(&states);
            for ((index, _), cut) in states.partials.iter_mut().zip(cuts) {
                *index = cut;
            }
            return Ok(states);
        }
        let states = evaluate()?;
        // An annotation has a position in its query, so another rule cannot use it.
        let has_annotations = states
            .partials
            .iter()
            .any(|(_, state)| !state.annotations.is_empty());
        let is_kept =
            (is_repeated || was_repeated) && !has_annotations && latest().as_ref() == Some(&values);
        self.insert(
            key,
            values.digest,
            is_repeated,
            is_kept.then(|| Arc::new(states.clone())),
        );
        Ok(states)
    }

    fn insert(
        &self,
        key: String,
        digest: u128,
        is_repeated: bool,
        states: Option<Arc<Aggregated>>,
    ) {
        self.entries.lock().insert(
            key,
            Entry {
                digest,
                is_repeated,
                states,
            },
        );
    }
}
