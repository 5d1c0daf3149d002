//! The states of accumulators as numbers, and how they are merged.
use model::KahanSum;

use super::accumulator::{Accumulator, Avg, Count, Group, Max, Min, Sum};
use crate::eval::mean::Mean;

/// An accumulator whose values can be added in several places.
///
/// The default methods suit an accumulator whose result can stand for its values.
pub(super) trait Mergeable: Accumulator {
    /// How many numbers a state has.
    const WIDTH: usize = 1;

    /// Writes the [`Self::WIDTH`] numbers of the state.
    fn write(&self, state: &mut [f64]) {
        state[0] = self.get();
    }

    /// Returns the accumulator that wrote `state`.
    fn read(state: &[f64]) -> Self {
        Self::new(state[0])
    }

    /// Adds the values of `other`.
    fn merge(&mut self, other: Self) {
        self.add(other.get());
    }
}

impl Mergeable for Min {}
impl Mergeable for Max {}
impl Mergeable for Group {}

impl Mergeable for Count {
    fn read(state: &[f64]) -> Self {
        Self(state[0] as u64)
    }
    fn merge(&mut self, other: Self) {
        self.0 += other.0;
    }
}

impl Mergeable for Sum {
    const WIDTH: usize = 2;
    fn write(&self, state: &mut [f64]) {
        (state[0], state[1]) = (self.0.sum, self.0.compensation);
    }
    fn read(state: &[f64]) -> Self {
        Self(KahanSum {
            sum: state[0],
            compensation: state[1],
        })
    }
    fn merge(&mut self, other: Self) {
        self.0 = self.0.merged(other.0);
    }
}

impl Mergeable for Avg {
    const WIDTH: usize = 3;
    fn write(&self, state: &mut [f64]) {
        let (sum, count) = self.0.sum_and_count();
        Sum(sum).write(state);
        state[2] = count;
    }
    fn read(state: &[f64]) -> Self {
        Self(Mean::of_sum(Sum::read(state).0, state[2]))
    }
    fn merge(&mut self, other: Self) {
        let [(sum, count), (other_sum, other_count)] = [self.0, other.0].map(Mean::sum_and_count);
        self.0 = Mean::of_sum(sum.merged(other_sum), count + other_count);
    }
}
