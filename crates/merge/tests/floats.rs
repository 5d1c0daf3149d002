//! A batch of small groups has the series that merging each group gives, wherever their rows lie.
//!
//! `PLEIADES_DIFFERENTIAL_CASES` sets the number of cases, as for the tests of `tsdb`.
mod history;

use std::{cell::Cell, collections::BTreeMap, sync::Arc};

use model::{
    Deletion, GroupContent, GroupKey, GroupSlice, Histogram, Labels, Matcher, Millis, Outcome,
    RowHeader, Sample, Series, Stamp, Statistic, SummaryOptions, TimeRange, Timestamp, Windows,
    is_stale_nan,
};
use proptest::{prelude::*, test_runner::TestRng};
use store::{KeyRange, MemoryStore, Store as _};
use tsdb::{Needs, Options, PinnedSelection, PushedSamples, RowValues, Tsdb};

use self::history::{CASES_PER_DATABASE, INTERVAL, MINUTE, N_SLOTS, STAMP, START};

/// Some pods have enough slots before midnight to be sealed in pages.
const LIFETIME: i64 = 90;
const N_PODS: u64 = 200;

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn open(store: &MemoryStore, now: i64) -> Tsdb {
    let options = Options {
        rows_per_segment: 4,
        ..Options::default()
    };
    Tsdb::open(Arc::new(store.clone()), options, at(now)).unwrap()
}

fn labels(pod: u64) -> [Labels; 3] {
    [("a", "1"), ("a", "2"), ("b", "1")].map(|(name, code)| {
        Labels::from_pairs([
            ("__name__", name),
            ("code", code),
            ("instance", &pod.to_string()),
        ])
    })
}

/// A database, and the best row of each group and slot.
struct World {
    rng: TestRng,
    store: MemoryStore,
    db: Tsdb,
    rows: BTreeMap<(GroupKey, Timestamp), RowHeader>,
    /// The rows that a repair will bring.
    missed: Vec<GroupSlice>,
    n_floats: usize,
    n_merged: usize,
}

impl World {
    fn below(&mut self, n: i64) -> i64 {
        (self.rng.next_u64() % n as u64) as i64
    }

    /// Scrapes or pushes a pod. Every third one often has gaps, ends, odd samples and repairs, and every second one is a little late.
    fn advance(&mut self, pod: u64, number: i64) {
        let born = (pod * 7 % 180) as i64 - 80;
        if !(born..=born + LIFETIME).contains(&number) {
            return;
        }
        let slot = START + number * INTERVAL + pod as i64 * 1000;
        let rarity = if pod.is_multiple_of(3) { 40 } else { 1250 };
        if pod.is_multiple_of(5) {
            for labels in labels(pod) {
                let lag = if self.below(rarity) == 0 {
                    self.below(4)
                } else {
                    0
                };
                let samples = [Sample {
                    at: at(slot - lag * INTERVAL),
                    value: self.below(9) as f64,
                }];
                let pushed = [PushedSamples::floats(&labels, &samples)];
                self.db.append_unordered(&pushed, &|_| STAMP).unwrap();
            }
            return;
        }

        let is_end = number == born + LIFETIME || self.below(rarity) == 0;
        let delay = match (is_end, self.below(rarity)) {
            (true, _) => -[0, MINUTE, 11 * MINUTE][self.below(3) as usize],
            (false, 0) => 11 * MINUTE,
            (false, n) => n % 3 * (pod % 2) as i64,
        };
        let outcome = if is_end {
            Outcome::End
        } else {
            Outcome::Success
        };
        let mut header = RowHeader {
            slot: at(slot),
            at: at(slot + delay),
            stamp: Stamp { outcome, ..STAMP },
        };
        let (key, luck) = (GroupKey::for_target(pod << 50 | pod), self.below(rarity));
        if luck != 0 {
            self.scrape(&self.db.clone(), pod, key, header, rarity);
            self.rows.insert((key, header.slot), header);
        }
        if luck <= 1 && !is_end {
            header.stamp.epoch += 1;
            let replica = open(&MemoryStore::new(), slot);
            self.scrape(&replica, pod, key, header, rarity);
            let all = replica.select(&[], TimeRange::ALL).unwrap();
            self.missed.extend(all.map(Result::unwrap));
        }
    }

