//! Queries for label names, label values and series.
use std::collections::BTreeSet;

use model::{Labels, Matcher, SeriesQuery, TimeRange, sort_by_labels};
use roaring::RoaringBitmap;

use super::select::Matches;
use super::store_reader::ReadPurpose;
use crate::{
    db::{
        Tsdb,
        state::{
            families::day_lookups::{Periods, periods_of},
            volumes::Shelf,
        },
    },
    error::TsdbError,
    index::{Postings, matching},
    volume::IndexId,
};

/// Reading the label set of a stored series takes about as long as testing this many postings.
const POSTINGS_PER_SERIES: u64 = 2;

/// Returns the `limit` least of `items`, sorted. The sort is fast for items that consist of a few sorted runs.
fn first_distinct<T: Ord>(mut items: Vec<T>, limit: usize) -> Vec<T> {
    items.sort();
    items.dedup();
    items.truncate(limit);
    items
}

/// The same for label sets, which have a faster sort.
fn first_series(mut series: Vec<Labels>, limit: usize) -> Vec<Labels> {
    sort_by_labels(&mut series, |labels| labels);
    series.dedup();
    series.truncate(limit);
    series
}

impl Tsdb {
    /// Returns the label names of the series, sorted.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn label_names(&self, query: &SeriesQuery) -> Result<Vec<String>, TsdbError> {
        let limit = query.limit.unwrap_or(usize::MAX);
        let (shelf, mut names) = (self.families.volumes.shelf(), BTreeSet::new());
        if self.times.has_active_data(query.range) {
            let index = self.head.index.read();
            let ids = index.awake(selected_ids(&*index, &query.selectors)?);
            names.extend(index.names(ids.as_ref()).map(str::to_owned));
        }
        self.for_each_index(&shelf, query.range, |index, periods| {
            let ids = self.stored_ids(index, periods, &query.selectors)?;
            self.families.index(index).names(ids.as_ref(), &mut names)
        })?;
        Ok(names.into_iter().take(limit).collect())
    }

    /// Returns the values of the label `name` of the series, sorted.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn label_values(&self, name: &str, query: &SeriesQuery) -> Result<Vec<String>, TsdbError> {
        let limit = query.limit.unwrap_or(usize::MAX);
        // The first `limit` values of the union are among the first `limit` values of each index.
        let (mut values, mut stored) = (Vec::new(), BTreeSet::new());
        let shelf = self.families.volumes.shelf();
        if self.times.has_active_data(query.range) {
            values = self.active_values(name, &query.selectors, limit)?;
        }
        self.for_each_index(&shelf, query.range, |index, periods| {
            if query.selectors.is_empty() && query.limit.is_none() {
                let all = self.families.values_in(index, periods, name)?;
                stored.extend(all.iter().cloned());
                return Ok(());
            }
            let ids = self.stored_ids(index, periods, &query.selectors)?;
            if let Some(ids) = &ids {
                if !self.families.day_lookups.has_column(index, name)
                    && self.add_values_of_few(index, ids, name, &mut stored)?
                {
                    return Ok(());
                }
                if let Some(column) = self.families.column_in(index, name)? {
                    stored.append(&mut column.values_of(ids).take(limit).cloned().collect());
                    return Ok(());
                }
            }
            (self.families.index(index)).values(name, ids.as_ref(), limit, &mut stored)
        })?;
        values.extend(stored);
        Ok(first_distinct(values, limit))
    }

    /// Returns the first `limit` values of the label `name` of the active series that match any of `selectors`.
    fn active_values(
        &self,
        name: &str,
        selectors: &[Vec<Matcher>],
        limit: usize,
    ) -> Result<Vec<String>, TsdbError> {
        let index = self.head.index.read();
        let ids = index.awake(selected_ids(&*index, selectors)?);
        // A query without selectors may run on a thread that must not wait for the lock of a group.
        let are_few =
            |ids: &&RoaringBitmap| !selectors.is_empty() && ids.len() < index.n_values(name);
        let Some(few) = ids.as_ref().filter(are_few) else {
            let first = index.values(name, ids.as_ref()).take(limit);
            return Ok(first.map(str::to_owned).collect());
        };
        let series = Vec::from_iter(index.series_refs(few));
        drop(index);

        // A dictionary that leaves memory meanwhile is in the index of its day, which is read afterwards.
        let mut values = Vec::new();
        for run in series.chunk_by(|a, b| a.dictionary == b.dictionary) {
            self.head.for_each_dictionary(run[0].group, |dictionary| {
                if dictionary.id == run[0].dictionary {
                    let ordinals = run.iter().map(|series| series.ordinal);
                    values.extend(dictionary.values(name, ordinals).map(str::to_owned));
                }
            });
        }
        Ok(first_distinct(values, limit))
    }

    /// Returns the series of `index` and `periods` that match any of `selectors`, or `None` for all series.
    fn stored_ids(
        &self,
        index: IndexId,
        periods: Periods,
        selectors: &[Vec<Matcher>],
    ) -> Result<Option<RoaringBitmap>, TsdbError> {
        if selectors.is_empty() {
            return self.families.index(index).within(None, periods);
        }
        let mut ids = RoaringBitmap::new();
        for matchers in selectors {
            ids |= self.families.ids_in(index, matchers)?;
        }
        self.families.within(index, periods, ids).map(Some)
    }

    /// Adds the values of the label `name` from the label sets of the series `ids`, if that takes less time than testing the postings of all
    /// its values. Returns false otherwise, or if label sets are damaged.
    fn add_values_of_few(
        &self,
        index: IndexId,
        ids: &RoaringBitmap,
        name: &str,
        values: &mut BTreeSet<String>,
    ) -> Result<bool, TsdbError> {
        let stored = self.families.index(index);
        if ids.is_empty() {
            return Ok(true);
        } else if !stored.has_more_postings(name, ids.len() * POSTINGS_PER_SERIES)? {
            return Ok(false);
        }
        let reader = self.reader(ReadPurpose::Query);
        for ((group, id), ordinals) in stored.series(ids)? {
            let sets = reader.cached_labels(group, id, &ordinals, index.range())?;
            if sets.len() as u64 != ordinals.len() {
                return Ok(false);
            }
            for value in sets.iter().filter_map(|(_, labels)| labels.get(name)) {
                if !values.contains(value) {
                    values.insert(value.to_owned());
                }
            }
        }
        Ok(true)
    }

    /// Returns the label sets of the series, sorted and without duplicates.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn series(&self, query: &SeriesQuery) -> Result<Vec<Labels>, TsdbError> {
        let limit = query.limit.unwrap_or(usize::MAX);
        let (mut matches, mut series) = (Matches::default(), Vec::new());
        let shelf = self.families.volumes.shelf();
        let all_series = [Vec::new()];
        let selectors = if query.selectors.is_empty() {
            &all_series[..]
        } else {
            &query.selectors
        };
        let mut damage = Vec::new();
        for matchers in selectors {
            if self.times.has_active_data(query.range) {
                self.find_active(
                    |index| Ok(matching(index, matchers)? - &index.dormant),
                    &mut matches,
                )?;
            }
            let indexes = self.indexes(&shelf, query.range);
            let indexes = indexes.map(|index| (index, periods_of(index, query.range)));
            damage.extend(self.find_stored(matchers, indexes, &mut matches)?);
        }
        if let Some(error) = damage.pop() {
            return Err(error);
        }
        for (group, selection) in matches.into_groups() {
            let labels =
                self.reader(ReadPurpose::Query)
                    .series_labels(group, &selection, query.range)?;
            series.extend(labels.into_sets());
            // Keeps the list small while groups are added.
            if series.len() / 2 > limit {
                series = first_series(series, limit);
            }
        }
        Ok(first_series(series, limit))
    }

    /// Calls `f` with each stored index and its periods in `range`. An index that turns out to be corrupt is marked as damaged.
    fn for_each_index(
        &self,
        shelf: &Shelf,
        range: TimeRange,
        mut f: impl FnMut(IndexId, Periods) -> Result<(), TsdbError>,
    ) -> Result<(), TsdbError> {
        let _stable = self.families.index_replacement.read();
        for index in self.indexes(shelf, range) {
            f(index, periods_of(index, range))
                .inspect_err(|error| self.damage.mark_index_damaged(index, error))?;
        }
        Ok(())
    }
}

/// Returns the series that match all matchers of one of `selectors`, or `None` for all series if there are no selectors.
fn selected_ids(
    postings: &impl Postings,
    selectors: &[Vec<Matcher>],
) -> Result<Option<RoaringBitmap>, TsdbError> {
    if selectors.is_empty() {
        return Ok(None);
    }
    let mut ids = RoaringBitmap::new();
    for matchers in selectors {
        ids |= matching(postings, matchers)?;
    }
    Ok(Some(ids))
}
