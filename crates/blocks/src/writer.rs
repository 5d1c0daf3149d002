//! Writes a block. Chunks go to their files at once, and the labels of the series stay in memory until the index is written.
mod index;

use std::io::{self, BufWriter, Write};

use column::put_uvarint;
use foldhash::HashMap;
use model::{Labels, TimeRange};

use self::index::IndexWriter;

/// The magic number, the version and padding.
const CHUNKS_HEADER: [u8; 8] = [0x85, 0xBD, 0x40, 0xDD, 1, 0, 0, 0];
/// A file of chunks ends after this size, as in Prometheus.
const MAX_FILE_BYTES: usize = 512 << 20;
/// The magic number, the version and the checksum of an empty list. Snapshots fail without this file.
const NO_TOMBSTONES: [u8; 9] = [0x01, 0x30, 0xBA, 0x30, 1, 0, 0, 0, 0];

/// Creates a file by its path within the block, such as `chunks/000001`.
pub type CreateFile = Box<dyn FnMut(&str) -> io::Result<Box<dyn Write>>>;

/// The entry of a chunk in the index.
struct ChunkMeta {
    min_time: i64,
    max_time: i64,
    /// The position of the file in the upper half, and the offset in the lower half.
    reference: i64,
}

/// A block that is being written.
pub struct BlockWriter {
    create: CreateFile,
    file: Option<BufWriter<Box<dyn Write>>>,
    n_files: i64,
    offset: usize,
    series: HashMap<Labels, Vec<ChunkMeta>>,
    n_samples: u64,
}

impl BlockWriter {
    /// Begins a block without series.
    pub fn new(create: CreateFile) -> Self {
        Self {
            create,
            file: None,
            n_files: 0,
            offset: 0,
            series: HashMap::default(),
            n_samples: 0,
        }
    }

    /// Returns the number of series so far.
    pub fn n_series(&self) -> usize {
        self.series.len()
    }

    /// Adds chunks of a series: their times, and their bytes, of which the first is the encoding. Series may come in any order, and several times.
    ///
    /// # Errors
    /// If a file cannot be written, or a chunk does not begin after the previous one of its series.
    pub fn add<'c>(
        &mut self,
        labels: &Labels,
        chunks: impl IntoIterator<Item = (TimeRange, &'c [u8])>,
    ) -> io::Result<()> {
        let mut metas = self.series.remove(labels).unwrap_or_default();
        let mut record = Vec::new();
        for (range, chunk) in chunks {
            let (min_time, max_time) = (range.start().as_millis(), range.end().as_millis());
            let follows = metas.last().is_none_or(|last| last.max_time < min_time);
            let (&[_, high, low, ..], true) = (chunk, follows) else {
                let text = format!("a chunk of {labels} is empty or out of order");
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            };
            record.clear();
            put_uvarint(&mut record, chunk.len() as u64 - 1);
            put_checked(&mut record, chunk);
            metas.push(ChunkMeta {
                min_time,
                max_time,
                reference: self.append(&record)?,
            });
            self.n_samples += u64::from(u16::from_be_bytes([high, low]));
        }
        if !metas.is_empty() {
            self.series.insert(labels.clone(), metas);
        }
        Ok(())
    }

    /// Writes the record of a chunk, and returns its reference.
    fn append(&mut self, record: &[u8]) -> io::Result<i64> {
        if let Some(mut full) = self.file.take_if(|_| self.offset >= MAX_FILE_BYTES) {
            full.flush()?;
        }
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                (self.n_files, self.offset) = (self.n_files + 1, CHUNKS_HEADER.len());
                let file = (self.create)(&format!("chunks/{:06}", self.n_files))?;
                let file = none.insert(BufWriter::with_capacity(1 << 20, file));
                file.write_all(&CHUNKS_HEADER)?;
                file
            }
        };
        file.write_all(record)?;
        let reference = (self.n_files - 1) << 32 | self.offset as i64;
        self.offset += record.len();
        Ok(reference)
    }

    /// Writes the other files of the block `ulid`, whose samples lie in `range`. Returns the number of samples.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn finish(mut self, ulid: &str, range: TimeRange) -> io::Result<u64> {
        self.file.as_mut().map_or(Ok(()), Write::flush)?;
        let mut sorted = Vec::from_iter(&self.series);
        sorted.sort_unstable_by_key(|(labels, _)| *labels);
        let mut index = IndexWriter::new(sorted.iter().map(|(labels, _)| *labels));
        for (labels, chunks) in sorted {
            index.add(labels, chunks);
        }
        let meta = format!(
            r#"{{"version":1,"ulid":"{ulid}","minTime":{},"maxTime":{},"stats":{{"numSeries":{},"numChunks":{},"numSamples":{}}},"compaction":{{"level":1,"sources":["{ulid}"]}}}}"#,
            range.start().as_millis(),
            range.end().as_millis() + 1,
            self.series.len(),
            self.series.values().map(Vec::len).sum::<usize>(),
            self.n_samples
        );
        for (name, bytes) in [
            ("index", &index.finish()[..]),
            ("tombstones", &NO_TOMBSTONES),
            ("meta.json", meta.as_bytes()),
        ] {
            let mut file = (self.create)(name)?;
            file.write_all(bytes)?;
            file.flush()?;
        }
        Ok(self.n_samples)
    }
}

/// Appends `data` and its checksum.
fn put_checked(dst: &mut Vec<u8>, data: &[u8]) {
    dst.extend(data);
    dst.extend(crc32c::crc32c(data).to_be_bytes());
}
