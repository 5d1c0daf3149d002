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
/// The number of values for each entry of [`offsets`].
const STRIDE: usize = 32;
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
        let value = value_at(values, start, length);
        start += usize::from(N_BYTES[usize::from(length)]);
        value
    })
}

/// Returns where every [`STRIDE`]th of the `n` values in `bytes` begins, except for the first one.
pub(crate) fn offsets(bytes: &[u8], n: usize) -> Box<[u32]> {
    let mut end = 0;
    let strides = bytes[..n / 2].chunks_exact(STRIDE / 2).map(|lengths| {
        end += sum_before(lengths, STRIDE) as u32;
        end
    });
    strides.collect()
}

/// Reads single values in any order. Ascending ones are the fastest.
#[derive(Debug)]
pub(crate) struct Cursor<'b> {
    lengths: &'b [u8],
    values: &'b [u8],
    offsets: &'b [u32],
    n: usize,
    /// The index after the last value that was read, and where that value ends.
    next: usize,
    start: usize,
}

impl<'b> Cursor<'b> {
    /// Returns a cursor over the `n` values in `bytes`, which have the [`offsets`] `offsets`.
    pub(crate) fn new(bytes: &'b [u8], n: usize, offsets: &'b [u32]) -> Self {
        let (lengths, values) = bytes.split_at(n.div_ceil(2));
        Self {
            lengths,
            values,
            offsets,
            n,
            next: 0,
            start: 0,
        }
    }

    /// Returns the value at `index`, if there is one.
    #[inline(always)]
    pub(crate) fn get(&mut self, index: usize) -> Option<f64> {
        if index >= self.n {
            return None;
        }
        if index != self.next {
            self.start = self.start_of(index);
        }
        let length = length_in(self.lengths, index);
        let value = value_at(self.values, self.start, length);
        self.start += usize::from(N_BYTES[usize::from(length)]);
        self.next = index + 1;
        value
    }

    fn start_of(&self, index: usize) -> usize {
        let stride = index / STRIDE;
        let first = stride
            .checked_sub(1)
            .map_or(0, |before| self.offsets[before]);
        first as usize + sum_before(&self.lengths[stride * STRIDE / 2..], index % STRIDE)
    }
}

#[inline]
fn value_at(values: &[u8], start: usize, length: u8) -> Option<f64> {
    let n_bytes = N_BYTES[usize::from(length)];
    // Two shifts, since one of 64 bits is not allowed.
    let mask = !(u64::MAX >> (4 * n_bytes) >> (4 * n_bytes));
    (length != ABSENT).then_some(f64::from_bits(first_word(&values[start..]) & mask))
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
#[inline]
fn sum_before(lengths: &[u8], index: usize) -> usize {
    const ONES: u64 = 0x1111_1111_1111_1111;
    const LOW: u64 = 0x0f0f_0f0f_0f0f_0f0f;
    let sum_of_word = |all: u64| {
        // Only the mark of an absent series has all four bits set.
        let absent = all & all >> 1 & all >> 2 & all >> 3 & ONES;
        let all = all & !(absent * u64::from(ABSENT));
        let pairs = (all & LOW) + (all >> 4 & LOW);
        (pairs.wrapping_mul(0x0101_0101_0101_0101) >> 56) as usize
    };
    let (words, rest) = lengths.split_at(index / 16 * 8);
    let words = words
        .as_chunks()
        .0
        .iter()
        .map(|word| u64::from_le_bytes(*word));
    let last = first_word(rest).swap_bytes() & !(u64::MAX << (index % 16 * 4));
    words.map(sum_of_word).sum::<usize>() + sum_of_word(last)
}

#[cfg(test)]
mod tests {
    use proptest::{collection, option, prelude::*};

    use super::*;

    proptest! {
        #[test]
        fn a_cursor_finds_values_in_any_order(
            values in collection::vec(option::of((any::<u64>(), 0..64_u32)), 0..150),
            indexes in collection::vec(0..160_usize, 0..50),
        ) {
            let bits = Vec::from_iter(values.iter().map(|value| value.map(|(bits, shift)| bits << shift)));
            let bytes = encode(bits.iter().map(|bits| bits.map(f64::from_bits)));
            let offsets = offsets(&bytes, bits.len());
            let mut cursor = Cursor::new(&bytes, bits.len(), &offsets);
            for index in indexes.into_iter().flat_map(|index| index..index + 3) {
                prop_assert_eq!(cursor.get(index).map(f64::to_bits), bits.get(index).copied().flatten());
            }
        }
    }
}
