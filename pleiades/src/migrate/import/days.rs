//! Reads the blocks day by day, newest first, and each day group by group, as the ingesters store them.
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap, btree_map::Entry},
};

use merge::gaps::{REACH, fill, mark_end};
use model::{Labels, Millis, Series, TimeRange, Timestamp};

use super::{Catalog, Progress, Selection, Upload, block::OpenBlock, catalog::title, date};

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
    let cursor = |block: &OpenBlock<'_>, number: usize, position: usize| {
        Some(Reverse((block.series.get(position)?.0, number, position)))
    };
    let mut cursors = BinaryHeap::from_iter(
        blocks
            .iter()
            .enumerate()
            .filter_map(|(number, block)| cursor(block, number, 0)),
    );
    let work_per_entry =
        work as f64 / blocks.iter().map(|block| block.series.len()).sum::<usize>() as f64;
    let (mut replicas, mut unreported) = (BTreeMap::<Labels, Series>::new(), 0.0);
    while let Some(Reverse((key, number, position))) = cursors.pop() {
        let block = &mut *blocks[number];
        cursors.extend(cursor(block, number, position + 1));
        if let Some((original, series)) = block.read(block.series[position].1, range, progress) {
            match replicas.entry(original) {
                Entry::Occupied(earlier) => earlier.into_mut().append(series),
                Entry::Vacant(place) => {
                    place.insert(series);
                }
            }
        }
        unreported += work_per_entry;
        if cursors.peek().is_none_or(|Reverse(next)| next.0 != key) {
            replicas.values_mut().for_each(Series::sort);
            std::mem::take(&mut replicas)
                .into_values()
                .reduce(fill)
                .map_or(Ok(()), &mut each)?;
            progress.advance(unreported as u64);
            unreported = f64::fract(unreported);
        }
    }
    Ok(())
}
