//! History from another system. It becomes blocks at once, and passes neither the head nor the index of active series.
use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{
    GroupKey, GroupSlice, Labels, Matcher, Presence, RowHeader, Sample, Series, SeriesSlice, Shard,
    SparseColumn, Stamp, TimeRange,
};
use store::Batch;

use crate::{
    codec::histograms::fits,
    db::{MAX_AHEAD, Tsdb, read::store_reader::ReadPurpose, state::arrivals::Arrival},
    error::TsdbError,
    keys::{FamilyKind, META},
    table::RowRange,
};

/// The key in [`META`] that says that the replicas have all history that was imported without a cluster.
pub(crate) const COPIED: &[u8] = b"history copied";

impl Tsdb {
    /// Stores the samples of `all` that are not stored yet. They count as pushed now, and are durable on return.
    ///
    /// Returns the number of samples that were left out, because they lie outside of the retention or have too many buckets.
    ///
    /// # Errors
    /// An error of the store. The call can be repeated.
    pub fn store_history(&self, mut all: Vec<Series>) -> Result<u64, TsdbError> {
        let (times, mut n_refused) = (&self.times, 0);
        let accepted = times.retention_start()..=times.now() + MAX_AHEAD;
        for series in &mut all {
            n_refused += series.n_samples() as u64;
            series.retain(|at| accepted.contains(&at));
            series.histograms.retain(|one| fits(&one.histogram));
            n_refused -= series.n_samples() as u64;
        }
        let mut by_labels: BTreeMap<Labels, Series> = BTreeMap::new();
        for series in all {
            match by_labels.get_mut(&series.labels) {
                Some(earlier) => earlier.append(series),
                None => drop(by_labels.insert(series.labels.clone(), series)),
            }
        }
        by_labels.values_mut().for_each(Series::sort);
        let Some(range) = by_labels
            .values()
            .filter_map(Series::range)
            .reduce(TimeRange::union)
        else {
            return Ok(n_refused);
        };
        // What cannot be read is stored again.
        let stored = Matcher::covering(by_labels.keys())
            .into_iter()
            .flat_map(|matchers| self.select(&matchers, range))
            .flatten();
        for slice in stored.flatten().filter(|slice| slice.group.is_pushed()) {
            for column in &slice.series {
                if let Some(series) = by_labels.get_mut(&column.labels) {
                    let known =
                        Vec::from_iter(column.rows.iter().map(|row| slice.rows[row as usize].at));
                    series.retain(|at| known.binary_search(&at).is_err());
                }
            }
        }
        let mut groups: BTreeMap<GroupKey, Vec<Series>> = BTreeMap::new();
        for series in by_labels.into_values().filter(|series| !series.is_empty()) {
            groups
                .entry(GroupKey::for_pushed(&series.labels))
                .or_default()
                .push(series);
        }
        let slices = groups
            .into_iter()
            .map(|(group, all)| slice_of(group, &all))
            .collect();
        self.receive_new(slices, Arrival::of_push(times.now(), range).as_slice())?;
        Ok(n_refused)
    }

    /// Returns the groups and days with history, unless [`Self::record_history_copied`] has followed the last import without a cluster.
    ///
    /// # Errors
    /// An error of the store.
    pub fn uncopied_history(&self) -> Result<Vec<(GroupKey, TimeRange)>, TsdbError> {
        if self.store.get(META, COPIED)?.is_some() {
            return Ok(Vec::new());
        }
        // No rows move meanwhile.
        let _maintenance = self.maintenance.lock();
        let shelf = self.families.volumes.shelf();
        let reader = self.reader(ReadPurpose::Maintenance);
        let mut found = BTreeSet::new();
        for group in self
            .groups(Shard::all(), TimeRange::ALL)?
            .into_iter()
            .filter(|group| group.is_pushed())
        {
            let cursor = reader.cursor(group, RowRange::Slots(TimeRange::ALL));
            for part in cursor.parts(&shelf) {
                let imported = cursor
                    .headers(part?)
                    .into_iter()
                    .filter(|row| row.stamp == Stamp::HISTORY);
                found.extend(imported.map(|row| (FamilyKind::Blocks.span_at(row.slot), group)));
            }
        }
        Ok(found
            .into_iter()
            .map(|(day, group)| (group, FamilyKind::Blocks.range(day)))
            .collect())
    }

    /// Records that the replicas have all of [`Self::uncopied_history`].
    ///
    /// # Errors
    /// An error of the store.
    pub fn record_history_copied(&self) -> Result<(), TsdbError> {
        let mut batch = Batch::new();
        batch.put(META, COPIED, []);
        self.families.write(batch)
    }
}

/// Returns sorted series as a slice with a row for each of their times.
fn slice_of(group: GroupKey, all: &[Series]) -> GroupSlice {
    let values = Vec::from_iter(all.iter().map(Series::values));
    let have_same_times = |a: &Cow<'_, [Sample]>, b: &Cow<'_, [Sample]>| {
        a.iter().map(|one| one.at).eq(b.iter().map(|one| one.at))
    };
    let mut times = Vec::from_iter(
        values
            .chunk_by(have_same_times)
            .flat_map(|same| same[0].iter().map(|sample| sample.at)),
    );
    times.sort();
    times.dedup();
    let columns = all.iter().zip(&values).map(|(series, values)| {
        let index = |at| {
            values
                .binary_search_by_key(&at, |sample| sample.at)
                .ok()
                .map(|index| index as u32)
        };
        let (mut histograms, mut starts) = (SparseColumn::new(), SparseColumn::new());
        for one in &series.histograms {
            index(one.at)
                .into_iter()
                .for_each(|index| histograms.push(index, Arc::clone(&one.histogram)));
        }
        for one in &series.starts {
            index(one.at)
                .into_iter()
                .for_each(|index| starts.push(index, one.start));
        }
        let mut rows = Presence::default();
        if values.len() == times.len() {
            rows.push_run(0..times.len() as u32);
        } else {
            values
                .iter()
                .for_each(|sample| rows.push(times.partition_point(|at| *at < sample.at) as u32));
        }
        SeriesSlice {
            labels: series.labels.clone(),
            rows,
            values: values.iter().map(|sample| sample.value).collect(),
            times: Vec::new(),
            histograms,
            starts,
            omitted: SparseColumn::new(),
        }
    });
    let header = |at| RowHeader {
        slot: at,
        at,
        stamp: Stamp::HISTORY,
    };
    GroupSlice {
        group,
        series: columns.collect(),
        rows: times.into_iter().map(header).collect(),
    }
}
