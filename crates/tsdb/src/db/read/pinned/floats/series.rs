//! The series of one group while its parts are appended. The next group of the batch reuses their memory.
use column::DecodeBuffer;
use model::{
    DynSort as _, Histogram, Labels, STALE_NAN, Sample, Series, Timestamp,
    histogram::HistogramColumns, is_deleted_nan, is_stale_nan,
};

use crate::{block::FloatColumn, row::DictionaryId, table::Column};

/// The most numbers of histograms that a group may have, which is 32 MiB. A merge reads a larger group a few series at a time.
const MAX_HISTOGRAM_NUMBERS: usize = 1 << 22;

/// Series of floats, or of histograms as columns. A method returns `None` if the samples need a merge, and the buffers are then invalid until [`Self::begin`].
#[derive(Debug, Default)]
pub(super) struct SeriesBuffers {
    /// The first of them belong to the group, as many as `next_rows` has entries.
    all: Vec<Series>,
    /// For each series, the row after its last sample.
    next_rows: Vec<usize>,
    /// The dictionary, the ordinal and the series of each column. Those of a dictionary follow each other and ascend.
    columns: Vec<(DictionaryId, u32, usize)>,
    /// The times of the rows of all parts so far.
    times: Vec<Timestamp>,
    /// The first row of the last part.
    part_start: usize,
    /// Whether the rows are scrapes, so that a series ends in the first row that lacks it.
    is_scraped: bool,
    /// Whether equal labels belong to one series. With a single dictionary, they are different series that have lost labels.
    unites_labels: bool,
    decoded: DecodeBuffer,
    /// Whether the caller takes histograms as columns.
    takes_columns: bool,
    /// The number of series that the group may have.
    max_series: usize,
    /// The memory of the histograms of earlier groups.
    spare: Vec<HistogramColumns>,
}

impl SeriesBuffers {
    pub(super) fn new(takes_columns: bool) -> Self {
        Self {
            takes_columns,
            ..Self::default()
        }
    }

    /// Begins a group with at most `max_series`.
    pub(super) fn begin(&mut self, is_scraped: bool, unites_labels: bool, max_series: usize) {
        let used = self.all[..self.next_rows.len()].iter_mut();
        self.spare
            .extend(used.filter_map(|series| Some(*series.columns.take()?)));
        self.max_series = max_series;
        (self.is_scraped, self.unites_labels) = (is_scraped, unites_labels);
        self.next_rows.clear();
        self.columns.clear();
        self.times.clear();
    }

    pub(super) fn has_dictionary(&self, id: DictionaryId) -> bool {
        self.columns.iter().rev().any(|(other, ..)| *other == id)
    }

    /// Iterates over the ordinals of a dictionary, each with its series.
    pub(super) fn of_dictionary(&self, id: DictionaryId) -> impl Iterator<Item = (u32, usize)> {
        let own = self.columns.iter().filter(move |(other, ..)| *other == id);
        own.map(|(_, ordinal, series)| (*ordinal, *series))
    }

    /// Adds a column of the series with these `labels`.
    pub(super) fn define(&mut self, id: DictionaryId, ordinal: u32, labels: Labels) {
        let n_series = self.next_rows.len();
        let is_same = |series: &Series| self.unites_labels && series.labels == labels;
        let index = self.all[..n_series].iter().position(is_same);
        self.columns.push((id, ordinal, index.unwrap_or(n_series)));
        if index.is_some() {
            return;
        }
        self.next_rows.push(0);
        match self.all.get_mut(n_series) {
            Some(unused) => {
                unused.labels = labels;
                unused.samples.clear();
            }
            None => self.all.push(Series::from_samples(labels, Vec::new())),
        }
    }

    /// Begins a part whose rows have these `times`.
    pub(super) fn add_rows(&mut self, times: impl Iterator<Item = Timestamp>) -> Option<()> {
        self.add_part(|all| {
            all.extend(times);
            Some(())
        })
    }

    /// Begins a part whose times `read` appends, and returns its result.
    pub(super) fn add_part<T>(
        &mut self,
        read: impl FnOnce(&mut Vec<Timestamp>) -> Option<T>,
    ) -> Option<T> {
        if !self.is_scraped {
            self.times.clear();
        }
        self.part_start = self.times.len();
        let result = read(&mut self.times)?;

        let new = &self.times[self.part_start.saturating_sub(1)..];
        // A fold does not stop early, which allows vectorization.
        let pairs = new.iter().zip(new.iter().skip(1));
        pairs
            .fold(true, |all, (a, b)| all & (a < b))
            .then_some(result)
    }

