//! Builds the file `index` of a block.
use std::collections::{BTreeMap, BTreeSet};

use column::{put_bytes, put_uvarint, put_varint};
use foldhash::{HashMap, HashSet};
use model::Labels;

use super::{ChunkMeta, put_checked};

/// The magic number and the version.
const HEADER: [u8; 5] = [0xBA, 0xAA, 0xD7, 0x00, 2];
/// The ID of a series is its offset divided by this.
const SERIES_ALIGNMENT: usize = 16;
const POSTINGS_ALIGNMENT: usize = 4;
/// The label whose postings list all series.
const ALL_SERIES: (&str, &str) = ("", "");

pub(super) struct IndexWriter<'l> {
    bytes: Vec<u8>,
    symbols: HashMap<&'l str, u64>,
    series_offset: usize,
    /// The encoded IDs of the series with each label.
    postings: HashMap<(&'l str, &'l str), Vec<[u8; 4]>>,
}

impl<'l> IndexWriter<'l> {
    /// Begins an index with the symbols of all `series`.
    pub(super) fn new(series: impl Iterator<Item = &'l Labels>) -> Self {
        let pairs = series.flat_map(Labels::iter).chain([ALL_SERIES]);
        let distinct: HashSet<_> = pairs.flat_map(|(name, value)| [name, value]).collect();
        let sorted = BTreeSet::from_iter(distinct);
        let (mut bytes, mut table) = (HEADER.to_vec(), Vec::new());
        for symbol in &sorted {
            put_bytes(&mut table, symbol.as_bytes());
        }
        put_table(&mut bytes, sorted.len(), &table);
        Self {
            series_offset: bytes.len(),
            bytes,
            symbols: sorted.into_iter().zip(0..).collect(),
            postings: HashMap::default(),
        }
    }

    /// Appends a series with at least one chunk. Series must be added in the order of their labels.
    pub(super) fn add(&mut self, labels: &'l Labels, chunks: &[ChunkMeta]) {
        let id = (self.align(SERIES_ALIGNMENT) / SERIES_ALIGNMENT) as u32;
        for label in labels.iter().chain([ALL_SERIES]) {
            self.postings
                .entry(label)
                .or_default()
                .push(id.to_be_bytes());
        }
        let mut entry = Vec::new();
        put_uvarint(&mut entry, labels.len() as u64);
        for (name, value) in labels.iter() {
            put_uvarint(&mut entry, self.symbols[name]);
            put_uvarint(&mut entry, self.symbols[value]);
        }
        let first = &chunks[0];
        put_uvarint(&mut entry, chunks.len() as u64);
        put_varint(&mut entry, first.min_time);
        put_uvarint(&mut entry, (first.max_time - first.min_time) as u64);
        put_uvarint(&mut entry, first.reference as u64);
        for (previous, chunk) in chunks.iter().zip(&chunks[1..]) {
            put_uvarint(&mut entry, (chunk.min_time - previous.max_time) as u64);
            put_uvarint(&mut entry, (chunk.max_time - chunk.min_time) as u64);
            put_varint(&mut entry, chunk.reference - previous.reference);
        }
        put_uvarint(&mut self.bytes, entry.len() as u64);
        put_checked(&mut self.bytes, &entry);
    }

    /// Appends the postings and the table of contents, and returns the file.
    pub(super) fn finish(mut self) -> Vec<u8> {
        let postings_offset = self.align(POSTINGS_ALIGNMENT);
        let (postings, mut table) = (BTreeMap::from_iter(self.postings), Vec::new());
        for ((name, value), ids) in &postings {
            let key = [name, value];
            put_uvarint(&mut table, key.len() as u64);
            for text in key {
                put_bytes(&mut table, text.as_bytes());
            }
            put_uvarint(&mut table, self.bytes.len() as u64);
            put_table(&mut self.bytes, ids.len(), ids.as_flattened());
        }
        let table_offset = self.bytes.len();
        put_table(&mut self.bytes, postings.len(), &table);
        // The third and the fourth section, the label indices and their table, are empty. Prometheus does not read them.
        let sections = [
            HEADER.len(),
            self.series_offset,
            postings_offset,
            table_offset,
            postings_offset,
            table_offset,
        ];
        let contents = sections.map(|offset| (offset as u64).to_be_bytes());
        put_checked(&mut self.bytes, contents.as_flattened());
        self.bytes
    }

    /// Pads the file to a multiple of `alignment`, and returns its length.
    fn align(&mut self, alignment: usize) -> usize {
        let length = self.bytes.len().next_multiple_of(alignment);
        self.bytes.resize(length, 0);
        length
    }
}

/// Appends `entries` with their size, number and checksum.
fn put_table(dst: &mut Vec<u8>, n_entries: usize, entries: &[u8]) {
    let mut table = (n_entries as u32).to_be_bytes().to_vec();
    table.extend(entries);
    dst.extend((table.len() as u32).to_be_bytes());
    put_checked(dst, &table);
}
