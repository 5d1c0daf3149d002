//! Integers of a column: differences of some order, as runs or bit-packed.
//!
//! An [`Encoding`] determines how many times differences are taken (the order: 0, 1 or 2) and how the residuals are
//! written:
//!
//! ```text
//! seeds (one varint per order) | runs:   (varint value, uvarint length; 0 = all remaining)*
//!                              | packed: (varint minimum, u8 width, residuals - minimum at `width` bits)* of 128 each
//! ```
//!
//! All arithmetic wraps, so that every sequence of 64-bit integers can be encoded.
use crate::{
    DecodeError, Reader,
    bits::{BitReader, BitWriter},
    put_uvarint, put_varint, unpack, uvarint_len, zigzag,
};

/// The number of residuals that share a minimum and a width.
const PACK: usize = unpack::MAX_COUNT;

/// An encoding of integers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Encoding {
    /// Runs of equal values, for series that rarely change.
    Runs0,
    /// Runs of equal differences, for regular timestamps and steady counters.
    Runs1,
    /// Bit-packed values, for values within a narrow range.
    Packed0,
    /// Bit-packed differences, for counters and random walks.
    Packed1,
    /// Bit-packed differences of differences, for counters under a changing load and jittered timestamps.
    Packed2,
}

impl Encoding {
    pub(super) const ALL: [Self; 5] = [
        Self::Runs0,
        Self::Runs1,
        Self::Packed0,
        Self::Packed1,
        Self::Packed2,
    ];

    pub(super) const fn order(self) -> usize {
        match self {
            Self::Runs0 | Self::Packed0 => 0,
            Self::Runs1 | Self::Packed1 => 1,
            Self::Packed2 => 2,
        }
    }

    const fn is_runs(self) -> bool {
        matches!(self, Self::Runs0 | Self::Runs1)
    }

    /// Returns the number that identifies the encoding on disk.
    pub(super) const fn tag(self) -> u8 {
        self as u8
    }

    pub(super) fn from_tag(tag: u8) -> Option<Self> {
        Self::ALL.get(tag as usize).copied()
    }
}

/// Returns the smallest encoding of `values`, which must not be empty, and its size in bytes.
///
/// This function runs several times for every column. It computes differences only once and stops measuring runs that
/// exceed the size of another encoding.
pub(super) fn best(values: &[i64]) -> (Encoding, usize) {
    let varint = |n| uvarint_len(zigzag(n));
    // About half of the series of a cluster are constant.
    if values.len() > 1 && values[1..] == values[..values.len() - 1] {
        return (Encoding::Runs0, varint(values[0]) + 1);
    }
    let first = differences(values);
    let second = differences(&first);
    let first_size = varint(values[0]);
    let packed = [
        (Encoding::Packed0, packed_size(values)),
        (Encoding::Packed1, first_size + packed_size(&first)),
        match first.first() {
            Some(seed) => (
                Encoding::Packed2,
                first_size + varint(*seed) + packed_size(&second),
            ),
            None => (Encoding::Packed2, usize::MAX),
        },
    ];
    let bound = packed
        .iter()
        .map(|(_, size)| *size)
        .min()
        .unwrap_or(usize::MAX);
    let runs = [
        (Encoding::Runs0, runs_size(values, bound)),
        (
            Encoding::Runs1,
            runs_size(&first, bound).saturating_add(first_size),
        ),
    ];
    let all = runs.into_iter().chain(packed);
    all.min_by_key(|(_, size)| *size)
        .expect("there are five encodings")
}

/// Returns the differences between neighbors.
pub(super) fn differences(values: &[i64]) -> Vec<i64> {
    let pairs = values.windows(2);
    pairs.map(|pair| pair[1].wrapping_sub(pair[0])).collect()
}

/// Returns the size of bit-packed residuals in bytes.
fn packed_size(residuals: &[i64]) -> usize {
    let runs = residuals.chunks(PACK).map(|pack| {
        let (minimum, width) = minimum_and_width(pack);
        uvarint_len(zigzag(minimum)) + 1 + (pack.len() * width as usize).div_ceil(8)
    });
    runs.sum()
}

