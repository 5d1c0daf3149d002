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
        let mut entry = Entry {
            digest: values.digest,
            is_repeated: last.is_some(),
            states: last.and_then(|last| last.states),
        };
        let aggregated = if let Some(states) = &entry.states {
            self.n_hits.inc();
            let mut states = Aggregated::clone(states);
            states
                .partials
                .iter_mut()
                .zip(cuts)
                .for_each(|((index, _), cut)| *index = cut);
            states
        } else {
            let states = evaluate()?;
            // Annotations have positions in their query.
            let is_kept = (entry.is_repeated || was_repeated)
                && states
                    .partials
                    .iter()
                    .all(|(_, state)| state.annotations.is_empty())
                && latest() == Some(values);
            entry.states = is_kept.then(|| Arc::new(states.clone()));
            states
        };
        self.entries.lock().insert(key, entry);
        Ok(aggregated)
    }
}
