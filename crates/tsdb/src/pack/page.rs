//! Pages, the units that are compressed and checked, and sections, which are lists of entries in pages.
//!
//! ```text
//! page: length of the rest uvarint | 0 plain, 1 zstd u8 | entries, each as bytes | CRC-32 LE
//! ```
use std::{
    cell::RefCell,
    io::{self, Read as _, Write},
    ops::Range,
};

use super::damaged;
use crate::codec::{DecodeError, Reader, put_bytes, put_uvarint};

/// A page takes no more entries once it has this size.
const PAGE_BYTES: usize = if cfg!(test) { 200 } else { 64 << 10 };
/// No page is decompressed to more. Only a chunk of large native histograms makes one exceed a few hundred KiB.
const MAX_PAGE_BYTES: usize = 1 << 30;
/// A page that declares at most this size gets its memory at once.
const USUAL_PAGE_BYTES: usize = if cfg!(test) { 400 } else { 1 << 20 };
const PLAIN: u8 = 0;
const ZSTD: u8 = 1;
/// A page stays plain unless compressing saves one part in this many.
const MIN_SAVING: usize = 32;

/// Where the entries of a section are.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Section {
    start: u64,
    /// For each page, the number of entries up to its end, and the offset of its end.
    ends: Vec<(u64, u64)>,
}

/// The entries of a page.
#[derive(Debug)]
pub(super) struct Page {
    bytes: Vec<u8>,
    entries: Vec<Range<usize>>,
}

/// Writes one section after the other.
pub(super) struct SectionWriter<'w> {
    sink: &'w mut dyn Write,
    section: Section,
    n_entries: u64,
    page: Vec<u8>,
    compressor: zstd::bulk::Compressor<'static>,
}

/// Begins with the offset of the page, so that intact bytes from another place do not pass.
fn checksum(offset: u64, body: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new_with_initial(offset as u32);
    hasher.update(body);
    hasher.finalize().to_le_bytes()
}

impl Section {
    pub(super) fn range(&self) -> Range<u64> {
        self.start..self.ends.last().map_or(self.start, |(_, end)| *end)
    }

    /// Returns the page of the entry `number`, and the index of the entry in it.
    pub(super) fn find(&self, number: u64) -> Result<(Range<u64>, usize), DecodeError> {
        let page = self.ends.partition_point(|(n, _)| *n <= number);
        let (_, end) = self
            .ends
            .get(page)
            .ok_or(damaged("an entry beyond its section"))?;
        let (first, start) = self.ends[..page].last().copied().unwrap_or((0, self.start));
        Ok((start..*end, (number - first) as usize))
    }

    pub(super) fn encode(&self, dst: &mut Vec<u8>) {
        put_uvarint(dst, self.start);
        put_uvarint(dst, self.ends.len() as u64);
        let mut before = (0, self.start);
        for end in &self.ends {
            put_uvarint(dst, end.0 - before.0);
            put_uvarint(dst, end.1 - before.1);
            before = *end;
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (start, mut ends) = (reader.uvarint()?, Vec::new());
        let mut end = (0_u64, start);
        for _ in 0..reader.count(reader.rest().len())? {
            end = (
                end.0.saturating_add(reader.uvarint()?),
                end.1.saturating_add(reader.uvarint()?),
            );
            ends.push(end);
        }
        Ok(Self { start, ends })
    }
}

impl Page {
    /// Reads the next page, which is at `offset` in its pack.
    pub(super) fn decode(reader: &mut Reader<'_>, offset: u64) -> Result<Self, DecodeError> {
        let parts = reader.bytes()?.split_last_chunk::<4>();
        let intact = parts.filter(|(body, sum)| checksum(offset, body) == **sum);
        let bytes = match intact.and_then(|(body, _)| body.split_first()) {
            Some((&PLAIN, plain)) => plain.to_vec(),
            Some((&ZSTD, packed)) => {
                decompress(packed).ok_or(damaged("a page does not decompress"))?
            }
            _ => return Err(damaged("the checksum of a page does not match")),
        };
        let (mut rest, mut entries) = (Reader::new(&bytes), Vec::new());
        while !rest.rest().is_empty() {
            let (length, end) = (rest.bytes()?.len(), bytes.len() - rest.rest().len());
            entries.push(end - length..end);
        }
        Ok(Self { bytes, entries })
    }

