//! Compares a database that seals with one that keeps everything in its head, through random sequences of operations.
use proptest::prelude::*;

use super::*;

const START: i64 = 6 * DAY;

#[derive(Clone, Debug)]
enum Step {
    /// Lets some hours pass, and appends a row with some series.
    Scrape(i64, Vec<u8>),
    /// Pushes a sample of a series, some hours ago.
    Push(u8, i64),
    /// Transfers a row of some hours ago.
    Transfer(i64, Vec<u8>),
    /// Deletes a pod from some hours ago on.
    Delete(u8, i64),
    Clean,
    /// Lets some seconds pass, and takes one step of maintenance.
    Maintain(i64),
    /// Begins a selection, which is read after the next steps.
    Select,
    Crash,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let pods = || prop::collection::vec(0u8..5, 0..4);
    let step = prop_oneof![
        8 => (1i64..30, pods()).prop_map(|(hours, pods)| Step::Scrape(hours, pods)),
        8 => (0u8..5, 0i64..140).prop_map(|(pod, age)| Step::Push(pod, age)),
        3 => (0i64..140, pods()).prop_map(|(age, pods)| Step::Transfer(age, pods)),
        1 => (0u8..5, 0i64..140).prop_map(|(pod, age)| Step::Delete(pod, age)),
        1 => Just(Step::Clean),
        30 => prop_oneof![Just(0), Just(11), Just(3000)].prop_map(Step::Maintain),
        2 => Just(Step::Select),
        3 => Just(Step::Crash),
    ];
    prop::collection::vec(step, 1..160)
}

fn row(pods: &[u8], value: f64) -> Vec<(Labels, f64)> {
    let pods = BTreeSet::from_iter(pods).into_iter();
    pods.map(|pod| (series("a", &pod.to_string()), value))
        .collect()
}

fn run(steps: Vec<Step>) {
    let (store, mut now) = (MemoryStore::new(), START);
    let (mut db, reference) = (
        open_with(&store, None, now),
        open_with(&MemoryStore::new(), None, now),
    );
    let mut selection: Option<(Selection, Samples)> = None;
    for (number, step) in steps.into_iter().enumerate() {
        let value = number as f64;
        match &step {
            Step::Scrape(hours, _) => now += hours * HOUR,
            Step::Maintain(seconds) => now += seconds * 1000,
            _ => {}
        }
        for db in [&db, &reference] {
            db.times.set_clock(at(now));
            let ago = |hours: &i64| (now / HOUR - hours) * HOUR;
            match &step {
                Step::Scrape(_, pods) => _ = append(db, head(now + 1), &row(pods, value)).unwrap(),
                Step::Push(pod, age) => {
                    let (pod, instance) = (pod.to_string(), (pod % 2).to_string());
                    let labels = Labels::from_pairs([("instance", &*instance), ("pod", &*pod)]);
                    push(db, &labels, [ago(age)], value);
                }
                Step::Transfer(age, pods) => {
                    let source = open_with(&MemoryStore::new(), None, now);
                    append(&source, head(ago(age)), &row(pods, value)).unwrap();
                    let slices = source.export([GROUP.shard()], TimeRange::ALL).unwrap();
                    let slices = slices.map(Result::unwrap).collect();
                    db.receive(slices, &[], db.last_deletion()).unwrap();
                }
                Step::Delete(pod, age) => {
                    let selector = [Matcher::equal("pod", &pod.to_string())];
                    delete(db, &selector, range(ago(age), now + 1), now + 1);
                }
                _ => {}
            }
        }
        match step {
            Step::Maintain(_) => _ = db.maintain(at(now)).unwrap(),
            Step::Clean => db.clean_tombstones().unwrap(),
            Step::Crash => {
                selection = None;
                db.sync().unwrap();
                store.crash();
                db = open_with(&store, None, now);
            }
            Step::Select => {
                if let Some((selection, before)) = selection.take() {
                    let found = samples(selection.map(Result::unwrap));
                    let after = all(&db);
                    let mut lasting = before
                        .keys()
                        .filter(|key| after.get(key) == before.get(key));
                    assert_eq!(lasting.find(|key| !found.contains_key(key)), None);
                } else {
                    selection = Some((db.select(&[], TimeRange::ALL).unwrap(), all(&db)));
                }
            }
            _ => {}
        }
        assert_eq!(all(&db), all(&reference), "after step {number}");
    }
    drop(selection);
    db.compact(at(now + 2 * DAY)).unwrap();
    assert_eq!(db.stats().n_unsealed_days, 0);
    assert_eq!(db.stats().totals.damaged, 0);
    assert_eq!(db.verify().unwrap().problems, [""; 0]);
    let shards: Vec<_> = all(&reference)
        .into_keys()
        .map(|(group, ..)| group.shard())
        .collect();
    for range in [TimeRange::ALL, range(START - 30 * HOUR, START + 50 * HOUR)] {
        let [found, expected] = [&db, &reference].map(|db| {
            let selected = samples(select(db, &[Matcher::equal("pod", "1")], range));
            (selected, db.digests(shards.clone(), range).unwrap())
        });
        assert_eq!(found, expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn sealing_changes_no_sample(steps in steps()) {
        run(steps);
    }
}
