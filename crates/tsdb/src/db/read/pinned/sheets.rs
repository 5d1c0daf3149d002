//! Finds the blocks of a group: in the [sheets](Sheet) of the selection, or else by their lists.
use std::sync::{Arc, OnceLock};

use model::{GroupKey, Millis, TimeRange};

use super::{PinnedGroup, PinnedSelection, floats::MAX_SERIES};
use crate::{
    db::{
        Tsdb,
        read::{
            cursor::Cursor,
            select::GroupSelection,
            store_reader::{ReadPurpose, StoreReader},
        },
        state::{
            families::{
                day_lookups::LabelSets,
                found_series::FoundSeries,
                head_cache::Listed,
                sheet::{Sheet, SheetBlock, SheetGroup},
                slots_around,
            },
            stored_block::StoredBlock,
            volumes::OpenVolume,
        },
    },
    error::TsdbError,
    keys::FamilyKind,
    row::DictionaryId,
    table::RowRange,
    volume::Volume,
};

/// The number of groups in a sheet, which is made and cached as a whole.
const GROUPS_PER_SHEET: usize = if cfg!(test) { 4 } else { 64 };
/// In a longer range, the heads cost little beside the samples.
const MAX_RANGE: Millis = Millis::from_seconds(26 * 3600);
/// The approximate size of a series in a sheet.
const BYTES_PER_SERIES: u64 = 512;

/// The sheets of a selection, by volume. Each is fetched when one of its groups is first needed.
#[derive(Debug, Default)]
pub(super) struct Sheets(Vec<VolumeSheets>);

#[derive(Debug)]
struct VolumeSheets {
    volume: Volume,
    found: Arc<FoundSeries>,
    sheets: Box<[OnceLock<Arc<Sheet>>]>,
}

/// A segment or a block that reaches into the range of a query.
#[derive(Debug)]
pub(super) enum Block<'p> {
    Listed(Listed),
    InSheet(&'p OpenVolume, SheetBlock<'p>),
}

impl Block<'_> {
    pub(super) fn slots(&self) -> TimeRange {
        match self {
            Self::Listed(block) => block.slots,
            Self::InSheet(_, block) => block.slots(),
        }
    }

    /// Returns the digest of a sealed block.
    pub(super) fn digest(&self) -> Option<u64> {
        match self {
            Self::Listed(block) => block.digest,
            Self::InSheet(_, block) => Some(block.digest()),
        }
    }

    pub(super) fn is_segment(&self) -> bool {
        matches!(self, Self::Listed(block) if FamilyKind::Segments.includes(&block.family))
    }
}

impl Sheets {
    /// Prepares the sheets of the series that were `found` in volumes. There are none if they would not stay in the cache.
    pub(super) fn new(db: &Tsdb, found: Vec<(Volume, Arc<FoundSeries>)>, range: TimeRange) -> Self {
        let n_series: u64 = found.iter().map(|(_, found)| found.n_series).sum();
        if found.is_empty()
            || range.end() - range.start() > MAX_RANGE
            || n_series * BYTES_PER_SERIES > db.families.day_lookups.sheets.capacity()
        {
            return Self::default();
        }
        let prepare = |(volume, found): (Volume, Arc<FoundSeries>)| VolumeSheets {
            volume,
            sheets: vec![OnceLock::new(); found.series.len().div_ceil(GROUPS_PER_SHEET)].into(),
            found,
        };
        Self(found.into_iter().map(prepare).collect())
    }

    /// Returns true if the volumes of these sheets have all of `series`.
    pub(super) fn cover(&self, series: &GroupSelection) -> bool {
        series.iter().all(|(id, _)| self.of(*id).is_some())
    }

    fn of(&self, id: DictionaryId) -> Option<&VolumeSheets> {
        self.0.iter().find(|one| one.volume.dictionary == id)
    }

