//! Range functions of thinned series, which have a statistic in place of most of their samples.
//!
//! Omitted samples belong to a window if both of their neighbors do. Functions that need only kept samples work unchanged.
use std::{borrow::Cow, ops::Range};

use model::{KahanSum, Omitted, Sample};

use super::{
    Extreme, MixedFunction, RangeFunction,
    samples::SeriesSamples,
    window::{Window, WindowFunction},
};
use crate::{error::EvalError, eval::mean::Mean, plan::tree::RangeCall};

/// The number of omitted samples before each float of a series. Empty unless the series is thinned.
#[derive(Debug, Default)]
pub(super) struct OmittedCounts {
    totals: Vec<usize>,
    previous: Vec<usize>,
}

impl OmittedCounts {
    /// Counts the omitted samples of another series. Returns whether the previous series has the same counts.
    pub(super) fn update(&mut self, samples: &SeriesSamples<'_>) -> bool {
        std::mem::swap(&mut self.totals, &mut self.previous);
        self.totals.clear();
        if !samples.omitted.is_empty() {
            let mut total = 0;
            self.totals.extend(omitted_after(samples).map(|omitted| {
                let before = total;
                total += omitted.map_or(0, |omitted| omitted.n as usize);
                before
            }));
        }
        // `==` would pass the dangling pointers of empty vectors to memcmp, whose masked loads are then slow.
        self.totals.iter().eq(&self.previous)
    }

    /// Returns the number of omitted samples between the floats with some `indexes`.
    pub(super) fn among(&self, indexes: Range<usize>) -> usize {
        if self.totals.is_empty() || indexes.is_empty() {
            return 0;
        }
        self.totals[indexes.end - 1] - self.totals[indexes.start]
    }
}

/// Returns what is omitted after each float. Nothing follows the last one, whose successor is in no window.
fn omitted_after<'s>(samples: &'s SeriesSamples<'_>) -> impl Iterator<Item = Option<&'s Omitted>> {
    let last = samples.floats.last().map(|last| last.at);
    let n_entries = samples.omitted.partition_point(|e| Some(e.after) < last);
    let mut entries = &samples.omitted[..n_entries];
    samples.floats.iter().map(move |sample| {
        while let [entry, rest @ ..] = entries
            && entry.after <= sample.at
        {
            entries = rest;
            if entry.after == sample.at {
                return Some(&entry.omitted);
            }
        }
        None
    })
}

/// What a function adds to its result over the kept samples of one series.
pub(super) enum Correction<'s> {
    /// The function needs at most the number of omitted samples.
    None,
    /// The changes up to each float that kept samples do not show.
    Changes(Vec<f64>),
    /// The omitted samples after each float, for a sum.
    Sum(Vec<Option<&'s Omitted>>),
    /// The omitted samples after each float, for a mean.
    Mean(Vec<Option<&'s Omitted>>),
}

impl<'s> Correction<'s> {
    pub(super) fn new(call: &RangeCall, samples: &'s SeriesSamples<'_>) -> Self {
        match call.mixed {
            MixedFunction::Changes => Self::Changes(hidden_changes(samples)),
            MixedFunction::Sum => Self::Sum(omitted_after(samples).collect()),
            MixedFunction::Avg => Self::Mean(omitted_after(samples).collect()),
            _ => Self::None,
        }
    }

    /// Returns the value of `function` for all samples that `window` stands for.
    #[inline]
    pub(super) fn value(
        &self,
        function: &mut impl WindowFunction,
        window: Window<'_>,
    ) -> Result<Option<f64>, EvalError> {
        let (first, last) = (window.first_index, window.end_index() - 1);
        Ok(match self {
            Self::None => function.value(window)?,
            Self::Changes(totals) => {
                (function.value(window)?).map(|n| n + totals[last] - totals[first])
            }
            Self::Sum(omitted) => {
                let kept = window.values().fold(KahanSum::default(), KahanSum::plus);
                let sums = omitted[first..last].iter().flatten().map(|o| o.statistic);
                Some(sums.fold(kept, KahanSum::merged).total())
            }
            Self::Mean(omitted) => {
                let mut mean = Mean::new(window.first().value);
                window.values().skip(1).for_each(|value| mean.add(value));
                for omitted in omitted[first..last].iter().flatten() {
                    mean.add_sum(omitted.statistic, omitted.n.into());
                }
                Some(mean.get())
            }
        })
    }
}

/// Returns the running total of the changes among omitted samples, less those that their neighbors show.
fn hidden_changes(samples: &SeriesSamples<'_>) -> Vec<f64> {
    let (floats, mut total) = (&samples.floats, 0.0);
    let totals = omitted_after(samples).enumerate().map(|(i, omitted)| {
        let before = total;
        if let Some(omitted) = omitted {
            let is_shown = floats[i].value != floats[i + 1].value;
            total += omitted.statistic.sum - f64::from(is_shown);
        }
        before
    });
    totals.collect()
}

/// Returns the floats that the function of `call` reads.
///
/// For a minimum or maximum, a more extreme omitted value replaces the float before it. Both are in the same windows, and the order of
/// equal values remains.
pub(super) fn floats<'s>(call: &RangeCall, samples: &'s SeriesSamples<'_>) -> Cow<'s, [Sample]> {
    let RangeFunction::Extreme(extreme, _) = call.function else {
        return Cow::Borrowed(&samples.floats);
    };
    let with_extreme = |(sample, omitted): (&Sample, Option<&Omitted>)| {
        let value = omitted
            .map(|o| o.statistic.sum)
            .filter(|value| match extreme {
                Extreme::Min => *value < sample.value,
                Extreme::Max => *value > sample.value,
            });
        Sample {
            value: value.unwrap_or(sample.value),
            ..*sample
        }
    };
    let pairs = samples.floats.iter().zip(omitted_after(samples));
    pairs.map(with_extreme).collect()
}