    /// Appends a column of a table that is the last part.
    pub(super) fn append_column(&mut self, id: DictionaryId, column: &Column) -> Option<()> {
        if !column.starts.is_empty() || !column.times.is_empty() {
            return None;
        }
        let mut decoded = std::mem::take(&mut self.decoded);
        let floats = FloatColumn {
            ordinal: column.ordinal.0,
            rows: column.rows.clone(),
            first_row: 0,
            values: column.values.numbers(&mut decoded),
            extras: None,
        };
        let series = self.append_floats(id, &floats)?;
        self.decoded = decoded;
        (column.histograms.iter()).try_for_each(|(_, one)| self.append_histogram(series, one))
    }

    /// Appends the other numbers of a `histogram`, whose sum is appended as a float.
    pub(super) fn append_histogram(&mut self, series: usize, histogram: &Histogram) -> Option<()> {
        let (columns, _) = self.columns_of(series)?;
        if histogram.is_stale() {
            return Some(());
        }
        columns.push(histogram)
    }

    /// Returns the histograms of a series with a buffer for decoding, unless the caller takes none.
    fn columns_of(&mut self, series: usize) -> Option<(&mut HistogramColumns, &mut DecodeBuffer)> {
        self.takes_columns.then_some(())?;
        let columns = self.all[series].columns.get_or_insert_with(|| {
            let mut columns = self.spare.pop().unwrap_or_default();
            columns.clear(MAX_HISTOGRAM_NUMBERS / self.max_series.max(1));
            Box::new(columns)
        });
        Some((columns, &mut self.decoded))
    }

    /// Appends a column of the last part, and returns its series.
    pub(super) fn append_floats(
        &mut self,
        id: DictionaryId,
        column: &FloatColumn<'_>,
    ) -> Option<usize> {
        let is_own = |(ordinal, _): &(u32, usize)| *ordinal == column.ordinal;
        let (_, series) = self.of_dictionary(id).find(is_own)?;
        let mut values = column.values;
        for rows in column.rows.runs() {
            let own;
            (own, values) = values.split_at(rows.len());
            self.append(
                series,
                (rows.start as usize).checked_sub(column.first_row)?,
                own,
            )?;
        }
        if let Some(extras) = &column.extras {
            let (columns, buffer) = self.columns_of(series)?;
            extras.append_to(column.values, buffer, columns)?;
        }
        Some(series)
    }

    /// Appends the `values` that a series has in the last part, from its row `row` on.
    #[inline]
    pub(super) fn append(&mut self, series: usize, row: usize, values: &[f64]) -> Option<()> {
        let first = self.part_start + row;
        let times = self.times.get(first..first + values.len())?;
        let samples = &mut self.all[series].samples;
        let next = std::mem::replace(&mut self.next_rows[series], first + values.len());
        if let Some(last) = samples.last() {
            if last.at >= *times.first()? {
                return None;
            }
            if self.is_scraped && next < first {
                samples.push(marker(self.times[next]));
            }
        }
        samples.extend(times.iter().zip(values).map(|(at, value)| Sample {
            at: *at,
            value: *value,
        }));
        let has_deleted = (values.iter()).fold(false, |any, value| any | is_deleted_nan(*value));
        (!has_deleted).then_some(())
    }

    /// Ends the group, and returns its series that have samples.
    ///
    /// Blocks store the buckets of a histogram in an order of their own, which results must not show. So the series are sorted by their labels
    /// if the group `is_compacted`.
    pub(super) fn finish(&mut self, is_compacted: bool) -> Option<&[Series]> {
        let mut n_kept = 0;
        for (index, next) in self.next_rows.iter().enumerate() {
            let Series {
                samples, columns, ..
            } = &mut self.all[index];
            if samples.is_empty() {
                continue;
            }
            columns.take_if(|columns| columns.is_empty());
            if let Some(columns) = columns {
                // A series with both floats and histograms needs the merge.
                let sums = samples.iter().filter(|sum| !is_stale_nan(sum.value));
                (sums.count() == columns.len()).then_some(())?;
                columns.finish()?;
            }
            let after = self.times.get(*next).filter(|_| self.is_scraped);
            samples.extend(after.copied().map(marker));
            self.all.swap(n_kept, index);
            n_kept += 1;
        }
        let kept = &mut self.all[..n_kept];
        if is_compacted && n_kept > 1 {
            kept.dyn_sort_by(|a, b| a.labels.cmp(&b.labels));
        }
        Some(kept)
    }
}

const fn marker(at: Timestamp) -> Sample {
    Sample {
        at,
        value: STALE_NAN,
    }
}
