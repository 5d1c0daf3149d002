//! `--dry-run`: describes a source, and how its series relate to those of the cluster. Of blocks, it reads only the indexes.
use std::collections::{BTreeMap, HashSet};

use indicatif::{HumanBytes, HumanCount};
use merge::gaps::REACH;
use model::{Labels, Millis, Series, TimeRange, Timestamp, format_duration};
use runtime::{Clock as _, SystemClock};

use super::{Catalog, Naming, Progress, block::BlockIndex, catalog::title, date, wait};
use crate::{
    api::{self, Api},
    migrate::compare::nearest::Nearest,
    run::size::DISK_PER_SAMPLE,
};

/// The series with the smallest hashes stand for all.
const MAX_SERIES: usize = 100_000;
/// So many of them are looked for in the cluster.
const MAX_LOOKED_UP: usize = 2000;

/// What was seen of a source.
pub(super) struct Preview {
    now: Timestamp,
    retention: Option<Millis>,
    n_copies: u64,
    range: Option<TimeRange>,
    /// The numbers of samples within the retention, and before it.
    n_samples: [f64; 2],
    /// The labels and the last time of each series, by hash.
    series: BTreeMap<u64, (Labels, Timestamp)>,
}

impl Preview {
    pub(super) fn new(api: &Api) -> anyhow::Result<Self> {
        let cluster = serde_json::from_value(wait(api.get("status/cluster"))?)?;
        Ok(Self {
            now: SystemClock.now(),
            retention: super::retention(&cluster),
            n_copies: cluster.replication_factor.into(),
            range: None,
            n_samples: [0.0; 2],
            series: BTreeMap::new(),
        })
    }

    pub(super) fn add_blocks(
        &mut self,
        catalog: &Catalog,
        naming: &Naming<'_>,
        progress: &Progress,
    ) -> anyhow::Result<()> {
        let wanted = naming.selection.range()?;
        progress.begin(
            catalog
                .blocks
                .iter()
                .map(|block| block.stats.num_chunks)
                .sum(),
        );
        for block in &catalog.blocks {
            let per_chunk = block.stats.num_samples as f64 / block.stats.num_chunks.max(1) as f64;
            let clip = |range: TimeRange| {
                TimeRange::new(
                    range.start().max(wanted.start()),
                    range.end().min(wanted.end()),
                )
                .ok()
            };
            let scanned =
                BlockIndex::open(&catalog.location, block, naming).and_then(|mut index| {
                    index.scan(|labels, entry| {
                        self.add(
                            labels,
                            entry.chunks.iter().filter_map(|chunk| clip(chunk.range)),
                            per_chunk,
                        )
                    })
                });
            scanned.unwrap_or_else(|error| progress.damage(&title(&block.folder), &error));
            progress.advance(block.stats.num_chunks);
        }
        Ok(())
    }

    pub(super) fn add_series(&mut self, series: &Series) {
        self.add(
            series.labels.clone(),
            series.samples.iter().map(|sample| TimeRange::at(sample.at)),
            1.0,
        );
    }

    fn oldest(&self) -> Timestamp {
        self.retention
            .map_or(Timestamp::MIN, |retention| self.now - retention)
    }

    /// Adds a series that has `n_samples` in each of `parts`.
    fn add(&mut self, labels: Labels, parts: impl Iterator<Item = TimeRange>, n_samples: f64) {
        let oldest = self.oldest();
        let parts =
            parts.inspect(|part| self.n_samples[usize::from(part.end() < oldest)] += n_samples);
        let Some(range) = parts.reduce(TimeRange::union) else {
            return;
        };
        self.range = Some(self.range.unwrap_or(range).union(range));
        let (_, last) = self
            .series
            .entry(labels.fingerprint().0[0])
            .or_insert((labels, range.end()));
        *last = range.end().max(*last);
        if self.series.len() > MAX_SERIES {
            self.series.pop_last();
        }
    }

    pub(super) fn report(&self, api: &Api) -> anyhow::Result<String> {
        let Some(range) = self.range else {
            return Ok("The source has no selected samples.".to_owned());
        };
        let [n_kept, n_expired] = self.n_samples;
        let n_series = match self
            .series
            .last_key_value()
            .filter(|_| self.series.len() == MAX_SERIES)
        {
            Some((hash, _)) => format!(
                "about {}",
                HumanCount((MAX_SERIES as f64 * u64::MAX as f64 / *hash as f64) as u64)
            ),
            None => HumanCount(self.series.len() as u64).to_string(),
        };
        let retention = match self.retention.filter(|_| n_expired > 0.0) {
            Some(retention) => format!(
                "{} drops {:.0} % at once: all before {}",
                format_duration(retention),
                100.0 * n_expired / (n_kept + n_expired),
                date(self.oldest())
            ),
            None => "drops nothing at once".to_owned(),
        };
        let lines = [
            format!(
                "time range  {} to {}",
                date(range.start()),
                date(range.end())
            ),
            format!("series      {n_series}"),
            format!(
                "samples     about {}, with those of all replicas",
                HumanCount((n_kept + n_expired).round() as u64)
            ),
            format!(
                "space       about {} with a replication factor of {}",
                HumanBytes((n_kept * DISK_PER_SAMPLE) as u64 * self.n_copies),
                self.n_copies
            ),
            format!("retention   {retention}"),
            self.continuation(api, range.end())?,
        ];
        Ok(lines.join("\n"))
    }

    /// Describes which of the series that last until `end` the cluster has now.
    fn continuation(&self, api: &Api, end: Timestamp) -> anyhow::Result<String> {
        let (mut by_metric, mut causes) = (
            BTreeMap::<&str, Vec<&Labels>>::new(),
            BTreeMap::<String, usize>::new(),
        );
        let current = Vec::from_iter(
            self.series
                .values()
                .filter(|(_, last)| *last + REACH >= end)
                .take(MAX_LOOKED_UP),
        );
        for (labels, _) in &current {
            by_metric
                .entry(labels.metric_name())
                .or_default()
                .push(labels);
        }
        for (metric, theirs) in by_metric {
            let own: HashSet<Labels> = wait(api.label_sets(&api::selector(metric), self.now))?
                .into_iter()
                .collect();
            let nearest = Nearest::new(
                own.iter()
                    .filter(|labels| !self.series.contains_key(&labels.fingerprint().0[0])),
            );
            for labels in theirs.into_iter().filter(|labels| !own.contains(*labels)) {
                let cause = nearest
                    .difference(labels, "the source", "Pleiades")
                    .map(|(cause, _)| cause);
                *causes
                    .entry(cause.unwrap_or_else(|| "Pleiades has no similar series".to_owned()))
                    .or_default() += 1;
            }
        }
        let share = |n: usize| 100.0 * n as f64 / current.len().max(1) as f64;
        let mut text = format!(
            "continue    {:.1} % of the series at the end of the source",
            share(current.len() - causes.values().sum::<usize>())
        );
        let mut causes = Vec::from_iter(causes);
        causes.sort_by_key(|(_, n)| std::cmp::Reverse(*n));
        text.extend(
            causes
                .iter()
                .take(10)
                .map(|(cause, n)| format!("\n            {:.1} % do not: {cause}", share(*n))),
        );
        Ok(text)
    }
}
