//! A row whose values are [trimmed].
use std::{ops::Range, sync::Arc};

use model::{Histogram, TimeRange, Timestamp};

use super::{DictionaryId, Ordinal, RowValues, SampleExtras, times::PackedTimes};
use crate::codec::{
    DecodeError, Reader,
    trimmed::{self, ABSENT, Cursor, length_in},
};

/// The packed form of [`RowValues`], in which rows are logged and kept in the head.
#[derive(Clone, Debug, Default)]
pub(crate) struct PackedRow {
    dictionary: DictionaryId,
    n_ordinals: u32,
    n_present: u32,
    bytes: Box<[u8]>,
    /// See [`trimmed::offsets`].
    offsets: Box<[u32]>,
    times: PackedTimes,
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
        let bytes = trimmed::encode((0..n).map(|index| row.get(index)));
        Self {
            dictionary: row.dictionary,
            n_ordinals: n as u32,
            n_present: row.n_present as u32,
            bytes: bytes[..].into(),
            offsets: trimmed::offsets(&bytes, n),
            times: PackedTimes::new(&row.times),
            extras: row.extras.clone(),
        }
    }

    /// Iterates over the values at `indexes`, as far as the row has them.
    #[inline]
    pub(crate) fn values(&self, indexes: Range<usize>) -> impl Iterator<Item = Option<f64>> {
        trimmed::decode(&self.bytes, self.n_ordinals(), indexes)
    }

    /// Returns the unpacked values.
    pub(crate) fn to_values(&self) -> RowValues {
        let mut row = RowValues::new(self.dictionary);
        row.n_present = self.len();
        row.values.reserve(self.n_ordinals());
        row.present.resize(self.n_ordinals().div_ceil(64), 0);
        for (index, value) in self.values(0..self.n_ordinals()).enumerate() {
            row.present[index / 64] |= u64::from(value.is_some()) << (index % 64);
            row.values.push(value.unwrap_or_default());
        }
        row.times.extend(self.times.iter());
        row.extras.clone_from(&self.extras);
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
        let Some((n_bytes, n_present)) = trimmed::measure(lengths, n_ordinals) else {
            return Err(reader.error("length of a value out of bounds"));
        };
        Ok(Self {
            dictionary,
            n_ordinals: n_ordinals as u32,
            n_present,
            offsets: trimmed::offsets(lengths, n_ordinals),
            bytes: reader.take(n_lengths + n_bytes)?.into(),
            ..Self::default()
        })
    }

    /// Returns the row with explicit timestamps and extras.
    pub(crate) fn with_extras(mut self, times: Vec<i64>, extras: SampleExtras) -> Self {
        debug_assert!(times.is_empty() || times.len() == self.n_ordinals());
        self.times = PackedTimes::new(&times);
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
        size_of::<Self>() + self.bytes.len() + size_of_val(&*self.offsets) + self.times.n_bytes()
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

    /// Returns a number that depends on the memory around the value at `index`.
    #[inline]
    pub(crate) fn prefetch(&self, index: usize) -> usize {
        let byte = |place: usize| u32::from(self.bytes.get(place).copied().unwrap_or(0));
        let n_lengths = self.n_ordinals().div_ceil(2);
        let guess = n_lengths + (self.bytes.len() - n_lengths) * index / self.n_ordinals().max(1);
        (byte(index / 2) ^ byte(guess) ^ self.offsets.first().unwrap_or(&0)) as usize
    }

    pub(crate) fn cursor(&self) -> Cursor<'_> {
        Cursor::new(&self.bytes, self.n_ordinals(), &self.offsets)
    }

    /// Returns the range from the oldest to the newest explicit timestamp.
    pub(crate) fn time_bounds(&self) -> Option<TimeRange> {
        self.times.bounds
    }

    pub(crate) fn has_times(&self) -> bool {
        self.times.len() > 0
    }

    /// Returns the oldest explicit timestamp.
    pub(crate) fn oldest_time(&self) -> Option<Timestamp> {
        self.times.bounds.map(TimeRange::start)
    }

    /// Returns the explicit timestamp at `index`, if there is one.
    pub(crate) fn explicit_time(&self, index: usize) -> Option<Timestamp> {
        self.times.get(index).map(Timestamp::from_millis)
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
                prop_assert_eq!(packed.cursor().get(index).map(f64::to_bits), row.get(index).map(f64::to_bits));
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
                    prop_assert_eq!(row.cursor().get(index).map(f64::to_bits), dense.get(index).map(f64::to_bits));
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
