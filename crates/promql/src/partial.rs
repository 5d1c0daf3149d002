//! The state of an aggregation after some of its series.
//!
//! ```text
//! series of ingester A ──evaluate_cut──> Partial ─┐
//! series of ingester B ──evaluate_cut──> Partial ─┼──evaluate──> the result over all series
//! other series ───────────────────────────────────┘
//! ```
//!
//! All series with the same [`model::InstanceHash`] must be in the same place: operators merge or reject series whose labels
//! become equal. Unless the plan [combines series](crate::Plan::combines_series), that holds only for those with the same [`model::LabelSetHash`].
use std::ops::Range;

use model::{Histogram, Labels};
use smallvec::SmallVec;

use crate::{SampleCounts, SubexpressionCost, annotations::Annotation};

/// Changes whenever another build would give a cut another index, or compute or read a [`Partial`] differently.
pub const VERSION: u32 = 3;

/// The state of a [`Cut`](crate::Cut) after some of its series.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Partial {
    /// The groups of the aggregation, or the candidates of `topk` and the like.
    pub series: Vec<PartialSeries>,
    /// Warnings and infos, which have no details.
    pub annotations: Vec<Annotation>,
    /// The samples that were read.
    pub samples: SampleCounts,
    /// The cost of each part of the plan, if they were measured.
    pub costs: Vec<SubexpressionCost>,
}

/// The states of floats. Those of most instant queries need no allocation.
pub type Numbers = SmallVec<[f64; 2]>;

/// The state of one group or candidate.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartialSeries {
    /// The labels.
    pub labels: Labels,
    /// With delayed name removal, whether the result drops the metric name.
    pub drop_name: bool,
    /// The indexes of the steps that have a state of floats. For `quantile`, each value is a state.
    pub steps: SmallVec<[u32; 4]>,
    /// Their states, one after the other. The aggregation defines how many numbers a state has.
    pub numbers: Numbers,
    /// The sums of native histograms. If the state is a result, each has one histogram.
    pub histograms: Vec<HistogramSum>,
}

/// The sum of native histograms with the same bucket bounds.
#[derive(Clone, Debug, PartialEq)]
pub struct HistogramSum {
    /// The index of the step.
    pub step: u32,
    /// The rounded sum.
    pub sum: Histogram,
    /// Its rounding errors.
    pub compensation: Histogram,
    /// The number of histograms.
    pub count: f64,
    /// Whether one of them follows a counter reset.
    pub has_reset: bool,
    /// Whether one of them is known to follow none.
    pub has_not_reset: bool,
}

impl HistogramSum {
    /// Returns the state of a result that has `histogram` at `step`.
    pub(crate) fn of(step: u32, histogram: &Histogram) -> Self {
        Self {
            step,
            sum: histogram.clone(),
            compensation: Histogram::default(),
            count: 1.0,
            has_reset: false,
            has_not_reset: false,
        }
    }
}

impl PartialSeries {
    /// Returns a series without states.
    pub fn new(labels: Labels, drop_name: bool) -> Self {
        Self {
            labels,
            drop_name,
            steps: SmallVec::new(),
            numbers: Numbers::new(),
            histograms: Vec::new(),
        }
    }

    /// Returns the approximate size in bytes.
    pub fn n_bytes(&self) -> usize {
        let histograms: usize = self.histograms.iter().map(|h| 2 * h.sum.n_bytes()).sum();
        let floats = size_of_val(&self.steps[..]) + size_of_val(&self.numbers[..]);
        size_of::<Self>() + self.labels.n_bytes() + floats + histograms
    }

    /// Returns the steps from the first to the last state of floats.
    pub(crate) fn span(&self) -> Range<usize> {
        let ends = self.steps.first().zip(self.steps.last());
        ends.map_or(0..0, |(first, last)| *first as usize..*last as usize + 1)
    }

    /// Iterates over the steps with their states of `width` numbers.
    pub(crate) fn states(&self, width: usize) -> impl Iterator<Item = (usize, &[f64])> {
        let steps = self.steps.iter().map(|step| *step as usize);
        steps.zip(self.numbers.chunks_exact(width))
    }

    /// Iterates over runs of consecutive steps, with `width` numbers for each step.
    pub(crate) fn runs(&self, width: usize) -> impl Iterator<Item = (Range<usize>, &[f64])> {
        let mut left = &self.numbers[..];
        self.steps.chunk_by(|a, b| a + 1 == *b).map(move |steps| {
            let (first, (numbers, rest)) = (steps[0] as usize, left.split_at(steps.len() * width));
            left = rest;
            (first..first + steps.len(), numbers)
        })
    }

    /// Returns true if all states have `width` numbers and belong to one of `n_steps` steps.
    pub(crate) fn is_valid(&self, width: usize, n_steps: usize) -> bool {
        let mut steps = self
            .steps
            .iter()
            .chain(self.histograms.iter().map(|h| &h.step));
        self.numbers.len() == self.steps.len() * width
            && steps.all(|step| (*step as usize) < n_steps)
    }
}
