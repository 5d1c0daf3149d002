//! Checks and decodes a column.
use std::ops::Range;

use super::{
    BITS, CORRECTED, DIVIDED, EXCEPTIONS, MAX_SEEDS, POWERS, PREDICTED, PREDICTED_BITS, SMOOTH, XOR,
};
use crate::{
    DecodeError, Reader,
    ints::{self, Encoding},
    predicted::PredictedInts,
    xor,
};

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
                (_, _, 0) => values.extend(
                    integers
                        .iter()
                        .map(|q| first.wrapping_add(q.wrapping_mul(divisor)) as f64),
                ),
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
    if let Some(bytes) = header.corrections {
        let reader = &mut Reader::new(bytes);
        let (header, encoding) = Header::of_corrections(reader, n)?;
        let corrections = header.integers(reader, encoding, n, part.clone(), integers)?;
        for (value, correction) in values[from..].iter_mut().zip(corrections) {
            // No correction of 32 bits makes a quotient infinite.
            *value = f64::from_bits(
                value
                    .to_bits()
                    .saturating_add_signed(i64::from(*correction as i32)),
            );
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
    header.skip(reader, encoding, n, end)?;
    if let Some(bytes) = header.corrections {
        let reader = &mut Reader::new(bytes);
        let (header, encoding) = Header::of_corrections(reader, n)?;
        header.skip(reader, encoding, n, end)?;
    }
    Ok(match header.kind {
        Kind::Scaled(_) if header.exceptions.is_empty() => Validity::Finite,
        _ => Validity::Valid,
    })
}

/// Returns true if `n` encoded values have an encoding that only [`compress`](super::compress) writes.
pub(crate) fn is_compressed(bytes: &[u8], n: usize) -> bool {
    Header::read(&mut Reader::new(bytes), n).is_ok_and(|header| {
        header.corrections.is_some()
            || matches!(
                header.kind,
                Kind::Scaled(Coding::Predicted) | Kind::Bits(Coding::Predicted)
            )
    })
}

/// Returns `n` encoded values with packed differences in place of predicted integers. Scale, divisor and exceptions remain.
///
/// Returns `None` if the integers are not predicted, or have corrections.
pub(crate) fn repack(bytes: &[u8], n: usize) -> Option<Vec<u8>> {
    let mut reader = Reader::new(bytes);
    let header = Header::read(&mut reader, n).ok()?;
    let first = match (header.kind, header.corrections) {
        (Kind::Scaled(Coding::Predicted), None) => 0,
        (Kind::Bits(Coding::Predicted), None) => BITS,
        _ => return None,
    };
    // The header ends with the tag of the integers.
    let mut dst = bytes[..bytes.len() - reader.rest().len() - 1].to_vec();
    dst.push((first + Encoding::Packed1.tag()) | header.exponent << 4);
    let mut integers = Vec::new();
    PredictedInts::read(&mut reader)
        .ok()?
        .decode(n - header.n_seeds, &mut integers);
    ints::encode(&mut dst, Encoding::Packed1, &integers);
    Some(dst)
}

/// The fields before the numbers of a column.
struct Header<'a> {
    /// A column of integers that are added to the bits of the values.
    corrections: Option<&'a [u8]>,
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
    Scaled(Coding),
    /// The bits of the values.
    Bits(Coding),
    Xor,
}

#[derive(Clone, Copy)]
enum Coding {
    Plain(Encoding),
    Predicted,
}

impl<'a> Header<'a> {
    #[inline(always)]
    fn read(reader: &mut Reader<'a>, n: usize) -> Result<Self, DecodeError> {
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
        let mut corrections = None;
        if tag == CORRECTED {
            corrections = Some(reader.bytes()?);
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
        let bits = || {
            kind.checked_sub(BITS)
                .and_then(Encoding::from_tag)
                .map(Coding::Plain)
        };
        let kind = match kind {
            XOR if n_seeds == 0 => Kind::Xor,
            PREDICTED => Kind::Scaled(Coding::Predicted),
            PREDICTED_BITS => Kind::Bits(Coding::Predicted),
            _ => match Encoding::from_tag(kind) {
                Some(encoding) => Kind::Scaled(Coding::Plain(encoding)),
                None => Kind::Bits(bits().ok_or_else(|| reader.error("unknown encoding"))?),
            },
        };
        Ok(Self {
            corrections,
            exceptions,
            divided,
            seeds,
            n_seeds,
            kind,
            exponent,
        })
    }

    fn of_corrections(reader: &mut Reader<'a>, n: usize) -> Result<(Self, Coding), DecodeError> {
        let header = Self::read(reader, n)?;
        match header.kind {
            Kind::Scaled(coding) => Ok((header, coding)),
            _ => Err(reader.error("corrections are not integers")),
        }
    }

    /// Skips the bytes that [`Self::integers`] reads up to `end`.
    fn skip(
        &self,
        reader: &mut Reader<'_>,
        coding: Coding,
        n: usize,
        end: usize,
    ) -> Result<(), DecodeError> {
        let k = self.n_seeds;
        match coding {
            Coding::Plain(encoding) => {
                ints::skip_first(reader, encoding, n - k, end.saturating_sub(k))
            }
            Coding::Predicted => PredictedInts::read(reader).map(drop),
        }
    }

    /// Reads the integers in `part` of `n` integers.
    fn integers<'i>(
        &self,
        reader: &mut Reader<'_>,
        coding: Coding,
        n: usize,
        part: Range<usize>,
        integers: &'i mut Vec<i64>,
    ) -> Result<&'i [i64], DecodeError> {
        let k = self.n_seeds;
        integers.clear();
        integers.extend_from_slice(&self.seeds[..k]);
        let end = part.end.saturating_sub(k);
        match coding {
            Coding::Plain(encoding) => ints::decode_first(reader, encoding, n - k, end, integers)?,
            Coding::Predicted => PredictedInts::read(reader)?.decode(end, integers),
        }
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
