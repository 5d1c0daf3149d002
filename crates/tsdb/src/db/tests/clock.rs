//! The database continues when a clock that was ahead has returned.
use model::Sample;

use super::*;

const MINUTE: i64 = 60_000;
const DAY: i64 = 1440 * MINUTE;

/// Scrapes and pushes one sample each.
fn write(db: &Tsdb, now: i64) {
    db.maintain(at(now)).unwrap();
    let scrape = || append(db, head(now), &[(series("scraped", "1"), 1.0)]);
    // A scrape defines its series again when the dictionary was replaced.
    assert_eq!(
        scrape().or_else(|_| scrape()).unwrap(),
        AppendOutcome::Stored
    );
    let pushed = model::Series::from_samples(
        series("pushed", "1"),
        vec![Sample {
            at: at(now),
            value: 1.0,
        }],
    );
    let pushed = PushedSamples::floats(&pushed.labels, &pushed.samples);
    let outcome = db.append_pushed(&[pushed], &|_| head(now).stamp).unwrap();
    assert_eq!(outcome.rejected, []);
}

#[test]
fn samples_from_the_future_keep_none_out_and_days_are_still_sealed() {
    let options = Options {
        retention: None,
        ..Options::default()
    };
    for distance in [5 * MINUTE, 50 * MINUTE, 9 * 60 * MINUTE, 400 * DAY] {
        for restarts in [false, true] {
            let (store, start) = (MemoryStore::new(), 100 * DAY);
            let open = |now| Tsdb::open(Arc::new(store.clone()), options, at(now)).unwrap();
            let mut db = open(start);
            write(&db, start);
            write(&db, start + distance);
            for minute in 1..4 {
                if restarts {
                    db.close().unwrap();
                    db = open(start + minute * MINUTE);
                }
                write(&db, start + minute * MINUTE);
            }
            for minute in 0..3 {
                while db
                    .maintain(at(start + 2 * DAY + minute * MINUTE))
                    .unwrap()
                    .has_more
                {}
            }
            let n_samples = |name| {
                text(&select(
                    &db,
                    &[Matcher::equal("__name__", name)],
                    TimeRange::ALL,
                ))
                .len()
            };
            assert_eq!([n_samples("scraped"), n_samples("pushed")], [5, 5]);
            assert!(db.families.volumes.shelf().of_day(100).is_some());
            assert!(db.families.spans(FamilyKind::Rows).len() <= 1);
        }
    }
}
