//! Floats of a column, bit for bit, in the smallest of several encodings.
//!
//! Most series consist of integers or short decimals, which are stored as integers and a power of ten.
//!
//! ```text
//! tag u8: low four bits the kind, high four bits the decimal exponent e
//!   0..=4   integers q in the encoding of that number; value = q / 10^e
//!   5..=9   the bits of the values as integers, in the encoding kind - 5
//!   10      xor
//!   11      exceptions: uvarint count, (uvarint gap, u64 bits)*, then tag and body of the column with a neighbor in their place
//!   12      divided: varint first, uvarint divisor, then tag and body of (q - first) / divisor, which is kind 0..=4 or 13
//!   13      smooth: u8 count k, k varints: the first value, the first difference, the first difference of differences …;
//!           then tag and body of the differences of order k, which is kind 0..=9; replaces one of those kinds
//! ```
use std::{borrow::Cow, ops::Range};

use crate::{
    DecodeError, Reader,
    ints::{self, Encoding},
    put_uvarint, put_varint, uvarint_len, xor, zigzag,
};

const BITS: u8 = 5;
const XOR: u8 = 10;
const EXCEPTIONS: u8 = 11;
const DIVIDED: u8 = 12;
const SMOOTH: u8 = 13;
/// Of higher orders, differences only amplify rounding errors.
const MAX_SEEDS: u8 = 6;

const MAX_EXPONENT: u8 = 15;
/// The powers of ten that a float represents exactly.
const POWERS: [f64; 16] = [
    1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
];
/// All integers below this are exact floats.
const MAX_INTEGER: f64 = 9_007_199_254_740_992.0;

/// Floats as integers divided by a power of ten.
struct Scaled {
    exponent: u8,
    integers: Vec<i64>,
    /// The indexes of values that are not such a quotient; `integers` repeats the value before them.
    exceptions: Vec<usize>,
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
    /// The size in bytes, including the tag.
    size: usize,
}

