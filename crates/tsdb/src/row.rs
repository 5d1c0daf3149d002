//! The values of a row, indexed by the ordinals of its group's dictionary.
mod packed;
mod times;

use std::sync::Arc;

use model::{Histogram, SparseColumn, Timestamp};

use crate::codec::histograms;
pub(crate) use packed::PackedRow;

/// The index of a series in its group's dictionary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ordinal(pub u32);

impl Ordinal {
    /// Stands for the ordinal of a series that was rejected by a limit.
    pub const REJECTED: Self = Self(u32::MAX);
}

/// The ID of a group's dictionary. Ordinals are valid only together with the dictionary that assigned them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DictionaryId(pub u32);

/// Marks a sample without an explicit timestamp in a row where other samples have one.
pub(crate) const OWN_TIME: i64 = i64::MIN;

/// The values of one row, indexed by ordinal.
///
/// Scrapers keep a `RowValues` from scrape to scrape and refill it after [`RowValues::clear`].
#[derive(Clone, Debug, Default)]
pub struct RowValues {
    dictionary: DictionaryId,
    n_present: usize,
    /// A histogram is represented by its sum. The value of an absent series is unspecified.
    values: Vec<f64>,
    /// One bit per ordinal, lowest first.
    present: Vec<u64>,
    /// Empty, or one entry per ordinal: an explicit timestamp or [`OWN_TIME`].
    times: Vec<i64>,
    /// `None` for a row of floats, which most rows are.
    extras: Option<Box<SampleExtras>>,
}

/// Native histograms and start timestamps of a row, by ordinal.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct SampleExtras {
    pub(crate) histograms: SparseColumn<Arc<Histogram>>,
    /// The start timestamps that are known.
    pub(crate) starts: SparseColumn<Timestamp>,
}

impl RowValues {
    /// Returns an empty row of `dictionary`.
    pub fn new(dictionary: DictionaryId) -> Self {
        Self {
            dictionary,
            ..Self::default()
        }
    }

    /// Removes all values and sets the dictionary.
    pub fn clear(&mut self, dictionary: DictionaryId) {
        self.dictionary = dictionary;
        self.n_present = 0;
        self.values.clear();
        self.present.clear();
        self.times.clear();
        self.extras = None;
    }

    /// Returns the dictionary that assigned the ordinals.
    pub fn dictionary(&self) -> DictionaryId {
        self.dictionary
    }

    /// Sets the value of `series`, with its explicit timestamp if it has one. Returns false and changes nothing if the
    /// series has a value.
    pub fn set(&mut self, series: Ordinal, value: f64, time: Option<Timestamp>) -> bool {
        let index = series.0 as usize;
        if self.has(index) {
            return false;
        }
        if index >= self.values.len() {
            self.values.resize(index + 1, 0.0);
            self.present.resize(index / 64 + 1, 0);
        }
        self.values[index] = value;
        self.present[index / 64] |= 1 << (index % 64);
        self.n_present += 1;
        if time.is_some() || !self.times.is_empty() {
            self.times.resize(self.values.len(), OWN_TIME);
        }
        if let Some(time) = time {
            self.times[index] = time.as_millis();
        }
        true
    }

    /// Sets the value of `series` to a histogram. Returns false and changes nothing if the series has a value or the
    /// histogram has too many buckets to be stored.
    pub fn set_histogram(
        &mut self,
        series: Ordinal,
        histogram: Arc<Histogram>,
        time: Option<Timestamp>,
    ) -> bool {
        let is_set = histograms::fits(&histogram) && self.set(series, histogram.sum, time);
        if is_set {
            self.attach_histogram(series, histogram);
        }
        is_set
    }

    /// Attaches `histogram` to `series`, whose value is the histogram's sum.
    pub(crate) fn attach_histogram(&mut self, series: Ordinal, histogram: Arc<Histogram>) {
        let extras = self.extras.get_or_insert_default();
        extras.histograms.insert(series.0, histogram);
    }

    /// Sets the start timestamp of `series`, which must have a value.
    pub fn set_start(&mut self, series: Ordinal, start: Timestamp) {
        debug_assert!(self.has(series.0 as usize));
        let extras = self.extras.get_or_insert_default();
        extras.starts.insert(series.0, start);
    }

    /// Removes the value of `series` with its extras.
    pub fn remove(&mut self, series: Ordinal) {
        let index = series.0 as usize;
        if !self.has(index) {
            return;
        }
        self.present[index / 64] &= !(1 << (index % 64));
        self.n_present -= 1;
        if let Some(time) = self.times.get_mut(index) {
            *time = OWN_TIME;
        }
        if let Some(extras) = &mut self.extras {
            extras.histograms.remove(index);
            extras.starts.remove(index);
        }
        self.extras
            .take_if(|extras| **extras == SampleExtras::default());
    }

    /// Returns the value of `series` and its explicit timestamp. The value of a histogram is its sum.
    pub fn sample(&self, series: Ordinal) -> Option<(f64, Option<Timestamp>)> {
        let index = series.0 as usize;
        Some((self.get(index)?, self.explicit_time(index)))
    }

