//! Reads one selector from several packs, group by group.
use std::{collections::BTreeSet, ops::Range};

use model::{GroupKey, GroupSlice, Labels, Matcher, TimeRange, Windows};

use super::{
    Directory, Obstacle, Obstacles, damaged,
    parts::Parts,
    selected::{Chunk, PackedGroup, Selected},
};
use crate::{
    block::{BlockHead, OrdinalSet, PackedRows, summary},
    db::slots_around,
    row::{DictionaryId, Ordinal},
    table::{Column, RowRange, Table, interleaved, slice, union},
    thin::{self, MIN_ROWS_PER_EDGE, Thinner},
};

/// With more edges of windows in a pack, no summary serves.
const MAX_EDGES: usize = 1 << 12;

/// A read of packs that does no IO. A call that lacks bytes names them; the caller [adds](Self::add) them, and repeats the call.
///
/// Packs may overlap, and are then merged like replicas. The caller should include those that have the slots just around the range.
#[derive(Debug)]
pub struct PackRead {
    matchers: Vec<Matcher>,
    range: TimeRange,
    windows: Option<Windows>,
    packs: Vec<(Parts, Option<Selected>)>,
}

/// The tables of one group so far.
struct Gathered<'p> {
    key: GroupKey,
    range: TimeRange,
    windows: Option<Windows>,
    tables: Vec<Table>,
    /// By the ordinals of the columns.
    labels: Vec<&'p Labels>,
}

impl PackRead {
    /// Begins to read from packs that have `sizes` in bytes. Series may be thinned for `windows`, and must then not be merged with others.
    pub fn new(
        sizes: &[u64],
        matchers: &[Matcher],
        range: TimeRange,
        windows: Option<Windows>,
    ) -> Self {
        let packs = sizes.iter().map(|size| (Parts::new(*size), None));
        Self {
            matchers: matchers.to_vec(),
            range,
            windows,
            packs: packs.collect(),
        }
    }

    /// Adds downloaded `bytes` of a pack, which begin at `offset`.
    pub fn add(&mut self, pack: usize, offset: u64, bytes: Vec<u8>) {
        self.packs[pack].0.add(offset, bytes);
    }

    /// Returns the directory of a pack, once [`Self::groups`] has got that far.
    pub fn directory(&self, pack: usize) -> Option<&Directory> {
        Some(&self.packs[pack].1.as_ref()?.directory)
    }

    /// Returns the groups with selected series, when the bytes are there that reading them is expected to need.
    ///
    /// # Errors
    /// [`Obstacles`]. Unless they are damaged, the packs lack their directories, then their indexes, and then their samples.
    pub fn groups(&mut self) -> Result<BTreeSet<GroupKey>, Obstacles> {
        let mut obstacles = Vec::new();
        for (index, (parts, selected)) in self
            .packs
            .iter_mut()
            .enumerate()
            .filter(|(_, (_, found))| found.is_none())
        {
            match Selected::find(parts, &self.matchers) {
                Ok(found) => *selected = Some(found),
                Err(obstacle) => obstacles.push((index, obstacle)),
            }
        }
        if !obstacles.is_empty() {
            return Err(obstacles);
        }
        if self.has_overlaps() {
            self.windows = None;
        }
        self.require(self.windows)
    }

    /// Returns the selected series of one of the [groups](Self::groups). Pushed series with times of their own get a slice each.
    ///
    /// # Errors
    /// [`Obstacles`]. Where summaries turn out not to serve, the packs lack the samples of all groups.
    pub fn read(&self, key: GroupKey) -> Result<Vec<GroupSlice>, Obstacles> {
        let read = match self.read_for(key, self.windows) {
            Ok(slices) if !slices.iter().all(thin::is_exact) => self.read_for(key, None),
            read => read,
        };
        self.packs.iter().for_each(|(parts, _)| parts.sweep());
        read.map_err(|obstacle| match obstacle {
            (_, Obstacle::Lacks(_)) if let Err(all) = self.require(None) => all,
            obstacle => vec![obstacle],
        })
    }

