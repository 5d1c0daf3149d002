//! The file `tombstones`: samples that were deleted, but are still in the chunks.
use std::collections::BTreeMap;

use column::Reader;
use model::{Series, TimeRange, Timestamp};

use crate::{BlockError, Source, file::File};

const MAGIC: u32 = 0x0130_BA30;

/// The deleted times of each series of a block.
#[derive(Debug, Default)]
pub struct Tombstones(BTreeMap<u64, Vec<TimeRange>>);

impl Tombstones {
    /// Reads the file.
    ///
    /// # Errors
    /// [`BlockError`]
    pub fn read(source: Box<dyn Source>) -> Result<Self, BlockError> {
        let (mut file, version) = File::open(source, MAGIC)?;
        if version != 1 {
            return Err(BlockError::Unknown("version", version.into()));
        }
        let (mut entries, mut all) = (
            Reader::new(file.checked(5, file.size.saturating_sub(9))?),
            Self::default(),
        );
        while !entries.rest().is_empty() {
            let ranges = all.0.entry(entries.uvarint()?).or_default();
            let [first, last] = [entries.varint()?, entries.varint()?].map(Timestamp::from_millis);
            ranges.extend(TimeRange::new(first, last));
        }
        Ok(all)
    }

    /// Removes the deleted samples from the series with `id`.
    pub fn apply(&self, id: u64, series: &mut Series) {
        if let Some(ranges) = self.0.get(&id) {
            series.retain(|at| !ranges.iter().any(|range| range.contains(at)));
        }
    }
}
