//! Reads the blocks day by day, newest first, and each day group by group, as the ingesters store them.
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use merge::gaps::{REACH, fill, mark_end};
use model::{GroupKey, Labels, Millis, Series, TimeRange, Timestamp};

use super::{
    Catalog, Progress, Selection, Upload,
    block::{OpenBlock, SeriesEntry},
    catalog::title,
    date,
};

const DAY: i64 = 86_400_000;

/// Sends all selected samples. With `is_followed`, the series that last until the end of the source get a staleness marker.
pub(super) fn send(
    catalog: &Catalog,
    selection: &Selection,
    is_followed: bool,
    upload: &mut Upload<'_>,
    progress: &Progress,
) -> anyhow::Result<()> {
    let wanted = selection.range()?;
    let days = samples_by_day(catalog, wanted);
    progress.begin(days.values().sum());
    let mut open = BTreeMap::new();
    for (start, n_samples) in days.into_iter().rev() {
        let day = TimeRange::new(
            start.max(wanted.start()),
            (start + Millis::new(DAY - 1)).min(wanted.end()),
        )?;
        // Replicas are joined in the same way on both sides of midnight.
        let around = TimeRange::new(day.start() - REACH, day.end() + REACH)?;
        open.retain(|number: &usize, _| catalog.blocks[*number].range.overlaps(around));
        for (number, block) in catalog
            .blocks
            .iter()
            .enumerate()
            .filter(|(_, block)| block.range.overlaps(around))
        {
            let report = |error| progress.damage(&title(&block.folder), &error);
            open.entry(number).or_insert_with(|| {
                OpenBlock::open(&catalog.location, block, selection)
                    .map_err(report)
                    .ok()
            });
        }
        let mut blocks = Vec::from_iter(open.values_mut().flatten());
        for_each_series(&mut blocks, around, n_samples, progress, |mut series| {
            let is_last = is_followed && day.contains(catalog.end);
            if is_last {
                mark_end(&mut series, catalog.end);
            }
            series.crop(if is_last {
                day.union(TimeRange::at(Timestamp::MAX))
            } else {
                day
            });
            upload.add(&series)
        })?;
        upload.flush()?;
        if upload.is_beyond_retention() {
            break;
        }
        if progress.n_damaged() == 0 {
            progress.set_stored(format!(
                "all since {0} is stored: repeat the command, or add --end={0} to skip that",
                date(start)
            ));
        }
    }
    Ok(())
}

/// Returns the start of each day that has blocks, with an estimate of its samples.
fn samples_by_day(catalog: &Catalog, wanted: TimeRange) -> BTreeMap<Timestamp, u64> {
    let (mut days, day) = (BTreeMap::new(), |at: Timestamp| {
        at.as_millis().div_euclid(DAY)
    });
    for block in &catalog.blocks {
        let (first, last) = (day(block.range.start()), day(block.range.end()));
        for number in first.max(day(wanted.start()))..=last.min(day(wanted.end())) {
            *days
                .entry(Timestamp::from_millis(number.saturating_mul(DAY)))
                .or_default() += block.stats.num_samples / (last - first + 1) as u64;
        }
    }
    days
}

/// Passes what `blocks` have of each series in `range` to `each`, and advances `progress` by `work` in all.
fn for_each_series(
    blocks: &mut [&mut OpenBlock<'_>],
    range: TimeRange,
    work: u64,
    progress: &Progress,
    mut each: impl FnMut(Series) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let all = blocks.iter().flat_map(|block| &block.series);
    let work_per_entry = work as f64 / all.clone().count() as f64;
    let mut groups = BTreeSet::new();
    groups.extend(all.map(|entry| entry.key.0));
    let mut unreported = 0.0;
    for group in groups {
        let entries = entries_of(blocks, group);
        let mut by_series: Vec<_> = entries.chunk_by(|(_, a), (_, b)| a.key == b.key).collect();
        // Series with the same timestamps travel together, since they share their blocks in the ingesters.
        // Among them, the order of the index keeps labels together, so that the selectors with which the servers look for stored samples
        // match few other series.
        by_series.sort_by_key(|entries| {
            let (block, first) = entries[0];
            (first.phase, block, first.offset)
        });
        for entries in by_series {
            let mut replicas = BTreeMap::<Labels, Series>::new();
            for (original, series) in entries
                .iter()
                .filter_map(|(number, entry)| blocks[*number].read(entry.offset, range, progress))
            {
                match replicas.entry(original) {
                    Entry::Occupied(earlier) => earlier.into_mut().append(series),
                    Entry::Vacant(place) => {
                        place.insert(series);
                    }
                }
            }
            replicas.values_mut().for_each(Series::sort);
            replicas
                .into_values()
                .reduce(fill)
                .map_or(Ok(()), &mut each)?;
            unreported += work_per_entry * entries.len() as f64;
            progress.advance(unreported as u64);
            unreported = f64::fract(unreported);
        }
    }
    Ok(())
}

/// Returns the entries of `group` with the numbers of their blocks, by key and then by block.
fn entries_of(blocks: &[&mut OpenBlock<'_>], group: GroupKey) -> Vec<(usize, SeriesEntry)> {
    let mut entries = Vec::new();
    for (number, block) in blocks.iter().enumerate() {
        let later = &block.series[block.series.partition_point(|entry| entry.key.0 < group)..];
        entries.extend(
            later
                .iter()
                .take_while(|entry| entry.key.0 == group)
                .map(|entry| (number, *entry)),
        );
    }
    entries.sort_by_key(|(_, entry)| entry.key);
    entries
}
