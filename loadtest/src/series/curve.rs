//! Counters and gauges as closed formulas of a seed and the time in seconds.
use std::f64::consts::TAU;

use xxhash_rust::xxh3::xxh3_64;

/// Returns a pseudo-random number that depends on all of `parts`.
pub(crate) fn hash<const N: usize>(parts: [u64; N]) -> u64 {
    let mut bytes = [[0; 8]; N];
    for (bytes, part) in bytes.iter_mut().zip(parts) {
        *bytes = part.to_le_bytes();
    }
    xxh3_64(bytes.as_flattened())
}

/// Returns a number in `[0, 1)` from the 32 bits of `hash` above `shift`, which is at most 32.
pub(crate) fn fraction(hash: u64, shift: u32) -> f64 {
    f64::from((hash >> shift) as u32) / 4_294_967_296.0
}

/// Returns a pseudo-random number in `[0, 1)` that changes with each whole number of `steps`.
pub(crate) fn noise(seed: u64, steps: f64) -> f64 {
    fraction(hash([seed, steps as u64]), 0)
}

/// Returns the share of a histogram's observations up to the bound `index` of `n_bounds`. It grows with `index` and is below 1.
pub(crate) fn bucket_share(seed: u64, index: usize, n_bounds: usize) -> f64 {
    let middle = fraction(seed, 8) * n_bounds as f64;
    1.0 / (1.0 + (middle - index as f64).exp())
}

/// The periodic rise and fall of a load.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wave {
    /// The length of a cycle in seconds.
    pub(crate) period: f64,
    /// The angle at time zero, in radians.
    pub(crate) phase: f64,
}

impl Wave {
    /// Draws a period from 10 to 60 minutes and a phase.
    pub(crate) fn from_seed(seed: u64) -> Self {
        Self {
            period: 600.0 + fraction(seed, 32) * 3000.0,
            phase: fraction(seed, 16) * TAU,
        }
    }

    /// Returns a gauge that moves around `mean` by the fraction `swing` of it.
    pub(crate) fn gauge(self, mean: f64, swing: f64, seconds: f64) -> f64 {
        mean * (1.0 + swing * (TAU / self.period * seconds + self.phase).sin())
    }

    /// Returns a counter that starts at zero, and whose rate moves around `rate` by half of it.
    pub(crate) fn counter(self, rate: f64, seconds: f64) -> f64 {
        let omega = TAU / self.period;
        let lead = self.phase.cos() - (omega * seconds + self.phase).cos();
        rate * (seconds + lead / (2.0 * omega))
    }
}
