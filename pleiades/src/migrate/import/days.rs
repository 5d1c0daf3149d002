//! Reads the blocks day by day, newest first, and each day group by group, as the ingesters store them.
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

use anyhow::anyhow;
use merge::gaps::{REACH, fill};
use model::{GroupKey, Millis, Series, TimeRange, Timestamp};

use super::{
    Catalog, Naming, Progress, Upload,
    balance::{Balance, Reason, count},
    block::{OpenBlock, Origin, SeriesEntry},
    catalog::title,
};

const DAY: i64 = 86_400_000;

/// Sends all selected samples. With `is_followed`, the series that last until the end of the source get a staleness marker.
pub(super) fn send(
    catalog: &Catalog,
    naming: &Naming<'_>,
    is_followed: bool,
    upload: &mut Upload<'_>,
    progress: &Progress,
) -> anyhow::Result<()> {
    let wanted = naming.selection.range()?;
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
                OpenBlock::open(&catalog.location, block, naming)
                    .map_err(report)
                    .ok()
            });
        }
        let mut blocks = Vec::from_iter(open.values_mut().flatten());
        let end = Some(catalog.end).filter(|end| is_followed && day.contains(*end));
        let reader = DayReader {
            day,
            around,
            end,
            naming,
            progress,
        };
        reader.send(&mut blocks, n_samples, upload)?;
        if !upload.finish_day(day)? {
            break;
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

/// Reads one day.
struct DayReader<'a> {
    day: TimeRange,
    /// The day with the samples before and after it that decide how replicas are joined.
    around: TimeRange,
    /// The end of the source, if the series that last until then get a staleness marker.
    end: Option<Timestamp>,
    naming: &'a Naming<'a>,
    progress: &'a Progress,
}

impl DayReader<'_> {
    /// Sends what `blocks` have of each series, and advances the progress by `work` in all.
    fn send(
        &self,
        blocks: &mut [&mut OpenBlock<'_>],
        work: u64,
        upload: &mut Upload<'_>,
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
                let recordings = self.read(blocks, entries, &mut upload.balance);
                if let Some(mut series) = self.join(recordings, &mut upload.balance) {
                    let marker = self.end.and_then(|end| upload.marker(&series, end));
                    series.crop(self.day);
                    series.samples.extend(marker);
                    upload.add(&series)?;
                }
                unreported += work_per_entry * entries.len() as f64;
                self.progress.advance(unreported as u64);
                unreported = f64::fract(unreported);
            }
        }
        Ok(())
    }

    /// Returns the recordings in `entries`, which all get the same labels.
    fn read(
        &self,
        blocks: &mut [&mut OpenBlock<'_>],
        entries: &[(usize, SeriesEntry)],
        balance: &mut Balance,
    ) -> BTreeMap<Origin, Series> {
        let mut recordings = BTreeMap::<Origin, Series>::new();
        let mut n_read = 0;
        for (number, entry) in entries {
            let read =
                blocks[*number].read(entry.offset, self.around, self.day, balance, self.progress);
            let Some((origin, series)) = read else {
                continue;
            };
            n_read += count(&series, self.day);
            match recordings.entry(origin) {
                Entry::Occupied(earlier) => earlier.into_mut().append(series),
                Entry::Vacant(place) => drop(place.insert(series)),
            }
        }
        recordings.values_mut().for_each(Series::sort);
        let n_distinct: u64 = recordings.values().map(|one| count(one, self.day)).sum();
        balance.leave_out(Reason::Repeated, n_read - n_distinct);
        recordings
    }

    /// Returns the first recording with the others in its gaps. Reports those that are no replicas of it, and have samples at the same time.
    fn join(&self, recordings: BTreeMap<Origin, Series>, balance: &mut Balance) -> Option<Series> {
        let mut recordings = recordings.into_iter();
        let (first, mut joined) = recordings.next()?;
        for (origin, series) in recordings {
            let n_both = count(&joined, self.day) + count(&series, self.day);
            let times = joined.range().zip(series.range());
            let is_concurrent = times.is_some_and(|(a, b)| a.overlaps(b));
            joined = fill(joined, series);
            let mut reason = Reason::Replica;
            if is_concurrent && origin.identity(self.naming) != first.identity(self.naming) {
                reason = Reason::Merged;
                let error = anyhow!(
                    "{} with the external labels {} and {} with {} both become {}, and the second one only fills gaps; keep them apart with another --label for each",
                    first.own,
                    first.external,
                    origin.own,
                    origin.external,
                    joined.labels
                );
                self.progress
                    .damage("several series get the same labels", &error);
            }
            balance.leave_out(reason, n_both - count(&joined, self.day));
        }
        Some(joined)
    }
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
