//! Draws the actions of a run, carries them out, and tells the oracle.
mod checks;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use fastrand::Rng;
use tracing::info;

use super::{
    DAY, HOUR, MINUTE,
    bucket::{MemoryBucket, Service},
    installation::{Disks, Flags, INGESTERS, Installation, PREFIX},
    oracle::{Deletion, Oracle, SampleKey, Standing, UP},
    world::{Surroundings, World},
};
use crate::trace::Trace;

const N_ACTIONS: usize = 16;
/// When a run begins. A day needs few packs of hours at this time.
const START: i64 = 20 * DAY + 3 * HOUR + 10 * MINUTE;
const METRICS: [&str; 4] = ["a", "b", "c", UP];
/// The retention files that remove samples after two days, each with the metric to which it is limited.
const POLICIES: [(&str, Option<&str>); 2] = [
    ("rules: [{match: c, keep: 2d}]", Some("c")),
    ("default: 2d", None),
];

#[derive(Clone, Copy, Debug)]
enum Action {
    Import,
    PushLate,
    Delete,
    Flush,
    PassHour,
    PassDays,
    Snapshot,
    /// Puts all disks back to a snapshot.
    Restore,
    /// Starts a second installation from a snapshot.
    Clone,
    /// Starts a second installation with empty disks.
    Drill,
    /// Replaces an installation by one with empty disks.
    LoseCluster,
    LoseIngesterDisks,
    LoseOneDisk,
    Kill,
    Adopt,
    SwitchOff,
    MistypePrefix,
    CorrectPrefix,
    ChangeDiskRetention,
    ChangeArchiveRetention,
    RemoveObjects,
    Bucket(Service),
    /// Ends all faults, keeps one installation, and waits until its status is good.
    Recover,
}

/// Each action with its weight.
const ACTIONS: [(Action, usize); 27] = [
    (Action::Import, 5),
    (Action::PushLate, 4),
    (Action::Delete, 4),
    (Action::Flush, 2),
    (Action::PassHour, 4),
    (Action::PassDays, 5),
    (Action::Snapshot, 2),
    (Action::Restore, 4),
    (Action::Clone, 2),
    (Action::Drill, 2),
    (Action::LoseCluster, 2),
    (Action::LoseIngesterDisks, 1),
    (Action::LoseOneDisk, 2),
    (Action::Kill, 1),
    (Action::Adopt, 3),
    (Action::SwitchOff, 2),
    (Action::MistypePrefix, 2),
    (Action::CorrectPrefix, 2),
    (Action::ChangeDiskRetention, 2),
    (Action::ChangeArchiveRetention, 2),
    (Action::RemoveObjects, 1),
    (Action::Bucket(Service::Slow), 1),
    (Action::Bucket(Service::Failing), 2),
    (Action::Bucket(Service::Throttled), 1),
    (Action::Bucket(Service::Away), 1),
    (Action::Bucket(Service::Healthy), 1),
    (Action::Recover, 5),
];

pub(super) struct Operator {
    rng: Rng,
    world: World,
    oracle: Oracle,
    snapshots: Vec<Disks>,
    /// The times of all pushed and imported samples.
    times: BTreeSet<i64>,
    /// Since when the bucket may have had each of the [`POLICIES`].
    policies: BTreeMap<usize, i64>,
    has_removed_objects: bool,
    history: Vec<String>,
}

impl Operator {
    pub(super) fn new(seed: u64, trace: Trace) -> Self {
        let mut rng = Rng::with_seed(seed);
        let around = Surroundings {
            bucket: MemoryBucket::new(rng.fork()),
            rng: rng.fork(),
            trace,
            elapsed: Duration::ZERO,
            skipped: Arc::default(),
        };
        Self {
            rng,
            world: World {
                around,
                installations: Vec::new(),
            },
            oracle: Oracle::new(),
            snapshots: Vec::new(),
            times: BTreeSet::new(),
            policies: BTreeMap::new(),
            has_removed_objects: false,
            history: Vec::new(),
        }
    }

