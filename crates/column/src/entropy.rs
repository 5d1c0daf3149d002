//! Entropy coding of residuals with tabled asymmetric numeral systems (tANS), as in zstd.
//!
//! A residual is split into a class, which takes about `-log2(frequency)` bits, and its offset within the class, which is stored as it is.
//!
//! ```text
//! shift u8 | first class u8 | n classes u8 | a frequency code of four bits per class | length uvarint | bits, lowest first
//! bits: the first two states, then for each residual the bits of the next state and of its offset
//! ```
//!
//! Two states take turns, so that the CPU can work on both at once.
//! Any bits decode to some residuals, so a stream is checked by reading its header.
mod classes;

use self::classes::{Classes, N_CLASSES};
use crate::{DecodeError, Reader, put_bytes};

const STATE_BITS: u32 = 7;
const N_STATES: usize = 1 << STATE_BITS;
/// The relative frequencies that a class can have. The header stores an index into this table, its frequency code, for each class.
const FREQUENCIES: [u32; 16] = [0, 1, 2, 3, 5, 8, 12, 17, 24, 34, 48, 68, 96, 136, 192, 272];
/// The distance between the states that a class receives one after the other. It is odd, and spreads them evenly.
const SPREAD: usize = N_STATES / 2 + N_STATES / 8 + 3;

/// The classes of a stream and how often they occur.
struct Distribution<'a> {
    classes: Classes,
    first: usize,
    n_classes: usize,
    codes: &'a [u8],
}

impl Distribution<'_> {
    /// Returns the number of states of each class from the first on, and the index of the class of each state.
    fn states(&self) -> ([u32; N_CLASSES], [u8; N_STATES]) {
        let mut all = [0; N_CLASSES];
        let counts = &mut all[..self.n_classes];
        for (i, count) in counts.iter_mut().enumerate() {
            *count = FREQUENCIES[usize::from(self.codes[i / 2] >> (i % 2 * 4) & 0xf)];
        }
        let total = counts.iter().sum::<u32>().max(1);
        // Each class that occurs has one state. The others are shared in proportion, and the most frequent class takes the rest.
        let n_shared = (N_STATES - counts.iter().filter(|count| **count > 0).count()) as u32;
        for count in counts.iter_mut().filter(|count| **count > 0) {
            *count = 1 + *count * n_shared / total;
        }
        let rest = N_STATES as u32 - counts.iter().sum::<u32>();
        *counts.iter_mut().max().expect("there is a class") += rest;
        let (mut owners, mut state) = ([0; N_STATES], 0);
        for (class, count) in counts.iter().enumerate() {
            for _ in 0..*count {
                owners[state] = class as u8;
                state = (state + SPREAD) % N_STATES;
            }
        }
        (all, owners)
    }
}

/// Appends `residuals`. Returns `None` if there are none, or if one is too large.
pub(crate) fn encode(dst: &mut Vec<u8>, residuals: &[i64]) -> Option<()> {
    let classes = Classes::fitted(residuals)?;
    let symbols: Vec<u8> = residuals
        .iter()
        .map(|residual| classes.of(*residual))
        .collect();
    let mut counts = [0; N_CLASSES];
    symbols
        .iter()
        .for_each(|class| counts[usize::from(*class)] += 1);
    let first = counts.iter().position(|count| *count > 0)?;
    let counts = &counts[first..=counts.iter().rposition(|count| *count > 0)?];
    let codes = &frequency_codes(counts);
    dst.extend([classes.shift, first as u8, counts.len() as u8]);
    dst.extend(codes);
    let distribution = Distribution {
        classes,
        first,
        n_classes: counts.len(),
        codes,
    };
    put_bytes(dst, &encode_bits(&distribution, &symbols, residuals));
    Some(())
}