/// Returns the size of `residuals` as runs in bytes, or `usize::MAX` if it exceeds `bound`.
fn runs_size(residuals: &[i64], bound: usize) -> usize {
    let mut size = 0;
    let mut left = residuals;
    while let Some(value) = left.first() {
        let length = left.iter().take_while(|n| *n == value).count();
        left = &left[length..];
        // The last run has length 0.
        let length = if left.is_empty() { 0 } else { length as u64 };
        size += uvarint_len(zigzag(*value)) + uvarint_len(length);
        if size > bound {
            return usize::MAX;
        }
    }
    size
}

/// Returns the differences of the given order.
fn residuals(order: usize, values: &[i64]) -> impl Iterator<Item = i64> {
    (order..values.len()).map(move |i| match order {
        0 => values[i],
        1 => values[i].wrapping_sub(values[i - 1]),
        _ => {
            let last = values[i - 1].wrapping_sub(values[i - 2]);
            values[i].wrapping_sub(values[i - 1]).wrapping_sub(last)
        }
    })
}

/// Returns the values that precede the residuals: the first value, then the first difference.
fn seeds(order: usize, values: &[i64]) -> impl Iterator<Item = i64> {
    (0..order).map(|i| match i {
        0 => values[0],
        _ => values[1].wrapping_sub(values[0]),
    })
}

/// Returns the size in bytes, or `None` if there are fewer values than seeds.
#[cfg(test)]
fn size(encoding: Encoding, values: &[i64]) -> Option<usize> {
    let order = encoding.order();
    if values.len() < order {
        return None;
    }
    let varint = |n| uvarint_len(zigzag(n));
    let mut size: usize = seeds(order, values).map(varint).sum();
    if encoding.is_runs() {
        each_run(order, values, |value, length| {
            size += varint(value) + uvarint_len(length);
        });
    } else {
        each_pack(order, values, |minimum, width, pack| {
            size += varint(minimum) + 1 + (pack.len() * width as usize).div_ceil(8);
        });
    }
    Some(size)
}

/// Calls `visit` with the value and length of each run. The last run has length 0.
fn each_run(order: usize, values: &[i64], mut visit: impl FnMut(i64, u64)) {
    let mut run: Option<(i64, u64)> = None;
    for residual in residuals(order, values) {
        match &mut run {
            Some((value, length)) if *value == residual => *length += 1,
            _ => {
                if let Some((value, length)) = run.replace((residual, 1)) {
                    visit(value, length);
                }
            }
        }
    }
    if let Some((value, _)) = run {
        visit(value, 0);
    }
}

/// Calls `visit` with the minimum, width in bits and residuals of each pack.
fn each_pack(order: usize, values: &[i64], mut visit: impl FnMut(i64, u32, &[i64])) {
    let mut pack = [0; PACK];
    for start in (order..values.len()).step_by(PACK) {
        let pack = &mut pack[..PACK.min(values.len() - start)];
        pack.copy_from_slice(&values[start..start + pack.len()]);
        // One simple loop for each term can be vectorized.
        for _ in 0..order {
            for (residual, before) in pack.iter_mut().zip(&values[start - 1..]) {
                *residual = residual.wrapping_sub(*before);
            }
        }
        if order == 2 {
            for (residual, before) in pack.iter_mut().zip(&values[start - 2..]) {
                *residual = residual.wrapping_add(*before);
            }
        }
        let (minimum, width) = minimum_and_width(pack);
        visit(minimum, width, pack);
    }
}

/// Returns the least of `residuals`, and the number of bits of the greatest distance from it.
fn minimum_and_width(residuals: &[i64]) -> (i64, u32) {
    let minimum = residuals.iter().fold(i64::MAX, |least, n| least.min(*n));
    let bits = residuals
        .iter()
        .fold(0, |bits, n| bits | n.wrapping_sub(minimum));
    (minimum, 64 - bits.leading_zeros())
}

