//! Times of rows or samples, as integers in their smallest encoding.
use crate::{
    DecodeError, Reader,
    ints::{self, Encoding},
};

/// Appends `times`, which must not be empty.
pub fn encode(dst: &mut Vec<u8>, times: &[i64]) {
    let (encoding, _) = ints::best(times);
    dst.push(encoding.tag());
    ints::encode(dst, encoding, times);
}

/// Reads `n` times. The caller bounds `n`, which must not be zero.
///
/// # Errors
/// The bytes are malformed.
pub fn decode(reader: &mut Reader<'_>, n: usize) -> Result<Vec<i64>, DecodeError> {
    let encoding = Encoding::from_tag(reader.u8()?);
    let encoding = encoding.ok_or_else(|| reader.error("unknown encoding"))?;
    ints::decode(reader, encoding, n)
}

#[cfg(test)]
mod tests {
    use crate::{decode_times, encode_times, hex};
    use expect_test::expect;
    use proptest::prelude::*;

    #[test]
    fn golden_bytes() {
        let mut dst = Vec::new();
        encode_times(&mut dst, &[1000, 16_000, 31_000, 46_007]);
        expect!["04 03 d0 0f b0 ea 01 03 03 80"].assert_eq(&hex(&dst));
    }

    proptest! {
        #[test]
        fn encoded_data_round_trips(times: Vec<i64>) {
            let mut dst = Vec::new();
            encode_times(&mut dst, &times);
            prop_assert_eq!(decode_times(&dst, times.len()), Ok(times));
        }

        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>) {
            let _ = decode_times(&bytes, 1000);
        }
    }
}