    fn scrape(&mut self, db: &Tsdb, pod: u64, key: GroupKey, header: RowHeader, rarity: i64) {
        let defined = db.define(key, &labels(pod));
        let mut values = RowValues::new(defined.dictionary);
        for ordinal in defined.ordinals {
            let (value, odd) = (self.below(9) as f64, self.below(8 * rarity));
            let explicit = header.slot + Millis::new((self.below(30) - 25) * MINUTE);
            match odd {
                _ if header.stamp.outcome == Outcome::End => false,
                0 => values.set(ordinal, value, Some(explicit)),
                1 => values.set_histogram(ordinal, Arc::new(Histogram::default()), None),
                2..10 => false,
                _ => values.set(ordinal, value, None),
            };
        }
        db.append(key, header, &values).unwrap();
    }

    /// Runs maintenance, and sometimes a repair, a deletion, a cleaning or a restart.
    fn pass(&mut self, now: i64) {
        while self.db.maintain(at(now)).unwrap().has_more {}
        match self.below(28) {
            0..3 => {
                for slice in std::mem::take(&mut self.missed) {
                    self.rows
                        .insert((slice.group, slice.rows[0].slot), slice.rows[0]);
                    self.db
                        .receive(vec![slice], &[], self.db.last_deletion())
                        .unwrap();
                }
            }
            3 => {
                let pod = self.below(N_PODS as i64).to_string();
                let deletion = Deletion {
                    number: self.db.last_deletion() + 1,
                    selectors: vec![vec![Matcher::equal("instance", &pod)]],
                    range: TimeRange::between(at(now - 5 * INTERVAL), at(now - INTERVAL)),
                    committed: at(now),
                };
                self.db.apply_deletions(&Arc::new(vec![deletion])).unwrap();
            }
            4 => self.db.clean_tombstones().unwrap(),
            5 => self.db = open(&self.store, now),
            _ => {}
        }
    }

    /// Compares a random range, or an instant selector at its end or shortly before.
    fn check(&mut self, now: i64) {
        let age = [0, self.below(now - START)][self.below(2) as usize];
        let width = [15, 40, 300][self.below(3) as usize] * MINUTE;
        let end =
            (now - age) / INTERVAL * INTERVAL + self.below(N_PODS as i64) * 1000 + self.below(3);
        let range = TimeRange::between(at(end - width), at(end));
        let ahead = [0, self.below(3 * INTERVAL)][self.below(2) as usize];
        let windows = (self.below(2) == 0).then_some(Windows {
            first_end: at(end - ahead),
            step: Millis::ZERO,
            n_steps: 1,
            width: Millis::new(width - ahead + 1),
            statistic: Statistic::Last,
        });
        let matchers = [Matcher::equal(
            "__name__",
            ["a", "b"][self.below(2) as usize],
        )];
        let pinned = self.db.select(&matchers, range).unwrap().pin().unwrap();

        let mut floats = pinned.floats(Needs {
            windows,
            ..Needs::default()
        });
        for key in pinned.groups() {
            self.check_summary(&pinned, key, range);
            let Some(found) = floats.read(key) else {
                self.n_merged += 1;
                continue;
            };
            self.n_floats += usize::from(!found.is_empty());
            let expected = merge::merge(pinned.read(key).unwrap().map(|s| s.into_owned()), range);
            // A querier asks other replicas for a group that has no series.
            assert_eq!(found.is_empty(), expected.is_empty(), "{key} in {range:?}");
            let instant = windows.map(|windows| windows.first_end);
            assert_eq!(
                samples(found, instant),
                samples(&expected, instant),
                "{key} in {range:?}"
            );
        }
    }

