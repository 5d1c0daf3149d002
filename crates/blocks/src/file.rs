//! Reads the checksummed records of a file at any offset.
use std::io::{Read, Seek, SeekFrom};

use column::Reader;

use crate::{BlockError, TRUNCATED};

/// The least that is read at once. The chunks that a series has for a day mostly fit.
const WINDOW_BYTES: u64 = 4 << 10;
/// A longer series or chunk counts as damaged.
const MAX_RECORD_BYTES: usize = 256 << 20;

/// A file of a block.
pub trait Source: Read + Seek + Send {}
impl<T: Read + Seek + Send> Source for T {}

/// A file with the part that was read last.
pub(crate) struct File {
    source: Box<dyn Source>,
    pub(crate) size: u64,
    start: u64,
    window: Vec<u8>,
}

impl File {
    /// Returns the file and the version that follows its `magic` number.
    pub(crate) fn open(mut source: Box<dyn Source>, magic: u32) -> Result<(Self, u8), BlockError> {
        let mut file = Self {
            size: source.seek(SeekFrom::End(0))?,
            source,
            start: 0,
            window: Vec::new(),
        };
        match file.bytes(0, 5)?.strip_prefix(&magic.to_be_bytes()) {
            Some(&[version]) => Ok((file, version)),
            _ => Err(BlockError::Damaged("invalid magic number")),
        }
    }

    pub(crate) fn bytes(&mut self, offset: u64, length: u64) -> Result<&[u8], BlockError> {
        let end = offset
            .checked_add(length)
            .filter(|end| *end <= self.size)
            .ok_or(TRUNCATED)?;
        if offset < self.start || end > self.start + self.window.len() as u64 {
            self.window = Vec::new();
            let mut window = vec![0; length.max(WINDOW_BYTES).min(self.size - offset) as usize];
            self.source.seek(SeekFrom::Start(offset))?;
            self.source.read_exact(&mut window)?;
            (self.start, self.window) = (offset, window);
        }
        Ok(&self.window[(offset - self.start) as usize..][..length as usize])
    }

    /// Returns bytes that their checksum follows.
    pub(crate) fn checked(&mut self, offset: u64, length: u64) -> Result<&[u8], BlockError> {
        let (data, checksum) = self.bytes(offset, length + 4)?.split_at(length as usize);
        if crc32c::crc32c(data).to_be_bytes() == checksum {
            Ok(data)
        } else {
            Err(BlockError::Damaged("checksum mismatch"))
        }
    }

    /// Returns a record that begins with its length, in which `n_uncounted` of its bytes are missing, and the offset after it.
    pub(crate) fn record(
        &mut self,
        offset: u64,
        n_uncounted: u64,
    ) -> Result<(&[u8], u64), BlockError> {
        let mut head = Reader::new(self.bytes(offset, 5)?);
        let length = head.count(MAX_RECORD_BYTES)? as u64 + n_uncounted;
        let start = offset + 5 - head.rest().len() as u64;
        Ok((self.checked(start, length)?, start + length + 4))
    }
}