    /// Calls `visit` with all slices, for a caller that may block in `download`, which gets the index of a pack.
    ///
    /// # Errors
    /// The first pack that cannot be read.
    pub fn visit_all(
        &mut self,
        mut download: impl FnMut(usize, Range<u64>) -> Vec<u8>,
        mut visit: impl FnMut(GroupSlice),
    ) -> Result<(), (usize, Obstacle)> {
        for key in self.complete(&mut download, Self::groups)? {
            let slices = self.complete(&mut download, |read| read.read(key))?;
            slices.into_iter().for_each(&mut visit);
        }
        Ok(())
    }

    /// Repeats `call` until it lacks nothing.
    fn complete<T>(
        &mut self,
        download: &mut dyn FnMut(usize, Range<u64>) -> Vec<u8>,
        call: impl Fn(&mut Self) -> Result<T, Obstacles>,
    ) -> Result<T, (usize, Obstacle)> {
        loop {
            let obstacles = match call(self) {
                Ok(result) => return Ok(result),
                Err(obstacles) => obstacles,
            };
            for (pack, obstacle) in obstacles {
                let Obstacle::Lacks(ranges) = obstacle else {
                    return Err((pack, obstacle));
                };
                for range in ranges {
                    let bytes = download(pack, range.clone());
                    if bytes.len() as u64 != range.end - range.start {
                        return Err((pack, damaged("it is shorter than it was listed").into()));
                    }
                    self.add(pack, range.start, bytes);
                }
            }
        }
    }

    /// Iterates over the packs with their indexes, once all are searched.
    fn searched(&self) -> impl Iterator<Item = (usize, &Parts, &Selected)> {
        let packs = self.packs.iter().enumerate();
        packs.map(|(index, (parts, selected))| {
            (
                index,
                parts,
                selected.as_ref().expect("`groups` has succeeded"),
            )
        })
    }

    fn has_overlaps(&self) -> bool {
        let mut scopes = Vec::from_iter(
            self.searched()
                .map(|(.., selected)| &selected.directory.scope),
        );
        scopes.sort_by_key(|scope| scope.slots.start());
        scopes.iter().enumerate().any(|(index, one)| {
            let later = scopes[index + 1..].iter();
            let mut at_once = later.take_while(|other| other.slots.start() <= one.slots.end());
            at_once.any(|other| {
                other.shards.start() <= one.shards.end() && one.shards.start() <= other.shards.end()
            })
        })
    }

    /// Returns all groups, or else the pages that a read for `windows` lacks.
    fn require(&self, windows: Option<Windows>) -> Result<BTreeSet<GroupKey>, Obstacles> {
        let keys: BTreeSet<GroupKey> = self
            .searched()
            .flat_map(|(.., selected)| selected.groups.keys().copied())
            .collect();
        let require = |parts: &Parts, selected: &Selected| {
            let prefers_summaries = windows.is_some_and(|windows| {
                let edges = windows.edges(selected.directory.scope.slots, MAX_EDGES);
                edges.is_some_and(|edges| summary::may_serve(&edges, windows.statistic))
            });
            let mut pages = Vec::new();
            for group in keys.iter().filter_map(|key| selected.group(parts, *key)) {
                group.add_pages(prefers_summaries, &mut pages)?;
            }
            parts.require(pages)
        };
        let obstacles =
            Vec::from_iter(self.searched().filter_map(|(index, parts, selected)| {
                Some((index, require(parts, selected).err()?))
            }));
        if obstacles.is_empty() {
            Ok(keys)
        } else {
            Err(obstacles)
        }
    }

    fn read_for(
        &self,
        key: GroupKey,
        windows: Option<Windows>,
    ) -> Result<Vec<GroupSlice>, (usize, Obstacle)> {
        let mut gathered = Gathered {
            key,
            range: self.range,
            windows,
            tables: Vec::new(),
            labels: Vec::new(),
        };
        for (index, parts, selected) in self.searched() {
            if let Some(group) = selected.group(parts, key) {
                gathered.add(group).map_err(|obstacle| (index, obstacle))?;
            }
        }
        Ok(gathered.merge())
    }
}

