//! Series that recording rules would have written, which queries see in place of the stored ones.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{GroupKey, Labels, Matcher, Millis, Series, Timestamp, is_stale_nan};
use parking_lot::Mutex;
use promql::{
    EvalError, Plan,
    partial::Partial,
    source::{MemorySource, Selection, SelectionSize, SeriesVisitor, Source},
};

use super::Member;

/// The series, and the selectors of the stored ones that they replace. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Overlay {
    series: Arc<BTreeMap<Labels, Arc<Series>>>,
    replaced: Vec<Replaced>,
    /// What queries could not decide about stored series.
    doubts: Arc<Mutex<BTreeSet<String>>>,
}

/// The stored series that a ruler may have recorded for one rule.
#[derive(Clone, Debug)]
struct Replaced {
    name: String,
    /// Has only matchers for equality.
    selector: Vec<Matcher>,
    group: GroupKey,
    interval: Millis,
    query_offset: Millis,
}

impl Replaced {
    /// Returns true if a ruler writes samples for exactly this time.
    fn is_recorded_at(&self, at: Timestamp) -> bool {
        self.group
            .slot_at_or_after(at + self.query_offset, self.interval)
            == at + self.query_offset
    }
}

impl Overlay {
    /// Returns true if `plan` may select what is replaced. Its stored series must then be read one by one.
    pub fn affects(&self, plan: &Plan) -> bool {
        let allows = |selection: &Selection, label: &Matcher| {
            selection
                .matchers
                .iter()
                .all(|matcher| matcher.name() != label.name() || matcher.matches(label.value()))
        };
        self.replaced
            .iter()
            .map(|rule| &rule.selector)
            .any(|labels| {
                plan.selections
                    .iter()
                    .any(|selection| labels.iter().all(|label| allows(selection, label)))
            })
    }

    pub(super) fn n_bytes(&self) -> usize {
        let of_histograms = |series: &Series| {
            series
                .histograms
                .last()
                .map_or(0, |last| last.histogram.n_bytes() * series.histograms.len())
        };
        self.series
            .values()
            .map(|series| {
                series.labels.n_bytes() + size_of_val(&series.samples[..]) + of_histograms(series)
            })
            .sum()
    }

    /// Makes the overlay stand for what a ruler has stored for a rule.
    pub(super) fn replace(&mut self, Member { group, rule, .. }: Member<'_>) {
        self.replaced.push(Replaced {
            name: rule.name.clone(),
            selector: rule.selector(&rule.name),
            group: group.key,
            interval: group.interval,
            query_offset: group.query_offset,
        });
    }

    /// Returns true if a query up to the time `last` must not see the series `stored`.
    ///
    /// Exporters may have the name of a rule, too. By convention, only recorded metrics have a colon in their names.
    fn hides(&self, stored: &Series, last: Timestamp) -> bool {
        let rules = self
            .replaced
            .iter()
            .filter(|rule| Matcher::all_match(&rule.selector, &stored.labels));
        let Some(Replaced { name, .. }) = rules.clone().next() else {
            return false;
        };
        let values = stored.values();
        let mut samples = values
            .iter()
            .filter(|sample| sample.at <= last && !is_stale_nan(sample.value));
        if samples.all(|sample| rules.clone().any(|rule| rule.is_recorded_at(sample.at))) {
            return true;
        }
        let (is_hidden, verdict) =
            match (name.contains(':'), self.series.contains_key(&stored.labels)) {
                (true, true) => return true,
                (false, false) => (false, "are used beside its results"),
                _ => (true, "are left out"),
            };
        self.doubts.lock().insert(format!(
            "stored series of {name} that its rule has not recorded {verdict}"
        ));
        is_hidden
    }

    pub(super) fn take_doubts(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.doubts.lock())
    }

    pub(super) fn add(&mut self, recorded: Vec<Series>) {
        for series in recorded {
            let entry = Arc::make_mut(&mut self.series).entry(series.labels.clone());
            let known = Arc::make_mut(entry.or_insert_with_key(|labels| {
                Arc::new(Series::from_samples(labels.clone(), Vec::new()))
            }));
            let is_later = known
                .range()
                .zip(series.range())
                .is_none_or(|(known, new)| known.end() < new.start());
            known.append(series);
            if !is_later {
                // Two rules have one name. A marker of one must not take the place of the other's sample.
                known
                    .samples
                    .sort_by_key(|sample| (sample.at, is_stale_nan(sample.value)));
                known.sort();
            }
        }
    }

    pub(super) fn drop_before(&mut self, oldest: Timestamp) {
        Arc::make_mut(&mut self.series).retain(|_, series| {
            Arc::make_mut(series).retain(|at| at >= oldest);
            !series.is_empty()
        });
    }
}

/// A source as it looks through an overlay.
pub struct Overlaid<'a> {
    stored: &'a dyn Source,
    sizes: Vec<SelectionSize>,
    overlay: &'a Overlay,
    /// The time of the last step.
    last: Timestamp,
    own: MemorySource,
}

impl<'a> Overlaid<'a> {
    /// Lays `overlay` over the `stored` series of `plan`.
    pub fn new(stored: &'a dyn Source, overlay: &'a Overlay, plan: &Plan) -> Self {
        let select = |selection: &Selection| {
            overlay
                .series
                .values()
                .filter(|series| Matcher::all_match(&selection.matchers, &series.labels))
                .cloned()
                .collect()
        };
        let sizes = (0..plan.selections.len())
            .map(|selection| stored.size(selection))
            .collect();
        Self {
            stored,
            sizes,
            overlay,
            last: plan.steps.last(),
            own: MemorySource {
                selections: plan.selections.iter().map(select).collect(),
            },
        }
    }
}

impl Source for Overlaid<'_> {
    fn size(&self, selection: usize) -> SelectionSize {
        let (stored, own) = (self.sizes[selection], self.own.size(selection));
        SelectionSize {
            n_parts: stored.n_parts + own.n_parts,
            n_series: stored.n_series + own.n_series,
            n_samples: stored.n_samples + own.n_samples,
        }
    }

    fn visit_part(
        &self,
        selection: usize,
        part: usize,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        match part.checked_sub(self.sizes[selection].n_parts) {
            Some(part) => self.own.visit_part(selection, part, visit),
            None => self.stored.visit_part(selection, part, &mut |series| {
                if self.overlay.hides(series, self.last) {
                    Ok(())
                } else {
                    visit(series)
                }
            }),
        }
    }

    fn partials(&self, cut: usize) -> &[Partial] {
        self.stored.partials(cut)
    }
}
