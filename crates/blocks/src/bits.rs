//! The numbers in a stream of bits, and the sequences that all encodings of chunks share.
use model::{Series, StartTimestamp, Timestamp};

use crate::{BlockError, TRUNCATED};

/// The widths that a prefix of 0, 1, 2, … ones selects.
const WIDTHS: [u32; 9] = [0, 3, 6, 9, 12, 18, 25, 56, 64];

/// Reads the most significant bit first. Zeros follow the end, which [`Self::check`] notices.
pub(crate) struct Bits<'b> {
    bytes: &'b [u8],
    position: usize,
}

impl<'b> Bits<'b> {
    pub(crate) const fn new(bytes: &'b [u8]) -> Self {
        Self { bytes, position: 0 }
    }

    /// Fails unless all that was read exists, and `n_more` bits after it.
    pub(crate) fn check(&self, n_more: u64) -> Result<(), BlockError> {
        if n_more.saturating_add(self.position as u64) <= 8 * self.bytes.len() as u64 {
            Ok(())
        } else {
            Err(TRUNCATED)
        }
    }

    #[inline]
    fn peek(&self) -> u64 {
        let rest = self.bytes.get(self.position / 8..).unwrap_or_default();
        let word = rest.first_chunk().copied().unwrap_or_else(|| {
            let mut padded = [0; 16];
            padded[..rest.len()].copy_from_slice(rest);
            padded
        });
        (u128::from_be_bytes(word) << (self.position % 8) >> 64) as u64
    }

    #[inline]
    pub(crate) fn take(&mut self, n: u32) -> u64 {
        let value = self.peek().unbounded_shr(64 - n);
        self.position += n as usize;
        value
    }

    /// Counts the ones before a zero, or up to `max`.
    #[inline]
    pub(crate) fn ones(&mut self, max: usize) -> usize {
        let n = (self.peek().leading_ones() as usize).min(max);
        self.position += (n + 1).min(max);
        n
    }

    pub(crate) fn float(&mut self) -> f64 {
        f64::from_bits(self.take(64))
    }

    pub(crate) fn uvarint(&mut self) -> u64 {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = self.take(8);
            value |= (byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        value
    }

    pub(crate) fn varint(&mut self) -> i64 {
        column::unzigzag(self.uvarint())
    }

    pub(crate) fn unsigned(&mut self) -> u64 {
        let width = WIDTHS[self.ones(8)];
        self.take(width)
    }

    pub(crate) fn signed(&mut self) -> i64 {
        self.signed_in(&WIDTHS)
    }

    /// Reads a number in one of `widths`. Unlike in two's complement, the middle of the range is positive.
    #[inline]
    pub(crate) fn signed_in(&mut self, widths: &[u32]) -> i64 {
        let width = widths[self.ones(widths.len() - 1)];
        let value = self.take(width) as i64;
        if width < 64 && value > 1 << width >> 1 {
            value - (1 << width)
        } else {
            value
        }
    }
}

/// Integers that are stored as the changes of their differences.
#[derive(Clone, Copy, Default)]
pub(crate) struct Trend {
    pub(crate) value: i64,
    delta: i64,
}

impl Trend {
    pub(crate) const fn at(value: i64) -> Self {
        Self { value, delta: 0 }
    }

    pub(crate) const fn advance(&mut self, change: i64) -> i64 {
        self.delta = self.delta.wrapping_add(change);
        self.value = self.value.wrapping_add(self.delta);
        self.value
    }
}

/// Floats that are stored as their differences in bits.
#[derive(Clone, Copy, Default)]
pub(crate) struct Xor {
    pub(crate) value: f64,
    leading: u32,
    trailing: u32,
}

impl Xor {
    pub(crate) const fn at(value: f64) -> Self {
        Self {
            value,
            leading: 0,
            trailing: 0,
        }
    }

    #[inline]
    pub(crate) fn next(&mut self, bits: &mut Bits<'_>) -> f64 {
        let prefix = bits.ones(2);
        self.after(prefix, bits)
    }

    /// Reads what follows a `prefix` of ones: nothing, a difference in the previous window of bits, or a window and a difference.
    #[inline]
    pub(crate) fn after(&mut self, prefix: usize, bits: &mut Bits<'_>) -> f64 {
        if prefix == 2 {
            self.leading = bits.take(5) as u32;
            let width = match bits.take(6) {
                0 => 64,
                width => width as u32,
            };
            self.trailing = 64_u32.saturating_sub(self.leading + width);
        }
        if prefix > 0 {
            let change = bits.take(64 - self.leading - self.trailing) << self.trailing;
            self.value = f64::from_bits(self.value.to_bits() ^ change);
        }
        self.value
    }
}

/// The start timestamps of a chunk. From their first change on, they are distances from the time of the previous sample.
#[derive(Default)]
pub(crate) struct Starts {
    has_first: bool,
    first_change: u64,
    distance: i64,
    start: i64,
    previous: i64,
}

impl Starts {
    pub(crate) fn read(bits: &mut Bits<'_>) -> Self {
        Self {
            has_first: bits.take(1) == 1,
            first_change: bits.take(7),
            ..Self::default()
        }
    }

    /// Adds the start timestamp of the sample `index` to `series`, if it has one.
    #[inline]
    pub(crate) fn next(
        &mut self,
        bits: &mut Bits<'_>,
        index: u64,
        at: Timestamp,
        series: &mut Series,
    ) {
        if index == 0 && self.has_first {
            self.start = at.as_millis().wrapping_sub(bits.varint());
        } else if (1..=index).contains(&self.first_change) {
            self.distance = self.distance.wrapping_add(bits.signed());
            self.start = self.previous.wrapping_sub(self.distance);
        }
        self.previous = at.as_millis();
        if self.start != 0 {
            series.starts.push(StartTimestamp {
                at,
                start: Timestamp::from_millis(self.start),
            });
        }
    }
}
