//! Writes a block of Prometheus. Only its index and the samples of one series are in memory.
use std::{fs, ops::Range, path::Path};

use blocks::BlockWriter;
use model::{Millis, Series, TimeRange, Timestamp};
use remote::query::{decode_frames, frames};

/// Writes `all` series, which ascend by their labels, as the block of `range` in the folder `parent`. Returns the number of samples.
pub(super) fn write_block(
    all: impl Iterator<Item = Series>,
    range: &Range<Timestamp>,
    parent: &Path,
) -> anyhow::Result<usize> {
    // Decimal digits are a valid ULID.
    let ulid = format!("{:026}", range.start.as_millis());
    let folder = parent.join(&ulid);
    fs::create_dir_all(folder.join("chunks"))?;
    let mut block = BlockWriter::new(Box::new(move |name| {
        Ok(Box::new(fs::File::create(folder.join(name))?))
    }));
    for one in all {
        // The frames of remote read have the chunks in the encoding of blocks.
        for series in decode_frames(&frames(&one.labels, &one, 0, usize::MAX))? {
            let chunks = series.chunks.iter();
            block.add(
                &series.labels,
                chunks.map(|one| (one.range, &one.bytes[..])),
            )?;
        }
    }
    let times = TimeRange::new(range.start, range.end - Millis::new(1))?;
    Ok(block.finish(&ulid, times)? as usize)
}