/// Appends `values` in an encoding whose order is at most their number.
pub(super) fn encode(dst: &mut Vec<u8>, encoding: Encoding, values: &[i64]) {
    let order = encoding.order();
    for seed in seeds(order, values) {
        put_varint(dst, seed);
    }
    if encoding.is_runs() {
        each_run(order, values, |value, length| {
            put_varint(dst, value);
            put_uvarint(dst, length);
        });
    } else {
        each_pack(order, values, |minimum, width, pack| {
            put_varint(dst, minimum);
            dst.push(width as u8);
            let mut bits = BitWriter::new(dst);
            let distance = |value: &i64| value.wrapping_sub(minimum) as u64;
            // Narrow numbers are written four at a time.
            let (fours, rest) = if width <= 16 {
                pack.as_chunks::<4>()
            } else {
                (&[][..], pack)
            };
            for four in fours {
                bits.put(
                    four.iter()
                        .fold(0, |word, value| word << width | distance(value)),
                    4 * width,
                );
            }
            for value in rest {
                bits.put(distance(value), width);
            }
            bits.finish();
        });
    }
}

/// Reads `n` values. The caller bounds `n`.
pub(super) fn decode(
    reader: &mut Reader<'_>,
    encoding: Encoding,
    n: usize,
) -> Result<Vec<i64>, DecodeError> {
    let mut values = Vec::new();
    decode_first(reader, encoding, n, n, &mut values)?;
    Ok(values)
}

/// Appends the first `end` of `n` values, or a few more. May leave bytes unread.
pub(super) fn decode_first(
    reader: &mut Reader<'_>,
    encoding: Encoding,
    n: usize,
    end: usize,
    values: &mut Vec<i64>,
) -> Result<(), DecodeError> {
    let order = encoding.order();
    if n < order {
        return Err(reader.error("fewer values than seeds"));
    }
    let (first, end) = (values.len(), end.max(order));
    values.reserve(n.min(end + PACK) + 8);
    for _ in 0..order {
        values.push(reader.varint()?);
    }
    if order == 2 {
        // The second seed is the first difference.
        values[first + 1] = values[first].wrapping_add(values[first + 1]);
    }
    loop {
        let (from, n_read) = (values.len(), values.len() - first);
        if n_read >= n.min(end) {
            return Ok(());
        }
        if encoding.is_runs() {
            let run = Run::read(reader, n - n_read)?;
            let length = run.length.min(end - n_read);
            if order == 1 {
                // Regular times are written in one pass.
                let mut value = values[from - 1];
                values.extend((0..length).map(|_| {
                    value = value.wrapping_add(run.value);
                    value
                }));
                continue;
            }
            values.resize(from + length, run.value);
        } else {
            Pack::read(reader, n - n_read)?.unpack(values)?;
        }
        accumulate(order, values, from);
    }
}

/// Skips the bytes that [`decode_first`] reads, and returns an error if decoding would.
pub(super) fn skip_first(
    reader: &mut Reader<'_>,
    encoding: Encoding,
    n: usize,
    end: usize,
) -> Result<(), DecodeError> {
    let order = encoding.order();
    if n < order {
        return Err(reader.error("fewer values than seeds"));
    }
    for _ in 0..order {
        reader.varint()?;
    }
    let mut n_read = order;
    while n_read < n.min(end.max(order)) {
        n_read += if encoding.is_runs() {
            Run::read(reader, n - n_read)?.length
        } else {
            Pack::read(reader, n - n_read)?.n
        };
    }
    Ok(())
}

/// A run of equal residuals.
struct Run {
    value: i64,
    length: usize,
}

impl Run {
    /// Reads a run; `left` is the number of residuals that follow.
    fn read(reader: &mut Reader<'_>, left: usize) -> Result<Self, DecodeError> {
        let value = reader.varint()?;
        let length = match reader.count(left)? {
            0 => left,
            length => length,
        };
        Ok(Self { value, length })
    }
}

/// Bit-packed residuals.
struct Pack<'a> {
    minimum: i64,
    width: u32,
    n: usize,
    src: &'a [u8],
}

