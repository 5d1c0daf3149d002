//! The extras of a column's samples: native histograms and start timestamps.
//!
//! ```text
//! u8 flags (1: histograms, 2: start timestamps)
//! histograms: presence among the column's samples, then the histograms without their sums
//! start timestamps: presence among the column's samples, then the times
//! ```
use std::{ops::Range, sync::Arc};

use model::{Histogram, Presence, SparseColumn, Timestamp};

use super::{DecodeError, Reader, histograms, presence, times};

const HISTOGRAMS: u8 = 1;
const STARTS: u8 = 2;

/// Decoded extras. The histograms lack their sums, which are the column's values.
#[derive(Debug)]
pub(crate) struct DecodedExtras {
    histograms: SparseColumn<Histogram>,
    starts: SparseColumn<Timestamp>,
}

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

/// Decodes what [`encode`] wrote for `n` samples.
pub(crate) fn decode(reader: &mut Reader<'_>, n: usize) -> Result<DecodedExtras, DecodeError> {
    let flags = reader.u8()?;
    if flags == 0 || flags > HISTOGRAMS + STARTS {
        return Err(reader.error("unknown flags of sample extras"));
    }
    let mut extras = DecodedExtras {
        histograms: SparseColumn::new(),
        starts: SparseColumn::new(),
    };
    if flags & HISTOGRAMS != 0 {
        let present = presence::decode(reader, n)?;
        let histograms = histograms::decode(reader, present.len())?;
        let read = SparseColumn::from_parts(present.iter(), histograms);
        extras.histograms =
            read.ok_or_else(|| reader.error("presence of histograms does not match"))?;
    }
    if flags & STARTS != 0 {
        let present = presence::decode(reader, n)?;
        if present.is_empty() {
            return Err(reader.error("no start timestamps"));
        }
        let starts = times::decode(reader, present.len())?;
        let starts = starts.into_iter().map(Timestamp::from_millis).collect();
        let read = SparseColumn::from_parts(present.iter(), starts);
        extras.starts =
            read.ok_or_else(|| reader.error("presence of start timestamps does not match"))?;
    }
    Ok(extras)
}

impl DecodedExtras {
    /// Returns the histograms and start timestamps of the samples in `part`, indexed from its start; `sums` are the
    /// values of these samples.
    pub(crate) fn select(
        self,
        part: Range<usize>,
        sums: &[f64],
    ) -> (SparseColumn<Arc<Histogram>>, SparseColumn<Timestamp>) {
        let (mut histograms, mut starts) = (SparseColumn::new(), SparseColumn::new());
        let index_in_part = |at: u32| {
            let is_in = part.contains(&(at as usize));
            is_in.then(|| at - part.start as u32)
        };
        for (at, mut histogram) in self.histograms {
            if let Some(at) = index_in_part(at) {
                histogram.sum = sums[at as usize];
                histograms.push(at, Arc::new(histogram));
            }
        }
        for (at, start) in self.starts {
            if let Some(at) = index_in_part(at) {
                starts.push(at, start);
            }
        }
        (histograms, starts)
    }
}
