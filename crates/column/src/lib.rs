//! Lossless encodings for columns of numbers, on disk, between processes and in memory, and a reader of protobuf.
//!
//! Decoders never panic. They allocate at most a small multiple of their input, or what a bound of the caller allows.
mod bits;
mod bytes;
mod entropy;
pub mod floats;
mod ints;
mod predicted;
pub mod protobuf;
pub mod relative;
pub mod times;
mod unpack;
mod values;
mod xor;

pub use bytes::{
    DecodeError, Reader, put_bytes, put_uvarint, put_varint, unzigzag, uvarint_len, zigzag,
};
pub use values::{DecodeBuffer, EncodedRun, Values};

/// Appends the number of `values`, then the values, bit for bit.
pub fn encode_values(dst: &mut Vec<u8>, values: &[f64]) {
    put_uvarint(dst, values.len() as u64);
    if !values.is_empty() {
        floats::encode(dst, values);
    }
}

/// Decodes what [`encode_values`] wrote. `src` must contain nothing else and at most `limit` values.
///
/// # Errors
/// [`DecodeError`] if `src` is malformed or exceeds the limit.
pub fn decode_values(src: &[u8], limit: usize) -> Result<Vec<f64>, DecodeError> {
    let mut reader = Reader::new(src);
    let values = match reader.count(limit)? {
        0 => Vec::new(),
        n => floats::decode(&mut reader, n)?,
    };
    reader.finish().map(|()| values)
}

/// Appends the number of `times`, then the times in milliseconds. Regular times take only a few bytes.
pub fn encode_times(dst: &mut Vec<u8>, times: &[i64]) {
    put_uvarint(dst, times.len() as u64);
    if !times.is_empty() {
        times::encode(dst, times);
    }
}

/// Decodes what [`encode_times`] wrote. `src` must contain nothing else and at most `limit` times.
///
/// # Errors
/// [`DecodeError`] if `src` is malformed or exceeds the limit.
pub fn decode_times(src: &[u8], limit: usize) -> Result<Vec<i64>, DecodeError> {
    let mut reader = Reader::new(src);
    let times = match reader.count(limit)? {
        0 => Vec::new(),
        n => times::decode(&mut reader, n)?,
    };
    reader.finish().map(|()| times)
}

/// Formats `bytes` as `01 ff …`, for golden tests.
#[cfg(test)]
pub(crate) fn hex(bytes: &[u8]) -> String {
    let bytes: Vec<_> = bytes.iter().map(|b| format!("{b:02x}")).collect();
    bytes.join(" ")
}
