//! Reads the blocks and label sets of volumes.
use model::{GroupKey, Labels, Statistic, TimeRange, Timestamp, Windows};
use roaring::RoaringBitmap;

use super::{select::GroupSelection, store_reader::StoreReader};
use crate::{
    block::{
        Detail, OrdinalSet, PackedRows,
        summary::{self, HourlySummary},
        wanted_among,
    },
    db::state::{
        damage::{MISSING_CHUNK, unless_corrupt},
        stored_block::{LABELS, StoredBlock},
        volumes::OpenVolume,
    },
    dictionary,
    error::TsdbError,
    keys::{DATA, Key},
    table::{Column, RowRange, Table},
    thin::{self, MIN_ROWS_PER_EDGE, Thinner, is_alone},
    volume::Volume,
};

/// The number of label sets in a dictionary chunk of a volume.
pub(crate) const LABELS_PER_CHUNK: u32 = 1024;
/// [`MIN_ROWS_PER_EDGE`] for more than [`FEW_COLUMNS`]. These share the cost of the rows, and each life of a series is thinned by itself.
const MIN_ROWS_PER_EDGE_OF_MANY: usize = 20;
const FEW_COLUMNS: usize = 32;

/// Returns the key of the dictionary chunk of a volume that begins at the ordinal `first`.
pub(crate) fn labels_key(group: GroupKey, first: u32) -> Vec<u8> {
    Key::tag(DATA).group(group).byte(LABELS).u32(first).bytes()
}

/// What to read of one group in a volume.
pub(crate) struct VolumeRead<'r> {
    pub(crate) volume: &'r OpenVolume,
    pub(crate) group: GroupKey,
    pub(crate) selection: &'r GroupSelection,
    /// The part of `selection` that is in the volume.
    pub(crate) wanted: &'r RoaringBitmap,
    pub(crate) range: TimeRange,
    /// The windows for which blocks may be thinned.
    pub(crate) windows: Option<&'r Windows>,
    /// Blocks with data up to this time are not thinned.
    pub(crate) whole_until: Timestamp,
}