    /// # Errors
    /// A process has ended, or the status has not become good after a recovery.
    pub(super) fn run(&mut self) -> Result<(), String> {
        self.world.jump_to(START);
        let retention_days = self.retention_days();
        self.install(
            0,
            Disks::default(),
            Flags {
                retention_days,
                ..Flags::new()
            },
        )?;
        for action in [Action::Import, Action::Snapshot, Action::Import] {
            self.act(action, 0)?;
        }
        self.settle()?;
        let actions = Vec::from_iter(
            ACTIONS
                .iter()
                .flat_map(|(action, weight)| std::iter::repeat_n(*action, *weight)),
        );
        for _ in 0..N_ACTIONS {
            let (action, index) = (
                actions[self.rng.usize(..actions.len())],
                self.rng.usize(..self.world.installations.len()),
            );
            self.act(action, index)?;
            self.observe()?;
            self.world
                .wait(Duration::from_millis(self.rng.u64(..2500).pow(2) / 1000))?;
            self.observe()?;
        }
        // A recovery could pack what the status has called archived too early, so the reader comes first in some runs.
        if self.rng.bool() {
            self.act(Action::Recover, 0)?;
        }
        self.read_afresh()
    }

    /// Returns the actions so far, and the oracle.
    pub(super) fn finish(self) -> (Vec<String>, Oracle) {
        (self.history, self.oracle)
    }

    /// Applies `action` to the installation `index`.
    fn act(&mut self, action: Action, index: usize) -> Result<(), String> {
        let (now, flags) = (
            self.world.now(),
            self.world.installations[index].flags.clone(),
        );
        info!(
            ?action,
            index,
            day = now / DAY,
            minute = now % DAY / MINUTE,
            "operator acts"
        );
        self.history.push(format!("{action:?} {index}"));
        let with_prefix = |prefix: Option<String>| Flags {
            prefix,
            adopts: false,
            ..flags.clone()
        };
        match action {
            Action::Import => {
                let samples = [HOUR, 4 * HOUR, DAY, 3 * DAY, 6 * DAY]
                    .map(|age| self.new_sample(now - age..now));
                if self.world.import(index, &samples)? {
                    samples
                        .into_iter()
                        .for_each(|sample| self.acknowledge(index, sample));
                }
            }
            Action::PushLate => {
                for age in [MINUTE, 2 * HOUR, 8 * HOUR] {
                    let sample = self.new_sample(now - age..now);
                    if self.world.push(index, sample)? {
                        self.acknowledge(index, sample);
                    }
                }
            }
            Action::Delete => {
                let start = now - self.rng.i64(HOUR..4 * DAY);
                let time = if self.rng.bool() {
                    0..=1000 * DAY
                } else {
                    start..=start + 2 * DAY
                };
                let metric = METRICS[self.rng.usize(..METRICS.len())];
                self.delete(index, Deletion { metric, time })?;
            }
            Action::Flush => {
                if let Some(until) = self.world.flush(index)?.filter(|_| flags.has_archive()) {
                    self.oracle
                        .call_archived(&mut self.world.installations[index].disks.contents, until);
                }
            }
            Action::PassHour => self.jump_to(now + HOUR)?,
            Action::PassDays => {
                let time_of_day = if self.rng.u8(..12) == 0 {
                    10 * MINUTE
                } else {
                    START % DAY
                };
                let day = now / DAY + self.rng.i64(1..=3);
                self.jump_to(day * DAY + time_of_day)?;
            }
            Action::Snapshot => self
                .snapshots
                .push(self.world.installations[index].disks.snapshot()),
            Action::Restore | Action::Clone => {
                let disks = self.snapshots[self.rng.usize(..self.snapshots.len())].snapshot();
                self.install(
                    if matches!(action, Action::Clone) {
                        1
                    } else {
                        index
                    },
                    disks,
                    flags,
                )?;
            }
            Action::Drill | Action::LoseCluster => {
                let disks = Disks {
                    contents: self.oracle.add_cluster(),
                    ..Disks::default()
                };
                let flags = Flags {
                    adopts: self.rng.u8(..3) > 0,
                    retention_days: self.retention_days(),
                    ..Flags::new()
                };
                self.install(
                    if matches!(action, Action::Drill) {
                        1
                    } else {
                        index
                    },
                    disks,
                    flags,
                )?;
            }
            Action::LoseIngesterDisks => (0..2).for_each(|ordinal| self.lose_disk(index, ordinal)),
            Action::LoseOneDisk => {
                let ordinal = self.rng.usize(..2);
                self.lose_disk(index, ordinal);
            }
            Action::Kill => self.world.installations[index]
                .restart(&[INGESTERS[self.rng.usize(..2)]], &mut self.world.around),
            Action::Adopt => self.reconfigure(
                index,
                Flags {
                    adopts: true,
                    ..with_prefix(Some(PREFIX.to_owned()))
                },
            ),
            Action::SwitchOff => self.reconfigure(index, with_prefix(None)),
            Action::MistypePrefix => {
                self.reconfigure(index, with_prefix(Some(format!("typo-{now}"))))
            }
            Action::CorrectPrefix => self.reconfigure(index, with_prefix(Some(PREFIX.to_owned()))),
            Action::ChangeDiskRetention => {
                let retention_days = self.retention_days();
                self.reconfigure(
                    index,
                    Flags {
                        retention_days,
                        ..flags
                    },
                );
            }
            Action::ChangeArchiveRetention => {
                let choice = self.rng.usize(..=POLICIES.len());
                self.world.installations[index]
                    .set_policy(POLICIES.get(choice).map_or("", |(text, _)| text));
                if choice < POLICIES.len() {
                    self.policies.entry(choice).or_insert(now);
                }
            }
            Action::RemoveObjects => {
                let bucket = &self.world.around.bucket;
                // The removal of a deletion or of a policy is a way to take it back.
                let names = bucket.names().into_iter().filter(|name| {
                    !["/deletion-", "/retention-"]
                        .iter()
                        .any(|kind| name.as_ref().contains(kind))
                });
                names
                    .filter(|_| self.rng.u8(..5) == 0)
                    .for_each(|name| bucket.remove(&name));
                self.has_removed_objects = true;
            }
            Action::Bucket(service) => self.world.around.bucket.set_service(service),
            Action::Recover => self.recover(index)?,
        }
        Ok(())
    }

