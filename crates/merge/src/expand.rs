//! Expands columns to samples, once the rows of their group are chosen.
use column::DecodeBuffer;
use model::{
    GroupSlice, Labels, RowHeader, STALE_NAN, Sample, Series, SeriesSlice, TimeRange, Timestamp,
    is_deleted_nan,
};
use promql::{EvalError, source::SeriesVisitor};

use super::{
    points::{self, Point},
    sample::{FullSample, clear, finish},
    thinned::add_omitted,
};

/// The times of a slice's rows, prepared for expanding its series.
#[derive(Debug)]
pub(super) struct Rows<'s> {
    headers: &'s [RowHeader],
    times: Vec<Timestamp>,
    range: TimeRange,
    /// Whether each row is newer than the one before.
    is_ascending: bool,
    /// Whether absence after presence is a staleness marker: true unless the group is pushed.
    has_markers: bool,
    /// The index of the first row in the range.
    first: usize,
    /// The index of the first row behind the range.
    end: usize,
}

impl<'s> Rows<'s> {
    pub(super) fn of(slice: &'s GroupSlice, range: TimeRange) -> Self {
        Self::new(&slice.rows, !slice.group.is_pushed(), range)
    }

    pub(super) fn new(headers: &'s [RowHeader], has_markers: bool, range: TimeRange) -> Self {
        let times: Vec<Timestamp> = headers.iter().map(|row| row.at).collect();
        Self {
            headers,
            has_markers,
            is_ascending: ascend(&times),
            first: times.partition_point(|at| *at < range.start()),
            end: times.partition_point(|at| *at <= range.end()),
            times,
            range,
        }
    }

    /// Calls `each` with the series of `columns` that have samples in the range.
    pub(super) fn visit<'c>(
        &self,
        columns: impl Iterator<Item = &'c SeriesSlice>,
        each: &mut SeriesVisitor<'_>,
    ) -> Result<(), EvalError> {
        let mut series = Series::from_samples(Labels::empty(), Vec::new());
        let mut buffer = DecodeBuffer::default();
        for column in columns {
            self.expand(column, &mut buffer, &mut series);
            if !series.is_empty() {
                finish(&mut series);
                series.labels.clone_from(&column.labels);
                each(&series)?;
            }
        }
        Ok(())
    }

    /// Replaces the samples of `expanded` by those of `series` in the range, in strictly ascending order and with staleness
    /// markers. `buffer` is scratch space for decoding.
    pub(super) fn expand(
        &self,
        series: &SeriesSlice,
        buffer: &mut DecodeBuffer,
        expanded: &mut Series,
    ) {
        clear(expanded);
        let values = series.values.numbers(buffer);
        let has_deleted = !series.values.are_finite() && values.iter().any(|v| is_deleted_nan(*v));
        let is_plain = series.histograms.is_empty() && series.starts.is_empty();
        let has_gaps = self.has_markers && !(self.is_ascending && series.rows.as_range().is_some());
        if has_gaps || !series.omitted.is_empty() || !series.times.is_empty() {
            if has_deleted || !is_plain || !self.expand_runs(series, values, &mut expanded.samples)
            {
                expanded.samples.clear();
                self.expand_slowly(series, values, expanded);
            }
            return add_omitted(series, |row| self.times[row], self.range, expanded);
        }
        let is_simple = is_plain && !has_deleted && series.times.is_empty() && self.is_ascending;
        if is_simple && !self.has_markers && series.rows.as_range().is_none() {
            // A pushed series with times of its own has few of the rows.
            let points = series
                .rows
                .iter()
                .map(|row| row as usize)
                .zip(values)
                .filter(|(row, _)| (self.first..self.end).contains(row));
            return expanded.samples.extend(points.map(|(row, value)| Sample {
                at: self.times[row],
                value: *value,
            }));
        }
        let Some(rows) = series.rows.as_range().filter(|_| is_simple) else {
            return self.expand_slowly(series, values, expanded);
        };
        if rows.is_empty() {
            return;
        }
        let (first, after) = (rows.start as usize, rows.end as usize);
        let samples = &mut expanded.samples;
        let (from, to) = (first.max(self.first), after.min(self.end));
        if from < to {
            let points = self.times[from..to].iter().zip(&values[from - first..]);
            samples.extend(points.map(|(at, value)| Sample {
                at: *at,
                value: *value,
            }));
        }
        if self.has_markers && (self.first..self.end).contains(&after) {
            samples.push(Sample {
                at: self.times[after],
                value: STALE_NAN,
            });
        }
    }

    /// Expands floats that are thinned or have gaps or explicit timestamps, run by run of consecutive rows. Returns false if the times do not ascend; `samples` is
    /// then invalid.
    fn expand_runs(&self, series: &SeriesSlice, values: &[f64], samples: &mut Vec<Sample>) -> bool {
        let mut continued = series.omitted.iter().map(|(i, _)| i as usize).peekable();
        let (mut end, mut newest) = (0, None);
        for rows in series.rows.runs() {
            let (first, after) = (rows.start as usize, rows.end as usize);
            let indexes = end..end + rows.len();
            end = indexes.end;
            let explicit = series.times.get(indexes.clone());
            let times = explicit.unwrap_or(&self.times[first..after]);
            if newest >= times.first() || !ascend(times) {
                return false;
            }
            newest = times.last();
            let from = times.partition_point(|at| *at < self.range.start());
            let to = times.partition_point(|at| *at <= self.range.end());
            let points = times[from..to].iter().zip(&values[indexes][from..]);
            samples.extend(points.map(|(at, value)| Sample {
                at: *at,
                value: *value,
            }));
            let next = self
                .has_markers
                .then(|| points::row_after(self.headers, rows.end - 1))
                .flatten();
            let Some((_, next)) = next.filter(|(index, _)| series.rows.get(end) != Some(*index))
            else {
                continue;
            };
            while continued.next_if(|i| *i < end - 1).is_some() {}
            let row = &self.headers[after - 1];
            let can_end = row.stamp.timestamps.tracks_staleness || times.last() == Some(&row.at);
            if can_end && continued.peek() != Some(&(end - 1)) {
                if next.at <= row.at || Some(&next.at) <= newest {
                    return false;
                }
                newest = Some(&next.at);
                samples.extend(self.range.contains(next.at).then_some(Sample {
                    at: next.at,
                    value: STALE_NAN,
                }));
            }
        }
        true
    }

    /// Expands series with gaps, deleted samples, explicit timestamps, histograms or start timestamps.
    fn expand_slowly(&self, series: &SeriesSlice, values: &[f64], expanded: &mut Series) {
        let points = series.rows.iter().enumerate().map(|(i, index)| {
            let at = series.times.get(i).unwrap_or(&self.times[index as usize]);
            let full = FullSample::of_slice(series, values, i, *at);
            let is_continued = series.omitted.get(i).is_some();
            Point {
                index,
                full,
                is_continued,
            }
        });
        points::expand(points, self.headers, self.has_markers, self.range, expanded);
    }
}

/// Returns true if `times` strictly ascend.
fn ascend(times: &[Timestamp]) -> bool {
    // A fold of integers does not stop early, which allows vectorization.
    let pairs = times.iter().zip(times.get(1..).unwrap_or_default());
    pairs.fold(0, |any, (a, b)| {
        any | i64::from(a.as_millis() >= b.as_millis())
    }) == 0
}
