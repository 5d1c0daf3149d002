//! Reads the blocks and label sets of volumes.
use model::{GroupKey, Labels, Statistic, TimeRange, Windows};
use roaring::RoaringBitmap;
use store::StoreErrorKind;

use super::blocks::{BlockReader, ReadPurpose, StoredBlock};
use crate::{
    block::{
        BlockHead, OrdinalSet, PackedRows,
        summary::{self, Summary},
    },
    codec::DecodeError,
    db::{
        EXPLICIT_AFTER,
        state::{
            block_id::{BlockId, LABELS},
            families::slots_around,
            volumes::OpenVolume,
        },
    },
    dictionary,
    error::TsdbError,
    keys::{DATA, Key},
    table::{Column, Table},
    thin::{self, Points, Thinner},
    volume::Volume,
};

/// The number of label sets in a dictionary chunk of a volume.
pub(crate) const LABELS_PER_CHUNK: u32 = 1024;
/// A block is thinned only if it has this many rows for each edge of a window.
const MIN_ROWS_PER_EDGE: usize = 5;

/// Returns the key of the dictionary chunk of a volume that begins at the ordinal `first`.
pub(crate) fn labels_key(group: GroupKey, first: u32) -> Vec<u8> {
    Key::tag(DATA).group(group).byte(LABELS).u32(first).bytes()
}

/// What to read of one group in a volume.
pub(crate) struct VolumeRead<'r> {
    pub(crate) volume: &'r OpenVolume,
    pub(crate) group: GroupKey,
    pub(crate) wanted: &'r RoaringBitmap,
    pub(crate) range: TimeRange,
    /// The windows for which blocks may be thinned.
    pub(crate) windows: Option<&'r Windows>,
}

