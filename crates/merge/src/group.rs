//! Merges a scraped group: chooses a row per slot, then collects the series of these rows.
use std::cmp::Ordering;

use model::{
    GroupSlice, Labels, RowHeader, STALE_NAN, Series, SeriesSlice, Stamp, TimeRange, Timestamp,
    is_deleted_nan,
};

use super::{merge_columns, sample::FullSample};

/// Returns the merged series that `wants` selects, sorted by labels, with the samples in `range`.
pub(super) fn series(
    replicas: &[GroupSlice],
    range: TimeRange,
    wants: impl Fn(&Labels) -> bool,
) -> Vec<Series> {
    let ChosenRows { times, indexes } = ChosenRows::of(replicas);
    // Skips replicas without any chosen row.
    let is_useful = |indexes: &[u32]| indexes.iter().any(|index| *index != NOT_CHOSEN);
    let useful = replicas.iter().zip(&indexes).filter(|(_, i)| is_useful(i));
    let columns = useful.flat_map(|(slice, indexes)| {
        let column = move |series| Column { series, indexes };
        slice.series.iter().map(column)
    });
    let columns = columns.filter(|column| wants(&column.series.labels));
    merge_columns(
        columns.collect(),
        |column| &column.series.labels,
        |columns, series| match columns {
            [column] => expand(column.points(&times), &times, range, series),
            _ => {
                let mut points: Vec<Point<'_>> =
                    columns.iter().flat_map(|c| c.points(&times)).collect();
                points.sort_by_key(|point| point.index);
                expand(points.into_iter(), &times, range, series);
            }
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

/// The index of a row that is not chosen.
const NOT_CHOSEN: u32 = u32::MAX;

/// The chosen rows of a group, sorted by slot.
struct ChosenRows {
    /// The time of each chosen row.
    times: Vec<Timestamp>,
    /// For each replica and each of its rows, the index into `times` or [`NOT_CHOSEN`].
    indexes: Vec<Vec<u32>>,
}

impl ChosenRows {
    fn of(replicas: &[GroupSlice]) -> Self {
        let mut rows: Vec<(&RowHeader, usize, usize)> = Vec::new();
        for (replica, slice) in replicas.iter().enumerate() {
            rows.extend((slice.rows.iter().enumerate()).map(|(idx, row)| (row, replica, idx)));
        }
        // Sorts the best row of each slot first. Rows with equal stamps are copies of one scrape; the stable sort takes all of
        // them from the first replica.
        rows.sort_by(|(a, ..), (b, ..)| {
            (a.slot.cmp(&b.slot)).then_with(|| best_first(&a.stamp, &b.stamp))
        });
        let mut chosen = Self {
            times: Vec::new(),
            indexes: replicas
                .iter()
                .map(|s| vec![NOT_CHOSEN; s.rows.len()])
                .collect(),
        };
        for slot in rows.chunk_by(|(a, ..), (b, ..)| a.slot == b.slot) {
            let (row, replica, idx) = slot[0];
            chosen.indexes[replica][idx] = chosen.times.len() as u32;
            chosen.times.push(row.at);
        }
        chosen
    }
}

fn best_first(a: &Stamp, b: &Stamp) -> Ordering {
    b.supersedes(a).cmp(&a.supersedes(b))
}

/// The series of one replica.
struct Column<'s> {
    series: &'s SeriesSlice,
    /// For each row of the replica, the index among the chosen rows or [`NOT_CHOSEN`].
    indexes: &'s [u32],
}

/// A sample of a chosen row.
struct Point<'s> {
    /// The index of the row.
    index: u32,
    full: FullSample<'s>,
}

impl<'s> Column<'s> {
    /// Returns the samples in chosen rows, sorted by row.
    fn points(&self, times: &[Timestamp]) -> impl Iterator<Item = Point<'s>> {
        let Self { series, indexes } = *self;
        let SeriesSlice {
            rows,
            times: explicit,
            ..
        } = series;
        let values = series.values.to_numbers();
        rows.iter().enumerate().filter_map(move |(i, row)| {
            let index = indexes[row as usize];
            (index != NOT_CHOSEN).then(|| Point {
                index,
                full: FullSample::of_slice(
                    series,
                    &values,
                    i,
                    *explicit.get(i).unwrap_or(&times[index as usize]),
                ),
            })
        })
    }
}

/// Appends the samples in `range` to `series`, in strictly ascending order and with staleness markers.
fn expand<'s>(
    points: impl Iterator<Item = Point<'s>>,
    times: &[Timestamp],
    range: TimeRange,
    series: &mut Series,
) {
    let n_points = points.size_hint().1.unwrap_or(0);
    series.samples.reserve_exact(n_points + 1);
    let mut last = None;
    let mut push = |full: FullSample<'_>| {
        let at = full.sample.at;
        if last.is_none_or(|last| last < at) {
            last = Some(at);
            if range.contains(at) {
                full.push_to(series);
            }
        }
    };
    let mut points = points.peekable();
    while let Some(Point { index, full }) = points.next() {
        let is_deleted = is_deleted_nan(full.sample.value);
        if !is_deleted {
            push(full);
        }
        let next = points.peek().map(|next| next.index);
        let is_explicit = full.sample.at != times[index as usize];
        if let Some(at) = times.get(index as usize + 1)
            && next != Some(index + 1)
            && !is_explicit
            && !is_deleted
        {
            push(FullSample::of(*at, STALE_NAN));
        }
    }
}
