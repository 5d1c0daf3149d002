//! A row's values without the zero bytes that most floats end in.
//!
//! A number of few digits has a short mantissa: the last four of the eight bytes of an integer below a million are
//! zero, and all bytes of 0 are. For each ordinal, half a byte stores how many leading bytes are kept, so that a value
//! can be found without decoding those before it.
use std::sync::Arc;

use model::{Histogram, Timestamp};

use super::{DictionaryId, OWN_TIME, Ordinal, RowValues, SampleExtras};
use crate::codec::{DecodeError, Reader};

/// The length that marks an absent series.
const ABSENT: u8 = 15;
const LONGEST: u8 = 8;

/// The packed form of [`RowValues`], in which rows are logged and kept in the head.
#[derive(Clone, Debug, Default)]
pub(crate) struct PackedRow {
    dictionary: DictionaryId,
    n_ordinals: u32,
    n_present: u32,
    /// The lengths of all values, two per byte, the first in the lower half; then the leading bytes of each value, most
    /// significant first.
    bytes: Box<[u8]>,
    /// Empty, or one entry per ordinal: an explicit timestamp or [`OWN_TIME`].
    times: Box<[i64]>,
    extras: Option<Box<SampleExtras>>,
}

impl PackedRow {
    /// Returns an empty row of `dictionary`.
    pub(crate) fn empty(dictionary: DictionaryId) -> Self {
        Self {
            dictionary,
            ..Self::default()
        }
    }

    /// Packs `row`.
    pub(crate) fn pack(row: &RowValues) -> Self {
        let n = row.values.len();
        let mut bytes = vec![0; n.div_ceil(2) + 8 * n];
        let (lengths, values) = bytes.split_at_mut(n.div_ceil(2));
        let mut end = 0;
        for (index, value) in row.values.iter().enumerate() {
            let length = if row.has(index) {
                let bits = value.to_bits();
                // Writes all eight bytes; the next value overwrites the trailing zeros.
                values[end..end + 8].copy_from_slice(&bits.to_be_bytes());
                LONGEST - (bits.trailing_zeros() / 8) as u8
            } else {
                ABSENT
            };
            lengths[index / 2] |= length << (index % 2 * 4);
            end += usize::from(length % ABSENT);
        }
        Self {
            dictionary: row.dictionary,
            n_ordinals: n as u32,
            n_present: row.n_present as u32,
            bytes: bytes[..n.div_ceil(2) + end].into(),
            times: row.times.as_slice().into(),
            extras: row.extras.clone(),
        }
    }

    /// Unpacks the values into `row`, replacing its content.
    pub(crate) fn unpack(&self, row: &mut RowValues) {
        row.clear(self.dictionary);
        row.n_present = self.len();
        row.values.reserve(self.n_ordinals());
        row.present.resize(self.n_ordinals().div_ceil(64), 0);
        let (lengths, mut values) = self.bytes.split_at(self.n_ordinals().div_ceil(2));
        for index in 0..self.n_ordinals() {
            let length = length_in(lengths, index);
            row.present[index / 64] |= u64::from(length != ABSENT) << (index % 64);
            let length = length % ABSENT;
            row.values.push(f64::from_bits(bits_at(values, length)));
            values = &values[usize::from(length)..];
        }
        row.times.extend_from_slice(&self.times);
        row.extras.clone_from(&self.extras);
    }

    /// Returns the unpacked values.
    pub(crate) fn to_values(&self) -> RowValues {
        let mut row = RowValues::default();
        self.unpack(&mut row);
        row
    }

    /// Returns the lengths and values in the form in which they are logged.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Reads what [`PackedRow::bytes`] returned for a row of `n_ordinals`.
    pub(crate) fn read(
        dictionary: DictionaryId,
        n_ordinals: usize,
        reader: &mut Reader<'_>,
    ) -> Result<Self, DecodeError> {
        let n_lengths = n_ordinals.div_ceil(2);
        let lengths = reader.rest();
        let Some(lengths) = lengths.get(..n_lengths) else {
            return Err(reader.error("lengths of values are truncated"));
        };
        let (mut n_bytes, mut n_present) = (0, 0);
        for index in 0..n_ordinals {
            let length = length_in(lengths, index);
            if length > LONGEST && length != ABSENT {
                return Err(reader.error("length of a value out of bounds"));
            }
            n_present += u32::from(length != ABSENT);
            n_bytes += usize::from(length % ABSENT);
        }
        Ok(Self {
            dictionary,
            n_ordinals: n_ordinals as u32,
            n_present,
            bytes: reader.take(n_lengths + n_bytes)?.into(),
            ..Self::default()
        })
    }

    /// Returns the row with explicit timestamps and extras.
    pub(crate) fn with_extras(mut self, times: Vec<i64>, extras: SampleExtras) -> Self {
        debug_assert!(times.is_empty() || times.len() == self.n_ordinals());
        self.times = times.into();
        let is_plain = extras.histograms.is_empty() && extras.starts.is_empty();
        self.extras = (!is_plain).then(|| Box::new(extras));
        self
    }

    /// Returns the row for a `dictionary` in which its series have the same ordinals.
    pub(crate) fn with_dictionary(self, dictionary: DictionaryId) -> Self {
        Self { dictionary, ..self }
    }

    /// Returns the approximate size in memory. Histograms are shared with other copies of the row.
    pub(crate) fn n_bytes(&self) -> usize {
        size_of::<Self>() + self.bytes.len() + size_of_val(&*self.times)
    }

    pub(crate) fn dictionary(&self) -> DictionaryId {
        self.dictionary
    }