impl StoreReader<'_> {
    /// Appends the blocks with data in the range to `tables`, which has all tables of the group that are not from later volumes.
    pub(crate) fn read_volume(
        &self,
        read: &VolumeRead<'_>,
        tables: &mut Vec<Table>,
    ) -> Result<(), TsdbError> {
        let VolumeRead { group, range, .. } = *read;
        for block in self
            .cursor(group, RowRange::Times(range))
            .selecting(read.selection)
            .sealed(read.volume)
        {
            let mut block = block?;
            let bounds = block.head.bounds;
            let Some(sealed) = block.head.sealed.clone().filter(|_| bounds.overlaps(range)) else {
                continue;
            };
            let rows = &sealed.rows;
            let near = rows.with_slots_in(RowRange::Times(range).slots_of(group));
            if let Some(windows) = read.windows.filter(|_| read.whole_until < bounds.start())
                && let Some(edges) =
                    windows.edges(bounds, near.len() / min_rows_per_edge(&block, read.wanted))
                && is_alone(group, rows, tables)
                && let Some(columns) = self.thinned(&block, rows, read.wanted, windows, edges)?
            {
                tables.push(block.own(thin::table(group, rows, columns)));
                continue;
            }
            block.head.narrow_to(near.clone());
            if let Some(columns) = self.read(&block, read.wanted)? {
                let (first, rows) = (near.start as u32, rows.headers_in(near));
                tables.push(block.own(Table::cropped(rows, first, columns)));
            }
        }
        Ok(())
    }

    /// Returns the `wanted` columns of a block, thinned. Returns `None` if any is damaged or has other samples than plain floats.
    fn thinned(
        &self,
        block: &StoredBlock,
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
            let mut summaries = Vec::new();
            if may_have_summaries {
                // The samples stand in for a damaged summary, so that nothing is skipped.
                let read = unless_corrupt(self.summaries(block, number, &set, statistic))?;
                summaries = read
                    .inspect_err(|error| self.db.damage.report(error))
                    .unwrap_or_default();
            }
            let decode = |lacking: &OrdinalSet| {
                let mut decoded = Vec::new();
                let errors = self.decode_chunks(block, &[number], lacking, &mut decoded);
                errors.map(|errors| errors.is_empty().then_some(decoded))
            };
            match thinner.thin_chunk(rows, statistic, lacking, summaries, decode)? {
                Some(thinned) => columns.extend(thinned),
                None => return Ok(None),
            }
        }
        Ok(Some(columns))
    }

    /// Returns the `wanted` columns of the summary of a chunk that have `statistic`.
    fn summaries(
        &self,
        block: &StoredBlock,
        number: u16,
        wanted: &OrdinalSet,
        statistic: Statistic,
    ) -> Result<Vec<HourlySummary>, TsdbError> {
        let StoredBlock { family, id, head } = block;
        let (Some(sealed), Some(stored)) =
            (&head.sealed, self.chunk(block, number, Detail::Summary)?)
        else {
            return Ok(Vec::new());
        };
        let what = || format!("summary {number} of {}", id.description());
        let entries = self.entries(block);
        let load = |lender| {
            let entry = entries.get(lender, Detail::Summary)?;
            summary::encoded_columns(entry, &sealed.rows, head.chunk_ordinals(lender).len())
        };
        let ordinals = head.chunk_ordinals(number);
        let decoded = summary::decode(&stored, &sealed.rows, ordinals, wanted, statistic, &load);
        entries.unless_failed(decoded.map_err(|source| TsdbError::corrupt(family, what(), source)))
    }

    /// Decodes the summaries of a block.
    pub(crate) fn check_summaries(&self, block: &StoredBlock) -> Result<(), TsdbError> {
        let all = OrdinalSet::from(&block.ordinals());
        let mut chunks = 0..block.head.n_chunks();
        chunks.try_for_each(|i| {
            self.or_skip(self.summaries(block, i, &all, Statistic::Sum))
                .map(drop)
        })
    }

    /// Returns the labels of `ordinals` of `group` in `volume`, ascending.
    pub(crate) fn load_sealed_labels(
        &self,
        volume: Volume,
        group: GroupKey,
        ordinals: &RoaringBitmap,
    ) -> Result<Vec<(u32, Labels)>, TsdbError> {
        let (family, mut found, mut next) = (volume.family(), Vec::new(), ordinals.min());
        while let Some(ordinal) = next {
            let first = ordinal - ordinal % LABELS_PER_CHUNK;
            let corrupt = |source| {
                let what = format!("the labels of group {group} from {first}");
                TsdbError::corrupt(&family, what, source)
            };
            let chunk = unless_corrupt(self.db.store.get(&family, &labels_key(group, first)))?;
            let decode = |chunk: Option<Vec<u8>>| {
                dictionary::decode_some(&chunk.ok_or(MISSING_CHUNK)?, first, ordinals, &mut found)
            };
            if let Err(error) = chunk
                .map(decode)
                .and_then(|decoded| decoded.map_err(corrupt))
                && self.db.families.contains(&family)
            {
                self.skip_rows(group, volume.range(), error);
            }
            next = ordinals
                .range(first.saturating_add(LABELS_PER_CHUNK)..)
                .next();
        }
        Ok(found)
    }
}

/// Returns the number of rows for each edge of a window from which on thinning the `wanted` columns of `block` saves time.
fn min_rows_per_edge(block: &StoredBlock, wanted: &RoaringBitmap) -> usize {
    let mut selected = wanted_among(&block.head.ordinals, wanted);
    if wanted.len() > FEW_COLUMNS as u64 && selected.nth(FEW_COLUMNS).is_some() {
        MIN_ROWS_PER_EDGE_OF_MANY
    } else {
        MIN_ROWS_PER_EDGE
    }
}
