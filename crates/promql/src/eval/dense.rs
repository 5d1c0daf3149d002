//! Gauge histograms at the steps of a grid, as one list of numbers for each bucket.
//!
//! Rates of [`model::histogram::HistogramColumns`] have this form, and `sum` keeps it. Other operators see single histograms.
use model::{
    Histogram, KahanSum,
    histogram::{Bounds, Count, Field},
};

use super::{step_set::StepSet, step_vec::StepVec};

/// Histograms with the same bounds.
#[derive(Clone, Debug)]
pub(crate) struct DenseHistograms<N = f64> {
    pub(super) bounds: Bounds,
    /// The steps that have a histogram.
    pub(super) steps: StepSet,
    /// By ascending fields. All lists have the same span, and zeros at the steps without a histogram.
    pub(super) columns: Vec<(Field, StepVec<N>)>,
}

impl<N: Count> DenseHistograms<N> {
    /// Iterates over the steps with their histograms.
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, Histogram<N>)> {
        self.steps.iter().map(|step| {
            let columns = self.columns.iter();
            let numbers = columns.map(|(field, column)| (*field, column[step]));
            (step, self.bounds.gauge(numbers))
        })
    }

    /// Returns the size of one histogram in samples, as if it had all buckets.
    pub(super) fn size_of_one(&self) -> usize {
        Histogram::MIN_SAMPLES + self.columns.len().saturating_sub(3) / 2
    }
}

/// The sums of several [`DenseHistograms`] with the same bounds.
pub(super) struct DenseSum {
    pub(super) sums: DenseHistograms<KahanSum>,
    /// The number of summands at each step.
    pub(super) counts: StepVec<f64>,
}

impl DenseSum {
    pub(super) fn new(bounds: Bounds) -> Self {
        Self {
            sums: DenseHistograms {
                bounds,
                steps: StepSet::default(),
                columns: Vec::new(),
            },
            counts: StepVec::default(),
        }
    }

    /// Returns the size of the sums in samples.
    pub(super) fn size(&self) -> usize {
        self.sums.steps.count() * self.sums.size_of_one()
    }

    /// Adds `histograms`, which must have the same bounds.
    pub(super) fn add(&mut self, histograms: &DenseHistograms) {
        let (span, columns) = (histograms.steps.span(), &mut self.sums.columns);
        let before = self.counts.span();
        self.counts.cover(span.clone(), 0.0);
        let all = self.counts.span();
        if all != before {
            for (_, sums) in columns.iter_mut() {
                sums.cover(all.clone(), KahanSum::default());
            }
        }
        (histograms.steps.iter()).for_each(|step| self.counts[step] += 1.0);
        self.sums.steps.union(&histograms.steps);

        let mut place = 0;
        for (field, numbers) in &histograms.columns {
            let zeros = || StepVec::filled(all.clone(), KahanSum::default());
            place = field.place_in(columns, place, zeros);
            let sums = columns[place].1.slice_mut(span.clone());
            for (sum, n) in sums.iter_mut().zip(numbers.slice(span.clone())) {
                *sum = sum.plus(*n);
            }
            place += 1;
        }
    }
}