    /// Returns the group `key` in the volume with the dictionary `id`, if a sheet has it.
    pub(super) fn group(
        &self,
        db: &Tsdb,
        id: DictionaryId,
        key: GroupKey,
    ) -> Option<SheetGroup<'_>> {
        let volume = self.of(id)?;
        let index = volume.found.series.get_index_of(&(key, id))?;
        let number = index / GROUPS_PER_SHEET;
        let sheet = volume.sheets[number].get_or_init(|| {
            let (cache, key) = (&db.families.day_lookups.sheets, (volume.found.id, number));
            cache.get(&key).unwrap_or_else(|| {
                let sheet = Arc::new(volume.make(db, number));
                cache.insert(key, Arc::clone(&sheet));
                sheet
            })
        });
        sheet.group(index % GROUPS_PER_SHEET)
    }
}

impl VolumeSheets {
    /// Makes the sheet `number`. It leaves out large groups, and those that cannot be read, so that the query finds their errors.
    fn make(&self, db: &Tsdb, number: usize) -> Sheet {
        let mut sheet = Sheet::default();
        let first = number * GROUPS_PER_SHEET;
        for index in first..self.found.series.len().min(first + GROUPS_PER_SHEET) {
            let reader = db.reader(ReadPurpose::Query);
            match self.read(&reader, index) {
                Some((series, blocks)) if reader.n_skipped() == 0 => sheet.push(series, &blocks),
                _ => sheet.leave_out(),
            }
        }
        sheet
    }

    /// Returns the labels and the blocks of the group that was found at `index`.
    fn read(
        &self,
        reader: &StoreReader<'_>,
        index: usize,
    ) -> Option<(LabelSets, Vec<StoredBlock>)> {
        let (&(key, id), ordinals) = self.found.series.get_index(index)?;
        (ordinals.len() <= MAX_SERIES).then_some(())?;
        let (range, selection) = (
            self.volume.range(),
            GroupSelection::of(id, Arc::clone(ordinals)),
        );
        let series = reader.cached_labels(key, id, ordinals, range).ok()?;

        let cursor = reader.cursor(key, RowRange::Slots(range));
        let blocks = cursor.selecting(&selection).within([self.volume.family()]);
        let blocks = blocks.collect::<Result<_, _>>().ok()?;
        (series.len() as u64 == ordinals.len()).then_some((series, blocks))
    }
}

impl PinnedSelection {
    /// Calls `visit` with each segment and block of a group that reaches into `range`, and matters for the selected series.
    pub(super) fn for_each_block<'p>(
        &'p self,
        (key, group): (GroupKey, &PinnedGroup),
        range: TimeRange,
        reader: &StoreReader<'_>,
        mut visit: impl FnMut(Block<'p>),
    ) -> Result<(), TsdbError> {
        let cursor = reader.cursor(key, RowRange::Times(range));
        let cursor = cursor.selecting(&group.series);
        if !group.is_only_sealed {
            cursor.for_each_unsealed(&self.view, reaching(range, &mut visit))?;
        }
        for volume in self.view.shelf.with_slots_in(slots_around(range)) {
            self.for_each_sealed(volume, (key, cursor), range, &mut visit)?;
        }
        Ok(())
    }

    /// The same for the blocks in one `volume`.
    pub(super) fn for_each_sealed<'p>(
        &'p self,
        volume: &'p OpenVolume,
        (key, cursor): (GroupKey, Cursor<'_>),
        range: TimeRange,
        visit: impl FnMut(Block<'p>),
    ) -> Result<(), TsdbError> {
        let Some(group) = (self.sheets).group(&self.db, volume.volume.dictionary, key) else {
            return cursor.for_each_sealed(volume, reaching(range, visit));
        };
        let blocks = group.blocks();
        let blocks = blocks.filter(|block| block.bounds().overlaps(range));
        (blocks.map(|block| Block::InSheet(volume, block))).for_each(visit);
        Ok(())
    }
}

/// Passes the listed blocks that reach into `range` on to `visit`.
fn reaching<'p>(range: TimeRange, mut visit: impl FnMut(Block<'p>)) -> impl FnMut(Listed) {
    move |block| {
        if block.bounds().overlaps(range) {
            visit(Block::Listed(block));
        }
    }
}
