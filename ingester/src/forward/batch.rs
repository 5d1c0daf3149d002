//! The content of one request.
use std::ops::Range;

use bytes::Bytes;
use model::Timestamp;
use remote::{Encoder, Entry};

/// A request ends at this size, whatever the number of its samples.
const MAX_BYTES: usize = 8 << 20;

/// The numbers of floats, histograms, exemplars and metadata.
pub(super) type Counts = [u64; 4];

/// A request under construction.
pub(super) struct BatchBuilder {
    encoder: Encoder,
    n_entries: usize,
    pub(super) batch: Batch,
}

/// A request.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) body: Bytes,
    /// Where each row of a group is in the decompressed body, and what it has.
    pub(super) rows: Vec<(Range<usize>, Counts)>,
    /// The time of the newest sample.
    pub(super) newest: Option<Timestamp>,
    /// Whether an earlier request of the lane has earlier samples of the same series.
    pub(super) is_dependent: bool,
}

impl BatchBuilder {
    pub(super) fn new(encoder: Encoder) -> Self {
        Self {
            encoder,
            n_entries: 0,
            batch: Batch::default(),
        }
    }

    pub(super) fn add(&mut self, entry: &Entry<'_>, begins_row: bool) {
        let (rows, start) = (&mut self.batch.rows, self.encoder.n_bytes());
        if begins_row || rows.is_empty() {
            rows.push((start..start, Counts::default()));
        }
        self.encoder.add(entry);
        if let Some((bytes, counts)) = rows.last_mut() {
            bytes.end = self.encoder.n_bytes();
            counts[usize::from(entry.histogram.is_some())] += 1;
            counts[2] += entry.exemplars.len() as u64;
        }
        self.batch.newest = self.batch.newest.max(Some(entry.sample.at));
        self.n_entries += 1;
    }

    pub(super) fn is_full(&self, max_entries: usize) -> bool {
        self.n_entries >= max_entries || self.encoder.n_bytes() >= MAX_BYTES
    }

    /// Returns the request unless it is empty, and begins the next one.
    pub(super) fn take(&mut self) -> Option<Batch> {
        (std::mem::take(&mut self.n_entries) > 0).then(|| Batch {
            body: self.encoder.take().into(),
            ..std::mem::take(&mut self.batch)
        })
    }
}

impl Batch {
    /// Returns a request of one row, which has `n_bytes` before compression.
    pub(super) fn of(n_bytes: usize, body: Vec<u8>, counts: Counts) -> Self {
        Self {
            body: body.into(),
            rows: vec![(0..n_bytes, counts)],
            ..Self::default()
        }
    }

    pub(super) fn counts(&self) -> Counts {
        std::array::from_fn(|kind| self.rows.iter().map(|(_, counts)| counts[kind]).sum())
    }

    /// Returns a request for each row of one in version 1.
    pub(super) fn split(&self) -> Vec<Self> {
        let message = remote::decompress(&self.body, usize::MAX, &mut |_| true)
            .expect("it was compressed here");
        let row = |(bytes, counts): &(Range<usize>, Counts)| Self {
            newest: self.newest,
            ..Self::of(
                bytes.len(),
                remote::compress(&message[bytes.clone()]),
                *counts,
            )
        };
        self.rows.iter().map(row).collect()
    }
}
