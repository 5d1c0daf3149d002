//! The series of a remote write request that were pushed before.
use std::ops::Range;

use model::{Labels, Sample, SamplesById, SeriesId};

/// Float samples that are sent with the IDs of their series. The labels are decoded only for a replica that does not know an ID.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KnownSeries {
    /// The decompressed request.
    pub request: Vec<u8>,
    pub(super) samples: SamplesById,
    labels: Vec<Range<usize>>,
}

impl KnownSeries {
    /// The maximum number of samples of a series, since it is not split between messages.
    pub const MAX_SAMPLES: usize = 1 << 16;

    /// Appends a series, whose valid labels are at `labels` in the request.
    #[inline]
    pub fn push(&mut self, id: SeriesId, labels: Range<usize>, samples: &[Sample]) {
        self.samples.push(id, samples.iter().copied());
        self.labels.push(labels);
    }

    /// Decodes the labels of the series at `index`. If they are invalid, the result is empty, which ingesters reject.
    pub(super) fn labels(&self, index: usize) -> Labels {
        remote::decode_labels(&self.request[self.labels[index].clone()]).unwrap_or_default()
    }
}
