//! The instants at which an expression is evaluated.
use std::ops::Range;

use model::{HistogramSample, Millis, Sample, Steps, Timestamp};

use super::sample_stats::StepAccounting;
use crate::plan::{QueryOptions, selections::next_multiple, tree::ReferenceTime};

/// Evenly spaced instants, in milliseconds since the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grid {
    pub(crate) start: i64,
    pub(crate) step: i64,
    /// The number of steps.
    pub(crate) len: usize,
    /// How samples read at these steps enter the query's statistics.
    pub(crate) accounting: StepAccounting,
}

impl Grid {
    /// Returns the instants of the result of a query.
    pub(crate) fn of(steps: Steps, options: &QueryOptions) -> Self {
        let step = match steps {
            Steps::Instant(_) => 1,
            Steps::Range { step, .. } => i64::try_from(step.get()).unwrap_or(i64::MAX),
        };
        Self {
            start: steps.start().as_millis(),
            step,
            len: steps.count(),
            accounting: if options.per_step_stats {
                StepAccounting::PerStep
            } else {
                StepAccounting::Total
            },
        }
    }

    /// Returns the points that a subquery needs for windows of `range` at these steps, or `None` if there are none.
    pub(crate) fn subquery(
        self,
        reference: ReferenceTime,
        range: Millis,
        step: i64,
    ) -> Option<Self> {
        let range_start = reference
            .at_step(self.start)
            .saturating_sub(range.as_millis());
        let range_end = reference.at_step(self.time(self.len.checked_sub(1)?));
        let start = next_multiple(range_start, step);
        let span = range_end.checked_sub(start)?;
        let len = usize::try_from(span).ok()? / step as usize + 1;
        Some(Self {
            start,
            step,
            len,
            ..self
        })
    }

    /// Returns the time of step `i`.
    pub(crate) fn time(self, i: usize) -> i64 {
        self.start + self.step * i as i64
    }

    /// Returns the times of all steps.
    pub(crate) fn times(self) -> impl Iterator<Item = i64> {
        (0..self.len).map(move |i| self.time(i))
    }

    /// Returns the steps whose windows overlap the [`lifetime`] of a series. `window` returns the exclusive start and the inclusive end
    /// for the time of a step.
    pub(crate) fn steps_between(
        self,
        lifetime: Option<(i64, i64)>,
        window: impl Fn(i64) -> (i64, i64),
    ) -> Range<usize> {
        let Some((first, last)) = lifetime else {
            return 0..0;
        };
        let start = self.partition_point(|time| window(time).1 < first);
        start
            ..self
                .partition_point(|time| window(time).0 < last)
                .max(start)
    }

    /// Returns the number of leading steps for whose time `holds` is true.
    fn partition_point(self, holds: impl Fn(i64) -> bool) -> usize {
        let (mut low, mut high) = (0, self.len);
        while low < high {
            let middle = low.midpoint(high);
            if holds(self.time(middle)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        low
    }

    /// Returns a grid of the first step only, for expressions that have the same value at every step.
    pub(crate) fn first_step(self) -> Self {
        let accounting = match self.accounting {
            StepAccounting::Ignored => StepAccounting::Ignored,
            _ => StepAccounting::EveryStep,
        };
        Self {
            len: self.len.min(1),
            accounting,
            ..self
        }
    }
}

/// Returns how many of `samples` are at `time` or before it, given that the first `n` are. `at` returns the time of a sample.
#[inline(always)]
pub(super) fn count_until<S>(
    samples: &[S],
    n: usize,
    time: i64,
    at: impl Fn(&S) -> Timestamp,
) -> usize {
    let is_reached = |sample: &&S| at(sample).as_millis() <= time;
    n + samples[n..].iter().take_while(is_reached).count()
}

/// Returns the times of the first and the last sample in milliseconds, if there is any.
#[inline]
pub(super) fn lifetime(floats: &[Sample], histograms: &[HistogramSample]) -> Option<(i64, i64)> {
    let floats = floats.first().zip(floats.last()).map(|(a, b)| (a.at, b.at));
    let histograms = histograms
        .first()
        .zip(histograms.last())
        .map(|(a, b)| (a.at, b.at));
    let (first, last) = match (floats, histograms) {
        (Some(a), Some(b)) => (a.0.min(b.0), a.1.max(b.1)),
        (a, b) => a.or(b)?,
    };
    Some((first.as_millis(), last.as_millis()))
}
