//! The estimate of the disk space of series, against the files of databases with and without them.
use std::{ops::Range, sync::Arc, thread};

use kv::{Db, Tuning};
use model::{
    GroupKey, GroupSlice, Labels, MatchOp, Matcher, NodeId, Outcome, RowHeader, SeriesSlice, Stamp,
    Timestamp, TimestampRules,
};
use store::{MemoryStore, Store};
use tsdb::{Options, RowValues, Tsdb};

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn header(slot: i64) -> RowHeader {
    let stamp = Stamp {
        outcome: Outcome::Success,
        epoch: 1,
        rank: 0,
        node: NodeId(1),
        timestamps: TimestampRules::NONE,
    };
    let (slot, at) = (at(slot), at(slot));
    RowHeader { slot, at, stamp }
}

/// SplitMix64.
struct Random(u64);

impl Random {
    fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    fn below(&mut self, n: u64) -> f64 {
        (self.bits() % n) as f64
    }
}

/// Generates the series of one target.
struct Target {
    labels: [(&'static str, String); 2],
    random: Random,
    slice: GroupSlice,
}

impl Target {
    fn new(job: &str, number: u64, slots: Range<i64>, interval: i64) -> Self {
        let mut random = Random(number);
        let instance = format!("10.0.{}.{}:9100", number / 256, number % 256);
        let labels = [("job", job.to_owned()), ("instance", instance)];
        let group = match job {
            "pushed" => GroupKey::for_pushed(&Labels::from_pairs(labels.clone())),
            _ => GroupKey::for_target(random.bits()),
        };
        let rows = slots.step_by(interval as usize).map(header).collect();
        let series = Vec::new();
        let slice = GroupSlice {
            group,
            rows,
            series,
        };
        Self {
            labels,
            random,
            slice,
        }
    }

    /// Adds a series. `next` gets the row and the value in the row before.
    fn add(
        &mut self,
        name: &str,
        labels: &[(&'static str, String)],
        mut next: impl FnMut(&mut Random, usize, f64) -> f64,
    ) -> &mut SeriesSlice {
        let pairs = self.labels.iter().chain(labels).cloned();
        let (rows, mut value) = (0..self.slice.rows.len(), 0.0);
        let values = rows.clone().map(|row| {
            value = next(&mut self.random, row, value);
            value
        });
        self.slice.series.push(SeriesSlice {
            labels: Labels::from_pairs(pairs.chain([("__name__", name.to_owned())])),
            rows: rows.map(|row| row as u32).collect(),
            values: Vec::from_iter(values).into(),
            ..SeriesSlice::default()
        });
        self.slice.series.last_mut().unwrap()
    }

    /// Adds what a service exposes for each of `n` handlers.
    fn with_handlers(mut self, n: usize) -> GroupSlice {
        self.add("up", &[], |_, _, _| 1.0);
        for handler in 0..n {
            let handler = ("handler", format!("/api/v1/resource{handler}"));
            let (labels, limit) = ([handler.clone()], self.random.below(8) * 1024.0);
            self.add("load_ratio", &labels, |r, _, _| r.below(1 << 40) / 3e12);
            self.add("heap_bytes", &labels, |r, _, _| 4096.0 * r.below(50_000));
            self.add("sent_bytes_total", &labels, |r, _, v| v + r.below(90_000));
            self.add("errors_total", &labels, |r, _, v| {
                v + r.below(20).div_euclid(19.0)
            });
            self.add("queue_limit", &labels, |_, _, _| limit);
            let mut counts = vec![0.0; self.slice.rows.len()];
            for (le, most) in [("0.1", 200), ("0.5", 60), ("1", 8), ("5", 2), ("+Inf", 1)] {
                let (labels, mut own) = ([handler.clone(), ("le", le.to_owned())], 0.0);
                self.add("latency_bucket", &labels, |r, row, _| {
                    own += r.below(most);
                    counts[row] += own;
                    counts[row]
                });
            }
        }
        self.slice
    }

    /// Adds the constants that kube-state-metrics exposes for each of `n` pods.
    fn with_pods(mut self, n: usize) -> GroupSlice {
        for _ in 0..n {
            let mut id = || format!("{:016x}", self.random.bits());
            let (pod, uid) = (
                ("pod", format!("web-{}", &id()[..10])),
                ("uid", id() + &id()),
            );
            let container = ("container_id", format!("containerd://{}{}", id(), id()));
            self.add(
                "kube_pod_info",
                &[pod.clone(), uid.clone(), container],
                |_, _, _| 1.0,
            );
            for phase in ["Failed", "Pending", "Running"] {
                let labels = [pod.clone(), uid.clone(), ("phase", phase.to_owned())];
                self.add("kube_pod_phase", &labels, |_, _, _| {
                    f64::from(phase == "Running")
                });
            }
        }
        self.slice
    }

    /// Adds what cAdvisor exposes for each of `n` containers. The series of a container share their explicit timestamps.
    fn with_containers(mut self, n: usize) -> GroupSlice {
        for container in 0..n {
            let labels = [("id", format!("/kubepods/{container}"))];
            let mut time =
                |row: &RowHeader| at(row.at.as_millis() + self.random.below(15_000) as i64);
            let times = Vec::from_iter(self.slice.rows.iter().map(&mut time));
            self.add("container_cpu", &labels, |r, _, v| v + r.below(500))
                .times = times.clone();
            self.add("container_rss", &labels, |r, _, _| r.below(1 << 20))
                .times = times;
        }
        self.slice
    }
}

/// Returns a day of 136 groups with 11 to 600 series.
fn cluster() -> Vec<GroupSlice> {
    let target = |job, number| Target::new(job, number, 0..DAY, 10 * MINUTE);
    let mut all = Vec::from_iter((0..130).map(|i| target("small", i).with_handlers(1)));
    all.extend((130..132).map(|i| target("large", i).with_handlers(15)));
    all.extend((132..134).map(|i| target("pushed", i).with_handlers(10)));
    all.push(target("state", 134).with_pods(150));
    all.push(target("cadvisor", 135).with_containers(60));
    all
}

/// Returns a database in `store` that has sealed `slices`.
fn sealed(store: Arc<dyn Store>, slices: Vec<GroupSlice>, now: i64) -> Tsdb {
    let options = Options {
        retention: None,
        ..Options::default()
    };
    let db = Tsdb::open(store, options, at(now)).unwrap();
    db.receive(slices, &[], 0).unwrap();
    for tick in 0..4 {
        while db.maintain(at(now + tick * 10_000)).unwrap().has_more {}
    }
    db
}

/// Seals `slices` in files, and returns the size of the volume with its index and the result of `inspect`.
fn on_disk<T>(slices: Vec<GroupSlice>, inspect: impl FnOnce(&Tsdb) -> T) -> (u64, T) {
    let folder = tempfile::tempdir().unwrap();
    let store = Arc::new(Db::open(folder.path(), Tuning::default()).unwrap());
    let db = sealed(store.clone(), slices, DAY + 3 * HOUR);
    let mut families = store.families().unwrap();
    families.retain(|name| name.starts_with("sealed-") || name.starts_with("postings-"));
    assert_eq!(families.len(), 2);
    let sizes = families.iter().map(|name| store.size_bytes(name).unwrap());
    (sizes.sum(), inspect(&db))
}

fn selector(name: &str, pattern: &str) -> Vec<Matcher> {
    vec![Matcher::new(MatchOp::Regex, name, pattern).unwrap()]
}

fn estimate(db: &Tsdb, selectors: &[Vec<Matcher>]) -> Option<u64> {
    let share = db.estimate_bytes(|_| true, selectors).unwrap();
    share.map(|share| share.bytes_per_day)
}

#[test]
fn the_estimate_is_within_a_quarter_of_a_real_drop() {
    let cases = [
        ("__name__", "load_ratio|heap_bytes"),
        ("__name__", ".*_total"),
        ("__name__", "queue_limit|kube_.*"),
        ("__name__", "latency_bucket"),
        ("le", "0.1|1"),
        ("__name__", "container_cpu"),
        ("__name__", "kube_.*|heap_bytes|errors_total"),
        ("job", "pushed"),
    ];
    let all = cluster();
    let selectors = cases.map(|(name, pattern)| selector(name, pattern));
    let size_without = |matchers: &[Matcher]| {
        let mut slices = all.clone();
        for slice in &mut slices {
            slice
                .series
                .retain(|s| !Matcher::all_match(matchers, &s.labels));
        }
        slices.retain(|slice| !slice.group.is_pushed() || !slice.series.is_empty());
        on_disk(slices, |_| ()).0
    };
    let estimate_all = |db: &Tsdb| selectors.clone().map(|s| estimate(db, &[s]).unwrap());
    let ((size, estimates), sizes) = thread::scope(|scope| {
        let others = selectors
            .each_ref()
            .map(|s| scope.spawn(|| size_without(s)));
        let whole = on_disk(all.clone(), estimate_all);
        (whole, others.map(|thread| thread.join().unwrap()))
    });
    for ((case, estimate), without) in cases.iter().zip(estimates).zip(sizes) {
        let real = size - without;
        assert!(
            estimate.abs_diff(real) <= real / 4,
            "{case:?}: {estimate} for {real}"
        );
    }
}

/// Returns a database with one target that was scraped at `slots`, and the group of that target.
fn one_target(slots: Range<i64>) -> (Tsdb, GroupKey) {
    let now = slots.end + 3 * HOUR;
    let slice = Target::new("small", 0, slots, 5 * MINUTE).with_handlers(2);
    let group = slice.group;
    (
        sealed(Arc::new(MemoryStore::new()), vec![slice], now),
        group,
    )
}

#[test]
fn a_series_counts_once_and_only_in_a_wanted_shard() {
    let (db, group) = one_target(0..DAY);
    let selectors = [
        selector("__name__", ".*_bytes.*"),
        selector("__name__", "heap_bytes"),
    ];
    let once = estimate(&db, &selectors[..1]);
    assert!(once > estimate(&db, &selectors[1..]));
    assert_eq!(estimate(&db, &selectors), once);
    let elsewhere = db.estimate_bytes(|shard| shard != group.shard(), &selectors);
    assert_eq!(elsewhere.unwrap().unwrap().bytes_per_day, 0);
}

#[test]
fn long_volumes_and_incomplete_days_are_scaled_to_a_day() {
    let noise = |slots| estimate(&one_target(slots).0, &[selector("__name__", "load_ratio")]);
    let of_day = noise(0..DAY).unwrap();
    for slots in [0..4 * DAY, 16 * HOUR..DAY] {
        let scaled = noise(slots).unwrap();
        assert!(
            scaled.abs_diff(of_day) <= of_day / 10,
            "{scaled} for {of_day}"
        );
    }
    assert_eq!(noise(23 * HOUR..DAY), None);
}

#[test]
fn series_without_a_sealed_day_have_no_estimate() {
    let now = DAY + 3 * HOUR;
    let young = Tsdb::open(Arc::new(MemoryStore::new()), Options::default(), at(now)).unwrap();
    for db in [young, one_target(0..DAY).0] {
        let (group, selectors) = (GroupKey::for_target(1), [selector("__name__", "new")]);
        assert_eq!(estimate(&db, &selectors), Some(0));
        let defined = db.define(group, &[Labels::from_pairs([("__name__", "new")])]);
        let mut values = RowValues::new(defined.dictionary);
        values.set(defined.ordinals[0], 1.0, None);
        db.append(group, header(now), &values).unwrap();
        assert_eq!(estimate(&db, &selectors), None);
    }
}
