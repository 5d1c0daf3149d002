//! The head of a page: the samples that are not in a segment yet, in the order in which they were pushed.
//!
//! A run is the samples of one batch with the same time. Its values are [trimmed] like those of a scraped row. Runs of the same
//! series share their ordinals. Samples are not grouped by series or row, so that appending is a copy, however the times are distributed. Readers sort what
//! they need.
use std::{collections::BTreeSet, ops::Range, sync::Arc};

use model::{Histogram, RowHeader, SparseColumn, Stamp, TimeRange, Timestamp};

use super::PAGE;
use crate::{
    codec::{histograms::n_buckets, trimmed},
    keys::FamilyKind,
    row::{DictionaryId, OWN_TIME, Ordinal},
    table::{Column, Table},
};

/// A page with more runs is flushed at once, since each run may become a row.
pub(crate) const MAX_RUNS: usize = 1 << 15;
/// A page with more samples and histogram buckets is flushed at once.
const MANY_SAMPLES: usize = 1 << 17;

/// The number of earlier runs whose ordinals a new one may share. Each connection of a sender has other series of a page.
const RECENT_RUNS: usize = 16;
/// The head of a small group has at most about this many runs.
const PREFETCHED_RUNS: usize = 48;

/// A sample of a page.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Point {
    pub(crate) at: Timestamp,
    pub(crate) ordinal: u16,
    /// The value of a histogram is its sum.
    pub(crate) value: f64,
    pub(crate) histogram: Option<Arc<Histogram>>,
    /// The start timestamp, if it is known.
    pub(crate) start: Option<Timestamp>,
}

/// The samples of one batch with the same time.
#[derive(Clone, Copy, Debug)]
struct Run {
    at: Timestamp,
    /// The index of the first sample.
    first: u32,
    /// The index of its ordinal.
    first_ordinal: u32,
    /// Where the values begin.
    offset: usize,
}

/// The head of a page.
#[derive(Debug, Default)]
pub(crate) struct HeadSamples {
    runs: Vec<Run>,
    /// The stamps, each with the index of the first run that has it.
    stamps: Vec<(u32, Stamp)>,
    ordinals: Vec<u16>,
    values: Vec<u8>,
    n_samples: usize,
    /// By the index of the sample, as are the start timestamps.
    histograms: SparseColumn<Arc<Histogram>>,
    starts: SparseColumn<Timestamp>,
    /// The number of buckets in all histograms.
    n_buckets: usize,
    /// One bit for each ordinal that has a sample.
    present: Vec<u64>,
    n_series: usize,
    oldest: Option<Timestamp>,
    days: BTreeSet<i64>,
}

