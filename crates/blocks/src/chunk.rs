//! The files in `chunks`, and the two encodings of floats.
use model::{STALE_NAN, Sample, Series, Timestamp, is_stale_nan};

use crate::{
    BlockError, ChunkRef, Source,
    bits::{Bits, Starts, Trend, Xor},
    file::File,
    histograms::{self, Counts},
};

const MAGIC: u32 = 0x85BD_40DD;

/// An open file of chunks.
pub struct Chunks(File);

impl Chunks {
    /// Reads the header.
    ///
    /// # Errors
    /// [`BlockError`]
    pub fn open(source: Box<dyn Source>) -> Result<Self, BlockError> {
        match File::open(source, MAGIC)? {
            (file, 1) => Ok(Self(file)),
            (_, version) => Err(BlockError::Unknown("version", version.into())),
        }
    }

    /// Appends the samples of `chunk` to `series`.
    ///
    /// # Errors
    /// [`BlockError`]
    pub fn read(&mut self, chunk: ChunkRef, series: &mut Series) -> Result<(), BlockError> {
        decode_chunk(self.0.record(chunk.offset.into(), 1)?.0, series)
    }
}

/// Appends the samples of a chunk, whose first byte is its encoding. All staleness markers become floats.
///
/// # Errors
/// [`BlockError`]. The samples before it stay.
pub fn decode_chunk(chunk: &[u8], series: &mut Series) -> Result<(), BlockError> {
    let mut bits = Bits::new(chunk);
    match bits.take(8) {
        1 => xor(bits, series),
        2 => histograms::decode(bits, Counts::Integers, false, series),
        3 => histograms::decode(bits, Counts::Floats, false, series),
        4 => xor2(bits, series),
        5 => histograms::decode(bits, Counts::Integers, true, series),
        6 => histograms::decode(bits, Counts::Floats, true, series),
        other => Err(BlockError::Unknown("chunk encoding", other as i64)),
    }
}

fn xor(mut bits: Bits<'_>, series: &mut Series) -> Result<(), BlockError> {
    let n_samples = bits.take(16);
    let (mut times, mut values) = (Trend::at(bits.varint()), Xor::at(bits.float()));
    for index in 0..n_samples {
        if index > 0 {
            times.advance(if index == 1 {
                bits.uvarint() as i64
            } else {
                bits.signed_in(&[0, 14, 17, 20, 64])
            });
            values.next(&mut bits);
        }
        bits.check(0)?;
        series.samples.push(Sample {
            at: Timestamp::from_millis(times.value),
            value: values.value,
        });
    }
    Ok(())
}

/// One prefix stands for time and value. Staleness markers have a code, and the next value refers to the one before them.
fn xor2(mut bits: Bits<'_>, series: &mut Series) -> Result<(), BlockError> {
    const STALE: usize = 3;
    let (n_samples, mut starts) = (bits.take(16), Starts::read(&mut bits));
    let (mut times, first) = (Trend::at(bits.varint()), bits.float());
    let mut values = Xor::at(if is_stale_nan(first) { 0.0 } else { first });
    for index in 0..n_samples {
        let (change, prefix) = match index {
            0 if is_stale_nan(first) => (0, STALE),
            0 => (0, 0),
            1 => (bits.uvarint() as i64, bits.ones(3)),
            _ => match bits.ones(5) {
                0 => (0, 0),
                1 => (0, 1 + bits.ones(1)),
                5 => (0, STALE),
                class => {
                    let width = [13, 20, 64][class - 2];
                    (
                        (bits.take(width) << (64 - width)) as i64 >> (64 - width),
                        bits.ones(3),
                    )
                }
            },
        };
        let at = Timestamp::from_millis(times.advance(change));
        let value = if prefix == STALE {
            STALE_NAN
        } else {
            values.after(prefix, &mut bits)
        };
        starts.next(&mut bits, index, at, series);
        bits.check(0)?;
        series.samples.push(Sample { at, value });
    }
    Ok(())
}
