//! Reads the selected series of one block.
use anyhow::Context as _;
use blocks::{Chunks, Index, IndexedSeries, Tombstones};
use model::{GroupKey, Labels, Series, TimeRange};

use super::{
    Location, Naming, Progress,
    balance::{Balance, Reason, count},
    catalog::{Block, title},
};

/// The external labels that tell the replicas of an HA pair apart.
const REPLICA_LABELS: [&str; 7] = [
    "__replica__",
    "prometheus_replica",
    "receive_replica",
    "replica",
    "rule_replica",
    "ruler_replica",
    "thanos_ruler_replica",
];

/// Orders series by their group, and gives those with the same labels in all blocks the same place.
pub(super) type SeriesKey = (GroupKey, [u64; 2]);

/// A selected series of a block.
#[derive(Clone, Copy)]
pub(super) struct SeriesEntry {
    pub(super) key: SeriesKey,
    /// The milliseconds of its first timestamp. They are the same for the series of a target, unless these have times of their own.
    pub(super) phase: u16,
    /// The place in the index.
    pub(super) offset: u64,
}

/// Where samples come from. Those with one origin are one recording.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Origin {
    /// The external labels of the block.
    pub(super) external: Labels,
    /// The labels in the index.
    pub(super) own: Labels,
}

impl Origin {
    /// Returns what is equal for the replicas of one series.
    pub(super) fn identity(&self, naming: &Naming<'_>) -> (Labels, Labels) {
        let external = without_replica(&self.external);
        (naming.identity(&external), naming.identity(&self.own))
    }
}

fn without_replica(external: &Labels) -> Labels {
    external.filtered(|name| !REPLICA_LABELS.contains(&name))
}

/// The index of a block, with the labels that its series will have.
pub(super) struct BlockIndex<'a> {
    block: &'a Block,
    naming: &'a Naming<'a>,
    /// The external labels that its series get unless they have their own.
    added: Labels,
    index: Index,
}

impl<'a> BlockIndex<'a> {
    pub(super) fn open(
        location: &Location,
        block: &'a Block,
        naming: &'a Naming<'a>,
    ) -> anyhow::Result<Self> {
        let index =
            Index::open(Box::new(location.open(&block.folder, "index")?)).context("index")?;
        Ok(Self {
            block,
            naming,
            added: without_replica(&block.external),
            index,
        })
    }

    /// Calls `each` with the new labels and the entry of each selected series.
    pub(super) fn scan(
        &mut self,
        mut each: impl FnMut(Labels, &IndexedSeries),
    ) -> anyhow::Result<()> {
        let mut offset = 0;
        while let Some(entry) = self
            .index
            .series_from(offset)
            .with_context(|| format!("index, after byte {offset}"))?
        {
            let original = entry.labels.with_defaults(&self.block.external);
            if self.naming.selection.is_selected(&original) {
                each(self.renamed(&entry)?, &entry);
            }
            offset = entry.place.end;
        }
        Ok(())
    }

    fn renamed(&self, entry: &IndexedSeries) -> anyhow::Result<Labels> {
        self.naming
            .renamed(&entry.labels.with_defaults(&self.added))
    }
}

/// A block whose files are open.
pub(super) struct OpenBlock<'a> {
    index: BlockIndex<'a>,
    chunks: Vec<(String, Chunks)>,
    tombstones: Tombstones,
    /// The selected series, sorted by key.
    pub(super) series: Vec<SeriesEntry>,
}

impl<'a> OpenBlock<'a> {
    pub(super) fn open(
        location: &Location,
        block: &'a Block,
        naming: &'a Naming<'a>,
    ) -> anyhow::Result<Self> {
        let mut open = Self {
            index: BlockIndex::open(location, block, naming)?,
            chunks: Vec::new(),
            tombstones: Tombstones::default(),
            series: Vec::new(),
        };
        open.index.scan(|labels, entry| {
            let first = entry
                .chunks
                .first()
                .map_or(0, |chunk| chunk.range.start().as_millis());
            open.series.push(SeriesEntry {
                key: (GroupKey::for_pushed(&labels), labels.fingerprint().0),
                phase: first.rem_euclid(1000) as u16,
                offset: entry.place.start,
            });
        })?;
        open.series
            .sort_unstable_by_key(|entry| (entry.key, entry.offset));
        if block.has_tombstones {
            open.tombstones =
                Tombstones::read(Box::new(location.open(&block.folder, "tombstones")?))
                    .context("tombstones")?;
        }
        let names = location.list(format!("{}/chunks", block.folder).trim_start_matches('/'))?;
        let numbers = Vec::from_iter(
            names
                .iter()
                .filter_map(|name| name.parse::<usize>().ok())
                .filter(|_| !open.series.is_empty()),
        );
        // After a missing file, references would lead into the wrong ones.
        for number in 1..=numbers.len() {
            let name = format!("chunks/{number:06}");
            let chunks = Chunks::open(Box::new(location.open(&block.folder, &name)?))
                .with_context(|| name.clone())?;
            open.chunks.push((name, chunks));
        }
        Ok(open)
    }

    /// Returns the samples that the series at `offset` has in `range`. Those within `counted` enter the `balance`. Damaged chunks are reported and skipped.
    pub(super) fn read(
        &mut self,
        offset: u64,
        range: TimeRange,
        counted: TimeRange,
        balance: &mut Balance,
        progress: &Progress,
    ) -> Option<(Origin, Series)> {
        let block = self.index.block;
        let report = |error: anyhow::Error| progress.damage(&title(&block.folder), &error);
        let entry = self
            .index
            .index
            .series_at(offset)
            .context("index")
            .map_err(report)
            .ok()?;
        let labels = self.index.renamed(&entry).map_err(report).ok()?;
        let mut series = Series::from_samples(labels, Vec::new());
        for chunk in entry
            .chunks
            .iter()
            .filter(|chunk| chunk.range.overlaps(range))
        {
            let file = self
                .chunks
                .get_mut(chunk.file)
                .with_context(|| format!("chunks/{:06} is missing", chunk.file + 1));
            let read = file.and_then(|(name, file)| {
                file.read(*chunk, &mut series)
                    .with_context(|| format!("{name}, in {}", entry.labels))
            });
            read.unwrap_or_else(report);
        }
        series.crop(range);
        let (n_read, n_all) = (count(&series, counted), series.n_samples());
        balance.n_read += n_read;
        self.tombstones.apply(entry.id, &mut series);
        if series.n_samples() < n_all {
            balance.leave_out(Reason::Deleted, n_read - count(&series, counted));
        }
        let origin = Origin {
            external: block.external.clone(),
            own: entry.labels,
        };
        Some((origin, series))
    }
}