impl<'p> Gathered<'p> {
    /// Adds a table for each block of `group` that reaches into the range.
    fn add(&mut self, group: PackedGroup<'p>) -> Result<(), Obstacle> {
        for (place, chunks) in group.blocks()? {
            let mut head = group.head(place)?;
            let sealed = head
                .sealed
                .clone()
                .ok_or(damaged("a head of another kind"))?;
            if !head.bounds.overlaps(self.range) {
                continue;
            }
            let rows = &sealed.rows;
            let near = rows.with_slots_in(if self.key.is_pushed() {
                self.range
            } else {
                slots_around(self.range)
            });
            let table = match self.thinned(group, &head, rows, near.len(), &chunks)? {
                Some(columns) => thin::table(self.key, rows, columns),
                None => {
                    head.narrow_to(near.clone());
                    let mut columns = Vec::new();
                    for chunk in chunks {
                        let wanted = OrdinalSet::from(&chunk.wanted().into_iter().collect());
                        columns.extend(self.named(chunk, group.columns(&head, chunk, &wanted)?));
                    }
                    Table::cropped(rows.headers_in(near.clone()), near.start as u32, columns)
                }
            };
            // Each block numbers its series anew.
            let dictionary = DictionaryId(self.tables.len() as u32);
            self.tables.push(Table {
                dictionary,
                is_sealed: true,
                ..table
            });
        }
        Ok(())
    }

    /// Returns the selected columns of `chunks`, if they can be thinned. `n_rows` of the block are near the range.
    fn thinned(
        &mut self,
        group: PackedGroup<'p>,
        head: &BlockHead,
        rows: &PackedRows,
        n_rows: usize,
        chunks: &[&'p Chunk],
    ) -> Result<Option<Vec<Column>>, Obstacle> {
        let windows = self
            .windows
            .filter(|_| thin::is_alone(self.key, rows, &self.tables));
        let edges =
            windows.and_then(|windows| windows.edges(head.bounds, n_rows / MIN_ROWS_PER_EDGE));
        let Some((Windows { statistic, .. }, edges)) = windows.zip(edges) else {
            return Ok(None);
        };
        let may_have_summaries = summary::may_serve(&edges, statistic);
        let (mut thinner, mut columns) = (Thinner::new(self.key, edges, None), Vec::new());
        for chunk in chunks {
            let summaries =
                match may_have_summaries.then(|| group.summaries(rows, chunk, statistic)) {
                    // The samples were downloaded in their place.
                    None | Some(Err(Obstacle::Lacks(_))) => Vec::new(),
                    Some(summaries) => summaries?,
                };
            let decode = |lacking: &OrdinalSet| group.columns(head, chunk, lacking).map(Some);
            match thinner.thin_chunk(rows, statistic, chunk.wanted(), summaries, decode)? {
                Some(thinned) => columns.extend(self.named(chunk, thinned)),
                None => return Ok(None),
            }
        }
        Ok(Some(columns))
    }

    /// Replaces the ordinals of `columns`, which are their positions in `chunk`, by indexes into the labels.
    fn named(&mut self, chunk: &'p Chunk, mut columns: Vec<Column>) -> Vec<Column> {
        for column in &mut columns {
            let position =
                std::mem::replace(&mut column.ordinal, Ordinal(self.labels.len() as u32));
            self.labels.push(
                chunk.series[position.0 as usize]
                    .as_ref()
                    .expect("only selected columns are read"),
            );
        }
        columns
    }

    fn merge(self) -> Vec<GroupSlice> {
        let Self {
            key,
            range,
            tables,
            labels,
            ..
        } = self;
        let labels = |_, ordinal: Ordinal| labels.get(ordinal.0 as usize).copied();
        let mut slices = if !key.is_pushed() {
            vec![slice(key, tables, RowRange::Times(range), labels)]
        } else if interleaved::are_interleaved(&tables) {
            let all = interleaved::by_series(tables, labels).into_iter();
            all.filter_map(|tables| union::slice(key, tables, range, labels))
                .collect()
        } else {
            Vec::from_iter(union::slice(key, tables, range, labels))
        };
        slices.retain(|slice| !slice.series.is_empty());
        for slice in &mut slices {
            slice.series.sort_by(|a, b| a.labels.cmp(&b.labels));
        }
        slices
    }
}