fn frequency_codes(counts: &[u32]) -> Vec<u8> {
    let most = counts.iter().copied().max().unwrap_or(1);
    let code = |count: u32| {
        let scaled =
            (u64::from(count) * u64::from(FREQUENCIES[15])).div_ceil(u64::from(most)) as u32;
        (0..16)
            .min_by_key(|code| FREQUENCIES[usize::from(*code)].abs_diff(scaled))
            .unwrap_or(0_u8)
    };
    let byte = |pair: &[u32]| code(pair[0]) | pair.get(1).map_or(0, |count| code(*count) << 4);
    counts.chunks(2).map(byte).collect()
}

fn encode_bits(distribution: &Distribution<'_>, symbols: &[u8], residuals: &[i64]) -> Vec<u8> {
    let (counts, owners) = distribution.states();
    // The states of each class in ascending order, class after class.
    let (mut starts, mut states) = ([0; N_CLASSES], [0; N_STATES]);
    (1..distribution.n_classes)
        .for_each(|class| starts[class] = starts[class - 1] + counts[class - 1]);
    let mut next = starts;
    for (state, class) in (N_STATES as u32..).zip(owners) {
        states[next[usize::from(class)] as usize] = state;
        next[usize::from(class)] += 1;
    }
    let bounds: Vec<_> = (0..distribution.n_classes)
        .map(|i| distribution.classes.bounds(distribution.first + i))
        .collect();
    // The decoder undoes the steps of the encoder, which therefore begins with the last residual.
    let [mut state, mut other] = [N_STATES as u32; 2];
    let mut fields = Vec::with_capacity(symbols.len() + 2);
    for (class, residual) in symbols.iter().zip(residuals).rev() {
        let class = usize::from(*class) - distribution.first;
        let (count, (least, n_offset_bits)) = (counts[class], bounds[class]);
        let most_bits = STATE_BITS - count.ilog2();
        let n_bits = most_bits - u32::from(state < count << most_bits);
        let offset = (residual - least) as u64;
        fields.push((
            u64::from(state & ((1 << n_bits) - 1)) | offset << n_bits,
            n_bits + n_offset_bits,
        ));
        (state, other) = (
            other,
            states[(starts[class] + (state >> n_bits) - count) as usize],
        );
    }
    fields.extend([state, other].map(|state| (u64::from(state) % N_STATES as u64, STATE_BITS)));
    let (mut bytes, mut pending, mut n_pending) = (Vec::new(), 0_u128, 0);
    for (bits, n_bits) in fields.into_iter().rev() {
        pending |= u128::from(bits) << n_pending;
        n_pending += n_bits;
        if n_pending >= 64 {
            bytes.extend((pending as u64).to_le_bytes());
            (pending, n_pending) = (pending >> 64, n_pending - 64);
        }
    }
    bytes.extend(&pending.to_le_bytes()[..n_pending.div_ceil(8) as usize]);
    bytes
}

/// Encoded residuals.
pub(crate) struct Stream<'a> {
    distribution: Distribution<'a>,
    bits: &'a [u8],
}

/// What the decoder does in a state.
#[derive(Clone, Copy)]
#[repr(align(32))]
struct Step {
    /// The least residual of the class.
    least: i64,
    offset_mask: u64,
    /// The number of bits of the next state and the offset.
    n_bits: usize,
    transition: Transition,
}

/// How the next state follows from the bits that are read.
#[derive(Clone, Copy)]
#[repr(align(4))]
struct Transition {
    high_bits: u8,
    mask: u8,
    n_bits: u8,
}

/// The transition from the `i`th of the `n` states of a class, at the index `n + i`.
static TRANSITIONS: [Transition; 2 * N_STATES] = {
    let mut all = [Transition {
        high_bits: 0,
        mask: 0,
        n_bits: 0,
    }; 2 * N_STATES];
    let mut index = 1;
    while index < all.len() {
        let n_bits = STATE_BITS - index.ilog2();
        all[index] = Transition {
            high_bits: ((index << n_bits) - N_STATES) as u8,
            mask: (1 << n_bits) - 1,
            n_bits: n_bits as u8,
        };
        index += 1;
    }
    all
};

