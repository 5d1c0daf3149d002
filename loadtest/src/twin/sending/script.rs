//! Draws the events of a trial from a seed.
use std::{fmt, ops::Range, time::Duration};

use fastrand::Rng;

use super::{
    outside::{Change, Job},
    settings::{Edit, FAST, Queue, SLOW, Settings},
};
use crate::twin::system::Restart;

/// The length of a script. All hangs and outages end within it.
pub(super) const LENGTH: Duration = Duration::from_secs(40);
/// The time between the starts of two pods in a rollout.
const STAGGER: Duration = Duration::from_secs(2);
const N_INGESTERS: u32 = 3;
/// About the time from the stop of an ingester until it is ready again.
const INGESTER_RESTART: Duration = Duration::from_secs(13);
const RULER: &str = "ruler-0";

/// An event, with its time from the beginning of the script.
#[derive(Debug)]
pub(super) struct Timed<T> {
    pub(super) at: Duration,
    pub(super) event: T,
}

/// Something that is done to each system.
#[derive(Debug)]
pub(super) enum Operation {
    Edit(Edit),
    /// A cluster restarts `member`. Any other system restarts its only process.
    Restart {
        member: Option<String>,
        how: Restart,
    },
}

/// All that happens in a trial.
#[derive(Debug)]
pub(super) struct Script {
    pub(super) is_cluster: bool,
    pub(super) has_kill: bool,
    /// The configuration at the beginning.
    pub(super) settings: Settings,
    /// Sorted by time. They do not wait for the operations.
    pub(super) changes: Vec<Timed<Change>>,
    /// Sorted by time. Each waits for the end of the one before it.
    pub(super) operations: Vec<Timed<Operation>>,
}

impl Script {
    pub(super) fn draw(seed: u64, is_cluster: bool) -> Self {
        let rng = &mut Rng::with_seed(seed);
        let mut script = Self {
            is_cluster,
            has_kill: rng.u8(..4) == 0,
            settings: Settings::new(queue(rng), if rng.bool() { FAST } else { SLOW }),
            changes: Vec::new(),
            operations: Vec::new(),
        };
        script.draw_changes(rng);
        script.draw_operations(rng);
        script.changes.sort_by_key(|change| change.at);
        script.operations.sort_by_key(|operation| operation.at);
        script
    }

    fn draw_changes(&mut self, rng: &mut Rng) {
        for _ in 0..rng.u8(1..=2) {
            let job = busy_job(rng);
            let (at, overlap) = (seconds(rng, 0..27), seconds(rng, 2..8));
            for pod in 0..job.n_pods() {
                self.add_pair(
                    at + STAGGER * pod,
                    overlap,
                    Change::StartPod(job),
                    Change::EndPod(job),
                );
            }
        }
        for _ in 0..rng.u8(2..=4) {
            let (job, generation) = (busy_job(rng), rng.u32(..3));
            self.add(
                seconds(rng, 0..38),
                Change::ReplaceSeries { job, generation },
            );
        }
        for _ in 0..rng.u8(..=2) {
            let job = if rng.u8(..3) == 0 {
                busy_job(rng)
            } else {
                Job::Patient
            };
            self.add_pair(
                seconds(rng, 0..16),
                seconds(rng, 12..24),
                Change::BeginHang(job),
                Change::EndHang(job),
            );
        }
        for _ in 0..rng.u8(..=2) {
            self.add_pair(
                seconds(rng, 0..27),
                seconds(rng, 2..13),
                Change::BeginOutage,
                Change::EndOutage,
            );
        }
        if rng.bool() {
            self.add(seconds(rng, 0..10), Change::StartPod(Job::Stamped));
        }
        if rng.u8(..4) == 0 {
            let job = Job::Shared;
            self.add(Duration::ZERO, Change::StartPod(job));
            // The overlap outlasts service discovery and two scrapes.
            self.add_pair(
                seconds(rng, 5..20),
                seconds(rng, 16..20),
                Change::StartPod(job),
                Change::EndPod(job),
            );
        }
    }

