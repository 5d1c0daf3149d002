//! The end of a pack, which says what it has and where.
use std::{collections::BTreeMap, ops::Range};

use model::{GroupKey, Shard, TimeRange, Timestamp};

use super::{
    Obstacle, PACK_FORMAT, Scope, damaged,
    page::{Page, Section},
    parts::Downloaded,
};
use crate::codec::{DecodeError, Reader, open_any, put_bytes, put_uvarint, put_varint, seal};

/// The last bytes of every pack.
const MAGIC: &[u8] = b"PLPK";
/// The version, the offset of the directory, their checksum, and [`MAGIC`].
const TRAILER_BYTES: u64 = 17;
/// The first download has this much of the end, which mostly includes the directory.
const TAIL_BYTES: u64 = if cfg!(test) { 40 } else { 128 << 10 };

/// A section that all metrics use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shared {
    /// The explicit timestamps of summaries.
    SummaryTimes,
    /// Those of chunks, and the heads of pushed series with irregular times of their own.
    Times,
    /// The other heads, which most queries need.
    Rows,
}

impl Shared {
    pub(super) const ALL: [Self; 3] = [Self::SummaryTimes, Self::Times, Self::Rows];
}

/// What a pack has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directory {
    /// Its rows.
    pub scope: Scope,
    /// What its writer has noted.
    pub notes: Vec<u8>,
    /// The number of its samples, including staleness markers and those that a deletion hides.
    pub n_samples: u64,
    /// In the order of [`Shared::ALL`].
    pub(super) sections: [Section; 3],
    /// Ascending, each with the numbers of its entries in these sections.
    pub(super) groups: Vec<(GroupKey, [Range<u64>; 3])>,
    pub(super) metrics: BTreeMap<String, MetricPlace>,
}

/// Where a metric is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MetricPlace {
    pub(super) start: u64,
    /// Its last part.
    pub(super) index: Range<u64>,
}

impl Directory {
    /// Iterates over the names of the metrics, each with its size in bytes.
    pub fn metrics(&self) -> impl Iterator<Item = (&str, u64)> {
        (self.metrics.iter()).map(|(name, place)| (name.as_str(), place.index.end - place.start))
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let (mut dst, Scope { slots, shards }) = (Vec::new(), &self.scope);
        put_varint(&mut dst, slots.start().as_millis());
        put_varint(&mut dst, slots.end().as_millis());
        put_uvarint(&mut dst, shards.start().0.into());
        put_uvarint(&mut dst, shards.end().0.into());
        put_bytes(&mut dst, &self.notes);
        put_uvarint(&mut dst, self.n_samples);
        self.sections
            .iter()
            .for_each(|section| section.encode(&mut dst));
        put_uvarint(&mut dst, self.groups.len() as u64);
        for (group, entries) in &self.groups {
            dst.extend(group.0.to_le_bytes());
            entries
                .iter()
                .for_each(|own| put_uvarint(&mut dst, own.end - own.start));
        }
        put_uvarint(&mut dst, self.metrics.len() as u64);
        for (name, MetricPlace { start, index }) in &self.metrics {
            put_bytes(&mut dst, name.as_bytes());
            put_uvarint(&mut dst, index.start - start);
            put_uvarint(&mut dst, index.end - index.start);
        }
        dst
    }

    /// Returns the bytes that follow a directory at `offset`.
    pub(super) fn trailer(offset: u64) -> Vec<u8> {
        [
            &seal([&[PACK_FORMAT][..], &offset.to_le_bytes()].concat()),
            MAGIC,
        ]
        .concat()
    }

    pub(super) fn read(parts: &Downloaded) -> Result<Self, Obstacle> {
        let tail = parts.get(parts.size.saturating_sub(TAIL_BYTES)..parts.size)?;
        let trailer = &tail[tail.len().saturating_sub(TRAILER_BYTES as usize)..];
        let trailer = trailer
            .strip_suffix(MAGIC)
            .ok_or(damaged("it does not end like a pack"))?;
        let offset = match open_any(trailer)? {
            (PACK_FORMAT, offset) => Reader::new(offset).u64_le()?,
            (version, _) => return Err(Obstacle::NewerFormat(version)),
        };
        let bytes = parts.get(offset..parts.size - TRAILER_BYTES)?;
        let page = Page::decode(&mut Reader::new(bytes), offset)?;
        Ok(Self::decode(&mut Reader::new(page.get(0)?))?)
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut time = || reader.varint().map(Timestamp::from_millis);
        let slots =
            TimeRange::new(time()?, time()?).map_err(|_| reader.error("slots out of order"))?;
        let mut shard = || {
            reader
                .count(u16::MAX.into())
                .map(|number| Shard(number as u16))
        };
        let scope = Scope {
            slots,
            shards: shard()?..=shard()?,
        };
        let (notes, n_samples) = (reader.bytes()?.to_vec(), reader.uvarint()?);
        let sections = [
            Section::decode(reader)?,
            Section::decode(reader)?,
            Section::decode(reader)?,
        ];
        let (mut groups, mut entries) = (Vec::new(), [0..0_u64, 0..0, 0..0]);
        for _ in 0..reader.count(reader.rest().len())? {
            let group = GroupKey(reader.u64_le()?);
            for own in &mut entries {
                *own = own.end..own.end.saturating_add(reader.uvarint()?);
            }
            groups.push((group, entries.clone()));
        }
        let (mut metrics, mut start) = (BTreeMap::new(), 0_u64);
        for _ in 0..reader.count(reader.rest().len())? {
            let (name, middle) = (reader.text()?, start.saturating_add(reader.uvarint()?));
            let index = middle..middle.saturating_add(reader.uvarint()?);
            let start = std::mem::replace(&mut start, index.end);
            metrics.insert(name.to_owned(), MetricPlace { start, index });
        }
        reader.finish()?;
        if !groups.is_sorted_by(|a, b| a.0 < b.0) {
            return Err(reader.error("groups out of order"));
        }
        Ok(Self {
            scope,
            notes,
            n_samples,
            sections,
            groups,
            metrics,
        })
    }
}