    fn retention_days(&mut self) -> i64 {
        [1, 2, 30][self.rng.usize(..3)]
    }

    fn new_sample(&mut self, within: std::ops::Range<i64>) -> SampleKey {
        loop {
            let time = self.rng.i64(within.clone());
            if self.times.insert(time) {
                return (METRICS[self.rng.usize(..METRICS.len() - 1)], time);
            }
        }
    }

    fn acknowledge(&mut self, index: usize, sample: SampleKey) {
        self.oracle
            .acknowledge(&mut self.world.installations[index].disks.contents, sample);
    }

    fn delete(&mut self, index: usize, deletion: Deletion) -> Result<(), String> {
        info!(?deletion, "operator deletes");
        let (is_acknowledged, now) = (self.world.delete(index, &deletion)?, self.world.now());
        self.oracle.delete(
            &mut self.world.installations[index].disks.contents,
            deletion,
            now,
            is_acknowledged,
        );
        // A deletion may cover the samples of the next second.
        self.world.wait(Duration::from_secs(2))
    }

    /// Steps all clocks, after recording the latest scrapes.
    fn jump_to(&mut self, time: i64) -> Result<(), String> {
        for index in 0..self.world.installations.len() {
            let answer = self
                .world
                .query(index, UP, self.world.now() - 10_000)?
                .unwrap_or_default();
            answer
                .series
                .values()
                .flatten()
                .for_each(|(time, _)| self.acknowledge(index, (UP, *time)));
        }
        self.world.jump_to(time);
        Ok(())
    }

    /// Starts an installation in the place `index`, and waits until it answers.
    fn install(&mut self, index: usize, disks: Disks, mut flags: Flags) -> Result<(), String> {
        if index < self.world.installations.len() {
            self.world.installations.remove(index);
        }
        // Disks that do not know the archive may have begun one at the mistyped prefix.
        if let Some(prefix) = flags.prefix.as_mut().filter(|prefix| *prefix != PREFIX) {
            *prefix = format!("typo-{}", self.world.now());
        }
        self.world.installations.insert(
            index,
            Installation::start(disks, flags, &mut self.world.around),
        );
        self.note_adoption(index);
        self.world.wait(Duration::from_secs(3))
    }

    fn reconfigure(&mut self, index: usize, flags: Flags) {
        self.world.installations[index].flags = flags;
        self.world.installations[index].restart(&INGESTERS, &mut self.world.around);
        self.note_adoption(index);
    }

    fn note_adoption(&mut self, index: usize) {
        let Installation { flags, disks, .. } = &self.world.installations[index];
        let standing = &mut self.oracle.clusters[disks.contents.cluster];
        if flags.adopts {
            *standing = Standing::Adopting.max(*standing);
        }
    }

    fn lose_disk(&mut self, index: usize, ordinal: usize) {
        let installation = &mut self.world.installations[index];
        installation.disks.stores.remove(&INGESTERS[ordinal]);
        // A write needs only one copy while the other ingester is down.
        installation.disks.contents.samples.clear();
        installation.disks.contents.know_archive[ordinal] = false;
        installation.restart(&[INGESTERS[ordinal]], &mut self.world.around);
    }
}
