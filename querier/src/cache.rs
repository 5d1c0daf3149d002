//! Keeps the results of range queries, so that a dashboard that refreshes evaluates only its new steps.
//!
//! An entry names the version of each ingester's data from before its evaluation. Before it is used, the same ingesters report the
//! oldest slot that they have written since. The steps before that slot are what an evaluation would return now.
//!
//! An ingester that is late counts as unchanged, since a new evaluation would go on without it. It reports its changes the next time.
use std::{collections::BTreeMap, num::NonZeroU64, sync::Arc};

use model::{
    Changes, DataVersion, Millis, NodeId, Series, Steps, TimeRange, Timestamp, sort_by_labels,
};
use promql::Plan;
use quick_cache::Weighter;

use crate::{read::DataState, visible::Visible};

/// An entry may take one of this many parts of the cache.
const PARTS: u64 = 16;
/// The memory of an entry without its text and series.
const ENTRY_BYTES: usize = 1024;

/// All that the result at a step depends on, apart from the data and the flags.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Key {
    text: Arc<str>,
    /// See [`Visible::key`].
    visible: Option<Arc<str>>,
    pub(crate) step: NonZeroU64,
    /// The remainder of the steps' times.
    phase: i64,
    lookback_delta: Millis,
    subquery_step: Millis,
}

impl Key {
    /// Returns the key of a query, if its steps can be cached.
    pub(crate) fn of(text: &str, plan: &Plan, visible: &Visible) -> Option<Self> {
        let Steps::Range { range, step } = plan.steps else {
            return None;
        };
        let phase = range
            .start()
            .as_millis()
            .rem_euclid(step.get().try_into().ok()?);
        (plan.has_independent_steps && !plan.selections.is_empty()).then(|| Self {
            text: text.into(),
            visible: visible.key(),
            step,
            phase,
            lookback_delta: plan.options.lookback_delta,
            subquery_step: plan.options.subquery_step,
        })
    }
}

/// The data from which a result was evaluated.
#[derive(Clone, Debug, Default)]
pub(crate) struct Basis {
    last_deletion: u64,
    ingesters: BTreeMap<NodeId, Included>,
}

/// What a result has of one ingester.
#[derive(Clone, Copy, Debug)]
struct Included {
    /// The last report of the ingester.
    changes: Changes,
    /// The steps before this time include the version of that report. Later ones may have been evaluated without the ingester.
    before: Timestamp,
}

impl Basis {
    /// Returns the basis of a result all of whose steps were evaluated after the data had the state `read`.
    pub(crate) fn of(read: &DataState) -> Self {
        let (all, before) = (read.changes.iter(), Timestamp::MAX);
        Self {
            last_deletion: read.last_deletion,
            ingesters: (all.map(|(node, &changes)| (*node, Included { changes, before })))
                .collect(),
        }
    }
}

/// A complete result without annotations.
#[derive(Debug)]
pub(crate) struct Entry {
    basis: Basis,
    steps: Steps,
    series: Vec<Series>,
    pub(crate) n_bytes: usize,
}

impl Entry {
    /// Returns the version of an ingester's data that the result includes.
    pub(crate) fn version(&self, node: NodeId) -> Option<DataVersion> {
        Some(self.basis.ingesters.get(&node)?.changes.version)
    }

    /// Returns the basis of the steps that were valid for `state`, followed by those `from` a time on, which are based on `read`.
    pub(crate) fn continued(&self, state: &DataState, from: Timestamp, read: &DataState) -> Basis {
        let mut basis = self.basis.clone();
        basis.ingesters.extend(Basis::of(state).ingesters);
        for (node, &changes) in &read.changes {
            let before = Timestamp::MIN;
            (basis.ingesters.entry(*node)).or_insert(Included { changes, before });
        }
        for (node, included) in &mut basis.ingesters {
            if !read.changes.contains_key(node) {
                included.before = included.before.min(from);
            }
        }
        basis
    }

    /// Returns how many of `steps`, from the first on, the entry has. `state` has the changes since its versions.
    pub(crate) fn n_valid(
        &self,
        steps: Steps,
        state: &DataState,
        is_late: impl Fn(NodeId) -> bool,
    ) -> usize {
        let known = &self.basis.ingesters;
        let is_comparable = self.basis.last_deletion == state.last_deletion
            && (known.keys()).all(|node| state.changes.contains_key(node) || is_late(*node));
        if !is_comparable || steps.start() < self.steps.start() {
            return 0;
        }
        // A new row replaces that of another replica, whose samples may be older.
        let reports =
            (known.values().map(|included| &included.changes)).chain(state.changes.values());
        let max_lag = reports.fold(Millis::ZERO, |lag, changes| lag.max(changes.max_lag));
        let changed = state
            .changes
            .iter()
            .map(|(node, changes)| match known.get(node) {
                Some(included) => included.before.min(changes.first_slot - max_lag),
                None => Timestamp::MIN,
            });
        let changed = changed.min().unwrap_or(Timestamp::MIN);
        let last = self.steps.last();
        steps
            .iter()
            .take_while(|at| *at <= last && *at < changed)
            .count()
    }

