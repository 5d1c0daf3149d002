//! Finds the blocks that are to be read, by their `meta.json`.
use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read as _,
};

use anyhow::{Context as _, bail, ensure};
use model::{Labels, Millis, TimeRange, Timestamp};
use serde::Deserialize;

use super::{Location, Progress, date, location::is_block};

const META: &str = "meta.json";
const DELETED: &str = "they are marked for deletion";
const MAX_META_BYTES: u64 = 64 << 20;
/// A block that claims a longer time counts as damaged, since each of its days is looked at.
const MAX_SPAN: Millis = Millis::from_seconds(100 * 365 * 86_400);

/// The blocks of a source.
pub(super) struct Catalog {
    pub(super) location: Location,
    /// Those with selected times.
    pub(super) blocks: Vec<Block>,
    /// The last time of all blocks.
    pub(super) end: Timestamp,
    /// The folders of the blocks that are not read, by the reason.
    skipped: BTreeMap<&'static str, Vec<String>>,
}

/// What the files of a block say about it.
enum Found {
    Block(Box<Block>),
    /// It is not read, for this reason.
    Skipped(&'static str),
}

/// What is known of a block without its index.
#[derive(Clone)]
pub(super) struct Block {
    /// Empty if the source is this block.
    pub(super) folder: String,
    pub(super) range: TimeRange,
    /// The labels that its series get unless they have their own.
    pub(super) external: Labels,
    pub(super) stats: Stats,
    pub(super) has_tombstones: bool,
    /// The first blocks from which it was compacted.
    sources: BTreeSet<String>,
    thanos: Thanos,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Meta {
    version: u32,
    min_time: i64,
    max_time: i64,
    #[serde(default)]
    stats: Stats,
    #[serde(default)]
    compaction: Compaction,
    #[serde(default)]
    thanos: Thanos,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Stats {
    pub(super) num_samples: u64,
    pub(super) num_chunks: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Compaction {
    sources: BTreeSet<String>,
    deletable: bool,
}

#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
struct Thanos {
    labels: Option<BTreeMap<String, String>>,
    downsample: Downsampling,
    /// Cortex names here which part of the series of its sources a block has.
    extensions: serde_json::Value,
}

#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
struct Downsampling {
    resolution: u64,
}

impl Catalog {
    pub(super) fn read(
        location: Location,
        range: TimeRange,
        progress: &Progress,
    ) -> anyhow::Result<Self> {
        let names = location.list("")?;
        let has = |name| names.iter().any(|other| other == name);
        let folders = if has(META) {
            vec![""]
        } else {
            names
                .iter()
                .map(String::as_str)
                .filter(|name| is_block(name))
                .collect()
        };
        if has("wal") {
            progress.note("warning: the samples of the last hours are in the write-ahead log, which is not read. To get them, import the URL of the running Prometheus, or a snapshot");
        }
        if folders.is_empty() {
            let has_blocks = |name: &&String| {
                location
                    .list(name)
                    .is_ok_and(|inner| inner.iter().any(|name| is_block(name)))
            };
            let inner = Vec::from_iter(names.iter().take(100).filter(has_blocks));
            ensure!(!inner.is_empty(), "it has no blocks");
            bail!("its blocks are in folders: add one of {inner:?} to the path");
        }
        let (mut all, mut skipped) = (Vec::new(), BTreeMap::<_, Vec<String>>::new());
        let mut skip =
            |reason, folder: &str| skipped.entry(reason).or_default().push(folder.to_owned());
        for folder in folders {
            match Block::read(&location, folder, progress) {
                Ok(Found::Block(block)) => all.push(*block),
                Ok(Found::Skipped(reason)) => skip(reason, folder),
                Err(error) => progress.damage(&title(folder), &error),
            }
        }
        let (mut blocks, mut coarse) = (Vec::new(), Vec::new());
        for block in &all {
            let reason = if all.iter().any(|other| other.replaces(block)) {
                "a later block was made from them"
            } else if block.thanos.downsample.resolution > 0 {
                coarse.push(block);
                "they are downsampled"
            } else {
                blocks.push(block.clone());
                continue;
            };
            if block.range.overlaps(range) {
                skip(reason, &block.folder);
            }
        }
        blocks.sort_by_key(|block| block.range.start());
        let lacking = coarse
            .iter()
            .filter_map(|block| block.not_in(&blocks))
            .filter(|lacking| lacking.overlaps(range));
        if let Some(lacking) = lacking.reduce(TimeRange::union) {
            progress.note(&format!("warning: between {} and {}, some times have only downsampled blocks, which have no samples to import", date(lacking.start()), date(lacking.end())));
        }
        let end = blocks
            .iter()
            .map(|block| block.range.end())
            .max()
            .unwrap_or_default();
        blocks.retain(|block| block.range.overlaps(range));
        Ok(Self {
            location,
            blocks,
            end,
            skipped,
        })
    }

    /// Describes the blocks that are not read.
    pub(super) fn report(&self) -> impl Iterator<Item = String> {
        self.skipped.iter().map(|(reason, folders)| {
            format!(
                "Skipped blocks: {}, such as {}: {reason}.",
                folders.len(),
                title(&folders[0])
            )
        })
    }
}

/// Returns the name of a block in messages.
pub(super) fn title(folder: &str) -> String {
    format!("block {folder}").trim_end().to_owned()
}

impl Block {
    fn read(location: &Location, folder: &str, progress: &Progress) -> anyhow::Result<Found> {
        let (names, mut bytes) = (location.list(folder)?, Vec::new());
        let has = |name| names.iter().any(|other| other == name);
        if has("deletion-mark.json") {
            return Ok(Found::Skipped(DELETED));
        }
        if !has(META) {
            progress.note(&format!(
                "warning: {folder} has no {META}, and is skipped as an unfinished block"
            ));
            return Ok(Found::Skipped("they are unfinished"));
        }
        location
            .open(folder, META)?
            .take(MAX_META_BYTES)
            .read_to_end(&mut bytes)
            .context(META)?;
        let meta: Meta =
            serde_json::from_str(&config::decode_text(bytes).context(META)?).context(META)?;
        ensure!(
            meta.version == 1,
            "{META}: unknown version {}",
            meta.version
        );
        let range = TimeRange::new(
            Timestamp::from_millis(meta.min_time),
            Timestamp::from_millis(meta.max_time) - Millis::new(1),
        )
        .ok();
        let range = range
            .filter(|range| range.end() - range.start() < MAX_SPAN)
            .with_context(|| format!("{META}: minTime and maxTime are no valid range"))?;
        // Mimir and Cortex keep tenants and shards in such labels.
        let external = meta
            .thanos
            .labels
            .iter()
            .flatten()
            .filter(|(name, _)| !name.starts_with("__") || *name == "__replica__")
            .collect();
        if meta.compaction.deletable {
            return Ok(Found::Skipped(DELETED));
        }
        Ok(Found::Block(Box::new(Self {
            folder: folder.to_owned(),
            range,
            external,
            stats: meta.stats,
            has_tombstones: has("tombstones"),
            sources: meta.compaction.sources,
            thanos: meta.thanos,
        })))
    }

    /// Returns true if this block was compacted or rewritten from all that `other` has.
    fn replaces(&self, other: &Self) -> bool {
        self.range.union(other.range) == self.range
            && self.thanos == other.thanos
            && !other.sources.is_empty()
            && (self.sources.len(), &self.folder) > (other.sources.len(), &other.folder)
            && self.sources.is_superset(&other.sources)
    }

    /// Returns the first time range of this block that none of the `sorted` ones with its labels has.
    fn not_in(&self, sorted: &[Self]) -> Option<TimeRange> {
        let (mut start, mut end) = (self.range.start(), self.range.end());
        for other in sorted
            .iter()
            .filter(|other| other.external == self.external)
        {
            if other.range.start() > start {
                end = end.min(other.range.start());
                break;
            }
            start = start.max(other.range.end() + Millis::new(1));
        }
        TimeRange::new(start, end).ok()
    }
}