    /// Returns the number of series that have a value.
    pub(crate) fn len(&self) -> usize {
        self.n_present as usize
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.n_present == 0
    }

    /// Returns the number of ordinals, of present and absent series.
    pub(crate) fn n_ordinals(&self) -> usize {
        self.n_ordinals as usize
    }

    pub(crate) fn has(&self, index: usize) -> bool {
        index < self.n_ordinals() && length_in(&self.bytes, index) != ABSENT
    }

    /// Returns the ordinals of the series that have a value, ascending.
    pub(crate) fn ordinals(&self) -> impl Iterator<Item = usize> {
        (0..self.n_ordinals()).filter(|index| self.has(*index))
    }

    /// Returns the value at `index`, if the series is present.
    pub(crate) fn get(&self, index: usize) -> Option<f64> {
        if !self.has(index) {
            return None;
        }
        let (lengths, values) = self.bytes.split_at(self.n_ordinals().div_ceil(2));
        let start = sum_before(lengths, index);
        let bits = bits_at(&values[start..], length_in(lengths, index));
        Some(f64::from_bits(bits))
    }

    pub(crate) fn has_times(&self) -> bool {
        !self.times.is_empty()
    }

    /// Returns the oldest explicit timestamp.
    pub(crate) fn oldest_time(&self) -> Option<Timestamp> {
        (0..self.times.len())
            .filter_map(|index| self.explicit_time(index))
            .min()
    }

    /// Returns the explicit timestamp at `index`, if there is one.
    pub(crate) fn explicit_time(&self, index: usize) -> Option<Timestamp> {
        match self.times.get(index) {
            None | Some(&OWN_TIME) => None,
            Some(millis) => Some(Timestamp::from_millis(*millis)),
        }
    }

    /// Returns the histogram of `series`, or `None` if its value is a float.
    pub(crate) fn histogram(&self, series: Ordinal) -> Option<&Arc<Histogram>> {
        self.extras()?.histograms.get(series.0 as usize)
    }

    /// Returns the histograms and start timestamps, if the row has any.
    pub(crate) fn extras(&self) -> Option<&SampleExtras> {
        self.extras.as_deref()
    }

    /// Returns the histograms with their ordinals.
    pub(crate) fn histograms_mut(&mut self) -> impl Iterator<Item = (u32, &mut Arc<Histogram>)> {
        let extras = self.extras.as_deref_mut().into_iter();
        extras.flat_map(|extras| extras.histograms.iter_mut())
    }
}

fn length_in(lengths: &[u8], index: usize) -> u8 {
    lengths[index / 2] >> (index % 2 * 4) & 15
}

/// Returns the bits of the value whose `length` leading bytes begin `bytes`.
fn bits_at(bytes: &[u8], length: u8) -> u64 {
    let mask = u64::MAX.checked_shl(64 - 8 * u32::from(length));
    let first = match bytes.first_chunk() {
        Some(whole) => u64::from_be_bytes(*whole),
        None => {
            let mut whole = [0; 8];
            whole[..bytes.len()].copy_from_slice(bytes);
            u64::from_be_bytes(whole)
        }
    };
    first & mask.unwrap_or(0)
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

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn any_value() -> impl Strategy<Value = f64> {
        prop_oneof![
            any::<u64>().prop_map(f64::from_bits),
            any::<i16>().prop_map(f64::from),
            Just(0.0),
            Just(-0.0),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(128))]

        #[test]
        fn a_packed_row_round_trips_bit_for_bit(
            samples in prop::collection::btree_map(0u32..150, (any_value(), prop::option::weighted(0.1, any::<i32>())), 0..120),
        ) {
            let mut row = RowValues::new(DictionaryId(3));
            for (index, (value, time)) in &samples {
                let time = time.map(|millis| Timestamp::from_millis(i64::from(millis)));
                row.set(Ordinal(*index), *value, time);
            }
            let packed = PackedRow::pack(&row);
            prop_assert_eq!(&packed.to_values(), &row);
            prop_assert_eq!((packed.len(), packed.n_ordinals()), (row.len(), row.values.len()));
            for index in 0..160 {
                prop_assert_eq!(packed.get(index).map(f64::to_bits), row.get(index).map(f64::to_bits));
                prop_assert_eq!(packed.explicit_time(index), row.explicit_time(index));
            }
            let mut reader = Reader::new(packed.bytes());
            let read = PackedRow::read(DictionaryId(3), packed.n_ordinals(), &mut reader).unwrap();
            prop_assert_eq!(reader.rest(), b"");
            prop_assert_eq!(read.with_extras(row.times.clone(), SampleExtras::default()).to_values(), row);
        }

        #[test]
        fn any_bytes_are_a_row_or_an_error(bytes in prop::collection::vec(any::<u8>(), 0..80), n in 0usize..40) {
            if let Ok(row) = PackedRow::read(DictionaryId(0), n, &mut Reader::new(&bytes)) {
                let dense = row.to_values();
                for index in 0..n {
                    prop_assert_eq!(row.get(index).map(f64::to_bits), dense.get(index).map(f64::to_bits));
                }
            }
        }
    }

    #[test]
    fn numbers_of_few_digits_take_few_bytes() {
        let length = |value: f64| {
            let mut row = RowValues::new(DictionaryId(0));
            row.set(Ordinal(0), value, None);
            PackedRow::pack(&row).bytes().len() - 1
        };
        assert_eq!(length(0.0), 0);
        assert_eq!(length(1.0), 2);
        assert_eq!(length(999_999.0), 4);
        assert_eq!(length(0.1), 8);
    }
}
