//! Writes a history as blocks of Prometheus. Only the index of one block and the samples of one series are in memory.
use std::{ops::Range, path::Path};

use anyhow::Context as _;
use model::{Millis, Timestamp};

use super::history::{History, SeriesPlan, split};
use crate::bench::block::write_block;

/// The longest blocks that Prometheus compacts with its default retention.
pub(super) const LENGTH: Millis = Millis::from_seconds(18 * 3600);

/// Writes the blocks of `range` into `folder`, and returns the number of samples.
pub(super) fn write_all(
    history: &History,
    range: Range<Timestamp>,
    folder: &Path,
) -> anyhow::Result<usize> {
    write_some(history, |_| true, range, folder)
}

/// Like [`write_all`], for the series that `is_wanted` accepts.
pub(super) fn write_some(
    history: &History,
    is_wanted: impl Fn(&SeriesPlan) -> bool,
    range: Range<Timestamp>,
    folder: &Path,
) -> anyhow::Result<usize> {
    let counts = split(range, LENGTH).map(|range| {
        write(
            history
                .plans(&range)
                .into_iter()
                .filter(&is_wanted)
                .collect(),
            &range,
            folder,
        )
    });
    counts
        .sum::<anyhow::Result<_>>()
        .with_context(|| format!("write blocks into {}", folder.display()))
}

fn write(
    mut plans: Vec<SeriesPlan>,
    range: &Range<Timestamp>,
    parent: &Path,
) -> anyhow::Result<usize> {
    plans.sort_unstable_by(|a, b| a.labels.cmp(&b.labels));
    write_block(plans.iter().map(|plan| plan.generate(range)), range, parent)
}

#[cfg(test)]
mod tests {
    use std::{
        collections::{BTreeMap, BTreeSet},
        fs,
    };

    use blocks::{Chunks, Index};
    use model::{Labels, Series, is_stale_nan};

    use super::*;
    use crate::bench::kubernetes::cluster::Cluster;

    /// Returns the series of all blocks in `folder`.
    fn read(folder: &Path) -> BTreeMap<Labels, Series> {
        let mut all = BTreeMap::new();
        let paths = fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        for block in BTreeSet::from_iter(paths) {
            let open = |name| Box::new(fs::File::open(block.join(name)).unwrap());
            let mut index = Index::open(open("index")).unwrap();
            let mut chunks = Chunks::open(open("chunks/000001")).unwrap();
            let mut offset = 0;
            while let Some(entry) = index.series_from(offset).unwrap() {
                let empty = Series::from_samples(entry.labels.clone(), Vec::new());
                let series = all.entry(entry.labels).or_insert(empty);
                for chunk in entry.chunks {
                    chunks.read(chunk, series).unwrap();
                    assert_eq!(series.samples.last().unwrap().at, chunk.range.end());
                }
                offset = entry.place.end;
            }
        }
        all
    }

    #[test]
    fn two_blocks_have_the_samples_of_the_whole_range() {
        let history = History {
            cluster: Cluster {
                has_jitter: true,
                ..Cluster::new(1, Millis::from_seconds(1200))
            },
            interval: Millis::from_seconds(15),
            recorded: Default::default(),
        };
        let border = Timestamp::from_millis(1_795_000_000_000).floor(LENGTH);
        let range = border - Millis::from_seconds(1830)..border + Millis::from_seconds(60);
        let folder = tempfile::tempdir().unwrap();
        let plans = |range: &Range<Timestamp>| {
            let mut plans = history.plans(range);
            // The API servers have most of the series, and no churn.
            plans.retain(|plan| plan.labels.value("job") != "apiserver");
            plans
        };
        let n_samples: usize = split(range.clone(), LENGTH)
            .map(|part| write(plans(&part), &part, folder.path()).unwrap())
            .sum();
        let mut found = read(folder.path());
        assert_eq!(
            found.values().map(Series::n_samples).sum::<usize>(),
            n_samples
        );

        let has_markers = |name: &str| {
            let named = found
                .values()
                .filter(|series| series.labels.metric_name() == name);
            named
                .flat_map(|series| &series.samples)
                .any(|sample| is_stale_nan(sample.value))
        };
        assert!(has_markers("kube_pod_info"));
        assert!(!has_markers("container_memory_rss") && !has_markers("up"));

        let bits = |series: Series| {
            Vec::from_iter(
                series
                    .samples
                    .iter()
                    .map(|one| (one.at, one.value.to_bits())),
            )
        };
        for plan in plans(&range) {
            let samples = found.remove(&plan.labels).map(bits).unwrap_or_default();
            assert!(samples.is_sorted_by(|a, b| a.0 < b.0), "{}", plan.labels);
            assert_eq!(samples, bits(plan.generate(&range)), "{}", plan.labels);
        }
        assert!(found.is_empty());
    }
}
