//! The identity of a pushed series, with which its samples travel once its labels are known.
use crate::{GroupKey, Labels, Sample};

/// A hash of 128 bits, which stands for a label set. It is never stored, and may differ between releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Fingerprint(pub [u64; 2]);

impl Fingerprint {
    /// Returns the fingerprint of an encoded label set.
    pub fn of(encoded: &[u8]) -> Self {
        let hash = xxhash_rust::xxh3::xxh3_128(encoded);
        Self([hash as u64, (hash >> 64) as u64])
    }
}

/// Identifies a pushed series without its labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SeriesId {
    /// The group of the series.
    pub group: GroupKey,
    /// The fingerprint of its labels.
    pub fingerprint: Fingerprint,
}

impl SeriesId {
    /// Returns the ID of the pushed series with `labels`.
    pub fn of(labels: &Labels) -> Self {
        Self {
            group: GroupKey::for_pushed(labels),
            fingerprint: labels.fingerprint(),
        }
    }
}

/// The float samples of many series, without an allocation for each. A series may occur more than once.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SamplesById {
    /// Each series, and where its samples end.
    series: Vec<(SeriesId, usize)>,
    samples: Vec<Sample>,
}

impl SamplesById {
    /// Returns an empty list with room for these numbers of series and samples.
    pub fn with_capacity(n_series: usize, n_samples: usize) -> Self {
        Self {
            series: Vec::with_capacity(n_series),
            samples: Vec::with_capacity(n_samples),
        }
    }

    /// Appends a series.
    pub fn push(&mut self, id: SeriesId, samples: impl IntoIterator<Item = Sample>) {
        self.samples.extend(samples);
        self.series.push((id, self.samples.len()));
    }

    /// Returns the series at `index`.
    ///
    /// # Panics
    /// If there is no such series.
    #[inline]
    pub fn get(&self, index: usize) -> (SeriesId, &[Sample]) {
        let start = index
            .checked_sub(1)
            .map_or(0, |before| self.series[before].1);
        let (id, end) = self.series[index];
        (id, &self.samples[start..end])
    }

    /// Iterates over the series in their order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (SeriesId, &[Sample])> {
        (0..self.series.len()).map(|index| self.get(index))
    }
}
