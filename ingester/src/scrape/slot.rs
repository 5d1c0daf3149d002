//! The schedule of a target: when it is scraped, and which timestamp its row gets.
use std::ops::Range;

use model::{GroupKey, Millis, Timestamp, protocol::CLOCK_MARGIN};

/// The tolerance of short intervals.
const MIN_TOLERANCE: Millis = Millis::new(20);
/// The tolerance of long intervals is the interval divided by this.
const TOLERANCE_DIVISOR: i64 = 100;

/// Returns how far from its slot a scrape may start and still get the slot's timestamp.
fn tolerance(interval: Millis) -> Millis {
    Millis::new(interval.as_millis() / TOLERANCE_DIVISOR).max(MIN_TOLERANCE)
}

/// Returns the slot to scrape next; `last` is the slot of the last scrape.
///
/// If slots have passed during the last scrape, the newest of them is scraped at once, as in Prometheus.
pub(crate) fn next_slot(
    key: GroupKey,
    interval: Millis,
    now: Timestamp,
    last: Option<Timestamp>,
) -> Timestamp {
    let next = key.slot_at_or_after(now, interval);
    match last {
        Some(last) if next - interval > last => next - interval,
        Some(last) if next <= last => key.slot_at_or_after(last + Millis::new(1), interval),
        _ => next,
    }
}

/// Returns the time of the slots between the last scrape and `next`, which are not scraped; `None` if there are none.
pub(crate) fn skipped_slots(
    key: GroupKey,
    interval: Millis,
    last: Option<Timestamp>,
    next: Timestamp,
) -> Option<Range<Timestamp>> {
    let first = key.slot_at_or_after(last? + Millis::new(1), interval);
    (first < next).then_some(first..next)
}

/// Returns how long after its slot a scrape must have ended. Otherwise another replica could scrape the next slot first, and
/// counters would fall between the two.
pub(crate) fn limit(interval: Millis) -> Millis {
    interval - CLOCK_MARGIN.min(Millis::new(interval.as_millis() / 10))
}

/// Returns how long a scrape may take that starts `delay` after its slot. Without other ingesters, a punctual one has the whole interval.
pub(crate) fn time_left(interval: Millis, delay: Millis, is_only_ingester: bool) -> Millis {
    if !is_only_ingester {
        limit(interval) - delay
    } else if delay <= tolerance(interval) {
        interval
    } else {
        interval - delay
    }
}

/// Returns how long after its slot a scrape may start if the slot before has no row, as after a pause. Unlike [`limit`], this allows for
/// the whole difference of clocks from an interval of 1 s on.
pub(crate) fn limit_after_gap(interval: Millis) -> Millis {
    interval - Millis::new(interval.as_millis() / 2).min(CLOCK_MARGIN)
}

/// Returns the timestamp of the row for `slot` when its scrape started at `started_at`.
pub(crate) fn row_time(slot: Timestamp, started_at: Timestamp, interval: Millis) -> Timestamp {
    let distance = Millis::new((started_at - slot).as_millis().saturating_abs());
    if distance <= tolerance(interval) {
        slot
    } else {
        started_at
    }
}

/// Returns the rank in the stamp of a row whose scrape started `delay` after its slot, on the replica with `rank`.
///
/// The upper four bits are the seconds of the delay, so that a late scrape after a pause does not replace a punctual one.
pub(crate) fn row_rank(rank: u8, delay: Millis) -> u8 {
    let seconds = (delay.as_millis() / 1000).clamp(0, 15) as u8;
    seconds << 4 | rank.min(15)
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Millis = Millis::from_seconds(15);

    fn at(millis: i64) -> Timestamp {
        Timestamp::from_millis(millis)
    }

    #[test]
    fn the_newest_missed_slot_is_scraped_late() {
        let next = |now, last: Option<i64>| {
            next_slot(GroupKey(7), INTERVAL, at(now), last.map(at)).as_millis()
        };
        assert_eq!(next(0, None), 7);
        assert_eq!(next(8, None), 15_007);
        assert_eq!(next(20, Some(7)), 15_007);
        assert_eq!(next(15_009, Some(7)), 15_007);
        assert_eq!(next(50_000, Some(7)), 45_007);
        let skipped = |last, next| skipped_slots(GroupKey(7), INTERVAL, Some(at(last)), at(next));
        assert_eq!(skipped(7, 15_007), None);
        assert_eq!(skipped(7, 45_007), Some(at(15_007)..at(45_007)));
        // The clock was set back.
        assert_eq!(next(0, Some(15_007)), 30_007);
    }

    #[test]
    fn only_a_single_ingester_scrapes_until_the_next_slot() {
        let left = |delay, is_only| time_left(INTERVAL, Millis::new(delay), is_only).as_millis();
        assert_eq!([left(3, true), left(4000, true)], [15_000, 11_000]);
        assert_eq!([left(3, false), left(4000, false)], [14_497, 10_500]);
    }

    #[test]
    fn a_late_row_ranks_behind_the_punctual_row_of_any_replica() {
        let rows = [
            (0, -5),
            (1, 999),
            (254, 0),
            (0, 1000),
            (1, 1000),
            (0, 60_000),
        ];
        let ranks = rows.map(|(rank, delay)| row_rank(rank, Millis::new(delay)));
        assert!(ranks.is_sorted_by(|a, b| a < b), "{ranks:?}");
    }

    #[test]
    fn a_row_has_the_timestamp_of_its_slot_unless_the_scrape_started_late() {
        let time = |started_at, interval| row_time(at(1000), at(started_at), interval).as_millis();
        assert_eq!(time(1150, INTERVAL), 1000);
        assert_eq!(time(1151, INTERVAL), 1151);
        assert_eq!(time(1020, Millis::new(500)), 1000);
        assert_eq!(time(1021, Millis::new(500)), 1021);
        assert_eq!(time(990, Millis::new(500)), 1000);
    }
}
