//! Joins two recordings of one series whose scrapes have different times: the replicas of an HA pair, or imported history and the cluster's own samples.
use model::{Millis, STALE_NAN, Sample, Series, Timestamp, is_stale_nan};

/// A recording with a longer pause has ended. Callers pass this much of the other recording on both sides.
pub const REACH: Millis = Millis::from_seconds(300);
/// The interval of recordings that are too short to show theirs.
const DEFAULT_INTERVAL: i64 = 60_000;

/// Returns the median of the last distances between `times`, in milliseconds.
fn interval(times: impl DoubleEndedIterator<Item = Timestamp>) -> Option<i64> {
    let last = Vec::from_iter(times.rev().take(32));
    let mut distances = Vec::from_iter(
        last.windows(2)
            .map(|pair| (pair[0] - pair[1]).min(REACH).as_millis()),
    );
    distances.sort_unstable();
    distances.get(distances.len() / 2).copied()
}

/// Keeps the samples of `series` that lie in gaps of the ascending times `taken`, at least half an interval from them.
///
/// A staleness marker stays only if it ends a sample that stays, and the other recording does not continue that.
pub fn keep_in_gaps(series: &mut Series, taken: &[Timestamp]) {
    if taken.is_empty() {
        return;
    }
    let values = series.values();
    let own = interval(values.iter().map(|sample| sample.at));
    let other = interval(taken.iter().copied())
        .or(own)
        .unwrap_or(DEFAULT_INTERVAL);
    let (margin, min_gap) = (
        Millis::new(own.unwrap_or(other).min(other) / 2),
        Millis::new(other * 3 / 2),
    );
    let mut kept: Vec<Timestamp> = Vec::new();
    for (index, &Sample { at, value }) in values.iter().enumerate() {
        let (before, after) = taken.split_at(taken.partition_point(|other| *other <= at));
        let (before, after) = (before.last(), after.first());
        let is_in_gap = before.is_none_or(|before| at - *before > margin)
            && after.is_none_or(|after| *after - at >= margin)
            && before
                .zip(after)
                .is_none_or(|(before, after)| *after - *before > min_gap);
        let is_continued =
            index + 1 == values.len() && after.is_some_and(|after| *after - at <= REACH);
        if is_in_gap && !(is_stale_nan(value) && (is_continued || kept.last() < before)) {
            kept.push(at);
        }
    }
    series.retain(|at| kept.binary_search(&at).is_ok());
}

/// Returns `first` with the samples of `second` in its gaps.
pub fn fill(mut first: Series, mut second: Series) -> Series {
    keep_in_gaps(
        &mut second,
        &Vec::from_iter(first.values().iter().map(|sample| sample.at)),
    );
    first.append(second);
    first.sort();
    first
}

/// Returns a staleness marker if the recording ran until `end`. It comes just before the next sample was due, which a later import may bring.
pub fn end_marker(series: &Series, end: Timestamp) -> Option<Sample> {
    let values = series.values();
    let (last, interval) = (values.last()?, interval(values.iter().map(|one| one.at))?);
    let has_lasted = !is_stale_nan(last.value) && last.at + Millis::new(2 * interval) > end;
    has_lasted.then(|| Sample {
        at: end.max(last.at + Millis::new(interval * 99 / 100)) + Millis::new(1),
        value: STALE_NAN,
    })
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    /// Negative seconds are staleness markers.
    fn series(seconds: &[i64]) -> Series {
        let sample = |at: &i64| Sample {
            at: Timestamp::from_millis(at.abs() * 1000),
            value: if *at < 0 { STALE_NAN } else { 1.0 },
        };
        Series::from_samples(Labels::empty(), seconds.iter().map(sample).collect())
    }

    #[test]
    fn recordings_join_without_a_gap_or_a_double_count() {
        let cases: [[&[i64]; 3]; 8] = [
            [&[33, 43], &[10, 20, 30, 40], &[10, 20, 33, 43]],
            [&[37, 47], &[10, 20, 30, 40, -50], &[10, 20, 30, 37, 47]],
            [&[15, 25, 35], &[10, 20, 30, 40], &[10, 15, 25, 35]],
            [
                &[13, 23, 53, 63, 73],
                &[10, 20, 30, 40, 50, 60],
                &[13, 23, 30, 40, 53, 63, 73],
            ],
            [&[90, 100], &[10, -20, 30, -40], &[10, -20, 30, 90, 100]],
            [&[900], &[10, 20, -30], &[10, 20, -30, 900]],
            [&[13, 23], &[10, 20, -30], &[13, 23]],
            [&[27, 87], &[10, 20, 30, 40, 50], &[10, 20, 27, 87]],
        ];
        for [first, second, joined] in cases {
            assert_eq!(fill(series(first), series(second)), series(joined));
        }
    }

    #[test]
    fn only_a_recording_that_ran_until_the_end_gets_a_marker() {
        for (seconds, has_marker) in [([80, 90], true), ([80, -90], false), ([10, 20], false)] {
            let marker = end_marker(&series(&seconds), Timestamp::from_millis(95_000));
            assert_eq!(marker.is_some(), has_marker, "{seconds:?}");
        }
    }
}
