//! The extras of a column's samples: native histograms and start timestamps.
//!
//! ```text
//! u8 flags (1: histograms, 2: start timestamps)
//! histograms: presence among the column's samples, then the histograms without their sums
//! start timestamps: presence among the column's samples, then the times
//! ```
use std::{ops::Range, sync::Arc};

use column::DecodeBuffer;
use model::{
    Histogram, Presence, SparseColumn, Timestamp, histogram::HistogramColumns, is_stale_nan,
};

use super::{DecodeError, Reader, histograms, presence, times};

const HISTOGRAMS: u8 = 1;
const STARTS: u8 = 2;

/// The histograms and the start timestamps of some samples.
pub(crate) type Extras = (SparseColumn<Arc<Histogram>>, SparseColumn<Timestamp>);

/// Appends the extras of `n` samples. At least one of `histograms` and `starts` must not be empty.
pub(crate) fn encode(
    dst: &mut Vec<u8>,
    n: usize,
    histograms: &SparseColumn<Arc<Histogram>>,
    starts: &SparseColumn<Timestamp>,
) {
    let flags =
        u8::from(!histograms.is_empty()) * HISTOGRAMS + u8::from(!starts.is_empty()) * STARTS;
    dst.push(flags);
    if !histograms.is_empty() {
        let present: Presence = histograms.iter().map(|(place, _)| place).collect();
        presence::encode(dst, &present, n);
        let all: Vec<&Histogram> = histograms.iter().map(|(_, h)| &**h).collect();
        histograms::encode(dst, &all);
    }
    if !starts.is_empty() {
        let present: Presence = starts.iter().map(|(place, _)| place).collect();
        presence::encode(dst, &present, n);
        let starts: Vec<i64> = starts.iter().map(|(_, start)| start.as_millis()).collect();
        times::encode(dst, &starts);
    }
}

/// Returns true if the `encoded` extras include histograms.
pub(crate) fn have_histograms(encoded: &[u8]) -> bool {
    encoded.first().is_some_and(|flags| flags & HISTOGRAMS != 0)
}

/// Reads what [`encode`] wrote for `n` samples. Returns the extras of those in `part`, indexed from its start; `sums` are the values of these.
pub(crate) fn decode(
    reader: &mut Reader<'_>,
    n: usize,
    part: Range<usize>,
    sums: &[f64],
) -> Result<Extras, DecodeError> {
    let flags = reader.u8()?;
    if flags == 0 || flags > HISTOGRAMS + STARTS {
        return Err(reader.error("unknown flags of sample extras"));
    }
    let (first, end) = (part.start as u32, part.end as u32);
    let (mut histograms, mut starts) = (SparseColumn::new(), SparseColumn::new());

    if flags & HISTOGRAMS != 0 {
        let present = presence::decode(reader, n)?;
        let wanted = present.count_below(first)..present.count_below(end);
        let mut places = present.iter().skip(wanted.start).map(|at| at - first);
        histograms = SparseColumn::with_capacity(wanted.len());
        histograms::decode(reader, present.len(), wanted, |histogram| {
            let at = places.next().expect("each histogram is present");
            let sum = sums[at as usize];
            histograms.push(at, Arc::new(Histogram { sum, ..histogram }));
        })?;
    }

    if flags & STARTS != 0 {
        let present = presence::decode(reader, n)?;
        if present.is_empty() {
            return Err(reader.error("no start timestamps"));
        }
        let all = present.iter().zip(times::decode(reader, present.len())?);
        for (at, start) in all.filter(|(at, _)| (first..end).contains(at)) {
            starts.push(at - first, Timestamp::from_millis(start));
        }
    }
    Ok((histograms, starts))
}

/// The encoded extras of a column with `n` samples, of which those in `part` are read.
#[derive(Clone, Debug)]
pub(crate) struct EncodedExtras<'e> {
    pub(crate) bytes: &'e [u8],
    pub(crate) n: usize,
    pub(crate) part: Range<usize>,
}

impl EncodedExtras<'_> {
    /// Appends the histograms apart from staleness markers to `dst`. `sums` are the values of the samples that are read.
    ///
    /// Returns `None` if the extras are damaged, have start timestamps, or do not fit into columns.
    pub(crate) fn append_to(
        &self,
        sums: &[f64],
        buffer: &mut DecodeBuffer,
        dst: &mut HistogramColumns,
    ) -> Option<()> {
        let reader = &mut Reader::new(self.bytes);
        (reader.u8().ok()? == HISTOGRAMS).then_some(())?;
        let present = presence::decode(reader, self.n).ok()?;
        let n_before = |place: usize| present.count_below(place as u32);
        let wanted = n_before(self.part.start)..n_before(self.part.end);

        let has_stale = sums.iter().fold(false, |any, sum| any | is_stale_nan(*sum));
        let sum = |place: u32| sums[place as usize - self.part.start];
        let is_stale =
            |index: usize| has_stale && present.get(index).map(sum).is_some_and(is_stale_nan);
        histograms::decode_columns(reader, (present.len(), wanted), is_stale, buffer, dst)
    }
}
