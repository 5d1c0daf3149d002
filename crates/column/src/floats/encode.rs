//! Chooses and writes the encoding of a column.
use std::borrow::Cow;

use super::{
    BITS, CORRECTED, DIVIDED, EXCEPTIONS, MAX_SEEDS, PREDICTED, PREDICTED_BITS, SMOOTH, XOR,
    scale::{self, Scaled},
};
use crate::{
    ints::{self, Encoding},
    predicted, put_bytes, put_uvarint, put_varint, uvarint_len, xor, zigzag,
};

/// Entropy coding takes longer to decode, so it must save one byte for this many values.
const VALUES_PER_GAINED_BYTE: usize = 20;
/// In a column that is too small for that, it must save one of this many parts of the size.
const MIN_GAIN_PARTS: usize = 4;
/// The least saving that justifies a slower encoding.
const MIN_GAIN_BYTES: usize = 8;
/// Smaller columns are not entropy-coded: the header would take most of the gain.
const MIN_COMPRESSED_BYTES: usize = 32;

/// Which encodings are tried.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effort {
    Fast,
    Thorough,
}

/// How scaled integers are encoded.
struct ScaledPlan<'a> {
    integers: IntegerPlan<'a>,
    /// The first integer, and a common divisor of all distances from it.
    divided: Option<(i64, u64)>,
    size: usize,
}

/// An encoding of integers or of their differences of some order.
struct IntegerPlan<'a> {
    seeds: Vec<i64>,
    encoding: Encoding,
    integers: Cow<'a, [i64]>,
    /// The entropy-coded integers, if they replace `encoding`.
    predicted: Option<Vec<u8>>,
    /// The size in bytes, including the tag.
    size: usize,
}

impl<'a> IntegerPlan<'a> {
    /// Returns the smallest encoding of `integers`, which must not be empty.
    fn best(integers: Cow<'a, [i64]>, effort: Effort) -> Self {
        if effort == Effort::Fast {
            return Self::packed(integers);
        }
        let mut best = Self::packed(integers.clone());
        if best.size < MIN_COMPRESSED_BYTES {
            return best;
        }
        // The filters take up to three differences themselves.
        let order = best.seeds.len() + best.encoding.order();
        let seeds = &best.seeds[..order.saturating_sub(3).min(best.seeds.len())];
        let rest = seeds
            .iter()
            .fold(integers, |rest, _| ints::differences(&rest).into());
        if let Some(predicted) = predicted::encode(&rest) {
            let size = 1 + seeds_size(seeds) + predicted.len();
            let min_gain = (rest.len() / VALUES_PER_GAINED_BYTE).min(best.size / MIN_GAIN_PARTS);
            if size + min_gain.max(MIN_GAIN_BYTES) <= best.size {
                best.seeds.truncate(seeds.len());
                (best.predicted, best.size) = (Some(predicted), size);
            }
        }
        best
    }

    /// Returns the smallest encoding with runs or packs.
    fn packed(integers: Cow<'a, [i64]>) -> Self {
        let (encoding, size) = ints::best(&integers);
        let mut best = Self {
            seeds: Vec::new(),
            encoding,
            integers,
            predicted: None,
            size: 1 + size,
        };
        // Series that are small already, or for which second differences do not help, are not smooth.
        if encoding != Encoding::Packed2 || best.size < best.integers.len() / 4 {
            return best;
        }
        let (mut seeds, mut rest) = (Vec::new(), best.integers.to_vec());
        while seeds.len() < usize::from(MAX_SEEDS) && rest.len() > 1 {
            seeds.push(rest[0]);
            rest = ints::differences(&rest);
            let (encoding, size) = ints::best(&rest);
            let size = 1 + seeds_size(&seeds) + size;
            if size < best.size {
                best.seeds.clone_from(&seeds);
                (best.encoding, best.size) = (encoding, size);
                best.integers = Cow::Owned(rest.clone());
            } else if seeds.len() > best.seeds.len() + 1 {
                break;
            }
        }
        best
    }

    /// Appends tag and body. The kind is `first` plus the number of the encoding.
    fn encode(&self, dst: &mut Vec<u8>, first: u8, exponent: u8) {
        if !self.seeds.is_empty() {
            dst.extend([SMOOTH, self.seeds.len() as u8]);
            for seed in &self.seeds {
                put_varint(dst, *seed);
            }
        }
        if let Some(predicted) = &self.predicted {
            dst.push(if first == BITS {
                PREDICTED_BITS
            } else {
                PREDICTED | exponent << 4
            });
            return dst.extend(predicted);
        }
        dst.push((first + self.encoding.tag()) | exponent << 4);
        ints::encode(dst, self.encoding, &self.integers);
    }
}

/// Appends `values`, which must not be empty.
pub fn encode(dst: &mut Vec<u8>, values: &[f64]) {
    encode_with(dst, values, Effort::Fast);
}

