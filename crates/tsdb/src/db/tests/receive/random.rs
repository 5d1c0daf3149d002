//! Compares random sequences of scrapes, pushes and transfers with a model.
use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug)]
enum Step {
    /// Appends a row some minutes after the last one of the group, or before it.
    Scrape {
        db: usize,
        group: usize,
        ahead: i64,
        outcome: usize,
        epoch: u64,
        series: Vec<(u8, u32)>,
    },
    /// Pushes samples, each with a name, a pod, minutes from now and a number that determines its value.
    Push {
        db: usize,
        samples: Vec<(u8, u32, i64, u32)>,
    },
    /// Deletes the series of a name everywhere.
    Delete {
        name: u8,
        before: i64,
    },
    Clean {
        db: usize,
    },
    /// Advances the clock and runs maintenance.
    Maintain {
        minutes: i64,
    },
    Restart {
        db: usize,
    },
    Crash {
        db: usize,
    },
    /// Transfers what another database has from some minutes ago on, with the pushes that arrived 6 s before and after.
    Transfer {
        from: usize,
        to: usize,
        before: i64,
        span: i64,
    },
}

const N_DBS: usize = 3;

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let db = 0..N_DBS;
    let series = prop::collection::vec((0u8..4, 0u32..20), 0..5);
    let scrape = (
        db.clone(),
        0..GROUPS.len(),
        -1i64..12,
        0..9_usize,
        0u64..3,
        series,
    );
    let scrape = scrape.prop_map(|(db, group, ahead, outcome, epoch, series)| Step::Scrape {
        db,
        group,
        ahead,
        outcome,
        epoch,
        series,
    });
    let samples = prop::collection::vec((0u8..3, 0u32..12, -400i64..59, 0u32..8), 1..10);
    let push = (db.clone(), samples).prop_map(|(db, samples)| Step::Push { db, samples });
    let transfer = (db.clone(), 1..N_DBS, 0i64..600, 0i64..600);
    let transfer = transfer.prop_map(|(from, other, before, span)| Step::Transfer {
        from,
        to: (from + other) % N_DBS,
        before,
        span,
    });
    let step = prop_oneof![
        40 => scrape,
        10 => push,
        10 => (0i64..90).prop_map(|minutes| Step::Maintain { minutes }),
        6 => transfer,
        1 => (0u8..4, 0i64..400).prop_map(|(name, before)| Step::Delete { name, before }),
        1 => db.clone().prop_map(|db| Step::Clean { db }),
        1 => db.clone().prop_map(|db| Step::Restart { db }),
        1 => db.prop_map(|db| Step::Crash { db }),
    ];
    prop::collection::vec(step, 1..80)
}

struct Replica {
    store: MemoryStore,
    db: Tsdb,
    /// The slots that were scraped last.
    last_slots: BTreeMap<GroupKey, i64>,
    /// When the pushed samples arrived, here or where they were received from.
    arrivals: BTreeMap<(Labels, i64), BTreeSet<i64>>,
}

struct Harness {
    replicas: Vec<Replica>,
    now: i64,
    /// The time of the last deletion, which also covers rows that are stored later for slots up to it.
    deleted_to: i64,
}

impl Harness {
    fn new() -> Self {
        let now = 1000 * MINUTE;
        let replica = |_| {
            let store = MemoryStore::new();
            Replica {
                db: Self::open(&store, now),
                store,
                last_slots: BTreeMap::new(),
                arrivals: BTreeMap::new(),
            }
        };
        Self {
            replicas: (0..N_DBS).map(replica).collect(),
            now,
            deleted_to: i64::MIN,
        }
    }

    fn open(store: &MemoryStore, now: i64) -> Tsdb {
        let options = Options {
            rows_per_segment: 4,
            retention: None,
            ..Options::default()
        };
        Tsdb::open(Arc::new(store.clone()), options, at(now)).unwrap()
    }

    fn run(&mut self, step: Step) {
        match step {
            Step::Scrape {
                db,
                group,
                ahead,
                outcome,
                epoch,
                series,
            } => self.scrape(db, GROUPS[group], ahead, (outcome, epoch), &series),
            Step::Push { db, samples } => self.push(db, &samples),
            Step::Delete { name, before } => {
                let name = format!("s{name}");
                let range = from_to(self.now - before * MINUTE, self.now);
                self.deleted_to = self.now;
                for Replica { db, .. } in &self.replicas {
                    delete(db, &[Matcher::equal("__name__", &name)], range, self.now);
                    for (row, samples) in contents(db).rows.into_values() {
                        for (labels, (_, time)) in samples {
                            let is_in = range.contains(time.unwrap_or(row.at));
                            assert!(!is_in || labels.metric_name() != name, "{labels}");
                        }
                    }
                }
            }
            Step::Clean { db } => {
                self.unchanged(db, |replica, _| replica.db.clean_tombstones().unwrap());
            }
            Step::Maintain { minutes } => {
                self.now += minutes * MINUTE;
                for db in 0..N_DBS {
                    self.unchanged(db, |replica, now| {
                        replica.db.maintain(at(now)).unwrap();
                    });
                }
            }
            Step::Restart { db } => {
                self.unchanged(db, |replica, now| {
                    replica.db = Self::open(&replica.store, now)
                });
            }
            Step::Crash { db } => {
                let replica = &mut self.replicas[db];
                replica.store.crash();
                replica.db = Self::open(&replica.store, self.now);
            }
            Step::Transfer {
                from,
                to,
                before,
                span,
            } => {
                let start = self.now - before * MINUTE;
                let end = start + (span + 1) * MINUTE;
                self.receive(from, to, from_to(start, end));
            }
        }
    }