impl<'a> Pack<'a> {
    /// Reads a pack; `left` is the number of residuals that follow.
    fn read(reader: &mut Reader<'a>, left: usize) -> Result<Self, DecodeError> {
        let minimum = reader.varint()?;
        let width = u32::from(reader.u8()?);
        if width > 64 {
            return Err(reader.error("width out of bounds"));
        }
        let n = left.min(PACK);
        let src = reader.take((n * width as usize).div_ceil(8))?;
        Ok(Self {
            minimum,
            width,
            n,
            src,
        })
    }

    /// Appends the residuals.
    fn unpack(&self, dst: &mut Vec<i64>) -> Result<(), DecodeError> {
        let Self {
            minimum,
            width,
            n,
            src,
        } = *self;
        if width == 0 {
            dst.resize(dst.len() + n, minimum);
            return Ok(());
        }
        if width > unpack::MAX_WIDTH {
            let mut bits = BitReader::new(src);
            for _ in 0..n {
                dst.push(minimum.wrapping_add(bits.get(width)? as i64));
            }
            return Ok(());
        }
        unpack::unpack(src, width, n, minimum, dst);
        Ok(())
    }
}

/// Replaces the residuals from index `from` on by values. At least `order` values must precede them.
fn accumulate(order: usize, values: &mut [i64], from: usize) {
    match order {
        0 => {}
        1 => {
            let mut value = values[from - 1];
            for place in &mut values[from..] {
                value = value.wrapping_add(*place);
                *place = value;
            }
        }
        _ => {
            let mut value = values[from - 1];
            let mut difference = value.wrapping_sub(values[from - 2]);
            for place in &mut values[from..] {
                difference = difference.wrapping_add(*place);
                value = value.wrapping_add(difference);
                *place = value;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn columns() -> impl Strategy<Value = Vec<i64>> {
        prop_oneof![
            prop::collection::vec(any::<i64>(), 1..300),
            prop::collection::vec(-3i64..3, 1..300),
            (any::<i64>(), -50i64..50, 1usize..300)
                .prop_map(|(a, d, n)| (0..n as i64).map(|i| a.wrapping_add(i * d)).collect()),
        ]
    }

    proptest! {
        #[test]
        fn the_best_encoding_is_the_first_of_the_smallest(values in columns()) {
            let sizes = Encoding::ALL.into_iter().filter_map(|encoding| Some((encoding, size(encoding, &values)?)));
            prop_assert_eq!(Some(best(&values)), sizes.min_by_key(|(_, size)| *size));
        }

        #[test]
        fn every_encoding_round_trips(values in columns()) {
            for encoding in Encoding::ALL {
                let Some(size) = size(encoding, &values) else { continue };
                let mut bytes = Vec::new();
                encode(&mut bytes, encoding, &values);
                prop_assert_eq!(bytes.len(), size);
                let mut reader = Reader::new(&bytes);
                prop_assert_eq!(decode(&mut reader, encoding, values.len()).unwrap(), values.clone());
                prop_assert!(reader.finish().is_ok());
                for end in [0, 1, values.len() / 2, values.len()] {
                    let (mut first, mut reader) = (vec![7], Reader::new(&bytes));
                    decode_first(&mut reader, encoding, values.len(), end, &mut first).unwrap();
                    prop_assert!(first.len() > end);
                    prop_assert_eq!(&first[1..], &values[..first.len() - 1]);
                    let mut skipped = Reader::new(&bytes);
                    skip_first(&mut skipped, encoding, values.len(), end).unwrap();
                    prop_assert_eq!(skipped.rest(), reader.rest());
                }
            }
        }

        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>, n in 0usize..1000) {
            for encoding in Encoding::ALL {
                for end in [n / 2, n] {
                    let (mut read, mut skipped) = (Reader::new(&bytes), Reader::new(&bytes));
                    let decoded = decode_first(&mut read, encoding, n, end, &mut Vec::new());
                    prop_assert_eq!(skip_first(&mut skipped, encoding, n, end), decoded);
                }
            }
        }
    }

    #[test]
    fn a_regular_grid_takes_a_few_bytes() {
        let grid: Vec<i64> = (0..480).map(|i| 1_700_000_000_000 + i * 15_000).collect();
        assert_eq!(best(&grid), (Encoding::Runs1, 6 + 3 + 1));
    }
}
