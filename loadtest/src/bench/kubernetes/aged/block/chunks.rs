//! Writes the files in the folder `chunks` of a block.
use std::{
    fs::{self, File},
    io::{self, BufWriter, Write as _},
    path::{Path, PathBuf},
};

use column::{Reader, put_uvarint};
use model::{Labels, Series};
use prost::Message;

use super::put_checked;

/// The magic number, the version and padding.
const HEADER: [u8; 8] = [0x85, 0xBD, 0x40, 0xDD, 1, 0, 0, 0];
const MAX_FILE_BYTES: usize = 512 << 20;

/// The entry of a chunk in the index.
pub(super) struct ChunkMeta {
    pub(super) min_time: i64,
    pub(super) max_time: i64,
    /// The position of the file in the upper half, and the offset in the lower half.
    pub(super) reference: i64,
}

pub(super) struct ChunkWriter {
    folder: PathBuf,
    file: BufWriter<File>,
    n_full_files: i64,
    offset: usize,
}

impl ChunkWriter {
    pub(super) fn create(folder: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&folder)?;
        Ok(Self {
            file: create_file(&folder, 1)?,
            folder,
            n_full_files: 0,
            offset: HEADER.len(),
        })
    }

    /// Appends the chunks of `series`, which must have samples.
    pub(super) fn write(&mut self, series: &Series) -> anyhow::Result<Vec<ChunkMeta>> {
        if self.offset >= MAX_FILE_BYTES {
            self.flush()?;
            self.n_full_files += 1;
            self.file = create_file(&self.folder, self.n_full_files + 1)?;
            self.offset = HEADER.len();
        }
        let (mut records, mut metas) = (Vec::new(), Vec::new());
        for mut chunk in encode(series)? {
            metas.push(ChunkMeta {
                min_time: chunk.min_time,
                max_time: chunk.max_time,
                reference: (self.n_full_files << 32) | (self.offset + records.len()) as i64,
            });
            put_uvarint(&mut records, chunk.data.len() as u64);
            chunk.data.insert(0, chunk.encoding as u8);
            put_checked(&mut records, &chunk.data);
        }
        self.file.write_all(&records)?;
        self.offset += records.len();
        Ok(metas)
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

fn create_file(folder: &Path, number: i64) -> io::Result<BufWriter<File>> {
    let mut file = BufWriter::new(File::create(folder.join(format!("{number:06}")))?);
    file.write_all(&HEADER)?;
    Ok(file)
}

/// Takes the chunks from a frame of remote read, which has them in the encoding of blocks.
fn encode(series: &Series) -> anyhow::Result<Vec<Chunk>> {
    let frame = remote::query::frames(&Labels::empty(), series, 0, usize::MAX);
    let mut frame = Reader::new(&frame);
    let (_length, _checksum) = (frame.uvarint()?, frame.array::<4>()?);
    Ok(ChunkedReadResponse::decode(frame.rest())?.series.chunks)
}

#[derive(Message)]
struct ChunkedReadResponse {
    #[prost(message, required, tag = "1")]
    series: ChunkedSeries,
}

#[derive(Message)]
struct ChunkedSeries {
    #[prost(message, repeated, tag = "2")]
    chunks: Vec<Chunk>,
}

#[derive(Message)]
struct Chunk {
    #[prost(int64, tag = "1")]
    min_time: i64,
    #[prost(int64, tag = "2")]
    max_time: i64,
    #[prost(uint32, tag = "3")]
    encoding: u32,
    #[prost(bytes = "vec", tag = "4")]
    data: Vec<u8>,
}