impl HeadSamples {
    /// Returns the number of samples.
    pub(crate) fn len(&self) -> usize {
        self.n_samples
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Returns the number of series that have a sample.
    pub(crate) fn n_series(&self) -> usize {
        self.n_series
    }

    /// Returns true if the series `ordinal` has a sample.
    pub(crate) fn has(&self, ordinal: usize) -> bool {
        self.present
            .get(ordinal / 64)
            .is_some_and(|word| word >> (ordinal % 64) & 1 == 1)
    }

    /// Returns the number of runs, which is at least the number of rows.
    pub(crate) fn n_rows(&self) -> usize {
        self.runs.len()
    }

    /// Returns true if the head should be flushed at once.
    pub(crate) fn is_large(&self) -> bool {
        self.runs.len() >= MAX_RUNS || self.n_samples + self.n_buckets >= MANY_SAMPLES
    }

    /// Returns the earliest time of a sample.
    pub(crate) fn oldest(&self) -> Option<Timestamp> {
        self.oldest
    }

    /// Returns the days of the samples.
    pub(crate) fn days(&self) -> impl Iterator<Item = i64> {
        self.days.iter().copied()
    }

    /// Appends the samples of one batch, which must ascend by time.
    pub(crate) fn extend(&mut self, points: &[Point], stamp: Stamp) {
        if self.stamps.last().is_none_or(|(_, last)| *last != stamp) {
            self.stamps.push((self.runs.len() as u32, stamp));
        }
        for run in points.chunk_by(|a, b| a.at == b.at) {
            let (at, first) = (run[0].at, self.n_samples as u32);
            self.oldest = Some(self.oldest.map_or(at, |oldest| oldest.min(at)));
            self.days.insert(FamilyKind::Series.span_at(at));
            let first_ordinal = self.store_ordinals(run);
            self.runs.push(Run {
                at,
                first,
                first_ordinal,
                offset: self.values.len(),
            });
            for (index, point) in (first..).zip(run) {
                if let Some(histogram) = &point.histogram {
                    self.n_buckets += n_buckets(histogram);
                    self.histograms.push(index, Arc::clone(histogram));
                }
                if let Some(start) = point.start {
                    self.starts.push(index, start);
                }
            }
            let values = trimmed::encode(run.iter().map(|point| Some(point.value)));
            reserve(&mut self.values, values.len());
            self.values.extend(values);
            self.n_samples += run.len();
        }
    }

    /// Stores the ordinals of a new run, unless a recent one has the same. Returns the index of the first.
    fn store_ordinals(&mut self, points: &[Point]) -> u32 {
        let ordinals = points.iter().map(|point| point.ordinal);
        let mut recent = (0..self.runs.len()).rev().take(RECENT_RUNS);
        if let Some(run) =
            recent.find(|run| ordinals.clone().eq(self.ordinals(*run).iter().copied()))
        {
            return self.runs[run].first_ordinal;
        }
        self.present.resize(PAGE / 64, 0);
        for ordinal in ordinals.clone() {
            let (word, bit) = (usize::from(ordinal) / 64, 1 << (ordinal % 64));
            if let Some(word) = self.present.get_mut(word) {
                self.n_series += usize::from(*word & bit == 0);
                *word |= bit;
            }
        }
        let first = self.ordinals.len() as u32;
        reserve(&mut self.ordinals, points.len());
        self.ordinals.extend(ordinals);
        first
    }

    /// Returns true if any sample is a histogram.
    pub(crate) fn has_histograms(&self) -> bool {
        !self.histograms.is_empty()
    }

    /// Returns the value of a series at a time, with the histogram if it is one.
    pub(crate) fn find(&self, ordinal: u16, at: Timestamp) -> Option<(f64, Option<&Histogram>)> {
        let (runs, oldest) = (0..self.runs.len(), self.oldest?);
        let mut runs = runs.filter(|i| at >= oldest && self.runs[*i].at == at);
        runs.find_map(|i| {
            let samples = self.samples(i);
            let found = self.ordinals(i).iter().position(|o| *o == ordinal)?;
            let index = samples.start + found;
            let histogram = self.histograms.get(index).map(|h| &**h);
            Some((self.values(i, found..found + 1).next()?, histogram))
        })
    }

    /// Returns the time of the newest run up to `at`, if that run has all the series `wanted`.
    pub(crate) fn last_time_of_all(
        &self,
        mut wanted: impl Iterator<Item = u16>,
        at: Timestamp,
    ) -> Option<Timestamp> {
        let runs = self.runs.iter().enumerate();
        let (index, run) = (runs.filter(|(_, run)| run.at <= at)).max_by_key(|(_, run)| run.at)?;
        let present = self.ordinals(index);
        (wanted.all(|ordinal| present.contains(&ordinal))).then_some(run.at)
    }

    /// Returns a number that depends on the memory of the last runs and of the ordinals.
    pub(crate) fn prefetch_runs(&self) -> usize {
        let runs = self.runs.iter().rev().take(PREFETCHED_RUNS).step_by(2);
        let ordinals = self.ordinals.iter().step_by(32).take(4);
        runs.map(|run| run.offset).sum::<usize>()
            + ordinals.map(|one| usize::from(*one)).sum::<usize>()
            + self.stamps.last().map_or(0, |(first, _)| *first as usize)
    }

    /// The same for the values of the last `n_runs` in `range`.
    pub(crate) fn prefetch_values(&self, range: TimeRange, n_runs: usize) -> usize {
        let runs = self.runs.iter().rev().take(PREFETCHED_RUNS);
        let runs = runs.filter(|run| range.contains(run.at)).take(n_runs);
        let bytes = runs.flat_map(|run| self.values[run.offset..].iter().step_by(64).take(3));
        bytes.map(|byte| usize::from(*byte)).sum()
    }

    fn samples(&self, run: usize) -> Range<usize> {
        let end = self.runs.get(run + 1).map(|next| next.first as usize);
        self.runs[run].first as usize..end.unwrap_or(self.n_samples)
    }

    fn ordinals(&self, run: usize) -> &[u16] {
        &self.ordinals[self.runs[run].first_ordinal as usize..][..self.samples(run).len()]
    }

    /// Iterates over a `part` of the values of a run.
    fn values(&self, run: usize, part: Range<usize>) -> impl Iterator<Item = f64> {
        let bytes = &self.values[self.runs[run].offset..];
        trimmed::decode(bytes, self.samples(run).len(), part).map(Option::unwrap_or_default)
    }

    /// Removes all samples.
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Returns the samples in `range` of the series `wanted`, which must ascend, as tables of the dictionary `id`.
    ///
    /// The rows of a table have the same `part`, and their number is bounded.
    pub(crate) fn tables(
        &self,
        id: DictionaryId,
        range: TimeRange,
        wanted: impl Iterator<Item = u16>,
        part: impl Fn(Timestamp) -> i64,
    ) -> Vec<Table> {
        let at = |run: &u32| self.runs[*run as usize].at;
        let runs = 0..self.runs.len() as u32;
        let mut order: Vec<u32> = runs.filter(|run| range.contains(at(run))).collect();
        order.sort_by_key(at);
        let wanted: Vec<u16> = wanted.collect();
        let mut tables = Vec::new();
        for part in order.chunk_by(|a, b| part(at(a)) == part(at(b))) {
            let mut rows: Vec<&[u32]> = part.chunk_by(|a, b| at(a) == at(b)).collect();
            while !rows.is_empty() {
                let rest = rows.split_off(rows.len().min(MAX_RUNS));
                tables.push(self.table(id, &rows, &wanted));
                rows = rest;
            }
        }
        tables
    }

    /// Returns the table of some rows, each given by its runs in the order in which they were pushed.
    fn table(&self, id: DictionaryId, rows: &[&[u32]], wanted: &[u16]) -> Table {
        let n_expected = (self.n_samples / self.n_series.max(1) + 1).min(rows.len());
        let column = |ordinal: &u16| Column::with_capacity(Ordinal((*ordinal).into()), n_expected);
        let mut columns: Vec<Column> = wanted.iter().map(column).collect();
        let (mut filter, mut values) = (SampleFilter::new(wanted), Vec::new());
        for (row, runs) in (0..).zip(rows) {
            for run in runs.iter().map(|run| *run as usize) {
                let samples = self.samples(run);
                let selected = filter.select(self.ordinals(run));
                let Some(((first, _), (last, _))) = selected.first().zip(selected.last()) else {
                    continue;
                };
                values.clear();
                values.extend(self.values(run, *first..last + 1));
                for (index, column) in selected {
                    let (i, column) = (samples.start + index, &mut columns[*column]);
                    if column.rows.last() == Some(row) {
                        continue;
                    }
                    let n = column.values.len() as u32;
                    column.push(row, values[index - first], OWN_TIME);
                    if let Some(histogram) = self.histograms.get(i) {
                        column.histograms.push(n, Arc::clone(histogram));
                    }
                    if let Some(start) = self.starts.get(i) {
                        column.starts.push(n, *start);
                    }
                }
            }
        }
        columns.retain(|column| !column.rows.is_empty());
        let head = |runs: &&[u32]| RowHeader {
            slot: self.runs[runs[0] as usize].at,
            at: self.runs[runs[0] as usize].at,
            stamp: self.stamp(runs[0]),
        };
        Table {
            is_sealed: false,
            dictionary: id,
            position: i64::MAX,
            rows: rows.iter().map(head).collect(),
            columns,
        }
    }

    /// Returns the stamp of a run.
    fn stamp(&self, run: u32) -> Stamp {
        let next = self.stamps.partition_point(|(first, _)| *first <= run);
        self.stamps[next - 1].1
    }
}

/// Finds the selected samples of a run. Consecutive runs mostly have the same series, so the result is reused.
struct SampleFilter<'h> {
    /// By ordinal, the index of the column, or [`UNWANTED`].
    columns: Vec<u16>,
    /// The ordinals of the last run.
    last: &'h [u16],
    /// The selected samples of the last run: their index in the run, and the index of their column.
    found: Vec<(usize, usize)>,
}

