//! Counts the work for each target, which the profile of a query over thousands of pods does not show.
use super::*;

/// Returns the number of allocations that `count(up)` takes over `n_targets` in the head.
fn n_allocations(n_targets: u64) -> u64 {
    let db = Tsdb::open(Arc::new(MemoryStore::new()), Default::default(), at(0)).unwrap();
    for target in 0..n_targets {
        let instance = target.to_string();
        let labels = |name: &str| Labels::from_pairs([("__name__", name), ("instance", &instance)]);
        let key = GroupKey::for_target(target);
        let defined = db.define(key, &["a", "up"].map(labels));
        let mut values = RowValues::new(defined.dictionary);
        for ordinal in defined.ordinals {
            values.set(ordinal, 1.0, None);
        }
        for slot in [at(0), at(15), at(30)] {
            let header = RowHeader {
                slot,
                at: slot,
                stamp: Stamp::HISTORY,
            };
            db.append(key, header, &values).unwrap();
        }
    }
    let text = "count(up)";
    let plan = &plan(text, Steps::Instant(at(30)), &QueryOptions::default());
    let trial = Trial {
        databases: &[db],
        behaviours: &[Takes(0)],
        n_dispensable: 0,
        with_running_digests: true,
        with_label_sets: false,
        max_samples: usize::MAX,
        text,
        plan,
    };

    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    let counted = allocation_counter::measure(|| {
        let data = runtime.block_on(trial.data(true)).unwrap();
        let value = result(plan, data).unwrap().value;
        assert_eq!(numbers(&value)[0].1, n_targets as f64);
    });
    counted.count_total
}

#[test]
fn a_further_target_in_the_head_takes_at_most_six_allocations() {
    let per_target = (n_allocations(1500) - n_allocations(500)) as f64 / 1000.0;
    assert!(per_target <= 6.0, "{per_target}");
}