impl BlockReader {
    /// Returns the heads of the blocks of `group` in `volume` that may have data in `range`, without unpacking their rows.
    pub(crate) fn sealed_heads(
        &self,
        volume: &OpenVolume,
        group: GroupKey,
        range: TimeRange,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Vec<(BlockId, BlockHead)>, TsdbError> {
        if !volume.may_have(&*self.families.store, group) {
            return Ok(Vec::new());
        }
        self.heads(
            ReadPurpose::LongQuery,
            &volume.family,
            group,
            range,
            on_damage,
        )
    }

    /// Appends the blocks with data in the range to `tables`, which has all tables of the group that are not from later volumes.
    pub(crate) fn read_volume(
        &self,
        read: &VolumeRead<'_>,
        tables: &mut Vec<Table>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<(), TsdbError> {
        let VolumeRead { group, range, .. } = *read;
        let family = &read.volume.family;
        for (id, head) in self.sealed_heads(read.volume, group, range, on_damage)? {
            let Some(sealed) = head.sealed.clone().filter(|_| head.bounds.overlaps(range)) else {
                continue;
            };
            let (rows, block) = (
                &sealed.rows,
                StoredBlock {
                    family,
                    id,
                    head: &head,
                },
            );
            let near = rows.with_slots_in(slots_around(range));
            let windows = read.windows.filter(|_| is_alone(group, rows, tables));
            if let Some(windows) = windows
                && let Some(edges) = windows.edges(head.bounds, near.len() / MIN_ROWS_PER_EDGE)
                && let Some(columns) = self.thinned(block, rows, read.wanted, windows, edges)?
            {
                tables.push(block.own(thin::table(group, rows, columns)));
                continue;
            }
            let mut head = head;
            head.narrow_to(near.clone());
            let block = StoredBlock {
                family,
                id,
                head: &head,
            };
            let purpose = ReadPurpose::LongQuery;
            if let Some(table) = self.read_existing_block(purpose, block, read.wanted, on_damage)? {
                let (first, rows) = (near.start as u32, rows.headers(near));
                tables.push(block.own(Table::cropped(rows, first, table.columns)));
            }
        }
        Ok(())
    }

    /// Returns the `wanted` columns of a block, thinned. Returns `None` if any is damaged or has other samples than plain floats.
    fn thinned(
        &self,
        block: StoredBlock<'_>,
        rows: &PackedRows,
        wanted: &RoaringBitmap,
        windows: &Windows,
        edges: Vec<i64>,
    ) -> Result<Option<Vec<Column>>, TsdbError> {
        let StoredBlock { id, head, .. } = block;
        let (statistic, set) = (windows.statistic, OrdinalSet::from(wanted));
        let may_have_summaries = summary::may_serve(&edges, statistic);
        let (mut thinner, mut columns) = (Thinner::new(id.group, edges, None), Vec::new());
        for number in head.chunks_with(&set) {
            let mut lacking = head.chunk_ordinals(number).to_vec();
            lacking.retain(|ordinal| set.contains(*ordinal));
            let (mut summaries, on_damage) = (Vec::new(), &mut |e| self.damage.report(&e));
            if may_have_summaries {
                summaries = self.summaries(block, number, &set, statistic, on_damage)?;
            }
            for summary in summaries {
                let ordinal = summary.column.ordinal;
                if let Some(column) = thinner.thin(rows, summary.points(), statistic) {
                    lacking.retain(|other| *other != ordinal.0);
                    columns.push(Column { ordinal, ..column });
                }
            }
            if lacking.is_empty() {
                continue;
            }
            let Some(whole) = self.read_whole_chunk(
                ReadPurpose::LongQuery,
                block,
                Some(number),
                &lacking.into_iter().collect(),
                &mut drop,
            )?
            else {
                return Ok(None);
            };
            for whole in whole.columns {
                let (ordinal, points) = (whole.ordinal, Points::all(&whole, whole.values.tail()));
                match thinner.thin(rows, points, statistic) {
                    Some(column) if whole.is_plain() => columns.push(Column { ordinal, ..column }),
                    _ => return Ok(None),
                }
            }
        }
        Ok(Some(columns))
    }

    /// Returns the `wanted` columns of the summary of a chunk that have `statistic`. The samples can stand in for a damaged summary.
    fn summaries(
        &self,
        block: StoredBlock<'_>,
        number: u16,
        wanted: &OrdinalSet,
        statistic: Statistic,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Vec<Summary>, TsdbError> {
        let StoredBlock { family, id, head } = block;
        let (Some(sealed), Some(stored)) =
            (&head.sealed, self.get(family, &id.summary_key(number))?)
        else {
            return Ok(Vec::new());
        };
        let what = || format!("summary {number} of {}", id.description());
        let decode = |stored: Vec<u8>| {
            summary::decode(
                &stored,
                &sealed.rows,
                head.chunk_ordinals(number),
                wanted,
                statistic,
            )
            .map_err(|source| TsdbError::corrupt(family, what(), source))
        };
        Ok(stored
            .and_then(decode)
            .map_err(on_damage)
            .unwrap_or_default())
    }

    /// Decodes the summaries of a block.
    pub(crate) fn check_summaries(
        &self,
        block: StoredBlock<'_>,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<(), TsdbError> {
        let all = OrdinalSet::from(&block.head.ordinals.iter().collect());
        let mut chunks = 0..block.head.n_chunks();
        chunks.try_for_each(|i| {
            self.summaries(block, i, &all, Statistic::Sum, on_damage)
                .map(drop)
        })
    }

    /// Returns the value of `key`, or the error of a corrupt one.
    fn get(
        &self,
        family: &str,
        key: &[u8],
    ) -> Result<Option<Result<Vec<u8>, TsdbError>>, TsdbError> {
        match self.families.store.get(family, key) {
            Err(error) if error.kind() == StoreErrorKind::Corrupt => Ok(Some(Err(error.into()))),
            read => Ok(read?.map(Ok)),
        }
    }

    /// Returns the labels of `ordinals` of `group` in `volume`, ascending.
    pub(crate) fn load_sealed_labels(
        &self,
        volume: Volume,
        group: GroupKey,
        ordinals: &RoaringBitmap,
        on_damage: &mut dyn FnMut(TsdbError),
    ) -> Result<Vec<(u32, Labels)>, TsdbError> {
        let (family, mut found, mut next) = (volume.family(), Vec::new(), ordinals.min());
        while let Some(ordinal) = next {
            let first = ordinal - ordinal % LABELS_PER_CHUNK;
            let corrupt = |source| {
                let what = format!("the labels of group {group} from {first}");
                TsdbError::corrupt(&family, what, source)
            };
            let (offset, what) = (0, "chunk is missing");
            let chunk = self.get(&family, &labels_key(group, first))?;
            let chunk = chunk.unwrap_or_else(|| Err(corrupt(DecodeError { offset, what })));
            let decode = |chunk: Vec<u8>| {
                dictionary::decode_some(&chunk, first, ordinals, &mut found).map_err(corrupt)
            };
            if let Err(error) = chunk.and_then(decode)
                && self.families.contains(&family)
                && self.damage.note(Some(group), volume.range())
            {
                on_damage(error);
            }
            next = ordinals
                .range(first.saturating_add(LABELS_PER_CHUNK)..)
                .next();
        }
        Ok(found)
    }
}

/// Returns true if none of `tables` has a row among the `rows` that thinning may omit.
fn is_alone(group: GroupKey, rows: &PackedRows, tables: &[Table]) -> bool {
    let slots = rows.slots_of(0, rows.len() - 1);
    // The first rows of a scraped block are always kept.
    let start = if group.is_pushed() {
        slots.start()
    } else {
        slots.start() + EXPLICIT_AFTER
    };
    let is_apart = |table: &Table| {
        let (Some(first), Some(last)) = (table.rows.first(), table.rows.last()) else {
            return true;
        };
        slots.end() < first.slot || (last.slot < slots.start() && last.at <= start)
    };
    tables.iter().all(is_apart)
}