    /// Compares the rows that a summary lists in `range` with those that were stored.
    fn check_summary(&self, pinned: &PinnedSelection, key: GroupKey, range: TimeRange) {
        let summary = pinned.summarize(key, SummaryOptions::default()).unwrap();
        let Some(GroupContent::Rows(runs)) = summary.map(|summary| summary.content) else {
            return;
        };
        let listed = runs.iter().filter(|run| run.is_in_range).flat_map(|run| {
            let slot = |i| run.first + Millis::new(i64::from(i) * run.interval.as_millis());
            (0..run.n_rows).map(move |i| (slot(i), run.stamp))
        });
        let stored = self
            .rows
            .range((key, Timestamp::MIN)..=(key, Timestamp::MAX));
        let stored = stored.filter(|(_, row)| range.contains(row.at));
        let stored = stored.map(|(_, row)| (row.slot, row.stamp));
        assert_eq!(
            Vec::from_iter(listed),
            Vec::from_iter(stored),
            "{key} in {range:?}"
        );
    }
}

/// Returns the times and values by series: all, or those that a selector returns at an `instant`.
fn samples(all: &[Series], instant: Option<Timestamp>) -> BTreeMap<&Labels, Vec<(Timestamp, u64)>> {
    let (mut by_labels, is_instant) = (BTreeMap::new(), instant.is_some());
    for series in all {
        let mut samples = &series.samples[..];
        if let Some(instant) = instant {
            let end = samples.partition_point(|sample| sample.at <= instant);
            samples = &samples[end.saturating_sub(1)..end];
        }
        let last_float = samples.last().map(|sample| sample.at);
        let is_hidden = |at| instant.is_some_and(|instant| at > instant || Some(at) < last_float);
        assert!(series.histograms.iter().all(|one| is_hidden(one.at)));
        let shown = samples
            .iter()
            .filter(|s| !(is_instant && is_stale_nan(s.value)));
        for sample in shown {
            let own: &mut Vec<_> = by_labels.entry(&series.labels).or_default();
            own.push((sample.at, sample.value.to_bits()));
        }
    }
    by_labels
}

/// Lets a database live through the history, and checks a query after each slot.
fn live(rng: TestRng) -> World {
    let store = MemoryStore::new();
    let mut world = World {
        rng,
        db: open(&store, START),
        store,
        rows: BTreeMap::new(),
        missed: Vec::new(),
        n_floats: 0,
        n_merged: 0,
    };
    for number in 0..N_SLOTS {
        (0..N_PODS).for_each(|pod| world.advance(pod, number));
        let now = START + number * INTERVAL + 4 * MINUTE;
        world.pass(now);
        world.check(now);
    }
    world
}

fn has_pages(store: &MemoryStore) -> bool {
    let mut families = store.families().unwrap().into_iter();
    let volume = families.find(|name| name.starts_with("sealed")).unwrap();
    let mut entries = store.scan(&volume, KeyRange::prefix(&[1])).unwrap();
    // The byte after the tag and the group is 6 for pages.
    entries.any(|entry| entry.unwrap().0[9] == 6)
}

#[test]
fn differential_batches_of_small_groups() {
    let n_cases = std::env::var("PLEIADES_DIFFERENTIAL_CASES").map_or(0, |n| n.parse().unwrap());
    let config = ProptestConfig::with_cases((n_cases / CASES_PER_DATABASE).max(2));
    let (n_floats, n_merged) = (Cell::new(0), Cell::new(0));
    proptest!(config, |(rng in Just(()).prop_perturb(|(), rng| rng))| {
        let world = live(rng);
        prop_assert!(has_pages(&world.store) && world.n_floats > 0 && world.n_merged > 0);
        n_floats.set(n_floats.get() + world.n_floats);
        n_merged.set(n_merged.get() + world.n_merged);
    });

    // The share in one database depends on its few deletions and on the ranges that it draws.
    let (n_floats, n_merged) = (n_floats.get(), n_merged.get());
    assert!(n_floats > 3 * n_merged, "{n_floats} against {n_merged}");
}