impl<'a> Stream<'a> {
    pub(crate) fn read(reader: &mut Reader<'a>) -> Result<Self, DecodeError> {
        let [shift, first, n_classes] = reader.array()?;
        let (classes, first, n_classes) = (
            Classes { shift },
            usize::from(first),
            usize::from(n_classes),
        );
        if n_classes == 0 || !classes.contains(first) || !classes.contains(first + n_classes - 1) {
            return Err(reader.error("classes out of bounds"));
        }
        let codes = reader.take(n_classes.div_ceil(2))?;
        Ok(Self {
            distribution: Distribution {
                classes,
                first,
                n_classes,
                codes,
            },
            bits: reader.bytes()?,
        })
    }

    /// Fills `dst` with the results of `map` for the first residuals.
    #[inline]
    pub(crate) fn decode(&self, dst: &mut [i64], mut map: impl FnMut(i64) -> i64) {
        let steps = self.steps();
        let [mut state, mut other] =
            [0, STATE_BITS as usize].map(|position| word_at(self.bits, position) as u8);
        let mut position = 2 * STATE_BITS as usize;
        for value in dst {
            let (step, word) = (
                &steps[usize::from(state) % N_STATES],
                word_at(self.bits, position),
            );
            position += step.n_bits;
            (state, other) = (
                other,
                step.transition.high_bits | word as u8 & step.transition.mask,
            );
            *value = map(step.least + (word >> step.transition.n_bits & step.offset_mask) as i64);
        }
    }

    #[inline]
    fn steps(&self) -> [Step; N_STATES] {
        let Distribution {
            classes,
            first,
            n_classes,
            ..
        } = self.distribution;
        let mut bounds = [(0, 0); N_CLASSES];
        (0..n_classes).for_each(|i| bounds[i] = classes.bounds(first + i));
        let (mut counts, owners) = self.distribution.states();
        std::array::from_fn(|state| {
            let class = usize::from(owners[state]) % N_CLASSES;
            let (least, n_offset_bits) = bounds[class];
            let transition = TRANSITIONS[counts[class] as usize % TRANSITIONS.len()];
            counts[class] += 1;
            Step {
                least,
                offset_mask: (1 << n_offset_bits) - 1,
                n_bits: usize::from(transition.n_bits) + n_offset_bits as usize,
                transition,
            }
        })
    }
}

/// Returns at least 57 bits from the bit at `position` on. Those after the end are zero.
#[inline]
fn word_at(bytes: &[u8], position: usize) -> u64 {
    let index = position / 8;
    let word = match bytes.get(index..index + 8).and_then(<[u8]>::first_chunk) {
        Some(word) => u64::from_le_bytes(*word),
        None => last_word(bytes, index),
    };
    word >> (position % 8)
}

#[cold]
fn last_word(bytes: &[u8], index: usize) -> u64 {
    let rest = bytes.get(index..).unwrap_or_default();
    rest.iter()
        .rev()
        .fold(0, |word, byte| word << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_size_is_close_to_the_entropy() {
        // Half of these are 0, a quarter 1, and so on: two bits each.
        let residuals: Vec<i64> = (1..=4000_u32).map(|i| i.trailing_zeros().into()).collect();
        let mut dst = Vec::new();
        encode(&mut dst, &residuals).unwrap();
        assert!(dst.len() < 1050, "{}", dst.len());
    }

    proptest! {
        #[test]
        fn residuals_round_trip(numbers in prop::collection::vec((any::<i64>(), 0..64_u32), 1..600), least_shift in 12..64_u32) {
            let residuals: Vec<i64> = numbers.iter().map(|(n, shift)| n >> least_shift.max(*shift)).collect();
            let (mut dst, mut decoded) = (Vec::new(), vec![0; residuals.len()]);
            if encode(&mut dst, &residuals).is_some() {
                Stream::read(&mut Reader::new(&dst)).unwrap().decode(&mut decoded, |residual| residual);
                prop_assert_eq!(decoded, residuals);
            } else {
                prop_assert_eq!(least_shift, 12);
            }
        }
    }
}