    fn unchanged(&mut self, db: usize, run: impl FnOnce(&mut Replica, i64)) {
        let replica = &mut self.replicas[db];
        let before = contents(&replica.db);
        run(replica, self.now);
        assert_eq!(contents(&replica.db), before);
    }

    fn scrape(
        &mut self,
        db: usize,
        group: GroupKey,
        ahead: i64,
        (outcome, epoch): (usize, u64),
        series: &[(u8, u32)],
    ) {
        // All replicas scrape the same slots.
        let last_slots = &mut self.replicas[db].last_slots;
        let last = last_slots.get(&group).copied().unwrap_or(self.now);
        let slot = last + ahead * MINUTE;
        if slot > self.now || slot <= self.deleted_to {
            return;
        }
        last_slots.insert(group, slot);
        let outcome = [Outcome::End, Outcome::Failed].get(outcome);
        let mut row = stamped(slot, *outcome.unwrap_or(&Outcome::Success), db as u32);
        row.stamp.epoch = epoch;
        row.at = at(slot + db as i64);
        let labels = series
            .iter()
            .map(|(name, pod)| super::series(&format!("s{name}"), &pod.to_string()));
        let labels: Vec<Labels> = labels.collect();
        let db = &self.replicas[db].db;
        let defined = db.define(group, &labels);
        let mut values = RowValues::new(defined.dictionary);
        for (ordinal, (name, pod)) in defined.ordinals.iter().zip(series) {
            let number = slot / MINUTE + i64::from(*pod);
            let time = (*name == 1).then(|| at(slot - number % 3 * MINUTE));
            if *name == 2 {
                let histogram = Histogram {
                    count: number as f64,
                    sum: slot as f64,
                    ..Histogram::default()
                };
                values.set_histogram(*ordinal, Arc::new(histogram), time);
                values.set_start(*ordinal, at(number));
            } else {
                values.set(*ordinal, number as f64 / 7.0, time);
            }
        }
        match db.append(group, row, &values) {
            Ok(_) | Err(TsdbError::OutOfOrder { .. }) => {}
            Err(error) => panic!("{error}"),
        }
    }

    fn push(&mut self, db: usize, samples: &[(u8, u32, i64, u32)]) {
        type PushedSample = (
            Labels,
            i64,
            (Vec<Sample>, Vec<HistogramSample>, Vec<StartTimestamp>),
        );
        let samples: Vec<PushedSample> = (samples.iter())
            .map(|(name, pod, minutes, n)| {
                let time = self.now + minutes * MINUTE;
                let sample = pushed_sample(*n, time / MINUTE, at(time));
                (pushed_name(*name, *pod), time, sample)
            })
            .collect();
        let pushed = samples
            .iter()
            .map(|(labels, _, (samples, histograms, starts))| PushedSamples {
                series: labels.into(),
                samples,
                histograms,
                starts,
            });
        let pushed: Vec<PushedSamples<'_>> = pushed.collect();
        let replica = &mut self.replicas[db];
        let written = replica
            .db
            .append_unordered(&pushed, &|_| head(0).stamp)
            .unwrap();
        // A push counts when it is acknowledged.
        replica.db.sync().unwrap();
        let rejected: BTreeSet<usize> = written.rejected.iter().map(|r| r.series).collect();
        for (i, (labels, time, _)) in samples.iter().enumerate() {
            if !rejected.contains(&i) {
                let arrivals = replica.arrivals.entry((labels.clone(), *time));
                arrivals.or_default().insert(self.now);
            }
        }
    }

    /// Transfers the pushes that arrived in `arrived`, and the scraped rows of a range that is 6 s shorter on both sides.
    fn receive(&mut self, from: usize, to: usize, arrived: TimeRange) {
        let spread = Millis::from_seconds(6);
        let range = TimeRange::new(arrived.start() + spread, arrived.end() - spread).unwrap();
        let source = &self.replicas[from];
        let mut all = contents(&source.db);
        let deletion = source.db.last_deletion();
        let (slices, arrivals) = export(&source.db, range);
        let exported = Contents::of(&slices);
        all.rows.retain(|(_, slot), _| range.contains(at(*slot)));
        assert_eq!(exported.rows, all.rows);
        let mut all_arrivals = source.arrivals.clone();
        for (key, arrivals) in &mut all_arrivals {
            arrivals.retain(|arrival| arrived.contains(at(*arrival)));
            // A sample may have been deleted since.
            let is_exported = exported.pushed.get(key) == all.pushed.get(key);
            assert!(arrivals.is_empty() || is_exported, "{key:?} is missing");
        }
        for (key, value) in &exported.pushed {
            assert_eq!(all.pushed.get(key), Some(value));
        }
        let target = &mut self.replicas[to];
        let mut expected = contents(&target.db);
        expected.merge(&exported);
        target
            .db
            .receive(slices.clone(), &arrivals, deletion)
            .unwrap();
        for (key, arrivals) in all_arrivals {
            target.arrivals.entry(key).or_default().extend(arrivals);
        }
        assert_eq!(contents(&target.db), expected);
        let again = target.db.receive(slices, &arrivals, deletion).unwrap();
        assert_eq!(again, TransferOutcome::default());
        target.store.crash();
        target.db = Self::open(&target.store, self.now);
        assert_eq!(contents(&target.db), expected);
        assert_eq!(target.db.verify().unwrap().problems, [""; 0]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(cases()))]

    #[test]
    fn a_transfer_merges_both_databases_by_the_rules_of_the_stamps(steps in steps()) {
        let mut harness = Harness::new();
        for step in steps {
            harness.run(step);
        }
    }
}
