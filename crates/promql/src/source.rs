//! The series that evaluation reads.
use std::sync::Arc;

use model::{Matcher, Series, TimeRange, Windows};

use crate::{EvalError, partial::Partial};

/// The series and the time range that a selector of a plan needs, which the caller fetches before evaluation.
#[derive(Clone, Debug, PartialEq)]
pub struct Selection {
    /// The matchers, all of which a series must match.
    pub matchers: Vec<Matcher>,
    /// The time range of the samples that any step needs, with lookback, range and offset.
    pub range: TimeRange,
    /// The windows in which all selectors read the samples, if thinned series give them the same result.
    pub windows: Option<Windows>,
}

/// The size of a selection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SelectionSize {
    /// The number of parts. A part is decoded as a whole, so it should have only a few dozen series.
    pub n_parts: usize,
    /// The approximate number of series.
    pub n_series: usize,
    /// The approximate number of samples.
    pub n_samples: usize,
}

/// A function that is called for each series. Its error ends the iteration.
pub type SeriesVisitor<'v> = dyn FnMut(&Series) -> Result<(), EvalError> + 'v;

/// The series of the selections of a plan, identified by their index in the plan.
///
/// Several threads may read the parts of a selection at the same time, so that only a few parts are in memory at once. A
/// selection is read once for each selector that uses it.
pub trait Source: Sync {
    /// Returns the size of a selection.
    fn size(&self, selection: usize) -> SelectionSize;

    /// Calls `visit` for each series of a part.
    ///
    /// Over all parts, each label set occurs once, with all samples in the range of the selection, staleness markers
    /// included. If the selection has [windows](Selection::windows), series may be thinned for them. The order of the series is the
    /// same for each call. The source of a cut may omit [some labels](crate::Plan::grouping_labels).
    ///
    /// # Errors
    /// The first error of `visit`.
    fn visit_part(
        &self,
        selection: usize,
        part: usize,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError>;

    /// Returns the states of a [cut](crate::Plan::cuts) after the series of its selection that are not in this source.
    fn partials(&self, _cut: usize) -> &[Partial] {
        &[]
    }
}

/// A source of series in memory.
#[derive(Clone, Debug, Default)]
pub struct MemorySource {
    /// The series of each selection.
    pub selections: Vec<Vec<Arc<Series>>>,
}

/// The number of series in a part of a [`MemorySource`].
const PART_LEN: usize = 64;

impl Source for MemorySource {
    fn size(&self, selection: usize) -> SelectionSize {
        let series = &self.selections[selection];
        SelectionSize {
            n_parts: series.len().div_ceil(PART_LEN),
            n_series: series.len(),
            n_samples: series
                .iter()
                .map(|series| series.samples.len() + series.histograms.len())
                .sum(),
        }
    }

    fn visit_part(
        &self,
        selection: usize,
        part: usize,
        visit: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let mut parts = self.selections[selection].chunks(PART_LEN);
        let series = parts.nth(part).unwrap_or_default();
        series.iter().try_for_each(|series| visit(series))
    }
}
