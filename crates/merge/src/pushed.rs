//! Merges a pushed group: the union of the samples of all replicas.
use column::DecodeBuffer;
use foldhash::{HashMap, HashMapExt as _};
use model::{GroupSlice, Labels, Sample, Series, SeriesSlice, Stamp, TimeRange};

use super::{merge_columns, sample::FullSample, thinned::add_omitted};

/// Returns the merged series that `wants` selects, sorted by labels, with the samples in `range`.
pub(super) fn series<'s>(
    replicas: &'s [GroupSlice],
    range: TimeRange,
    wants: impl Fn(&Labels) -> bool,
) -> Vec<Series> {
    let columns = |slice: &'s GroupSlice| {
        let series = slice.series.iter();
        series.map(move |series| Column { slice, series })
    };
    let columns = replicas.iter().flat_map(columns);
    let columns = columns.filter(|column| wants(&column.series.labels));
    let mut buffer = DecodeBuffer::default();
    merge_columns(
        columns.collect(),
        |column| &column.series.labels,
        |columns, series| match columns {
            [column] => {
                (column.samples().map(|(full, _)| full))
                    .filter(|full| range.contains(full.sample.at))
                    .for_each(|full| full.push_to(series));
                add_omitted(
                    column.series,
                    |row| column.slice.rows[row].at,
                    range,
                    series,
                );
            }
            _ if unite_floats(columns, range, &mut buffer, &mut series.samples) => {}
            _ => merge(columns, range, series),
        },
    )
}

/// Returns true if `other` has every sample of `slice`, in a row that the slice's row does not supersede.
pub(super) fn adds_nothing(slice: &GroupSlice, other: &GroupSlice) -> bool {
    let span = |slice: &GroupSlice| Some((slice.rows.first()?.at, slice.rows.last()?.at));
    if let Some((own, others)) = span(slice).zip(span(other))
        && (own.0 < others.0 || own.1 > others.1)
    {
        return false;
    }
    let mut by_labels = HashMap::with_capacity(other.series.len());
    by_labels.extend(other.series.iter().map(|series| (&series.labels, series)));
    slice.series.iter().all(|series| {
        let Some(same) = by_labels.get(&series.labels) else {
            return series.rows.is_empty();
        };
        let mut others = Column {
            slice: other,
            series: same,
        }
        .samples()
        .peekable();
        Column { slice, series }.samples().all(|(full, stamp)| {
            let is_older = |other: &FullSample<'_>| other.sample.at < full.sample.at;
            while others.next_if(|(other, _)| is_older(other)).is_some() {}
            others
                .peek()
                .is_some_and(|(other, theirs)| *other == full && !stamp.supersedes(theirs))
        })
    })
}

/// Returns true for several slices of a pushed group that have no series in common, and so need no merge.
pub(super) fn is_divided(slices: &[GroupSlice]) -> bool {
    let mut seen = foldhash::HashSet::default();
    slices.len() > 1
        && slices[0].group.is_pushed()
        && slices
            .iter()
            .flat_map(|slice| &slice.series)
            .all(|series| seen.insert(&series.labels))
}

/// The series of one replica.
#[derive(Clone, Copy)]
struct Column<'s> {
    slice: &'s GroupSlice,
    series: &'s SeriesSlice,
}

impl<'s> Column<'s> {
    /// Returns the samples, oldest first, with the stamps of their rows.
    fn samples(self) -> impl Iterator<Item = (FullSample<'s>, &'s Stamp)> {
        let Self { slice, series } = self;
        let values = series.values.to_numbers();
        series.rows.iter().enumerate().map(move |(i, row)| {
            let row = &slice.rows[row as usize];
            (FullSample::of_slice(series, &values, i, row.at), &row.stamp)
        })
    }
}

/// Fills the empty `samples` with those of all `columns` in `range`. Leaves it empty and returns false unless they are floats on which
/// the replicas agree, so that no stamp matters.
fn unite_floats(
    columns: &[Column<'_>],
    range: TimeRange,
    buffer: &mut DecodeBuffer,
    samples: &mut Vec<Sample>,
) -> bool {
    if (columns.iter()).any(|c| !c.series.histograms.is_empty() || !c.series.starts.is_empty()) {
        return false;
    }
    samples.reserve(columns.iter().map(|c| c.series.values.len()).sum());
    for Column { slice, series } in columns {
        let mut values = series.values.numbers(buffer);
        for rows in series.rows.runs() {
            let own;
            (own, values) = values.split_at(rows.len());
            let points = slice.rows[rows.start as usize..].iter().zip(own);
            samples.extend(points.map(|(row, value)| Sample {
                at: row.at,
                value: *value,
            }));
        }
    }
    samples.sort_by_key(|sample| sample.at);
    samples.truncate(samples.partition_point(|sample| sample.at <= range.end()));
    samples.drain(..samples.partition_point(|sample| sample.at < range.start()));

    let mut do_agree = true;
    samples.dedup_by(|a, b| {
        do_agree &= a.at != b.at || a.value.to_bits() == b.value.to_bits();
        a.at == b.at
    });
    if !do_agree {
        samples.clear();
    }
    do_agree
}

/// Appends the union of the samples of all `columns` in `range` to `series`.
fn merge(columns: &[Column<'_>], range: TimeRange, series: &mut Series) {
    let samples = columns.iter().flat_map(|column| column.samples());
    let mut samples: Vec<_> = samples
        .filter(|(full, _)| range.contains(full.sample.at))
        .collect();
    samples.sort_by(|(a, a_stamp), (b, b_stamp)| {
        let better_first = b_stamp
            .supersedes(a_stamp)
            .cmp(&a_stamp.supersedes(b_stamp));
        // If neither supersedes the other, any fixed order will do.
        let fixed_order = || a.order(b);
        (a.sample.at.cmp(&b.sample.at))
            .then(better_first)
            .then_with(fixed_order)
    });
    samples.dedup_by_key(|(full, _)| full.sample.at);
    samples
        .into_iter()
        .for_each(|(full, _)| full.push_to(series));
}
