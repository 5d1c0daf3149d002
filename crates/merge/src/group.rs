//! Merges a scraped group: chooses a row per slot, then collects the series of these rows.
use std::cmp::Ordering;

use model::{GroupSlice, Labels, RowHeader, Series, SeriesSlice, Stamp, TimeRange};

use super::{
    merge_columns,
    points::{Point, expand},
    sample::FullSample,
};

/// Returns the merged series that `wants` selects, sorted by labels, with the samples in `range`.
pub(super) fn series(
    replicas: &[GroupSlice],
    range: TimeRange,
    wants: impl Fn(&Labels) -> bool,
) -> Vec<Series> {
    let ChosenRows { rows, indexes } = ChosenRows::of(replicas);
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
        |columns, series| {
            let n_points = columns.iter().map(|column| column.series.values.len());
            series
                .samples
                .reserve_exact(n_points.max().unwrap_or(0) + 1);
            if let [column] = columns {
                return expand(column.points(&rows), &rows, true, range, series);
            }
            let mut points: Vec<Point<'_>> = columns.iter().flat_map(|c| c.points(&rows)).collect();
            points.sort_by_key(|point| point.index);
            expand(points.into_iter(), &rows, true, range, series);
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
    rows: Vec<RowHeader>,
    /// For each replica and each of its rows, the index into `rows` or [`NOT_CHOSEN`].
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
            rows: Vec::new(),
            indexes: replicas
                .iter()
                .map(|s| vec![NOT_CHOSEN; s.rows.len()])
                .collect(),
        };
        for slot in rows.chunk_by(|(a, ..), (b, ..)| a.slot == b.slot) {
            let (row, replica, idx) = slot[0];
            chosen.indexes[replica][idx] = chosen.rows.len() as u32;
            chosen.rows.push(*row);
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

impl<'s> Column<'s> {
    /// Returns the samples in chosen rows, sorted by row.
    fn points(&self, chosen: &[RowHeader]) -> impl Iterator<Item = Point<'s>> {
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
                    *explicit.get(i).unwrap_or(&chosen[index as usize].at),
                ),
                is_continued: false,
            })
        })
    }
}
