//! Reads one long window at the cost of what is new in it, as rules such as `rate(x[3d])` need.
//!
//! ```text
//! window    start ──> last_start                                           end
//! samples     o o o o o o | o ─────────── omitted ─────────── o   o o o o o
//!             └──────────────────── cached ───────────────────┘   └─ read ─┘
//! ```
//!
//! The cache stands for a list of stored parts, and all other parts are read each time. It is built again when the window begins after
//! `last_start`, when another part has rows among the cached ones, and when samples were removed.
use std::{cmp::Reverse, collections::BTreeMap, hash::Hash as _, sync::Arc};

use column::Values;
use model::{
    DynSort as _, GroupKey, GroupSlice, KahanSum, Labels, Millis, Statistic, Timestamp, Windows,
};
use xxhash_rust::xxh3::Xxh3Default;

use super::PinnedSelection;
use crate::{
    block::PackedRows,
    db::{
        MAX_AHEAD,
        read::{
            cursor::{Cursor, Part, Unsealed, Wanted},
            select::GroupSelection,
            store_reader::StoreReader,
            volume::VolumeRead,
        },
        state::{
            families::{
                slots_around,
                window_cache::{CachedWindow, Origin, ReadOrdinals, WindowKey},
            },
            stored_block::{BlockSet, StoredBlock},
            volumes::OpenVolume,
        },
    },
    error::TsdbError,
    row::{DictionaryId, Ordinal},
    table::{self, Column, RowRange, Table, interleaved},
    thin::is_exact,
    thin::{self, Points, Thinner},
};

/// How far a window moves until its entry is built again. Each read pays for the samples of half this time.
const LIFETIME: Millis = Millis::from_seconds(15 * 60);
/// A shorter window has few samples beside those that the cache would keep.
const MIN_WIDTH: Millis = Millis::from_seconds(3600);
/// A group with more selected series in all its dictionaries is read in parts.
const MAX_SERIES: u64 = 1 << 15;
/// Stands for the labels of a cached table.
const CACHED: DictionaryId = DictionaryId(u32::MAX);

/// The read of one group for one window.
struct SlidingRead<'r> {
    pinned: &'r PinnedSelection,
    reader: &'r StoreReader<'r>,
    series: &'r GroupSelection,
    window: Windows,
    key: WindowKey,
}

/// Returns true for a single window that is worth caching.
pub(super) fn is_long(windows: &Windows) -> bool {
    windows.n_steps == 1
        && windows.width >= MIN_WIDTH
        && !matches!(windows.statistic, Statistic::Last | Statistic::LastTwo)
}

impl PinnedSelection {
    /// Returns the thinned series of `group`, or `None` if they must be read without the cache.
    pub(super) fn read_sliding(
        &self,
        group: GroupKey,
        windows: Option<Windows>,
    ) -> Result<Option<Vec<GroupSlice>>, TsdbError> {
        let Some(window) =
            windows.filter(|window| is_long(window) && self.n_series(group) <= MAX_SERIES)
        else {
            return Ok(None);
        };
        let mut hasher = Xxh3Default::new();
        (&self.selector, window.width, window.statistic as u8).hash(&mut hasher);
        let query = hasher.digest128();
        // Entries end at different times, so that one evaluation builds only a few.
        let phase = Millis::new(((query as u64 ^ group.0) % LIFETIME.as_millis() as u64) as i64);
        let last_start =
            (window.first_end - window.width + phase).floor(LIFETIME) - phase + LIFETIME;
        let (key, series) = (
            WindowKey {
                group,
                query,
                last_start,
            },
            &self.groups[&group].series,
        );
        let slices = self.intact(group, |reader| {
            SlidingRead {
                pinned: self,
                reader,
                series,
                window,
                key,
            }
            .run()
        })?;
        Ok(slices.filter(|slices| slices.iter().all(is_exact)))
    }
}

