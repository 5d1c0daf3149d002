//! Optional floats without the zero bytes that most of them end in.
//!
//! A number of few digits has a short mantissa: the last four of the eight bytes of an integer below a million are
//! zero, and all bytes of 0 are. For each value, half a byte stores how many leading bytes are kept, so that it
//! can be found without decoding those before it.
//!
//! ```text
//! the lengths, two per byte, the first in the lower half | the leading bytes of each value, most significant first
//! ```
use std::ops::Range;

/// The length of an absent value.
pub(crate) const ABSENT: u8 = 15;
const LONGEST: u8 = 8;
/// The number of bytes for each length.
const N_BYTES: [u8; 16] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 0, 0, 0, 0, 0, 0, 0];

/// Encodes `values`. The result has much spare capacity.
pub(crate) fn encode(values: impl ExactSizeIterator<Item = Option<f64>>) -> Vec<u8> {
    let mut end = values.len().div_ceil(2);
    let mut bytes = vec![0; end + 8 * values.len()];
    for (index, value) in values.enumerate() {
        let length = value.map(f64::to_bits).map_or(ABSENT, |bits| {
            // Writes all eight bytes; the next value overwrites the trailing zeros.
            bytes[end..end + 8].copy_from_slice(&bits.to_be_bytes());
            let length = LONGEST - (bits.trailing_zeros() / 8) as u8;
            end += usize::from(length);
            length
        });
        bytes[index / 2] |= length << (index % 2 * 4);
    }
    bytes.truncate(end);
    bytes
}

/// Iterates over the `part` of the `n` values with which `bytes` begins.
#[inline]
pub(crate) fn decode(
    bytes: &[u8],
    n: usize,
    part: Range<usize>,
) -> impl Iterator<Item = Option<f64>> {
    let (lengths, values) = bytes.split_at(n.div_ceil(2));
    let mut start = sum_before(lengths, part.start.min(n));
    (part.start..part.end.min(n)).map(move |index| {
        let length = length_in(lengths, index);
        let n_bytes = N_BYTES[usize::from(length)];
        // Two shifts, since one of 64 bits is not allowed.
        let mask = !(u64::MAX >> (4 * n_bytes) >> (4 * n_bytes));
        let bits = first_word(&values[start..]) & mask;
        start += usize::from(n_bytes);
        (length != ABSENT).then_some(f64::from_bits(bits))
    })
}

/// Returns the bytes of `n` values with these `lengths`, and how many are present. Returns `None` if a length is invalid.
pub(crate) fn measure(lengths: &[u8], n: usize) -> Option<(usize, u32)> {
    let count = |is_counted: fn(u8) -> bool| {
        let of_byte =
            |byte: &u8| u32::from(is_counted(byte & 15)) + u32::from(is_counted(byte >> 4));
        let last = n % 2 == 1 && is_counted(length_in(lengths, n - 1));
        lengths[..n / 2].iter().map(of_byte).sum::<u32>() + u32::from(last)
    };
    let (n_present, n_absent) = (
        count(|length| length <= LONGEST),
        count(|length| length == ABSENT),
    );
    ((n_present + n_absent) as usize == n).then(|| (sum_before(lengths, n), n_present))
}

#[inline]
pub(crate) fn length_in(lengths: &[u8], index: usize) -> u8 {
    lengths[index / 2] >> (index % 2 * 4) & 15
}

#[inline]
fn first_word(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(bytes.first_chunk().copied().unwrap_or_else(|| {
        let mut padded = [0; 8];
        padded[..bytes.len()].copy_from_slice(bytes);
        padded
    }))
}

/// Returns the sum of the lengths before `index`. Adds sixteen lengths at a time.
fn sum_before(lengths: &[u8], index: usize) -> usize {
    const ONES: u64 = 0x1111_1111_1111_1111;
    const LOW: u64 = 0x0f0f_0f0f_0f0f_0f0f;
    let (words, rest) = lengths[..index / 2].as_chunks();
    let sum_of_word = |word: &[u8; 8]| {
        let all = u64::from_le_bytes(*word);
        // Only the mark of an absent series has all four bits set.
        let absent = all & all >> 1 & all >> 2 & all >> 3 & ONES;
        let all = all & !(absent * u64::from(ABSENT));
        let pairs = (all & LOW) + (all >> 4 & LOW);
        (pairs.wrapping_mul(0x0101_0101_0101_0101) >> 56) as usize
    };
    let sum: usize = words.iter().map(sum_of_word).sum();
    let first = index / 2 * 2 - rest.len() * 2;
    (first..index).fold(sum, |sum, index| {
        sum + usize::from(length_in(lengths, index) % ABSENT)
    })
}
