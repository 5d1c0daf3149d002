//! The list of chunks in the head of a sealed block that is cut **by metric**, as those of small targets are.
//!
//! ```text
//! n chunks uvarint | for each: n columns uvarint, hash of the metric u16 LE
//! if the chunks are in pages: section u64 LE | for each chunk, and for its summary: length uvarint, if not 0: page uvarint, offset uvarint
//! ```
use std::ops::Range;

use model::GroupKey;
use xxhash_rust::xxh3::xxh3_64;

use crate::codec::{DecodeError, Reader, put_uvarint, seal, unsealed};

/// The largest number of columns in such a block.
pub(crate) const MAX_COLUMNS: usize = 1024;

/// Tells most metrics apart. Those with the same hash only share their pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MetricHash(u16);

/// What an entry with the columns of a chunk has of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Detail {
    Samples,
    Summary,
}

/// Identifies a page within its volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PageId {
    /// The group under whose key the page is stored.
    pub(crate) section: GroupKey,
    pub(crate) detail: Detail,
    pub(crate) number: u32,
}

/// Where a chunk or a summary is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) page: PageId,
    pub(crate) bytes: Range<usize>,
}

/// The chunks of a block.
#[derive(Clone, Debug)]
pub(crate) struct MetricChunks {
    chunks: Vec<MetricChunk>,
    /// Set if the chunks are in pages. Otherwise they have keys of their own.
    section: Option<GroupKey>,
    /// The size of the section and the places in the stored head.
    n_place_bytes: usize,
}

#[derive(Clone, Copy, Debug)]
struct MetricChunk {
    /// The number of columns up to the last one of this chunk.
    end: u16,
    metric: MetricHash,
    /// The page, the offset and the length of its samples, and those of its summary.
    places: [[u32; 3]; 2],
}

impl MetricHash {
    pub(super) fn of(metric: &str) -> Self {
        Self(xxh3_64(metric.as_bytes()) as u16)
    }
}

impl Detail {
    pub(crate) const ALL: [Self; 2] = [Self::Samples, Self::Summary];
}

impl MetricChunks {
    /// Appends the list of chunks that have these numbers of columns and these metrics, without places.
    pub(super) fn encode(dst: &mut Vec<u8>, chunks: &[(usize, MetricHash)]) {
        put_uvarint(dst, chunks.len() as u64);
        for (n_columns, metric) in chunks {
            put_uvarint(dst, *n_columns as u64);
            dst.extend(metric.0.to_le_bytes());
        }
    }

    /// Reads the rest of the head of a block with `n_columns`.
    pub(super) fn decode(reader: &mut Reader<'_>, n_columns: usize) -> Result<Self, DecodeError> {
        let n_chunks = reader.count(n_columns.min(MAX_COLUMNS))?;
        let (mut chunks, mut end) = (Vec::with_capacity(n_chunks), 0);
        for _ in 0..n_chunks {
            end += reader.count(MAX_COLUMNS - end)?;
            chunks.push(MetricChunk {
                end: end as u16,
                metric: MetricHash(u16::from_le_bytes(reader.array()?)),
                places: [[0; 3]; 2],
            });
        }
        if end != n_columns {
            return Err(reader.error("the chunks have another number of columns"));
        }

        let (n_place_bytes, mut section) = (reader.rest().len(), None);
        if n_place_bytes > 0 {
            section = Some(GroupKey(reader.u64_le()?));
            let mut number = || reader.count(i32::MAX as usize).map(|n| n as u32);
            for place in chunks.iter_mut().flat_map(|chunk| &mut chunk.places) {
                if let length @ 1.. = number()? {
                    *place = [number()?, number()?, length];
                }
            }
        }
        Ok(Self {
            chunks,
            section,
            n_place_bytes,
        })
    }

    pub(super) fn len(&self) -> usize {
        self.chunks.len()
    }

    /// Returns the positions of the columns of the chunk `number`.
    pub(super) fn columns(&self, number: usize) -> Option<Range<usize>> {
        let end = self.chunks.get(number)?.end;
        let start = self.chunks[..number].last().map_or(0, |before| before.end);
        Some(start.into()..end.into())
    }

    pub(crate) fn metric(&self, number: u16) -> Option<MetricHash> {
        Some(self.chunks.get(usize::from(number))?.metric)
    }

    pub(crate) fn are_in_pages(&self) -> bool {
        self.section.is_some()
    }

    /// Returns where the chunk `number` or its summary is, if that is in a page.
    pub(crate) fn place(&self, number: u16, detail: Detail) -> Option<Place> {
        let [page, offset, length] = self.chunks.get(usize::from(number))?.places[detail as usize];
        let page = PageId {
            section: self.section.filter(|_| length > 0)?,
            detail,
            number: page,
        };
        let bytes = offset as usize..offset as usize + length as usize;
        Some(Place { page, bytes })
    }

    /// Records the place of the chunk `number` or its summary. All places must have the same section.
    pub(crate) fn set_place(&mut self, number: u16, place: &Place) {
        let Place { page, bytes } = place;
        self.section = Some(page.section);
        self.chunks[usize::from(number)].places[page.detail as usize] =
            [page.number, bytes.start as u32, bytes.len() as u32];
    }

    /// Returns the `stored` head from which this list was decoded, without any places.
    pub(crate) fn head_without_places(&self, stored: &[u8]) -> Vec<u8> {
        seal(self.before_places(stored).to_vec())
    }

    /// Returns the same with the present places.
    pub(crate) fn head_with_places(&self, stored: &[u8]) -> Vec<u8> {
        let mut head = self.before_places(stored).to_vec();
        if let Some(section) = self.section {
            head.extend(section.0.to_le_bytes());
            for [page, offset, length] in self.chunks.iter().flat_map(|chunk| chunk.places) {
                put_uvarint(&mut head, length.into());
                if length > 0 {
                    put_uvarint(&mut head, page.into());
                    put_uvarint(&mut head, offset.into());
                }
            }
        }
        seal(head)
    }

    fn before_places<'s>(&self, stored: &'s [u8]) -> &'s [u8] {
        let body = unsealed(stored);
        &body[..body.len() - self.n_place_bytes]
    }
}