impl SlidingRead<'_> {
    fn run(&self) -> Result<Option<Vec<GroupSlice>>, TsdbError> {
        if self
            .volumes()
            .any(|open| self.window.first_end < open.volume.range().end() + MAX_AHEAD)
        {
            return Ok(None);
        }
        let cache = &self.pinned.db.families.window_cache;
        match cache.get(&self.key) {
            Some(None) => return Ok(None),
            Some(Some(cached))
                if self.is_served_by(&cached.origin)
                    && let Some(slices) = self.complete(&cached)? =>
            {
                return Ok(Some(slices));
            }
            _ => cache.remove(&WindowKey {
                last_start: self.key.last_start - LIFETIME,
                ..self.key
            }),
        };
        let built = self.build()?.map(Arc::new);
        if self.reader.n_skipped() == 0 {
            cache.insert(self.key, built.clone());
        }
        built.map_or(Ok(None), |built| self.complete(&built))
    }

    fn cursor(&self) -> Cursor<'_> {
        self.reader
            .cursor(self.key.group, RowRange::Times(self.pinned.range))
            .selecting(self.series)
    }

    fn volumes(&self) -> impl Iterator<Item = &Arc<OpenVolume>> {
        self.pinned
            .view
            .shelf
            .with_slots_in(slots_around(self.pinned.range))
    }

    /// Returns true if reading the parts of `origin` again would add nothing, and remove nothing.
    fn is_served_by(&self, origin: &Origin) -> bool {
        let has_all_series = self.series.iter().all(|(id, wanted)| {
            origin.dictionaries.get(id).is_none_or(|read| {
                (wanted - &read.selected)
                    .min()
                    .is_none_or(|new| new > read.last_stored)
            })
        });
        // A later query may have cached the blocks of a transfer that this one does not see.
        let known = &self.pinned.view.dictionaries;
        has_all_series
            && (origin.blocks.iter()).all(|(_, block)| known.contains_block(*block))
            && origin.removals == self.pinned.view.removals
            && origin.start <= self.pinned.range.start()
            && origin.end <= self.window.first_end
            && self
                .volumes()
                .all(|open| origin.dictionaries.contains_key(&open.volume.dictionary))
    }

    /// Merges `cached` with all other parts. Returns `None` unless their rows come after the cached ones.
    fn complete(&self, cached: &CachedWindow) -> Result<Option<Vec<GroupSlice>>, TsdbError> {
        let mut read = self
            .cursor()
            .without(&cached.origin.blocks)
            .read_selected(Wanted::all(self.series, &self.pinned.view))?;
        if read
            .tables
            .iter()
            .filter_map(|table| table.rows.first())
            .any(|row| Some(row.slot) <= cached.origin.last_slot)
        {
            return Ok(None);
        }
        read.tables.push(cached.table.clone());
        Ok(Some(self.merge(read, &cached.labels).into_iter().collect()))
    }

    fn merge(&self, mut read: Unsealed, cached_labels: &[Labels]) -> Option<GroupSlice> {
        let (group, range) = (self.key.group, self.pinned.range);
        for table in read
            .tables
            .iter_mut()
            .filter(|table| table.dictionary != CACHED)
        {
            read.labels
                .hide_deleted(&self.pinned.view.tombstones, group, table);
        }
        let labels = |dictionary, ordinal: Ordinal| match dictionary {
            CACHED => cached_labels.get(ordinal.0 as usize),
            _ => read.labels.get(dictionary, ordinal),
        };
        table::slice(group, read.tables, RowRange::Times(range), labels)
            .filter(|slice| !slice.series.is_empty())
    }

    /// Reads and thins the stored parts. Returns `None` if that is impossible, or would not pay.
    fn build(&self) -> Result<Option<CachedWindow>, TsdbError> {
        let mut origin = Origin {
            removals: self.pinned.view.removals,
            start: self.pinned.range.start(),
            end: self.window.first_end,
            last_slot: None,
            blocks: BlockSet::default(),
            dictionaries: BTreeMap::new(),
        };
        let ((blocks, next_slot), mut read) = (self.settled_blocks()?, Unsealed::default());
        for block in blocks {
            origin.blocks.insert((Arc::clone(&block.family), block.id));
            self.note_dictionary(
                &mut origin,
                block.id.dictionary,
                block.head.ordinals.iter().copied().max().unwrap_or(0),
            );
            self.cursor().add_block(block, self.series, &mut read)?;
        }
        let can_be_thinned = |tables: &[Table]| {
            tables
                .iter()
                .flat_map(|table| &table.columns)
                .all(Column::is_plain)
                && !interleaved::are_interleaved(tables)
        };
        for open in self.volumes() {
            if !can_be_thinned(&read.tables)
                || self
                    .pinned
                    .view
                    .tombstones
                    .values()
                    .any(|tombstone| tombstone.concerns(open.volume))
                || next_slot <= open.volume.range().end()
            {
                return Ok(None);
            }
            self.note_dictionary(&mut origin, open.volume.dictionary, u32::MAX);
            origin.last_slot = Some(open.volume.range().end());
            self.add_volume(open, &mut read.tables)?;
        }
        // A compaction meanwhile may have dropped a segment before it was read.
        if !can_be_thinned(&read.tables)
            || !origin
                .blocks
                .iter()
                .all(|(family, _)| self.pinned.db.families.contains(family))
        {
            return Ok(None);
        }
        origin.last_slot = read
            .tables
            .iter()
            .filter_map(|table| Some(table.rows.last()?.slot))
            .chain(origin.last_slot)
            .max();
        self.cursor().add_labels(self.series, &mut read)?;
        let thinned = self
            .merge(read, &[])
            .map_or(Some(Default::default()), |slice| self.thin(slice));
        Ok(thinned.map(|(table, labels)| CachedWindow {
            table: Table {
                dictionary: CACHED,
                is_sealed: true,
                ..table
            },
            labels,
            origin,
        }))
    }

    /// Returns the segments and blocks that end within the window and before all other unsealed rows, and the first slot of these.
    fn settled_blocks(&self) -> Result<(Vec<StoredBlock>, Timestamp), TsdbError> {
        let in_head = self
            .cursor()
            .headers(Part::Head)
            .into_iter()
            .map(|row| row.slot);
        let mut next_slot = in_head.min().unwrap_or(Timestamp::MAX);
        let mut blocks = self.cursor().unsealed().collect::<Result<Vec<_>, _>>()?;
        let is_settled = |block: &StoredBlock| {
            block.head.bounds.end() <= self.window.first_end
                && self.pinned.view.dictionaries.contains_block(block.id)
        };
        blocks.dyn_sort_by_key(|block| (is_settled(block), Reverse(block.head.slots().end())));
        blocks.retain(|block| {
            let is_kept = is_settled(block) && block.head.slots().end() < next_slot;
            if !is_kept {
                next_slot = next_slot.min(block.head.slots().start());
            }
            is_kept
        });
        Ok((blocks, next_slot))
    }

    fn note_dictionary(&self, origin: &mut Origin, id: DictionaryId, last_stored: u32) {
        let read = origin
            .dictionaries
            .entry(id)
            .or_insert_with(|| ReadOrdinals {
                selected: self.series.get(&id).cloned().unwrap_or_default(),
                last_stored,
            });
        read.last_stored = read.last_stored.max(last_stored);
    }

    fn add_volume(&self, volume: &OpenVolume, tables: &mut Vec<Table>) -> Result<(), TsdbError> {
        let Some(wanted) = &self
            .cursor()
            .columns_of(self.series, volume.volume.dictionary)
        else {
            return Ok(());
        };
        let read = VolumeRead {
            volume,
            group: self.key.group,
            selection: self.series,
            wanted,
            range: self.pinned.range,
            windows: Some(&self.window),
            whole_until: self.key.last_start,
        };
        self.reader.read_volume(&read, tables)
    }

    /// Returns `slice` as a thinned table, with the labels of its columns. Summaries may have thinned some of its days already.
    fn thin(&self, mut slice: GroupSlice) -> Option<(Table, Vec<Labels>)> {
        if !is_exact(&slice) {
            return None;
        }
        slice.series.dyn_sort_by(|a, b| a.labels.cmp(&b.labels));
        let rows = PackedRows::pack(&slice.rows);
        let mut thinner = Thinner::for_starts_until(slice.group, self.key.last_start.as_millis());
        let (mut all_labels, mut columns) = (Vec::new(), Vec::with_capacity(slice.series.len()));
        for (labels, whole) in slice.series.into_iter().map(Column::of_series) {
            let values = whole.values.to_numbers();
            let n_entries = if whole.omitted.is_empty() {
                0
            } else {
                values.len()
            };
            let (mut n_omitted, mut statistics) =
                (vec![0; n_entries], vec![KahanSum::default(); n_entries]);
            for (i, omitted) in whole.omitted.iter() {
                (n_omitted[i as usize], statistics[i as usize]) = (omitted.n, omitted.statistic);
            }
            let points = Points {
                n_omitted: &n_omitted,
                statistics: &statistics,
                ..Points::all(&whole, &values)
            };
            let thinned = thinner.thin(&rows, points, self.window.statistic)?;
            // A clone has no spare capacity.
            columns.push(Column {
                ordinal: Ordinal(all_labels.len() as u32),
                values: Values::packed(thinned.values.tail()),
                omitted: thinned.omitted.clone(),
                ..thinned
            });
            all_labels.push(labels);
        }
        Some((thin::table(slice.group, &rows, columns), all_labels))
    }
}
