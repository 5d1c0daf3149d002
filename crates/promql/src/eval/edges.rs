//! Finds the edges of evenly spaced windows among the samples of a series.
use model::Timestamp;

use super::grid::count_until;

/// The fractional bits of `guess` and `samples_per_step`, which are fixed-point numbers.
const FRACTION: u32 = 32;

/// Moves an edge along ascending samples, by the same time at each step.
///
/// Samples are nearly evenly spaced, so the index of the edge is estimated and then corrected by two comparisons. The estimate does not depend
/// on the previous step's comparisons, so the CPU can overlap steps, which it cannot in a linear search.
pub(super) struct Edge<'s, S, F> {
    samples: &'s [S],
    at: F,
    /// The time of the next step in milliseconds.
    time: i64,
    stride: i64,
    /// The result of the last step.
    n: usize,
    /// The index of the first of four samples among which the next edge is expected.
    guess: u64,
    samples_per_step: u64,
}

impl<'s, S, F: Fn(&S) -> Timestamp> Edge<'s, S, F> {
    /// Returns an edge that begins at `time`, and moves by `stride` milliseconds, which must not be negative. `at` returns the time of a sample.
    #[inline]
    pub(super) fn new(samples: &'s [S], at: F, time: i64, stride: i64) -> Self {
        let per_milli = match samples {
            [first, .., last] => {
                (samples.len() - 1) as f64 / (at(last) - at(first)).as_millis() as f64
            }
            _ => 0.0,
        };
        Self {
            samples,
            at,
            time,
            stride,
            n: 0,
            guess: 0,
            samples_per_step: (per_milli * stride as f64 * (1_u64 << FRACTION) as f64) as u64,
        }
    }

    /// Returns the time of the edge and the number of samples up to it, and moves on.
    #[inline(always)]
    pub(super) fn advance(&mut self) -> (i64, usize) {
        let (time, from) = (self.time, (self.guess >> FRACTION) as usize);
        let is_reached = |sample: &S| (self.at)(sample).as_millis() <= time;
        if let Some([a, b, c, d]) = self.samples.get(from..from + 4)
            && is_reached(a)
            && !is_reached(d)
        {
            self.n = from + 1 + usize::from(is_reached(b)) + usize::from(is_reached(c));
        } else if self.samples.last().is_some_and(is_reached) {
            self.n = self.samples.len();
        } else {
            self.n = count_until(self.samples, self.n, time, &self.at);
            // This puts the edge into the middle of the four samples.
            self.guess = ((self.n as u64) << FRACTION).wrapping_sub(3 << (FRACTION - 1));
        }
        self.guess = self.guess.wrapping_add(self.samples_per_step);
        self.time = time.saturating_add(self.stride);
        (time, self.n)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_edge_counts_the_samples_up_to_its_time(
            gaps in prop::collection::vec(prop_oneof![20 => 20..40_i64, 1 => 1..2000_i64], 0..200),
            first in -100..500_i64,
            stride in prop_oneof![0..300_i64, Just(i64::MAX)],
        ) {
            let sum = |n: usize| Timestamp::from_millis(gaps[..n].iter().sum());
            let times = Vec::from_iter((0..gaps.len()).map(sum));
            let (mut edge, mut time) = (Edge::new(&times, |at| *at, first, stride), first);
            for _ in 0..100 {
                prop_assert_eq!(edge.advance(), (time, times.partition_point(|at| at.as_millis() <= time)));
                time = time.saturating_add(stride);
            }
        }
    }
}
