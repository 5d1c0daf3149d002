//! Turns the samples of a series in the chosen rows of its group into a series: order and staleness.
use model::{Outcome, RowHeader, STALE_NAN, Series, TimeRange, Timestamp, is_deleted_nan};

use super::sample::{FullSample, in_order};

/// A sample of a chosen row.
pub(super) struct Point<'s> {
    /// The index of the row.
    pub(super) index: u32,
    pub(super) full: FullSample<'s>,
    /// Whether omitted samples follow, so that the series continues whatever the next row has.
    pub(super) is_continued: bool,
}

/// Appends the `points` in `range` to the empty `series`, in strictly ascending order. If `has_markers`, a series that is absent from
/// one of `rows` after it was present gets a staleness marker.
pub(super) fn expand<'s>(
    points: impl Iterator<Item = Point<'s>>,
    rows: &[RowHeader],
    has_markers: bool,
    range: TimeRange,
    series: &mut Series,
) {
    let (mut newest, mut out_of_order) = (None, Vec::new());
    let mut push = |full: FullSample<'s>, allows_out_of_order: bool| {
        let at = full.sample.at;
        let is_newest = newest < Some(at);
        newest = newest.max(Some(at));
        if range.contains(at) && is_newest {
            full.push_to(series);
        } else if range.contains(at) && allows_out_of_order {
            out_of_order.push(full);
        }
    };
    let (mut points, mut leading_marker) = (points.peekable(), None);
    while let Some(Point {
        index,
        full,
        is_continued,
    }) = points.next()
    {
        if is_deleted_nan(full.sample.value) {
            continue;
        }
        let row = &rows[index as usize];
        let rules = row.stamp.timestamps;
        push(full, rules.allows_out_of_order);
        let can_end =
            has_markers && !is_continued && (rules.tracks_staleness || full.sample.at == row.at);
        let Some((next_index, next)) = row_after(rows, index).filter(|_| can_end) else {
            continue;
        };
        if (points.peek()).is_none_or(|point| {
            point.index != next_index || steps_back(point, next, full.sample.at)
        }) {
            let at = if is_overtaken(next, row) {
                next.slot
            } else {
                // If the time of rows steps back, a later one ends the series.
                let absent =
                    next_index..points.peek().map_or(rows.len() as u32, |point| point.index);
                absent
                    .map(|i| rows[i as usize].at)
                    .find(|at| *at > row.at)
                    .unwrap_or(next.at)
            };
            if full.sample.at.max(row.at) < range.start() {
                leading_marker = Some(at);
            } else {
                push(FullSample::of(at, STALE_NAN), false);
            }
        }
    }
    // A row before the range is read only if some series has a timestamp in the range. So its marker must not displace a sample.
    if let Some(at) = leading_marker.filter(|at| range.contains(*at))
        && FullSample::all(series)
            .chain(out_of_order.iter().copied())
            .all(|other| at < other.sample.at)
    {
        out_of_order.push(FullSample::of(at, STALE_NAN));
    }
    if !out_of_order.is_empty() {
        let all = FullSample::all(series).chain(out_of_order).collect();
        *series = in_order(series.labels.clone(), all);
    }
}

/// Returns the row that continues or ends the series of the row `index`, with its index.
///
/// One replica may have ended the group while another one still scraped it. That one writes a later end, unless it was only finishing a
/// move: its last row then has the time of the overtaken end, which takes effect at its slot.
pub(super) fn row_after(rows: &[RowHeader], index: u32) -> Option<(u32, &RowHeader)> {
    let row = &rows[index as usize];
    let later = || (index + 1..).zip(&rows[index as usize + 1..]);
    let next = later().find(|(_, other)| !is_overtaken(other, row));
    next.or_else(|| later().find(|(_, end)| end.at == row.slot))
}

/// Returns true if `other` ends the group at a time that is not after that of `row`.
fn is_overtaken(other: &RowHeader, row: &RowHeader) -> bool {
    other.stamp.outcome == Outcome::End && other.at <= row.at
}

/// Returns true if `point` of `row` has a timestamp of its own before `previous`, so that it does not continue its series.
fn steps_back(point: &Point<'_>, row: &RowHeader, previous: Timestamp) -> bool {
    let (at, rules) = (point.full.sample.at, row.stamp.timestamps);
    at != row.at && at < previous && !(rules.allows_out_of_order && rules.tracks_staleness)
}
