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
//!   14, 15  in place of 0..=4 and of 5..=9: predicted and entropy-coded integers
//! tag 1b    corrected: uvarint length, a column of integers that are added to the bits of the values; then tag and body of the
//!           column. It follows the exceptions and precedes the divisor
//! ```
//!
//! Only [`compress`] writes the last three.
mod decode;
mod encode;
mod scale;

pub use self::{
    decode::decode,
    encode::{compress, encode, pack},
};
pub(crate) use self::{
    decode::{Validity, check, decode_part, is_compressed, repack},
    scale::are_whole,
};

const BITS: u8 = 5;
const XOR: u8 = 10;
const EXCEPTIONS: u8 = 11;
const DIVIDED: u8 = 12;
const SMOOTH: u8 = 13;
const PREDICTED: u8 = 14;
const PREDICTED_BITS: u8 = 15;
const CORRECTED: u8 = 0x1b;
/// Of higher orders, differences only amplify rounding errors.
const MAX_SEEDS: u8 = 6;

/// The powers of ten that a float represents exactly.
const POWERS: [f64; 16] = [
    1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
];
#[cfg(test)]
mod tests;
