//! Reads one selector from several packs, group by group.
use std::{collections::BTreeSet, ops::Range};

use model::{
    Deletion, DynSort as _, GroupKey, GroupSlice, Labels, Matcher, Shard, TimeRange, Windows,
};

use super::{
    Directory, Obstacle, Obstacles, damaged, gathered::Gathered, parts::Downloaded,
    selected::Selected,
};
use crate::{block::summary, table::RowRange, thin};

/// With more edges of windows in a pack, no summary serves.
const MAX_EDGES: usize = 1 << 12;

/// A read of packs that does no IO. A call that lacks bytes names them; the caller [adds](Self::add) them, and repeats the call.
///
/// Packs may overlap, and are then merged like replicas. The caller should include those that have the slots just around the range.
#[derive(Debug)]
pub struct PackRead {
    pub(super) wanted: Wanted,
    pub(super) range: TimeRange,
    windows: Option<Windows>,
    packs: Vec<(Downloaded, Option<Selected>)>,
    /// For each pack, the deletions that it lacks.
    pub(super) deletions: Vec<Vec<Deletion>>,
}

/// The series of a read.
#[derive(Debug)]
pub(super) struct Wanted {
    pub(super) matchers: Vec<Matcher>,
    /// Sorted. `None` stands for all.
    shards: Option<Vec<Shard>>,
    pub(super) with_samples: bool,
    /// Without labels, a read selects no series, and finds only the heads of all blocks.
    pub(super) with_labels: bool,
}

impl Wanted {
    pub(super) fn has_group(&self, key: GroupKey) -> bool {
        (self.shards.as_ref()).is_none_or(|all| all.binary_search(&key.shard()).is_ok())
    }

    pub(super) fn has_series(&self, labels: &Labels) -> bool {
        Matcher::all_match(&self.matchers, labels)
    }
}

impl PackRead {
    /// Begins to read from packs that have `sizes` in bytes. Series may be thinned for `windows`, and must then not be merged with others.
    pub fn new(
        sizes: &[u64],
        matchers: &[Matcher],
        range: TimeRange,
        windows: Option<Windows>,
    ) -> Self {
        let packs = sizes.iter().map(|size| (Downloaded::new(*size), None));
        Self {
            wanted: Wanted {
                matchers: matchers.to_vec(),
                shards: None,
                with_samples: true,
                with_labels: true,
            },
            range,
            windows,
            packs: packs.collect(),
            deletions: vec![Vec::new(); sizes.len()],
        }
    }

    /// Leaves out the groups that are not in the ascending `shards`.
    #[must_use]
    pub fn within(mut self, shards: impl Iterator<Item = Shard>) -> Self {
        self.wanted.shards = Some(shards.collect());
        self
    }

    /// Asks for no byte that it does not need, however many requests that takes.
    #[must_use]
    pub fn of_local_files(mut self) -> Self {
        (self.packs.iter_mut()).for_each(|(parts, _)| parts.is_local = true);
        self
    }

    /// Makes [`Self::groups`] download only what [`Self::series`] needs.
    #[must_use]
    pub fn without_samples(mut self) -> Self {
        self.wanted.with_samples = false;
        self
    }

    /// Hides the samples of a pack that `deletions` cover.
    pub fn set_deletions(&mut self, pack: usize, deletions: Vec<Deletion>) {
        self.deletions[pack] = deletions;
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
            match Selected::find(parts, &self.wanted) {
                Ok(found) => *selected = Some(found),
                Err(obstacle) => obstacles.push((index, obstacle)),
            }
        }
        if !obstacles.is_empty() {
            return Err(obstacles);
        }
        if self.has_overlaps() || self.has_deleted_series() {
            self.windows = None;
        }
        self.require(self.windows)
    }

    /// Iterates over the labels of the selected series of one of the [groups](Self::groups), once for each block that has them.
    pub fn series(&self, key: GroupKey) -> impl Iterator<Item = &Labels> {
        let chunks = (self.searched()).filter_map(move |(.., selected)| selected.groups.get(&key));
        chunks.flatten().flat_map(|chunk| &chunk.series).flatten()
    }

    /// Returns the selected series of one of the [groups](Self::groups), with all samples unless it `may_thin`. Pushed series with times of
    /// their own get a slice each.
    ///
    /// # Errors
    /// [`Obstacles`]. Where summaries turn out not to serve, the packs lack the samples of all groups.
    pub fn read(&self, key: GroupKey, may_thin: bool) -> Result<Vec<GroupSlice>, Obstacles> {
        let wanted = RowRange::Times(self.range);
        let read = match self.gather(key, wanted, self.windows.filter(|_| may_thin)) {
            Ok(slices) if !slices.iter().all(thin::is_exact) => self.gather(key, wanted, None),
            read => read,
        };
        self.sweep();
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
            let slices = self.complete(&mut download, |read| read.read(key, true))?;
            slices.into_iter().for_each(&mut visit);
        }
        Ok(())
    }

    /// Repeats `call` until it lacks nothing.
    pub(super) fn complete<T>(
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
    pub(super) fn searched(&self) -> impl Iterator<Item = (usize, &Downloaded, &Selected)> {
        let packs = self.packs.iter().enumerate();
        packs.map(|(index, (parts, selected))| {
            (
                index,
                parts,
                selected.as_ref().expect("`groups` has succeeded"),
            )
        })
    }

    /// Returns the wanted groups of all packs, also those without a series.
    pub(super) fn all_groups(&self) -> BTreeSet<GroupKey> {
        let groups = self.searched().flat_map(|(.., one)| &one.directory.groups);
        let keys = groups.map(|(key, _)| *key);
        keys.filter(|key| self.wanted.has_group(*key)).collect()
    }

    pub(super) fn sweep(&self) {
        self.packs.iter().for_each(|(parts, _)| parts.sweep());
    }

    fn has_deleted_series(&self) -> bool {
        self.searched().any(|(index, _, selected)| {
            let chunks = selected.groups.values().flatten();
            let series = chunks.flat_map(|chunk| &chunk.series).flatten();
            let mut deletions = self.deletions[index].iter();
            deletions.any(|deletion| series.clone().any(|labels| deletion.selects(labels)))
        })
    }

    fn has_overlaps(&self) -> bool {
        let mut scopes = Vec::from_iter(
            self.searched()
                .map(|(.., selected)| &selected.directory.scope),
        );
        scopes.dyn_sort_by_key(|scope| scope.slots.start());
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
        if !self.wanted.with_samples {
            return Ok(keys);
        }
        let require = |parts: &Downloaded, selected: &Selected| {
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

    pub(super) fn gather(
        &self,
        key: GroupKey,
        wanted: RowRange,
        windows: Option<Windows>,
    ) -> Result<Vec<GroupSlice>, (usize, Obstacle)> {
        let mut gathered = Gathered::new(key, wanted, windows);
        for (index, parts, selected) in self.searched() {
            if let Some(group) = selected.group(parts, key) {
                let added = gathered.add(group, &self.deletions[index]);
                added.map_err(|obstacle| (index, obstacle))?;
            }
        }
        Ok(gathered.merge())
    }
}
