//! A float as its change from the one before, in whole bytes. This is much faster than the encodings of columns, and suits single values.
//!
//! ```text
//! uvarint, even   the value is an integer: half of the number is its difference from the integer before, zigzag-encoded
//! uvarint, odd    bits 1 to 3 count the leading and bits 4 to 6 the trailing zero bytes of the XOR; its other bytes follow
//! ```
use super::{DecodeError, Reader, put_uvarint, unzigzag, zigzag};

/// Appends `value`, which follows `before`.
#[inline]
pub(crate) fn encode(dst: &mut Vec<u8>, before: f64, value: f64) {
    let xor = before.to_bits() ^ value.to_bits();
    if xor == 0 {
        return dst.push(0);
    }
    if let (Some(before), Some(value)) = (integer(before), integer(value)) {
        return put_uvarint(dst, zigzag(value - before) << 1);
    }
    let (leading, trailing) = (xor.leading_zeros() / 8, xor.trailing_zeros() / 8);
    dst.push((trailing << 4 | leading << 1 | 1) as u8);
    dst.extend_from_slice(&(xor << (8 * leading)).to_be_bytes());
    dst.truncate(dst.len() - (leading + trailing) as usize);
}

/// Reads the value that follows `before`.
pub(crate) fn decode(reader: &mut Reader<'_>, before: f64) -> Result<f64, DecodeError> {
    let head = reader.uvarint()?;
    if head == 0 {
        return Ok(before);
    }
    if head & 1 == 0 {
        return Ok((before as i64).wrapping_add(unzigzag(head >> 1)) as f64);
    }
    let mut xor = [0; 8];
    let bytes = xor.get_mut((head >> 1 & 7) as usize..8 - (head >> 4 & 7) as usize);
    let bytes = bytes.ok_or_else(|| reader.error("length of a value out of bounds"))?;
    bytes.copy_from_slice(reader.take(bytes.len())?);
    Ok(f64::from_bits(before.to_bits() ^ u64::from_be_bytes(xor)))
}

fn integer(value: f64) -> Option<i64> {
    let integer = value as i64;
    (integer.unsigned_abs() < 1 << 53 && (integer as f64).to_bits() == value.to_bits())
        .then_some(integer)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_value() -> impl Strategy<Value = f64> {
        prop_oneof![
            any::<u64>().prop_map(f64::from_bits),
            (any::<i64>(), 0..64).prop_map(|(n, shift)| (n >> shift) as f64 / 2.0),
            prop::sample::select(&[0.0, -0.0, model::STALE_NAN, f64::INFINITY]),
        ]
    }

    proptest! {
        #[test]
        fn values_round_trip_bit_for_bit(before in any_value(), value in any_value()) {
            let mut bytes = Vec::new();
            encode(&mut bytes, before, value);
            let mut reader = Reader::new(&bytes);
            prop_assert_eq!(decode(&mut reader, before).unwrap().to_bits(), value.to_bits());
            prop_assert!(reader.finish().is_ok());
        }
    }
}
