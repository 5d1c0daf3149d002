//! Merges a scraped group: chooses a row per slot, then joins the samples that each series has in these rows.
use std::{cmp::Ordering, ops::Range, sync::Arc};

use column::DecodeBuffer;
use model::{
    GroupSlice, Labels, Presence, RowHeader, Series, SeriesSlice, SparseColumn, Stamp, TimeRange,
};

use super::{expand::Rows, merge_columns};

/// Returns the merged series that `wants` selects, sorted by labels, with the samples in `range`.
pub(super) fn series(
    replicas: &[GroupSlice],
    range: TimeRange,
    wants: impl Fn(&Labels) -> bool,
) -> Vec<Series> {
    let chosen = ChosenRows::of(replicas);
    let is_useful = |(replica, _): &(usize, _)| chosen.runs.iter().any(|r| r.replica == *replica);
    let useful = replicas.iter().enumerate().filter(is_useful);
    let columns = useful.flat_map(|(replica, slice)| {
        let column = move |series| Column { replica, series };
        slice.series.iter().map(column)
    });
    let columns = columns.filter(|column| wants(&column.series.labels));

    let rows = Rows::new(&chosen.rows, true, range);
    let mut buffers = Vec::from_iter(replicas.iter().map(|_| DecodeBuffer::default()));
    merge_columns(
        columns.collect(),
        |column| &column.series.labels,
        |columns, series| {
            let joined = chosen.join(columns, &mut buffers);
            rows.expand(&joined, &mut buffers[0], series);
        },
    )
}

/// Returns true if no row of `slice` would be chosen over those of `other`.
pub(super) fn adds_nothing(slice: &GroupSlice, other: &GroupSlice) -> bool {
    let mut others = other.rows.iter().peekable();
    slice.rows.iter().all(|row| {
        while others.next_if(|other| other.slot < row.slot).is_some() {}
        others
            .peek()
            .is_some_and(|other| other.slot == row.slot && !row.stamp.supersedes(&other.stamp))
    })
}

/// The chosen rows of a group, sorted by slot.
struct ChosenRows {
    rows: Vec<RowHeader>,
    /// Where the rows come from, in their order.
    runs: Vec<ChosenRun>,
}

/// Consecutive rows of one replica that are chosen.
struct ChosenRun {
    replica: usize,
    /// Their indexes in the replica.
    rows: Range<u32>,
    /// The index of the first one among the chosen rows.
    first: u32,
}

/// The series of one replica.
struct Column<'s> {
    replica: usize,
    series: &'s SeriesSlice,
}

impl ChosenRows {
    fn of(replicas: &[GroupSlice]) -> Self {
        let mut all: Vec<(&RowHeader, usize, u32)> = Vec::new();
        for (replica, slice) in replicas.iter().enumerate() {
            all.extend((slice.rows.iter().zip(0..)).map(|(row, index)| (row, replica, index)));
        }
        // Sorts the best row of each slot first. Rows with equal stamps are copies of one scrape; the stable sort takes all of
        // them from the first replica.
        all.sort_by(|(a, ..), (b, ..)| {
            (a.slot.cmp(&b.slot)).then_with(|| best_first(&a.stamp, &b.stamp))
        });

        let (mut rows, mut runs) = (Vec::new(), Vec::<ChosenRun>::new());
        for slot in all.chunk_by(|(a, ..), (b, ..)| a.slot == b.slot) {
            let (row, replica, index) = slot[0];
            match runs.last_mut() {
                Some(run) if (run.replica, run.rows.end) == (replica, index) => run.rows.end += 1,
                _ => runs.push(ChosenRun {
                    replica,
                    rows: index..index + 1,
                    first: rows.len() as u32,
                }),
            }
            rows.push(*row);
        }
        Self { rows, runs }
    }

    /// Returns the series of `columns` as a single replica with the chosen rows would have it. Each replica has one of `buffers`.
    fn join(&self, columns: &[Column<'_>], buffers: &mut [DecodeBuffer]) -> SeriesSlice {
        let decode = |(replica, buffer)| {
            let column = columns.iter().find(|column| column.replica == replica)?;
            Some((column.series, column.series.values.numbers(buffer)))
        };
        let by_replica = Vec::from_iter(buffers.iter_mut().enumerate().map(decode));
        let has_times = columns.iter().any(|column| !column.series.times.is_empty());
        let n_samples = columns.iter().map(|column| column.series.values.len());

        let (mut rows, mut values) = (Presence::new(), Vec::with_capacity(n_samples.sum()));
        let (mut times, mut histograms, mut starts) =
            (Vec::new(), SparseColumn::new(), SparseColumn::new());
        for run in &self.runs {
            let Some((series, numbers)) = by_replica[run.replica] else {
                continue;
            };
            let part =
                series.rows.count_below(run.rows.start)..series.rows.count_below(run.rows.end);
            let chosen = |row: u32| row - run.rows.start + run.first;
            let present = series.rows.slice(part.clone());
            for consecutive in present.runs() {
                rows.push_run(chosen(consecutive.start)..chosen(consecutive.end));
            }
            if has_times {
                times.extend(part.clone().zip(&present).map(|(i, row)| {
                    *(series.times.get(i)).unwrap_or(&self.rows[chosen(row) as usize].at)
                }));
            }
            if !(series.histograms.is_empty() && series.starts.is_empty()) {
                for (i, index) in part.clone().zip(values.len() as u32..) {
                    if let Some(histogram) = series.histograms.get(i) {
                        histograms.push(index, Arc::clone(histogram));
                    }
                    if let Some(start) = series.starts.get(i) {
                        starts.push(index, *start);
                    }
                }
            }
            values.extend_from_slice(&numbers[part]);
        }
        SeriesSlice {
            labels: columns[0].series.labels.clone(),
            rows,
            values: values.into(),
            times,
            histograms,
            starts,
            omitted: SparseColumn::new(),
        }
    }
}

fn best_first(a: &Stamp, b: &Stamp) -> Ordering {
    b.supersedes(a).cmp(&a.supersedes(b))
}
