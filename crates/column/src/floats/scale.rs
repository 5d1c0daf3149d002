//! Finds the power of ten that turns floats into integers.
use super::POWERS;

const MAX_EXPONENT: u8 = 15;
/// All integers below this are exact floats.
const MAX_INTEGER: f64 = 9_007_199_254_740_992.0;

/// Sums of a few integers with this many bits are exact.
const WHOLE_BITS: u32 = 50;
/// Near this number, consecutive floats differ by exactly 1. Adding it rounds a value and moves it into the low bits.
const ORIGIN: f64 = (3_u64 << 51) as f64;
/// The number of changes that show whether values are close to decimals.
const N_PROBES: usize = 12;
/// How far from a decimal a change may be, in units of its last digit.
const TOLERANCE: f64 = 1.0 / 16.0;

/// Floats as integers divided by a power of ten.
#[derive(Default)]
pub(super) struct Scaled {
    pub(super) exponent: u8,
    pub(super) integers: Vec<i64>,
    /// The indexes of values that are not such a quotient; `integers` repeats the value before them.
    pub(super) exceptions: Vec<usize>,
    /// For each value, what must be added to the bits of the quotient. Empty if all quotients are exact.
    pub(super) corrections: Vec<i64>,
}

/// Returns `values` as integers of a common scale, if nearly all of them are.
pub(super) fn exact(values: &[f64]) -> Option<Scaled> {
    if are_whole(values) {
        let integers = values.iter().map(|value| to_integer(*value)).collect();
        return Some(Scaled {
            integers,
            ..Scaled::default()
        });
    }
    let mut exponent = 0;
    let mut exceptions = Vec::new();
    for (index, value) in values.iter().enumerate() {
        match (exponent..=MAX_EXPONENT).find(|e| integer(*value, *e).is_some()) {
            Some(fits) => exponent = fits,
            None => exceptions.push(index),
        }
        if exceptions.len() > values.len() / 16 + 1 {
            return None;
        }
    }
    // With the final exponent, an early value may exceed the range of integers.
    exceptions.clear();
    let mut integers: Vec<i64> = Vec::with_capacity(values.len());
    for (index, value) in values.iter().enumerate() {
        integers.push(integer(*value, exponent).unwrap_or_else(|| {
            exceptions.push(index);
            integers.last().copied().unwrap_or(0)
        }));
    }
    // Exceptions before the first integer repeat that one.
    let first = (0..values.len()).find(|index| !exceptions.contains(index));
    if let Some(first) = first {
        let value = integers[first];
        integers[..first].fill(value);
    }
    (exceptions.len() <= values.len() / 16 + 1).then_some(Scaled {
        exponent,
        integers,
        exceptions,
        corrections: Vec::new(),
    })
}

/// Returns the integer that, divided by `10^exponent`, is exactly `value`.
fn integer(value: f64, exponent: u8) -> Option<i64> {
    let power = POWERS[exponent as usize];
    // Rounding of ties does not matter, since they are not exact. This method is a single instruction.
    let rounded = (value * power).round_ties_even();
    let exact = rounded.abs() < MAX_INTEGER && (rounded / power).to_bits() == value.to_bits();
    // Minus zero would be decoded as zero.
    (exact && (rounded as i64 as f64).to_bits() == rounded.to_bits()).then_some(rounded as i64)
}

/// Returns `values` as integers of a common scale with corrections, if they are decimals with rounding errors, such as sums of durations.
pub(super) fn approximate(values: &[f64]) -> Option<Scaled> {
    let exponent = exponent_of_changes(values)?;
    let power = POWERS[usize::from(exponent)];
    let split = |value: &f64| {
        let integer = (value * power).round_ties_even() as i64;
        let quotient = (integer as f64 / power).to_bits();
        let correction = i32::try_from(value.to_bits().checked_signed_diff(quotient)?).ok()?;
        ((integer as f64).abs() < MAX_INTEGER).then_some((integer, i64::from(correction)))
    };
    let (mut last, mut exceptions) = (values.iter().find_map(split)?, Vec::new());
    let parts = values.iter().enumerate().map(|(index, value)| {
        match split(value) {
            Some(parts) => last = parts,
            None => exceptions.push(index),
        }
        last
    });
    let (integers, corrections) = parts.unzip();
    (exceptions.len() <= values.len() / 16 + 1).then_some(Scaled {
        exponent,
        integers,
        exceptions,
        corrections,
    })
}

/// Returns the number of decimals that most differences between neighboring `values` have.
///
/// A sum of decimals, such as a counter of seconds, accumulates rounding errors, while its increments remain short decimals.
fn exponent_of_changes(values: &[f64]) -> Option<u8> {
    let changes = values.windows(2).map(|pair| pair[1] - pair[0]);
    let changes: Vec<f64> = changes
        .filter(|change| change.is_normal())
        .take(N_PROBES)
        .collect();
    let last_place = values[values.len() / 2].abs() * f64::EPSILON;
    let mut exponents =
        (0..=MAX_EXPONENT).take_while(|e| last_place * POWERS[usize::from(*e)] < 2.0 * TOLERANCE);
    exponents.find(|exponent| {
        let scaled = changes
            .iter()
            .map(|change| change.abs() * POWERS[usize::from(*exponent)]);
        let n_close = scaled
            .filter(|x| (x - x.round_ties_even().max(1.0)).abs() < TOLERANCE)
            .count();
        4 * n_close > 3 * changes.len()
    })
}

/// Returns true if all `values` are integers that can be added without rounding.
pub(crate) fn are_whole(values: &[f64]) -> bool {
    // A set bit marks a fraction, minus zero or a value that is too large. Without branches, the loop is vectorized.
    let defects = values.iter().map(|value| {
        let rounding = (value + ORIGIN - ORIGIN).to_bits() ^ value.to_bits();
        rounding | (to_integer(*value).wrapping_add(1 << WHOLE_BITS) as u64) >> (WHOLE_BITS + 1)
    });
    defects.fold(0, |all, defect| all | defect) == 0
}

/// Converts a value that [`are_whole`] accepts. Unlike a cast, this can be vectorized.
pub(super) fn to_integer(value: f64) -> i64 {
    (value + ORIGIN).to_bits().wrapping_sub(ORIGIN.to_bits()) as i64
}
