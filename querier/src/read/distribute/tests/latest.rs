//! Reads of the last row alone.
use std::{borrow::Cow, sync::Arc};

use model::{
    Deletion, GroupKey, GroupSlice, Labels, Matcher, Millis, NodeId, Outcome, RowHeader, Stamp,
    Steps, TimeRange,
};
use promql::{QueryOptions, QueryValue, source::MemorySource};
use store::MemoryStore;
use tsdb::{Options, RowValues, Tsdb};

use super::{Dice, history::at, n_seeds, plan};

/// Stores a row around `now` with few different values. It may be late, replace another one, or have timestamps.
fn append(db: &Tsdb, key: GroupKey, now: i64, dice: &mut Dice) {
    let series = ["1", "2", "3"].map(|x| Labels::from_pairs([("__name__", "a"), ("x", x)]));
    let defined = db.define(key, &series[..dice.pick(&[2, 2, 3])]);
    let (slot, mut values) = (
        now - dice.pick(&[0, 0, 0, 0, 10, 30]),
        RowValues::new(defined.dictionary),
    );
    let is_end = dice.percent(4);
    for ordinal in defined.ordinals {
        if !is_end && dice.percent(70) {
            let time = dice
                .percent(4)
                .then(|| at(slot + dice.pick(&[-25, -1, 15, 45])));
            values.set(ordinal, dice.pick(&[1.0, 1.0, 1.0, 2.0]), time);
        }
    }
    let header = RowHeader {
        slot: at(slot + if is_end { 15 } else { 0 }),
        at: at(slot + dice.pick(&[0, 0, 0, 3, 12])),
        stamp: Stamp {
            outcome: if is_end {
                Outcome::End
            } else {
                Outcome::Success
            },
            epoch: dice.below(3) as u64,
            node: NodeId(1),
            ..Stamp::HISTORY
        },
    };
    // Some rows are too old.
    let _ = db.append(key, header, &values);
}

#[test]
fn the_last_row_gives_what_all_rows_give() {
    let key = GroupKey::for_target(1);
    // In the last seeds, a row before the range has a timestamp in it.
    for seed in (0..n_seeds()).chain([834, 1078, 1471]) {
        let dice = &mut Dice(seed);
        let options = Options {
            rows_per_segment: dice.pick(&[3, 5, 32]),
            ..Options::default()
        };
        let db = Tsdb::open(Arc::new(MemoryStore::default()), options, at(0)).unwrap();
        for now in (40..300).step_by(10) {
            append(&db, key, now, dice);
            if dice.percent(1) {
                let deletion = Deletion {
                    number: db.last_deletion() + 1,
                    selectors: vec![vec![Matcher::equal("x", "1")]],
                    range: TimeRange::ALL,
                    committed: at(now + 1),
                };
                db.apply_deletions(&Arc::new(vec![deletion])).unwrap();
            }
            for time in [now - 12, now, now + 5, now + 30] {
                let options = QueryOptions {
                    lookback_delta: Millis::from_seconds(dice.pick(&[30, 300])),
                    ..QueryOptions::default()
                };
                let plan = plan("a", Steps::Instant(at(time)), &options);
                let selection = &plan.selections[0];
                let pinned = db
                    .select(&selection.matchers, selection.range)
                    .unwrap()
                    .pin()
                    .unwrap();
                let evaluate = |slice: Option<Cow<'_, GroupSlice>>| {
                    let series = merge::merge(slice.map(Cow::into_owned), selection.range);
                    let source = MemorySource {
                        selections: vec![series.into_iter().map(Arc::new).collect()],
                    };
                    let QueryValue::Vector(found) =
                        promql::evaluate(&plan, &source, &|_| Ok(())).unwrap().value
                    else {
                        unreachable!()
                    };
                    Vec::from_iter(found.into_iter().map(|s| (s.labels, s.value)))
                };
                let found = evaluate(
                    pinned
                        .read_only_copy(key, selection.windows)
                        .unwrap()
                        .pop()
                        .map(Cow::Owned),
                );
                assert_eq!(
                    found,
                    evaluate(pinned.read(key).unwrap()),
                    "seed {seed}, {now}, {time}"
                );
            }
            db.maintain(at(now)).unwrap();
        }
    }
}