impl<'a> IntegerPlan<'a> {
    /// Returns the smallest encoding of `integers`, which must not be empty.
    fn best(integers: Cow<'a, [i64]>) -> Self {
        let (encoding, size) = ints::best(&integers);
        let mut best = Self {
            seeds: Vec::new(),
            encoding,
            integers,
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
            let seed_sizes = seeds.iter().map(|seed| uvarint_len(zigzag(*seed)));
            let size = 3 + seed_sizes.sum::<usize>() + size;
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
        dst.push((first + self.encoding.tag()) | exponent << 4);
        ints::encode(dst, self.encoding, &self.integers);
    }
}

/// Appends `values`, which must not be empty.
pub fn encode(dst: &mut Vec<u8>, values: &[f64]) {
    let scaled = scale(values);
    let plan = scaled.as_ref().map(|s| (s, plan(&s.integers)));
    let size = plan.as_ref().map_or(usize::MAX, |(scaled, plan)| {
        plan.size + exceptions_size(&scaled.exceptions)
    });
    // Tries the other encodings only if the result is not small already.
    if size > 2 + values.len() / 2 {
        let bits: Vec<i64> = values.iter().map(|v| v.to_bits() as i64).collect();
        let bits = IntegerPlan::best(Cow::Owned(bits));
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
    if let Some((first, divisor)) = plan.divided {
        dst.push(DIVIDED);
        put_varint(dst, first);
        put_uvarint(dst, divisor);
    }
    plan.integers.encode(dst, 0, scaled.exponent);
}

fn exceptions_size(exceptions: &[usize]) -> usize {
    if exceptions.is_empty() {
        return 0;
    }
    // This is an estimate for choosing an encoding: large gaps take more than one byte.
    2 + exceptions.len() * 9
}

/// Returns `values` as integers of a common scale, if nearly all of them are.
fn scale(values: &[f64]) -> Option<Scaled> {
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

fn plan(integers: &[i64]) -> ScaledPlan<'_> {
    let whole = IntegerPlan::best(Cow::Borrowed(integers));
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
    let quotients = IntegerPlan::best(Cow::Owned(quotients));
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

/// Reads `n` values. The caller bounds `n`, which must not be zero.
///
/// # Errors
/// The bytes are malformed.
pub fn decode(reader: &mut Reader<'_>, n: usize) -> Result<Vec<f64>, DecodeError> {
    let mut values = Vec::new();
    decode_part(reader, n, 0..n, &mut Vec::new(), &mut values)?;
    Ok(values)
}

/// Appends the values in `part` of `n` values. The caller bounds `n`, which must not be zero. May leave bytes unread.
///
/// `integers` is a buffer.
pub(crate) fn decode_part(
    reader: &mut Reader<'_>,
    n: usize,
    part: Range<usize>,
    integers: &mut Vec<i64>,
    values: &mut Vec<f64>,
) -> Result<(), DecodeError> {
    let header = Header::read(reader, n)?;
    let from = values.len();
    match header.kind {
        Kind::Xor => values.extend_from_slice(&xor::decode(reader, n)?[part.clone()]),
        Kind::Scaled(encoding) => {
            let (first, divisor) = header.divided.unwrap_or((0, 1));
            let power = POWERS[header.exponent as usize];
            let integers = header.integers(reader, encoding, n, part.clone(), integers)?;
            // Most columns are whole numbers.
            match (first, divisor, header.exponent) {
                (0, 1, 0) => values.extend(integers.iter().map(|q| *q as f64)),
                _ => values.extend(
                    integers
                        .iter()
                        .map(|q| first.wrapping_add(q.wrapping_mul(divisor)) as f64 / power),
                ),
            }
        }
        Kind::Bits(encoding) => {
            let bits = header.integers(reader, encoding, n, part.clone(), integers)?;
            values.extend(bits.iter().map(|bits| f64::from_bits(*bits as u64)));
        }
    }
    for (index, value) in header.exceptions {
        if part.contains(&index) {
            values[from + index - part.start] = value;
        }
    }
    Ok(())
}

/// What is known about encoded values without decoding them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Validity {
    /// The values can be decoded, and all are finite.
    Finite,
    /// The values can be decoded.
    Valid,
    /// Only decoding can tell whether the bytes are valid.
    Unknown,
}

/// Skips the bytes that [`decode_part`] reads up to `end`.
///
/// Returns an error if decoding would, except for [`Validity::Unknown`].
pub(crate) fn check(
    reader: &mut Reader<'_>,
    n: usize,
    end: usize,
) -> Result<Validity, DecodeError> {
    let header = Header::read(reader, n)?;
    let encoding = match header.kind {
        Kind::Xor => return Ok(Validity::Unknown),
        Kind::Scaled(encoding) | Kind::Bits(encoding) => encoding,
    };
    let k = header.n_seeds;
    ints::skip_first(reader, encoding, n - k, end.saturating_sub(k))?;
    Ok(match header.kind {
        Kind::Scaled(_) if header.exceptions.is_empty() => Validity::Finite,
        _ => Validity::Valid,
    })
}

/// The fields before the numbers of a column.
struct Header {
    /// The indexes of exceptions, ascending, and their values.
    exceptions: Vec<(usize, f64)>,
    /// The first integer, and a common divisor of all distances from it.
    divided: Option<(i64, i64)>,
    /// The first value, the first difference and so on. There are fewer than values.
    seeds: [i64; MAX_SEEDS as usize],
    n_seeds: usize,
    kind: Kind,
    exponent: u8,
}

enum Kind {
    /// Integers divided by a power of ten.
    Scaled(Encoding),
    /// The bits of the values.
    Bits(Encoding),
    Xor,
}

impl Header {
    #[inline]
    fn read(reader: &mut Reader<'_>, n: usize) -> Result<Self, DecodeError> {
        let mut tag = reader.u8()?;
        let mut exceptions = Vec::new();
        if tag == EXCEPTIONS {
            let count = reader.count(n.min(reader.rest().len() / 9))?;
            let mut next = 0;
            for _ in 0..count {
                let index = next + reader.count(n)?;
                let value = f64::from_bits(reader.u64_le()?);
                if index >= n {
                    return Err(reader.error("exception out of bounds"));
                }
                exceptions.push((index, value));
                next = index + 1;
            }
            tag = reader.u8()?;
        }
        let divided = match tag {
            DIVIDED => {
                let (first, divisor) = (reader.varint()?, reader.uvarint()?);
                tag = reader.u8()?;
                Some((first, divisor as i64))
            }
            _ => None,
        };
        let (mut seeds, mut n_seeds) = ([0; MAX_SEEDS as usize], 0);
        if tag == SMOOTH {
            n_seeds = usize::from(reader.u8()?);
            if n_seeds > seeds.len() || n_seeds >= n {
                return Err(reader.error("seeds out of bounds"));
            }
            for seed in &mut seeds[..n_seeds] {
                *seed = reader.varint()?;
            }
            tag = reader.u8()?;
        }
        let (kind, exponent) = (tag & 0xf, tag >> 4);
        let bits = || kind.checked_sub(BITS).and_then(Encoding::from_tag);
        let kind = match kind {
            XOR if n_seeds == 0 => Kind::Xor,
            _ => match Encoding::from_tag(kind) {
                Some(encoding) => Kind::Scaled(encoding),
                None => Kind::Bits(bits().ok_or_else(|| reader.error("unknown encoding"))?),
            },
        };
        Ok(Self {
            exceptions,
            divided,
            seeds,
            n_seeds,
            kind,
            exponent,
        })
    }

    /// Reads the integers in `part` of `n` integers.
    fn integers<'i>(
        &self,
        reader: &mut Reader<'_>,
        encoding: Encoding,
        n: usize,
        part: Range<usize>,
        integers: &'i mut Vec<i64>,
    ) -> Result<&'i [i64], DecodeError> {
        let k = self.n_seeds;
        integers.clear();
        integers.extend_from_slice(&self.seeds[..k]);
        ints::decode_first(
            reader,
            encoding,
            n - k,
            part.end.saturating_sub(k),
            integers,
        )?;
        for first in (0..k).rev() {
            let mut sum = integers[first];
            for integer in &mut integers[first + 1..] {
                sum = sum.wrapping_add(*integer);
                *integer = sum;
            }
        }
        Ok(&integers[part])
    }
}

#[cfg(test)]
mod tests;
