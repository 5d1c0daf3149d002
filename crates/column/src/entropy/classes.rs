//! Divides the integers into classes whose sizes are powers of two.
//!
//! Zero has a class of its own. On both sides of it, the sizes are 1, 1, 1, 1, 2, 2, 4, 4, 16, 32, 64 … times `2^shift`.
//! The **rank** of a class is its position on its side, from 0 for the class next to zero.

pub(super) const N_CLASSES: usize = 128;
/// The class of zero.
const ZERO: usize = N_CLASSES / 2;
/// An offset and the bits of a state must fit into one unaligned word.
const MAX_OFFSET_BITS: u32 = 49;
/// The start and the number of offset bits of the classes that are nearest to zero. Each later one is twice as large as the one before.
const NEAR: [(u64, u32); 8] = [
    (0, 0),
    (1, 0),
    (2, 0),
    (3, 0),
    (4, 1),
    (6, 1),
    (8, 2),
    (12, 2),
];
/// The rank of the class of each small residual, at the index `(|residual| - 1) >> shift`.
const NEAR_RANKS: [u8; 16] = [0, 1, 2, 3, 4, 4, 5, 5, 6, 6, 6, 6, 7, 7, 7, 7];
/// A class beyond [`NEAR`] that starts at `2^n` has the rank `n + FAR_RANK`.
const FAR_RANK: u32 = NEAR.len() as u32 - NEAR_RANKS.len().ilog2();

/// A division of the integers.
#[derive(Clone, Copy)]
pub(super) struct Classes {
    pub(super) shift: u8,
}

impl Classes {
    /// Returns classes of which a few contain most of `residuals`, or `None` if a residual is too large.
    pub(super) fn fitted(residuals: &[i64]) -> Option<Self> {
        let mut by_length = [0_usize; 65];
        for residual in residuals {
            by_length[64 - residual.unsigned_abs().leading_zeros() as usize] += 1;
        }
        if by_length[MAX_OFFSET_BITS as usize + 2..]
            .iter()
            .any(|n| *n > 0)
        {
            return None;
        }
        // The classes next to zero take about a third of the residuals that are not zero.
        let (n_nonzero, mut n_shorter) = (residuals.len() - by_length[0], 0);
        let shift = by_length[1..].iter().position(|n| {
            n_shorter += n;
            3 * n_shorter >= n_nonzero
        });
        Some(Self {
            shift: shift? as u8,
        })
    }

    /// Returns the class of `residual`.
    pub(super) fn of(self, residual: i64) -> u8 {
        let distance = residual.unsigned_abs().saturating_sub(1) >> self.shift;
        let rank = match NEAR_RANKS.get(distance as usize) {
            Some(rank) => u32::from(*rank),
            None => distance.ilog2() + FAR_RANK,
        };
        (ZERO as i64 + residual.signum() * i64::from(rank + 1)) as u8
    }

    /// Returns true if `class` is valid.
    pub(super) fn contains(self, class: usize) -> bool {
        class == ZERO
            || class < N_CLASSES && span(class).1 + u32::from(self.shift) <= MAX_OFFSET_BITS
    }

    /// Returns the least integer of a valid class, and the number of bits of an offset from it.
    pub(super) fn bounds(self, class: usize) -> (i64, u32) {
        if class == ZERO {
            return (0, 0);
        }
        let (start, n_bits) = span(class);
        let (start, n_bits) = ((start << self.shift) as i64, n_bits + u32::from(self.shift));
        (
            if class > ZERO {
                start + 1
            } else {
                -start - (1 << n_bits)
            },
            n_bits,
        )
    }
}

/// Returns the start and the number of offset bits of a class other than [`ZERO`], before the shift.
fn span(class: usize) -> (u64, u32) {
    let rank = class.abs_diff(ZERO) - 1;
    NEAR.get(rank)
        .copied()
        .unwrap_or_else(|| (1 << (rank as u32 - FAR_RANK), rank as u32 - FAR_RANK))
}