    /// Returns the result in `range`, followed by the `later` one.
    pub(crate) fn joined(&self, range: TimeRange, later: Vec<Series>) -> Vec<Series> {
        let in_range = |series: &Series| Series {
            labels: series.labels.clone(),
            samples: within(&series.samples, range, |sample| sample.at),
            histograms: within(&series.histograms, range, |sample| sample.at),
            starts: Vec::new(),
            omitted: Vec::new(),
            columns: None,
        };
        let cached = self.series.iter().map(in_range);
        join(cached.filter(|series| !series.is_empty()).chain(later))
    }
}

/// Sorts `all` by labels, and appends each series to an earlier one with the same labels.
pub(crate) fn join(all: impl Iterator<Item = Series>) -> Vec<Series> {
    let mut all = Vec::from_iter(all);
    sort_by_labels(&mut all, |series| &series.labels);
    all.dedup_by(|later, earlier| {
        let is_same = later.labels == earlier.labels;
        if is_same {
            earlier.samples.append(&mut later.samples);
            earlier.histograms.append(&mut later.histograms);
        }
        is_same
    });
    all
}

fn within<S: Clone>(samples: &[S], range: TimeRange, at: fn(&S) -> Timestamp) -> Vec<S> {
    let first = samples.partition_point(|sample| at(sample) < range.start());
    let end = samples.partition_point(|sample| at(sample) <= range.end());
    samples[first..end].to_vec()
}

/// The results that are used most.
#[derive(Debug)]
pub(crate) struct Cache(quick_cache::sync::Cache<Key, Arc<Entry>, Bytes>);

#[derive(Clone)]
struct Bytes;

impl Weighter<Key, Arc<Entry>> for Bytes {
    fn weight(&self, _: &Key, entry: &Arc<Entry>) -> u64 {
        entry.n_bytes as u64
    }
}

impl Cache {
    pub(crate) fn new(max_bytes: u64) -> Self {
        // With so few expected entries, the cache is not divided, and has room for the largest.
        Self(quick_cache::sync::Cache::with_weighter(
            PARTS as usize,
            max_bytes,
            Bytes,
        ))
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.0.capacity() > 0
    }

    pub(crate) fn get(&self, key: &Key) -> Option<Arc<Entry>> {
        self.0.get(key)
    }

    /// Stores the result at `steps`, unless it is too large.
    pub(crate) fn insert(&self, key: Key, basis: Basis, steps: Steps, series: &[Series]) {
        let n_bytes = ENTRY_BYTES + key.text.len() + series.iter().map(n_bytes).sum::<usize>();
        if n_bytes as u64 > self.0.capacity() / PARTS {
            return;
        }
        let entry = Arc::new(Entry {
            basis,
            steps,
            series: series.to_vec(),
            n_bytes,
        });
        self.0.insert(key, entry);
    }
}

fn n_bytes(series: &Series) -> usize {
    let histograms: usize = series
        .histograms
        .iter()
        .map(|h| size_of_val(h) + h.histogram.n_bytes())
        .sum();
    size_of_val(series) + series.labels.n_bytes() + size_of_val(&series.samples[..]) + histograms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_cache_keeps_the_entry_that_is_used() {
        let cache = Cache::new(PARTS * ENTRY_BYTES as u64);
        let key = |phase| Key {
            visible: None,
            text: "".into(),
            step: NonZeroU64::MAX,
            phase,
            lookback_delta: Millis::ZERO,
            subquery_step: Millis::ZERO,
        };
        let insert = |phase, series: &[Series]| {
            cache.insert(
                key(phase),
                Basis::default(),
                Steps::Instant(Timestamp::MIN),
                series,
            );
        };
        for phase in 0..4 * PARTS as i64 {
            insert(phase, &[]);
            assert!(cache.get(&key(0)).is_some());
        }
        let too_large = Series::from_samples(model::Labels::empty(), Vec::new());
        insert(-1, &[too_large]);
        assert!(cache.get(&key(-1)).is_none());
        assert!(cache.0.len() as u64 <= PARTS);
    }
}
