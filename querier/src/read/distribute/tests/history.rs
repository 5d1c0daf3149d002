//! Random histories of random clusters, stored in real databases.
use std::sync::Arc;

use model::{
    GroupKey, Histogram, Labels, NodeId, Outcome, RowHeader, Sample, Stamp, Timestamp,
    histogram::Buckets,
};
use store::MemoryStore;
use tsdb::{Options, PushedSamples, RowValues, Tsdb};

use super::Dice;

/// The number of slots, which are [`INTERVAL`] seconds apart.
pub(super) const N_SLOTS: i64 = 12;
pub(super) const INTERVAL: i64 = 10;

pub(super) fn at(seconds: i64) -> Timestamp {
    Timestamp::from_millis((1_700_000_000 + seconds) * 1000)
}

/// Ingesters and the groups that they store.
pub(super) struct History {
    pub(super) databases: Vec<Tsdb>,
    groups: Vec<Group>,
    /// Whether there are infinite and huge values, and histograms of several schemas.
    is_exotic: bool,
}

struct Group {
    /// `None` if the series are pushed.
    key: Option<GroupKey>,
    series: Vec<Labels>,
    /// The indexes of the ingesters that store new rows.
    owners: Vec<usize>,
    /// How often the replicas differ, in percent.
    trouble: usize,
    /// How much older than their rows the samples are, if they have explicit timestamps.
    lag: Option<i64>,
}

impl History {
    /// Returns ingesters without samples.
    pub(super) fn new(dice: &mut Dice) -> Self {
        let open = |dice: &mut Dice| {
            let options = Options {
                rows_per_segment: dice.pick(&[3, 32]),
                ..Options::default()
            };
            Tsdb::open(Arc::new(MemoryStore::default()), options, at(0)).unwrap()
        };
        let n = 2 + dice.below(3);
        let databases = (0..n).map(|_| open(dice)).collect();
        let n_groups = 2 + dice.below(7);
        let group = |i: usize| {
            let instance = if dice.percent(25) { 0 } else { i };
            // Groups of one instance may still have no label set in common.
            let prefix = dice.pick(&["", "", "1"]);
            let (job, instance) = ((instance % 2).to_string(), instance.to_string());
            let labels = |(name, x): (&str, &str)| {
                Labels::from_pairs([
                    ("__name__", name),
                    ("job", &job),
                    ("instance", &instance),
                    ("x", &format!("{prefix}{x}")),
                ])
            };
            let series = [
                ("a", "1"),
                ("a", "2"),
                ("b_total", dice.pick(&["1", "3", "3"])),
                ("h", "1"),
            ];
            let first = dice.below(n);
            Group {
                key: dice
                    .percent(75)
                    .then(|| GroupKey::for_target(dice.below(usize::MAX) as u64)),
                series: series.map(labels).into(),
                owners: (0..dice.pick(&[1, 2, 2, 3]).min(n))
                    .map(|rank| (first + rank) % n)
                    .collect(),
                trouble: dice.pick(&[0, 0, 5, 30]),
                lag: dice.percent(15).then_some(25),
            }
        };
        Self {
            databases,
            groups: (0..n_groups).map(group).collect(),
            is_exotic: dice.percent(20),
        }
    }

    /// Stores an early row with all scraped series everywhere, so that each replica takes part in every merge.
    pub(super) fn introduce_series(&self) {
        let stamp = Stamp {
            outcome: Outcome::Success,
            epoch: 0,
            rank: 0,
            node: NodeId(0),
            timestamps: model::TimestampRules::NONE,
        };
        let header = RowHeader {
            slot: at(-40),
            at: at(-40),
            stamp,
        };
        for (key, series) in self
            .groups
            .iter()
            .filter_map(|group| Some((group.key?, &group.series)))
        {
            for db in &self.databases {
                let defined = db.define(key, series);
                let mut values = RowValues::new(defined.dictionary);
                for ordinal in defined.ordinals {
                    values.set(ordinal, 1.0, None);
                }
                db.append(key, header, &values).unwrap();
            }
        }
    }

    /// Stores a slot of all groups. Replicas miss rows, scrape on their own and fail, and groups move.
    pub(super) fn advance(&mut self, slot: i64, dice: &mut Dice) {
        for i in 0..self.groups.len() {
            if dice.percent(self.groups[i].trouble / 3) {
                self.groups[i].owners[0] = dice.below(self.databases.len());
            }
            let (group, shipped) = (&self.groups[i], dice.fork());
            for (rank, owner) in group.owners.iter().enumerate() {
                if dice.percent(group.trouble) {
                    continue;
                }
                // See "Differences between the strategies" in docs/internals/queries.md for explicit timestamps.
                let is_own = group.lag.is_none() && dice.percent(2 * group.trouble);
                let (mut dice, node) = if is_own {
                    (dice.fork(), rank + 1)
                } else {
                    (shipped, 0)
                };
                let stamp = Stamp {
                    outcome: Outcome::Success,
                    epoch: dice.below(2) as u64,
                    rank: 0,
                    node: NodeId(node as u32),
                    timestamps: model::TimestampRules::NONE,
                };
                self.store(
                    &self.databases[*owner],
                    group,
                    slot * INTERVAL,
                    stamp,
                    &mut dice,
                );
            }
        }
        for db in self.databases.iter().filter(|_| dice.percent(30)) {
            db.maintain(at(slot * INTERVAL)).unwrap();
        }
    }

    fn store(&self, db: &Tsdb, group: &Group, time: i64, mut stamp: Stamp, dice: &mut Dice) {
        let Some(key) = group.key else {
            let at = at(time - if dice.percent(group.trouble) { 45 } else { 0 });
            for labels in &group.series[..3] {
                let samples = [Sample {
                    at,
                    value: self.value(dice),
                }];
                db.append_unordered(&[PushedSamples::floats(labels, &samples)], &|_| stamp)
                    .unwrap();
            }
            return;
        };
        let defined = db.define(key, &group.series);
        let mut values = RowValues::new(defined.dictionary);
        if dice.percent(group.trouble) {
            stamp.outcome = Outcome::Failed;
        }
        let explicit = group.lag.map(|lag| at(time - lag));
        for (labels, ordinal) in group.series.iter().zip(defined.ordinals) {
            if stamp.outcome == Outcome::Failed || dice.percent(10 + group.trouble) {
                continue;
            }
            if labels.metric_name() == "h" {
                values.set_histogram(ordinal, Arc::new(self.histogram(dice)), explicit);
            } else {
                values.set(ordinal, self.value(dice), explicit);
            }
        }
        let header = RowHeader {
            slot: at(time),
            at: at(time + dice.pick(&[0, 0, 3])),
            stamp,
        };
        db.append(key, header, &values).unwrap();
    }

    fn value(&self, dice: &mut Dice) -> f64 {
        if self.is_exotic && dice.percent(15) {
            dice.pick(&[
                f64::NAN,
                f64::INFINITY,
                f64::NEG_INFINITY,
                f64::MAX,
                f64::MIN,
            ])
        } else {
            dice.pick(&[0.0, -0.0, 0.1, 0.7, 1.0, 3.0, -3.0, 1e6, -1e6])
        }
    }

    fn histogram(&self, dice: &mut Dice) -> Histogram {
        let counts = vec![dice.below(9) as f64, 1.0];
        Histogram {
            schema: i32::from(self.is_exotic && dice.percent(20)),
            count: counts.iter().sum(),
            sum: dice.pick(&[0.1, 1e6, -1e6]),
            positive: Buckets::from_first(dice.pick(&[0, 1, 5]), counts),
            ..Histogram::default()
        }
    }
}