/// Like [`encode`], but also tries encodings that are smaller and slower.
pub fn compress(dst: &mut Vec<u8>, values: &[f64]) {
    let start = dst.len();
    encode_with(dst, values, Effort::Thorough);
    if dst.len() - start < MIN_COMPRESSED_BYTES || scale::are_whole(values) {
        return;
    }
    let is_inexact = |scaled: &Scaled| scaled.corrections.iter().any(|c| *c != 0);
    if let Some(scaled) = scale::approximate(values).filter(is_inexact) {
        let (mut corrected, plan) = (Vec::new(), plan(&scaled.integers, Effort::Thorough));
        put_scaled(&mut corrected, values, &scaled, &plan);
        if corrected.len() + MIN_GAIN_BYTES <= dst.len() - start {
            dst.truncate(start);
            dst.extend(corrected);
        }
    }
}

/// Appends `values`, which must not be empty, as packed differences, without comparing encodings.
pub fn pack(dst: &mut Vec<u8>, values: &[f64]) {
    let all = values.iter().copied();
    let (first, integers): (_, Vec<i64>) = if scale::are_whole(values) {
        (0, all.map(scale::to_integer).collect())
    } else {
        (BITS, all.map(|value| value.to_bits() as i64).collect())
    };
    dst.push(first + Encoding::Packed1.tag());
    ints::encode(dst, Encoding::Packed1, &integers);
}

fn encode_with(dst: &mut Vec<u8>, values: &[f64], effort: Effort) {
    let scaled = scale::exact(values);
    let plan = scaled.as_ref().map(|s| (s, plan(&s.integers, effort)));
    let size = plan.as_ref().map_or(usize::MAX, |(scaled, plan)| {
        plan.size + exceptions_size(&scaled.exceptions)
    });
    // Tries the other encodings only if the result is not small already.
    if size > 2 + values.len() / 2 {
        let bits: Vec<i64> = values.iter().map(|v| v.to_bits() as i64).collect();
        // Entropy-coded bits rarely beat integers of up to two bytes.
        let is_large = size > 2 * values.len();
        let effort = if is_large { effort } else { Effort::Fast };
        let bits = IntegerPlan::best(Cow::Owned(bits), effort);
        let xor_size = 1 + xor::size(values);
        if xor_size < size && xor_size <= bits.size {
            dst.push(XOR);
            return xor::encode(dst, values);
        }
        if bits.size < size {
            return bits.encode(dst, BITS, 0);
        }
    }
    let (scaled, plan) = plan.expect("without a scale, xor or bits are smaller");
    put_scaled(dst, values, scaled, &plan);
}

fn put_scaled(dst: &mut Vec<u8>, values: &[f64], scaled: &Scaled, plan: &ScaledPlan<'_>) {
    if !scaled.exceptions.is_empty() {
        dst.push(EXCEPTIONS);
        put_uvarint(dst, scaled.exceptions.len() as u64);
        let mut next = 0;
        for index in &scaled.exceptions {
            put_uvarint(dst, (index - next) as u64);
            dst.extend_from_slice(&values[*index].to_bits().to_le_bytes());
            next = index + 1;
        }
    }
    if !scaled.corrections.is_empty() {
        let mut corrections = Vec::new();
        IntegerPlan::best(Cow::Borrowed(&scaled.corrections), Effort::Thorough).encode(
            &mut corrections,
            0,
            0,
        );
        dst.push(CORRECTED);
        put_bytes(dst, &corrections);
    }
    if let Some((first, divisor)) = plan.divided {
        dst.push(DIVIDED);
        put_varint(dst, first);
        put_uvarint(dst, divisor);
    }
    plan.integers.encode(dst, 0, scaled.exponent);
}

fn seeds_size(seeds: &[i64]) -> usize {
    let sizes = seeds.iter().map(|seed| uvarint_len(zigzag(*seed)));
    sizes.reduce(|a, b| a + b).map_or(0, |size| 2 + size)
}

fn exceptions_size(exceptions: &[usize]) -> usize {
    if exceptions.is_empty() {
        return 0;
    }
    // This is an estimate for choosing an encoding: large gaps take more than one byte.
    2 + exceptions.len() * 9
}

fn plan(integers: &[i64], effort: Effort) -> ScaledPlan<'_> {
    let whole = IntegerPlan::best(Cow::Borrowed(integers), effort);
    let undivided = ScaledPlan {
        divided: None,
        size: whole.size,
        integers: whole,
    };
    let first = integers[0];
    let distances = integers
        .iter()
        .map(|q| q.wrapping_sub(first).unsigned_abs());
    let mut divisor = 0;
    for distance in distances {
        divisor = greatest_common_divisor(distance, divisor);
        if divisor == 1 {
            break;
        }
    }
    // The quotients of differences below 2^53 fit into 64 bits. Divisors 0 and 1 save nothing.
    if divisor < 2 || i64::try_from(divisor).is_err() {
        return undivided;
    }
    let quotients: Vec<i64> = integers
        .iter()
        .map(|q| q.wrapping_sub(first) / divisor as i64)
        .collect();
    let quotients = IntegerPlan::best(Cow::Owned(quotients), effort);
    let size = 1 + uvarint_len(zigzag(first)) + uvarint_len(divisor) + quotients.size;
    if size >= undivided.size {
        return undivided;
    }
    ScaledPlan {
        integers: quotients,
        divided: Some((first, divisor)),
        size,
    }
}

fn greatest_common_divisor(mut a: u64, mut b: u64) -> u64 {
    while b != 0 {
        (a, b) = (b, a % b);
    }
    a
}
