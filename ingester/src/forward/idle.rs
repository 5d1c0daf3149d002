//! Finds the time without rows that a shutdown or a jump of the clock has left. A queue passes it in one round.
use std::ops::Range;

use coverage::ShardSet;
use model::{Millis, TimeRange, Timestamp};
use tsdb::{Tsdb, TsdbError};

const DAY: Millis = Millis::from_seconds(86_400);

/// Returns the first slot in `time` for which `shards` have a row, or else the end of `time`. Reads at most `step` of a group at once.
pub(super) fn first_slot(
    db: &Tsdb,
    shards: &ShardSet,
    time: Range<Timestamp>,
    step: Millis,
) -> Result<Timestamp, TsdbError> {
    for day in parts(time.clone(), DAY) {
        let mut first = None;
        for group in db.groups(|shard| shards.contains(shard), day)? {
            for slots in parts(
                day.start()..first.unwrap_or(day.end() + Millis::new(1)),
                step,
            ) {
                let rows = db
                    .tail(group, slots)?
                    .into_iter()
                    .flat_map(|slice| slice.rows);
                if let Some(slot) = rows.map(|row| row.slot).find(|slot| slots.contains(*slot)) {
                    first = Some(slot);
                    break;
                }
            }
        }
        if let Some(first) = first {
            return Ok(first);
        }
    }
    Ok(time.end)
}

fn parts(time: Range<Timestamp>, length: Millis) -> impl Iterator<Item = TimeRange> {
    let starts = std::iter::successors(Some(time.start), move |start| Some(*start + length));
    starts.map_while(move |start| {
        TimeRange::new(start, time.end.min(start + length) - Millis::new(1)).ok()
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{GroupKey, Labels, RowHeader, Sample, Stamp};
    use tsdb::{PushedSamples, RowValues};

    use super::*;

    #[test]
    fn the_first_row_of_any_group_ends_the_idle_time() {
        let at = |minutes: i64| Timestamp::from_millis(minutes * 60_000);
        let db = Tsdb::open(
            Arc::new(store::MemoryStore::new()),
            Default::default(),
            at(9000),
        )
        .unwrap();
        for (key, slot) in [(1, at(10)), (1, at(4000)), (2, at(3990))] {
            let header = RowHeader {
                slot,
                at: slot,
                stamp: Stamp::HISTORY,
            };
            db.append(
                GroupKey::for_target(key << 48),
                header,
                &RowValues::default(),
            )
            .unwrap();
        }
        let (labels, samples) = (
            Labels::from_pairs([("__name__", "m")]),
            [Sample {
                at: at(5000),
                value: 1.0,
            }],
        );
        db.append_unordered(&[PushedSamples::floats(&labels, &samples)], &|_| {
            Stamp::HISTORY
        })
        .unwrap();
        let first = |from| {
            first_slot(
                &db,
                &ShardSet::ALL,
                at(from)..at(9000),
                Millis::from_seconds(900),
            )
            .unwrap()
        };
        assert_eq!(
            [10, 11, 3991, 4001, 5001].map(first),
            [10, 3990, 4000, 5000, 9000].map(at)
        );
    }
}