    fn add(&mut self, at: Duration, event: Change) {
        self.changes.push(Timed { at, event });
    }

    fn add_pair(&mut self, at: Duration, length: Duration, first: Change, second: Change) {
        self.add(at, first);
        self.add(at + length, second);
    }

    fn draw_operations(&mut self, rng: &mut Rng) {
        for _ in 0..rng.u8(2..=4) {
            // A crash may repeat samples, which a new external label would turn into copies.
            let edit = match rng.u8(u8::from(self.has_kill)..5) {
                0 => Edit::ExternalLabel,
                1 => Edit::Queue(queue(rng)),
                2 => Edit::TargetRelabeling(busy_job(rng)),
                3 => Edit::MetricRelabeling(busy_job(rng)),
                _ => Edit::Path(busy_job(rng)),
            };
            self.operations.push(Timed {
                at: seconds(rng, 0..36),
                event: Operation::Edit(edit),
            });
        }
        if self.is_cluster && !self.has_kill && rng.bool() {
            self.draw_rolling_restart(rng);
        } else {
            for number in 0..rng.u8(1..=2) {
                self.draw_restart(rng, !self.has_kill || number > 0);
            }
        }
    }

    /// It takes the whole script. Edits happen between two ingesters.
    fn draw_rolling_restart(&mut self, rng: &mut Rng) {
        let at = seconds(rng, 0..4);
        for number in 0..N_INGESTERS {
            let how = Restart {
                is_graceful: true,
                downtime: seconds(rng, 0..1),
            };
            self.add_restart(at + INGESTER_RESTART * number, Some(ingester(number)), how);
        }
    }

    fn draw_restart(&mut self, rng: &mut Rng, is_graceful: bool) {
        let member = if rng.u8(..3) == 0 {
            RULER.to_owned()
        } else {
            ingester(rng.u32(..N_INGESTERS))
        };
        let how = Restart {
            is_graceful,
            downtime: seconds(rng, 0..5),
        };
        self.add_restart(seconds(rng, 2..26), self.is_cluster.then_some(member), how);
    }

    fn add_restart(&mut self, at: Duration, member: Option<String>, how: Restart) {
        let event = Operation::Restart { member, how };
        self.operations.push(Timed { at, event });
    }
}

fn ingester(number: u32) -> String {
    format!("ingester-{number}")
}

/// Draws a time within `range`, in steps of a millisecond.
fn seconds(rng: &mut Rng, range: Range<u64>) -> Duration {
    Duration::from_millis(rng.u64(range.start * 1000..range.end * 1000))
}

/// Draws one of the jobs with several pods.
fn busy_job(rng: &mut Rng) -> Job {
    if rng.bool() { Job::Fast } else { Job::Slow }
}

fn queue(rng: &mut Rng) -> Queue {
    Queue {
        max_samples_per_send: if rng.bool() { rng.u32(10..50) } else { 2000 },
        shards: if rng.bool() { rng.u32(2..=4) } else { 1 },
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Edit(edit) => write!(f, "edit {edit:?}"),
            Self::Restart { member, how } => {
                let verb = if how.is_graceful { "stop" } else { "kill" };
                let name = member.as_deref().unwrap_or("the process");
                write!(f, "{verb} {name} for {:.1?}", how.downtime)
            }
        }
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (queue, interval) = (self.settings.queue, self.settings.interval(Job::Stamped));
        writeln!(
            f,
            "  {queue:?}, Stamped and Shared are scraped every {interval} s"
        )?;
        let changes = self.changes.iter().map(|change| Timed {
            at: change.at,
            event: format!("{:?}", change.event),
        });
        let operations = self.operations.iter().map(|operation| Timed {
            at: operation.at,
            event: operation.event.to_string(),
        });
        let mut lines: Vec<_> = changes.chain(operations).collect();
        lines.sort_by_key(|line| line.at);
        for Timed { at, event } in lines {
            writeln!(f, "  {:4.1} s: {event}", at.as_secs_f64())?;
        }
        Ok(())
    }
}
