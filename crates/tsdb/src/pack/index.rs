//! What the index of a metric says about each of its chunks.
//!
//! ```text
//! group uvarint | head uvarint | n times uvarint, each uvarint | 0 or 1 + n times of the summary uvarint, each uvarint | label sets
//! ```
use model::Labels;

use super::directory::Shared;
use crate::{
    codec::{DecodeError, Reader, put_uvarint, seal, unsealed},
    dictionary,
};

/// Where the head of a block is: its section, and its number among the entries of its group there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct HeadPlace(pub(super) Shared, pub(super) u64);

/// What a chunk needs beside its own bytes. Entries of shared sections are numbered from the first one of the group.
#[derive(Debug)]
pub(super) struct IndexEntry {
    /// The index of its group in the directory, less that of the chunk before.
    pub(super) group_step: u64,
    pub(super) head: HeadPlace,
    pub(super) times: Vec<u64>,
    /// `None` if the chunk has no summary.
    pub(super) summary_times: Option<Vec<u64>>,
}

impl IndexEntry {
    /// `series` are those of the columns.
    pub(super) fn encode(&self, series: &[Labels]) -> Vec<u8> {
        let HeadPlace(section, number) = self.head;
        let head = number << 1 | u64::from(section == Shared::Times);
        let n_summary_times = self
            .summary_times
            .as_ref()
            .map_or(0, |times| 1 + times.len() as u64);
        let numbers = [self.group_step, head, self.times.len() as u64]
            .into_iter()
            .chain(self.times.iter().copied())
            .chain([n_summary_times])
            .chain(self.summary_times.iter().flatten().copied());
        let mut dst = Vec::new();
        numbers.for_each(|number| put_uvarint(&mut dst, number));
        dst.extend(unsealed(&dictionary::encode(series)));
        dst
    }

    /// Also returns the rest, for [`Self::series`].
    pub(super) fn decode(bytes: &[u8]) -> Result<(Self, &[u8]), DecodeError> {
        let reader = &mut Reader::new(bytes);
        let list = |reader: &mut Reader<'_>, n: usize| {
            (0..n)
                .map(|_| reader.uvarint())
                .collect::<Result<Vec<_>, _>>()
        };
        let (group_step, head) = (reader.uvarint()?, reader.uvarint()?);
        let section = if head & 1 == 1 {
            Shared::Times
        } else {
            Shared::Rows
        };
        let n_times = reader.count(bytes.len())?;
        let times = list(reader, n_times)?;
        let n_summary_times = reader.count(bytes.len())?.checked_sub(1);
        let entry = Self {
            group_step,
            head: HeadPlace(section, head >> 1),
            times,
            summary_times: n_summary_times.map(|n| list(reader, n)).transpose()?,
        };
        Ok((entry, reader.rest()))
    }

    pub(super) fn series(rest: &[u8]) -> Result<Vec<Labels>, DecodeError> {
        dictionary::decode(&seal(rest.to_vec()))
    }
}
