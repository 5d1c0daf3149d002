//! Whole numbers as their distance from a multiple of another column.
//!
//! A bucket of a histogram counts all observations of the bucket below it, so the distance between the two changes far less than either.
use crate::{
    floats::are_whole,
    predicted::{BIT, cost},
};

/// Reading a relative column decodes its base as well, so the distances must save this many bits.
const MIN_GAIN_BITS: u64 = 256;
/// They must also save one of this many parts of the size.
const MIN_GAIN_PARTS: u64 = 8;

/// Returns a factor and the distances of `values` from that multiple of `base`, if they take much less space than `values`.
pub fn subtract(values: &[f64], base: &[f64]) -> Option<(f32, Vec<f64>)> {
    let own_size = size(values);
    let max_size = own_size.checked_sub((own_size / MIN_GAIN_PARTS).max(MIN_GAIN_BITS * BIT))?;
    if values.len() != base.len() || !are_whole(values) || !are_whole(base) {
        return None;
    }
    let growth = |values: &[f64]| values[values.len() - 1] - values[0];
    let candidates = [1.0, (growth(values) / growth(base)) as f32].map(|factor| {
        let distances: Vec<f64> = values
            .iter()
            .zip(base)
            .map(|(value, base)| value - multiple(*base, factor))
            .collect();
        (size(&distances), factor, distances)
    });
    let usable = candidates
        .into_iter()
        .filter(|(size, _, distances)| *size <= max_size && are_whole(distances));
    let (_, factor, distances) = usable.min_by_key(|(size, ..)| *size)?;
    Some((factor, distances))
}

/// Undoes [`subtract`]: replaces `base` by the values that have `distances` from it.
pub fn add(base: &mut [f64], factor: f32, distances: &[f64]) {
    for (base, distance) in base.iter_mut().zip(distances) {
        *base = multiple(*base, factor) + distance;
    }
}

fn multiple(base: f64, factor: f32) -> f64 {
    (base * f64::from(factor)).round_ties_even()
}

/// Estimates the size of `values` by their second differences.
fn size(values: &[f64]) -> u64 {
    values
        .windows(3)
        .map(|v| cost((v[2] - v[1] - (v[1] - v[0])) as i64))
        .sum()
}
