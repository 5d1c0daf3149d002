//! Estimates the memory that the samples of a block take once they are read, without decoding them.
//!
//! The number of samples says little: a constant stays encoded in a few bytes, and a native histogram takes hundreds.
use std::ops::AddAssign;

use super::{BlockHead, EXTRAS, TIMES, TIMES_OWN, chain, open};
use crate::codec::{DecodeError, Reader, extras, presence};

/// Values stay encoded, but may be packed again in an encoding that is larger by this factor.
const REPACKING: usize = 2;
const EXPLICIT_TIME_BYTES: usize = 8;
const START_BYTES: usize = 16;
/// A native histogram with about 40 buckets.
const HISTOGRAM_BYTES: usize = 512;

/// What reading some columns costs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Weight {
    pub(crate) n_bytes: usize,
    pub(crate) has_histograms: bool,
}

impl AddAssign for Weight {
    fn add_assign(&mut self, other: Self) {
        self.n_bytes += other.n_bytes;
        self.has_histograms |= other.has_histograms;
    }
}

impl BlockHead {
    /// Returns the weight of the columns in `chunk`, or in the head if that is `None`.
    pub(crate) fn weight(&self, chunk: Option<&[u8]>) -> Result<Weight, DecodeError> {
        let mut reader = match chunk {
            Some(chunk) => open(chunk)?.1,
            None => Reader::new(self.inline.as_deref().unwrap_or_default()),
        };
        let mut weight = Weight::default();
        while !reader.rest().is_empty() {
            weight += self.column_weight(reader.bytes()?)?;
        }
        Ok(weight)
    }

    fn column_weight(&self, body: &[u8]) -> Result<Weight, DecodeError> {
        let mut weight = Weight {
            n_bytes: REPACKING * body.len(),
            has_histograms: false,
        };
        if chain::is_relative(body) {
            // The stored distances may be much smaller than the values.
            weight.n_bytes += self.n_rows();
            return Ok(weight);
        }
        let mut reader = Reader::new(body);
        let kind = reader.u8()?;
        if kind == TIMES_OWN {
            return Ok(weight);
        }
        let n_samples = presence::decode(&mut reader, self.n_rows())?.len();
        if kind & TIMES != TIMES_OWN {
            weight.n_bytes += n_samples * EXPLICIT_TIME_BYTES;
        }
        if kind & EXTRAS != 0 {
            weight.has_histograms = extras::have_histograms(reader.bytes()?);
            weight.n_bytes += n_samples
                * if weight.has_histograms {
                    HISTOGRAM_BYTES
                } else {
                    START_BYTES
                };
        }
        Ok(weight)
    }
}
