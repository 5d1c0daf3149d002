//! Counts the work for each target, which the profile of a query over thousands of pods does not show.
use super::*;

/// A block with this many rows has its chunks in pages.
const N_SEALED_ROWS: i64 = 64;

/// Returns a database with `n_rows` of each of `n_targets` in the head.
fn targets(store: &MemoryStore, n_targets: u64, n_rows: i64) -> Tsdb {
    let db = Tsdb::open(Arc::new(store.clone()), Default::default(), at(0)).unwrap();
    for target in 0..n_targets {
        let instance = target.to_string();
        let labels = |name: &str| Labels::from_pairs([("__name__", name), ("instance", &instance)]);
        let key = GroupKey::for_target(target);
        let defined = db.define(key, &["a", "up"].map(labels));
        let mut values = RowValues::new(defined.dictionary);
        for ordinal in defined.ordinals {
            values.set(ordinal, 1.0, None);
        }
        for slot in (0..n_rows).map(|row| at(15 * row)) {
            let header = RowHeader {
                slot,
                at: slot,
                stamp: Stamp::HISTORY,
            };
            db.append(key, header, &values).unwrap();
        }
    }
    db
}

/// Returns the number of allocations that `count(up)` takes over `n_targets`.
fn n_allocations(db: &Tsdb, n_targets: u64) -> u64 {
    let text = "count(up)";
    let plan = &plan(text, Steps::Instant(at(30)), &QueryOptions::default());
    let trial = Trial {
        databases: std::slice::from_ref(db),
        behaviours: &[Takes(0)],
        n_dispensable: 0,
        with_running_digests: true,
        with_label_sets: false,
        picks: None,
        max_samples: usize::MAX,
        text,
        plan,
    };

    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    let counted = allocation_counter::measure(|| {
        let (data, _) = runtime.block_on(trial.data(true)).unwrap();
        let value = result(plan, data).unwrap().value;
        assert_eq!(numbers(&value)[0].1, n_targets as f64);
    });
    counted.count_total
}

#[test]
fn a_further_target_in_the_head_takes_at_most_six_allocations() {
    let count = |n_targets| n_allocations(&targets(&MemoryStore::new(), n_targets, 3), n_targets);
    let per_target = (count(1500) - count(500)) as f64 / 1000.0;
    assert!(per_target <= 6.0, "{per_target}");
}

#[test]
fn a_further_target_of_a_sealed_day_takes_few_allocations_and_shares_its_look_ups() {
    let count = |n_targets| {
        let store = MemoryStore::new();
        let db = targets(&store, n_targets, N_SEALED_ROWS);
        for tick in 0..4 {
            while db.maintain(at(30 * 3600 + 10 * tick)).unwrap().has_more {}
        }
        // The first query makes the sheets.
        n_allocations(&db, n_targets);
        store.take_reads();
        (n_allocations(&db, n_targets), store.take_reads().n_entries)
    };
    let (few, many) = (count(100), count(356));

    let per_target = (many.0 - few.0) as f64 / 256.0;
    assert!(per_target <= 4.0, "{per_target}");
    // Each batch of 128 series gets the page.
    assert_eq!((few.1, many.1), (1, 3));
}