    /// Returns true if a sample with an explicit timestamp was set.
    pub fn has_times(&self) -> bool {
        !self.times.is_empty()
    }

    /// Copies the value of `ordinal` from `other`, where it has the ordinal `theirs`, with its extras.
    pub(crate) fn copy_from(&mut self, ordinal: Ordinal, other: &Self, theirs: Ordinal) {
        let index = theirs.0 as usize;
        let Some(value) = other.get(index) else {
            return;
        };
        self.set(ordinal, value, other.explicit_time(index));
        if let Some(extras) = &other.extras {
            if let Some(histogram) = extras.histograms.get(index) {
                self.attach_histogram(ordinal, Arc::clone(histogram));
            }
            if let Some(start) = extras.starts.get(index) {
                self.set_start(ordinal, *start);
            }
        }
    }

    /// Returns the number of series whose value is a histogram.
    pub fn n_histograms(&self) -> usize {
        self.extras
            .as_ref()
            .map_or(0, |extras| extras.histograms.iter().count())
    }

    /// Returns the histogram of `series`, or `None` if its value is a float.
    pub fn histogram(&self, series: Ordinal) -> Option<&Arc<Histogram>> {
        let extras = self.extras.as_deref()?;
        extras.histograms.get(series.0 as usize)
    }

    /// Returns the start timestamp of `series`, if it is known.
    pub fn start(&self, series: Ordinal) -> Option<Timestamp> {
        let extras = self.extras.as_deref()?;
        extras.starts.get(series.0 as usize).copied()
    }

    /// Returns the number of series that have a value.
    pub fn len(&self) -> usize {
        self.n_present
    }

    /// Returns true if no series has a value.
    pub fn is_empty(&self) -> bool {
        self.n_present == 0
    }

    /// Returns ordinals, values and explicit timestamps, by ascending ordinal. The value of a histogram is its sum.
    pub fn iter(&self) -> impl Iterator<Item = (Ordinal, f64, Option<Timestamp>)> {
        (0..self.values.len())
            .filter(|index| self.has(*index))
            .map(|index| {
                let time = self.explicit_time(index);
                (Ordinal(index as u32), self.values[index], time)
            })
    }

    pub(crate) fn has(&self, index: usize) -> bool {
        let word = self.present.get(index / 64).copied().unwrap_or(0);
        word >> (index % 64) & 1 == 1
    }

    /// Returns the value at `index`, if the series is present.
    pub(crate) fn get(&self, index: usize) -> Option<f64> {
        self.has(index).then(|| self.values[index])
    }

    /// Returns the explicit timestamp at `index`, if there is one.
    pub(crate) fn explicit_time(&self, index: usize) -> Option<Timestamp> {
        match self.times.get(index) {
            None | Some(&OWN_TIME) => None,
            Some(millis) => Some(Timestamp::from_millis(*millis)),
        }
    }
}

impl PartialEq for RowValues {
    /// Compares values bit for bit and ignores absent series.
    fn eq(&self, other: &Self) -> bool {
        let bits = |(o, v, t): (Ordinal, f64, Option<Timestamp>)| (o, v.to_bits(), t);
        self.dictionary == other.dictionary
            && self.extras == other.extras
            && self.iter().map(bits).eq(other.iter().map(bits))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_value_of_a_series_is_kept() {
        let mut row = RowValues::new(DictionaryId(0));
        assert!(row.set(Ordinal(70), 1.0, None));
        assert!(row.set(Ordinal(2), 2.0, Some(Timestamp::from_millis(5))));
        assert!(!row.set(Ordinal(70), 3.0, None));
        assert_eq!(
            row.iter().collect::<Vec<_>>(),
            [
                (Ordinal(2), 2.0, Some(Timestamp::from_millis(5))),
                (Ordinal(70), 1.0, None)
            ]
        );
        let histogram = Arc::new(Histogram {
            sum: 4.0,
            ..Histogram::default()
        });
        assert!(row.set_histogram(Ordinal(9), Arc::clone(&histogram), None));
        assert!(!row.set_histogram(Ordinal(2), Arc::clone(&histogram), None));
        row.set_start(Ordinal(2), Timestamp::from_millis(1));
        assert_eq!(row.get(9), Some(4.0));
        assert_eq!(row.histogram(Ordinal(9)), Some(&histogram));
        assert_eq!(row.histogram(Ordinal(2)), None);
        assert_eq!(row.n_histograms(), 1);
        assert_eq!(row.start(Ordinal(2)), Some(Timestamp::from_millis(1)));
        let mut other = RowValues::new(DictionaryId(0));
        for index in [9, 2, 70, 5] {
            other.copy_from(Ordinal(index), &row, Ordinal(index));
        }
        assert_eq!(other, row);
        row.clear(DictionaryId(1));
        assert!(row.is_empty());
        assert!(row.set(Ordinal(0), f64::NAN, None));
        assert_eq!(row, row.clone());
    }
}