const UNWANTED: u16 = u16::MAX;

impl<'h> SampleFilter<'h> {
    fn new(wanted: &[u16]) -> Self {
        let len = wanted.last().map_or(0, |last| usize::from(*last) + 1);
        let mut columns = vec![UNWANTED; len];
        for (column, ordinal) in (0..).zip(wanted) {
            columns[usize::from(*ordinal)] = column;
        }
        Self {
            columns,
            last: &[],
            found: Vec::new(),
        }
    }

    /// Returns the selected samples of `run`: their index in the run, and the index of their column.
    fn select(&mut self, run: &'h [u16]) -> &[(usize, usize)] {
        if !std::ptr::eq(self.last, run) {
            self.last = run;
            let wanted = |(i, ordinal): (usize, &u16)| {
                let column = self.columns.get(usize::from(*ordinal));
                let column = column.filter(|column| **column != UNWANTED);
                column.map(|column| (i, usize::from(*column)))
            };
            self.found.clear();
            self.found.extend(run.iter().enumerate().filter_map(wanted));
        }
        &self.found
    }
}

/// Reserves room for `n` more items without doubling the capacity.
fn reserve<T>(items: &mut Vec<T>, n: usize) {
    if items.capacity() - items.len() < n {
        items.reserve_exact(n.max(items.len() / 4));
    }
}
