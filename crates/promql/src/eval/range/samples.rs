//! The samples behind the windows: those of a range selector, or the points of a subquery.
use std::{borrow::Cow, sync::Arc};

use model::{
    HistogramSample, Labels, OmittedSamples, ResetHint, Sample, Series, StartTimestamp,
    is_stale_nan,
};

use super::histogram_rate::Counters;
use crate::{
    error::EvalError,
    eval::{
        EvalResult, Evaluator, column::EvalSeries, grid::Grid, histogram_stats::without_buckets,
        result, sample_stats::StepAccounting,
    },
    plan::tree::{MatrixOp, SampleSource},
};

/// The samples of a series in order, without staleness markers.
pub(in crate::eval) struct SeriesSamples<'a> {
    pub(in crate::eval) floats: Cow<'a, [Sample]>,
    pub(in crate::eval) histograms: Cow<'a, [HistogramSample]>,
    /// The start timestamps; empty if the query does not use them.
    pub(in crate::eval) starts: &'a [StartTimestamp],
    /// The samples that are left out between floats; empty unless the series is thinned.
    pub(in crate::eval) omitted: &'a [OmittedSamples],
    /// The buckets, if the series has counter histograms that were read as columns. `floats` then has the sum of each histogram.
    pub(in crate::eval) counters: Option<Counters<'a>>,
}

impl<'a> SeriesSamples<'a> {
    /// Returns the samples of `series`. With `stats`, histograms are reduced to count and sum.
    pub(in crate::eval) fn new(series: &'a Series, stats: bool, use_starts: bool) -> Self {
        let mut histograms = without_stale(&series.histograms, |s| s.histogram.is_stale());
        if stats && !histograms.is_empty() {
            histograms = Cow::Owned(without_buckets(&histograms));
        }
        Self {
            floats: without_stale(&series.samples, |s| is_stale_nan(s.value)),
            histograms,
            starts: if use_starts { &series.starts } else { &[] },
            omitted: &series.omitted,
            counters: (series.columns.as_deref()).map(|columns| Counters { columns, stats }),
        }
    }
}

fn without_stale<S: Clone>(samples: &[S], is_stale: impl Fn(&S) -> bool) -> Cow<'_, [S]> {
    // The only marker of a pod that has ended comes last, and needs no copy.
    let samples = match samples {
        [others @ .., last] if is_stale(last) => others,
        _ => samples,
    };
    // `fold` does not stop early, which allows vectorization.
    let any_stale = samples.iter().fold(false, |any, s| any | is_stale(s));
    if any_stale {
        Cow::Owned(samples.iter().filter(|s| !is_stale(s)).cloned().collect())
    } else {
        Cow::Borrowed(samples)
    }
}

/// Receives the labels and samples of a series, and whether its metric name is to be dropped.
type SamplesSink<'s> = dyn FnMut(&Labels, bool, &SeriesSamples<'_>) -> EvalResult + 's;

impl Evaluator<'_> {
    /// Sends each series to `sink`, with the samples that the windows of `op` need.
    ///
    /// `accounting` applies to the samples that the points of a subquery are computed from.
    pub(in crate::eval) fn range_samples(
        &self,
        op: &MatrixOp,
        grid: Grid,
        accounting: StepAccounting,
        sink: &mut SamplesSink<'_>,
    ) -> EvalResult {
        match &op.samples {
            SampleSource::Select {
                selection, stats, ..
            } => {
                let n_parts = self.source.size(*selection).n_parts;
                (0..n_parts).try_for_each(|part| {
                    self.check()?;
                    self.source.visit_part(*selection, part, &mut |series| {
                        let use_starts = self.plan.options.start_timestamps;
                        let samples = SeriesSamples::new(series, *stats, use_starts);
                        sink(&series.labels, false, &samples)
                    })
                })
            }
            SampleSource::Subquery { expr, step } => {
                let Some(grid) = grid.subquery(op.reference, op.range, *step) else {
                    return Ok(());
                };
                let grid = Grid { accounting, ..grid };
                // Fail before the points of the first series are allocated.
                if grid.len > self.plan.options.max_samples {
                    return Err(EvalError::TooManySamples);
                }
                self.vector(expr, grid, &mut |mut series| {
                    forget_resets(&mut series);
                    let samples = SeriesSamples {
                        floats: Cow::Owned(result::float_samples(&series.column, grid)),
                        histograms: Cow::Owned(result::histogram_samples(&series.column, grid)),
                        starts: &[],
                        omitted: &[],
                        counters: None,
                    };
                    sink(&series.labels, series.drop_name, &samples)?;
                    self.replace_samples(series.column.size(), 0)
                })
            }
        }
    }
}

/// Clears hints about counter resets. They refer to the previous sample, which may not be a point of the subquery.
fn forget_resets(series: &mut EvalSeries) {
    series.column.map_histograms(|histogram| {
        let histogram = Arc::clone(histogram);
        match histogram.reset_hint {
            ResetHint::Reset | ResetHint::NotReset => histogram.with_hint(ResetHint::Unknown),
            ResetHint::Unknown | ResetHint::Gauge => histogram,
        }
    });
}