    /// Reads the pages of `bytes`, which are at `offset`, one after the other.
    pub(super) fn decode_all(
        bytes: &[u8],
        offset: u64,
    ) -> impl Iterator<Item = Result<Self, DecodeError>> {
        let mut reader = Reader::new(bytes);
        std::iter::from_fn(move || {
            let n_left = Some(reader.rest().len()).filter(|n| *n > 0)?;
            Some(Self::decode(
                &mut reader,
                offset + (bytes.len() - n_left) as u64,
            ))
        })
    }

    pub(super) fn get(&self, index: usize) -> Result<&[u8], DecodeError> {
        let entry = self
            .entries
            .get(index)
            .ok_or(damaged("an entry beyond its page"))?;
        Ok(&self.bytes[entry.clone()])
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &[u8]> {
        self.entries.iter().map(|entry| &self.bytes[entry.clone()])
    }
}

/// Allocates for a large page as the bytes come, whatever size the frame declares.
fn decompress(packed: &[u8]) -> Option<Vec<u8>> {
    thread_local! {
        static CONTEXT: RefCell<zstd::bulk::Decompressor<'static>> = RefCell::default();
    }
    let declared = zstd::zstd_safe::get_frame_content_size(packed).ok()?;
    if let Some(size) = declared.filter(|size| *size <= USUAL_PAGE_BYTES as u64) {
        return CONTEXT.with_borrow_mut(|context| context.decompress(packed, size as usize).ok());
    }
    let (decoder, mut bytes) = (zstd::Decoder::with_buffer(packed).ok()?, Vec::new());
    decoder
        .take(MAX_PAGE_BYTES as u64 + 1)
        .read_to_end(&mut bytes)
        .ok()?;
    (bytes.len() <= MAX_PAGE_BYTES).then_some(bytes)
}

impl<'w> SectionWriter<'w> {
    pub(super) fn new(sink: &'w mut dyn Write) -> io::Result<Self> {
        Ok(Self {
            sink,
            section: Section::default(),
            n_entries: 0,
            page: Vec::new(),
            compressor: zstd::bulk::Compressor::new(zstd::DEFAULT_COMPRESSION_LEVEL)?,
        })
    }

    pub(super) fn push(&mut self, entry: &[u8]) -> io::Result<()> {
        put_bytes(&mut self.page, entry);
        self.n_entries += 1;
        if self.page.len() >= PAGE_BYTES {
            self.end_page()?;
        }
        Ok(())
    }

    /// Returns the section of the entries since the last call.
    pub(super) fn end_section(&mut self) -> io::Result<Section> {
        if !self.page.is_empty() {
            self.end_page()?;
        }
        let next = Section {
            start: self.section.range().end,
            ends: Vec::new(),
        };
        self.n_entries = 0;
        Ok(std::mem::replace(&mut self.section, next))
    }

    fn end_page(&mut self) -> io::Result<()> {
        let (plain, offset) = (std::mem::take(&mut self.page), self.section.range().end);
        let packed = self.compressor.compress(&plain)?;
        let mut body = if packed.len() < plain.len() - plain.len() / MIN_SAVING
            && plain.len() <= MAX_PAGE_BYTES
        {
            [&[ZSTD], &packed[..]].concat()
        } else {
            [&[PLAIN], &plain[..]].concat()
        };
        body.extend(checksum(offset, &body));
        let mut page = Vec::new();
        put_bytes(&mut page, &body);
        self.section
            .ends
            .push((self.n_entries, offset + page.len() as u64));
        self.sink.write_all(&page)
    }
}
