//! Integers as the errors of a prediction, entropy-coded.
//!
//! ```text
//! filter u8 | first value varint | first slope varint | residuals (see `entropy`)
//! ```
//!
//! The predictor is an alpha-beta-gamma filter: it follows the level, the slope and the curvature of a series, and corrects each by a
//! share of the last error. With whole shares, the errors are differences of some order. Smaller shares follow a trend without amplifying
//! the noise around it. All arithmetic wraps.
use crate::{
    DecodeError, Reader,
    entropy::{self, Stream},
    ints::differences,
    put_varint,
};

/// The number of bits after the binary point of gains and of the state.
const FRACTION: u32 = 10;
const ONE: i64 = 1 << FRACTION;

/// The gains for level, slope and curvature of each filter, in units of `1 / ONE`.
const GAINS: [[i64; 3]; 16] = [
    // Random walks, and counters with a steady rate.
    [1024, 0, 0],
    // Noise around a level.
    [32, 0, 0],
    [192, 0, 0],
    [512, 0, 0],
    // Noise around a trend.
    [256, 32, 0],
    [512, 160, 0],
    [768, 448, 0],
    // Counters with a changing rate.
    [1024, 96, 0],
    [1024, 256, 0],
    [1024, 576, 0],
    [1024, 1024, 0],
    [1024, 448, 96],
    // Smooth curves with rounding errors.
    [640, 288, 56],
    [896, 704, 224],
    [1000, 1200, 560],
    [1024, 2048, 1024],
];
/// The number of values with which the filters are compared.
const N_TRIED: usize = 128;
/// The number of differences whose median is the first slope of a filter that adapts it.
const N_INITIAL: usize = 5;

/// Predicts the distance of the next value from the first one.
struct Filter {
    gains: [i64; 3],
    level: i64,
    slope: i64,
    curvature: i64,
}

impl Filter {
    fn new(gains: [i64; 3], slope: i64) -> Self {
        let slope = slope << FRACTION;
        // The half rounds predictions to the nearest integer.
        Self {
            gains,
            level: slope + ONE / 2,
            slope,
            curvature: 0,
        }
    }

    #[inline]
    fn predict(&self) -> i64 {
        self.level >> FRACTION
    }

    /// Learns from the error of the last prediction, and moves on to the next value.
    #[inline]
    fn advance(&mut self, error: i64) {
        let [level, slope, curvature] = self.gains;
        self.slope = self
            .slope
            .wrapping_add(self.curvature)
            .wrapping_add(error.wrapping_mul(slope));
        self.level = self
            .level
            .wrapping_add(self.slope)
            .wrapping_add(error.wrapping_mul(level));
        self.curvature = self.curvature.wrapping_add(error.wrapping_mul(curvature));
    }

    /// Returns the error of the prediction of `distance`, and advances.
    #[inline]
    fn step(&mut self, distance: i64) -> i64 {
        let error = distance.wrapping_sub(self.predict());
        self.advance(error);
        error
    }
}

/// Returns the encoding of `values`, or `None` if there are fewer than two or they vary too much.
pub(crate) fn encode(values: &[i64]) -> Option<Vec<u8>> {
    let (first, rest) = values.split_first()?;
    let distances = rest.iter().map(|value| value.wrapping_sub(*first));
    let tried = &differences(&values[..values.len().min(N_TRIED)]);
    let (steady, initial) = (
        median(tried)?,
        median(&tried[..tried.len().min(N_INITIAL)])?,
    );
    let first_slope = |gains: [i64; 3]| match gains {
        [ONE, 0, 0] => steady,
        [_, 0, 0] => 0,
        _ => initial,
    };
    let mut trials = GAINS.map(|gains| (Filter::new(gains, first_slope(gains)), 0));
    for distance in distances.clone().take(N_TRIED) {
        for (filter, total) in &mut trials {
            *total += cost(filter.step(distance));
        }
    }
    let number = (0..GAINS.len()).min_by_key(|number| trials[*number].1)?;
    let slope = first_slope(GAINS[number]);
    let mut filter = Filter::new(GAINS[number], slope);
    let residuals: Vec<i64> = distances.map(|distance| filter.step(distance)).collect();
    let mut dst = vec![number as u8];
    put_varint(&mut dst, *first);
    put_varint(&mut dst, slope);
    entropy::encode(&mut dst, &residuals)?;
    Some(dst)
}

fn median(values: &[i64]) -> Option<i64> {
    (!values.is_empty()).then(|| *values.to_vec().select_nth_unstable(values.len() / 2).1)
}

/// The [`cost`] of one bit.
pub(crate) const BIT: u64 = 1 << 23;

/// Estimates the size of a residual as `log2(1 + 2 |residual|)`, for which the bits of a float are close enough.
#[inline]
pub(crate) fn cost(residual: i64) -> u64 {
    u64::from(((residual as f32).abs() + 0.5).to_bits() - 0.5_f32.to_bits())
}

/// Encoded integers, which can be decoded.
pub(crate) struct PredictedInts<'a> {
    filter: Filter,
    first: i64,
    residuals: Stream<'a>,
}

impl<'a> PredictedInts<'a> {
    pub(crate) fn read(reader: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let gains = GAINS.get(usize::from(reader.u8()?));
        let gains = gains.ok_or_else(|| reader.error("unknown filter"))?;
        let (first, slope) = (reader.varint()?, reader.varint()?);
        Ok(Self {
            filter: Filter::new(*gains, slope),
            first,
            residuals: Stream::read(reader)?,
        })
    }

    /// Appends the first `n` values, and at least one.
    pub(crate) fn decode(self, n: usize, values: &mut Vec<i64>) {
        let (mut filter, first, start) = (self.filter, self.first, values.len());
        values.resize(start + n.max(1), first);
        self.residuals
            .decode(&mut values[start + 1..], move |error| {
                let value = first.wrapping_add(filter.predict()).wrapping_add(error);
                filter.advance(error);
                value
            });
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn predictions_are_stable() {
        let predictions = GAINS.map(|gains| {
            let mut filter = Filter::new(gains, 3);
            [5000, -700, 90_001]
                .into_iter()
                .for_each(|error| filter.advance(error));
            filter.predict()
        });
        expect!["[94313, 2959, 17693, 47163, 26825, 63350, 116063, 104026, 120213, 152589, 197914, 140979, 88870, 156879, 221331, 315815]"].assert_eq(&format!("{predictions:?}"));
    }
}
