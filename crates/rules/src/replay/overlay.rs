//! Series that recording rules would have written, which queries see in place of the stored ones.
use std::{collections::BTreeMap, sync::Arc};

use model::{Labels, Matcher, Series, Timestamp, is_stale_nan};
use promql::{
    EvalError, Plan,
    partial::Partial,
    source::{MemorySource, Selection, SelectionSize, SeriesVisitor, Source},
};

/// The series, and the selectors of the stored ones that they replace. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Overlay {
    series: Arc<BTreeMap<Labels, Arc<Series>>>,
    hidden: Vec<Vec<Matcher>>,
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
        self.hidden.iter().any(|labels| {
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

    /// Hides the stored series that have the labels of these matchers for equality.
    pub(super) fn hide(&mut self, selector: Vec<Matcher>) {
        self.hidden.push(selector);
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
    hidden: &'a [Vec<Matcher>],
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
            hidden: &overlay.hidden,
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
        let is_hidden = |series: &Series| {
            self.hidden
                .iter()
                .any(|selector| Matcher::all_match(selector, &series.labels))
        };
        match part.checked_sub(self.sizes[selection].n_parts) {
            Some(part) => self.own.visit_part(selection, part, visit),
            None => self.stored.visit_part(selection, part, &mut |series| {
                if is_hidden(series) {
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
