//! Graphs of short-lived series, which begin and end anywhere, have the results of a database that keeps everything in its head.
//!
//! `PLEIADES_DIFFERENTIAL_CASES` sets the number of databases.
use super::*;

const DAY: i64 = 24 * HOUR;
const N_MINUTES: i64 = 3 * 1440;

/// The samples of one counter, one for each minute.
#[derive(Clone, Debug)]
struct Life {
    minutes: std::ops::Range<i64>,
    /// How many milliseconds the pushed samples lie after the full minute.
    phase: i64,
}

#[derive(Clone, Debug)]
struct Graph {
    query: String,
    steps: Steps,
}

fn life() -> impl Strategy<Value = Life> {
    let length = prop::sample::select(vec![1, 2, 9, 30, 130, 400, 2000]);
    let phase = prop_oneof![6 => Just(0), 1 => 0..MINUTE];
    (0..N_MINUTES, length, phase).prop_map(|(first, length, phase)| Life {
        minutes: first..N_MINUTES.min(first + length),
        phase,
    })
}

fn graph() -> impl Strategy<Value = Graph> {
    let function = prop::sample::select(FUNCTIONS.to_vec());
    let kinds = prop::sample::select(vec![".+", "[0-9]+", ".*[02468]", ".*[17]", "3"]);
    let width = prop::sample::select(vec!["5m", "5m", "1h", "100m", "1d"]);
    // An end just after midnight takes only the first rows of a block.
    let end = (
        1..=3_i64,
        prop_oneof![0..10 * MINUTE, 0..DAY, (0..24_i64).prop_map(|n| n * HOUR)],
    );
    let step = prop::sample::select(vec![5 * MINUTE, 20 * MINUTE, HOUR, 6 * HOUR]);
    (function, kinds, width, end, step, 0..48_i64).prop_map(
        |(function, kinds, width, (day, time), step, n_steps)| {
            let end = day * DAY + time;
            Graph {
                query: format!("{function}(x{{kind=~'{kinds}'}}[{width}])"),
                steps: Steps::Range {
                    range: TimeRange::between(at(end - n_steps * step), at(end)),
                    step: NonZeroU64::new(step as u64).unwrap(),
                },
            }
        },
    )
}

/// Stores `lives` in a scraped and in a pushed group.
fn store_lives(db: &Tsdb, lives: &[Life], has_steady_series: bool) {
    let names = Vec::from_iter((0..lives.len()).map(|i| labels(&i.to_string(), "scraped")));
    let defined = db.define(SCRAPED, &names);
    for minute in 0..N_MINUTES {
        let mut values = RowValues::new(defined.dictionary);
        for (life, ordinal) in lives.iter().zip(&defined.ordinals) {
            if life.minutes.contains(&minute) {
                values.set(*ordinal, minute as f64, None);
            }
        }
        let slot = at(minute * MINUTE);
        db.append(
            SCRAPED,
            RowHeader {
                slot,
                at: slot,
                stamp: STAMP,
            },
            &values,
        )
        .unwrap();
    }

    for (i, life) in lives.iter().enumerate() {
        let sample = |minute| (at(minute * MINUTE + life.phase), minute as f64);
        push(db, &i.to_string(), life.minutes.clone().map(sample));
    }
    if has_steady_series {
        push(
            db,
            "steady",
            (0..N_MINUTES).map(|minute| (at(minute * MINUTE), 1.0)),
        );
    }
}

fn cases() -> u32 {
    std::env::var("PLEIADES_DIFFERENTIAL_CASES").map_or(24, |cases| cases.parse().unwrap())
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 200, ..ProptestConfig::with_cases(cases()) })]

    #[test]
    fn graphs_of_short_lived_series_do_not_depend_on_sealing(
        lives in prop::collection::vec(life(), 1..40),
        has_steady_series in prop::bool::weighted(0.8),
        // The last day is not sealed yet, or each day has a volume, or all share one.
        now in prop::sample::select(vec![3 * DAY, 3 * DAY + 4 * HOUR, 5 * DAY]),
        graphs in prop::collection::vec(graph(), 1..120),
    ) {
        let [db, reference] = [(); 2].map(|()| open(&MemoryStore::new(), now));
        store_lives(&db, &lives, has_steady_series);
        store_lives(&reference, &lives, has_steady_series);
        db.compact(at(now)).unwrap();
        let packs = packs(&db, &[0, DAY, 3 * DAY]);

        for Graph { query, steps } in graphs {
            let expected = evaluate(&reference, &query, steps, None).unwrap();
            for part_days in [None, Some(8), Some(u64::MAX)] {
                assert_same(&query, &evaluate(&db, &query, steps, part_days).unwrap(), &expected);
            }
            assert_same(&query, &evaluate_packs(&packs, &query, steps).0, &expected);
        }
    }
}
