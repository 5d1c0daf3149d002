//! What both systems find around them: the pods of each job with their pages, and outages of the receivers.
use std::{
    collections::BTreeMap,
    fmt::Write as _,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard},
};

use serde::Deserialize;

/// The metric that all pods of [`Job::Shared`] write to the same series.
pub(super) const SHARED_METRIC: &str = "shared_load";
/// The metric whose samples have timestamps on the page.
pub(super) const STAMPED_METRIC: &str = "reading";
/// The number of series on a page that are always there.
const N_STEADY: u32 = 16;
/// The number of series on a page that come and go.
const N_CHANGING: u32 = 4;
/// The milliseconds by which the samples of a series are older than a page with timestamps. The next page is at least a second later.
const AGES: [i64; 3] = [600, 300, 0];

/// A scrape job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(super) enum Job {
    /// Its interval is so short that every replica scrapes.
    Fast,
    /// One replica scrapes, and ships its rows.
    Slow,
    /// It has a long timeout.
    Patient,
    /// Its page has several timestamps for each series.
    Stamped,
    /// It drops `instance`, so that its pods write the same series.
    Shared,
}

impl Job {
    pub(super) const ALL: [Self; 5] = [
        Self::Fast,
        Self::Slow,
        Self::Patient,
        Self::Stamped,
        Self::Shared,
    ];

    /// Returns the number of pods that it has from the beginning.
    pub(super) const fn n_pods(self) -> u32 {
        match self {
            Self::Fast | Self::Slow => 3,
            Self::Patient => 1,
            Self::Stamped | Self::Shared => 0,
        }
    }
}

/// Something that happens outside of the systems.
#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    /// A pod with a new `instance` appears.
    StartPod(Job),
    /// The oldest pod fails, and leaves service discovery.
    EndPod(Job),
    /// Some series of each page are replaced by those of `generation`.
    ReplaceSeries {
        job: Job,
        generation: u32,
    },
    /// The oldest pod stops answering.
    BeginHang(Job),
    EndHang(Job),
    BeginOutage,
    EndOutage,
}

/// How a pod answers a scrape.
#[derive(Clone, Debug)]
pub(super) enum Reply {
    Page(String),
    Hanging,
    Gone,
}

/// The pods of a job.
#[derive(Debug)]
struct Workload {
    pods: Range<u32>,
    generation: u32,
    /// The number of hangs that have begun and not ended.
    n_hangs: u32,
}

#[derive(Debug)]
struct State {
    workloads: BTreeMap<Job, Workload>,
    /// The number of outages that have begun and not ended.
    n_outages: u32,
}

impl State {
    fn workload(&mut self, job: Job) -> &mut Workload {
        self.workloads.entry(job).or_insert(Workload {
            pods: 0..job.n_pods(),
            generation: 0,
            n_hangs: 0,
        })
    }
}

/// The current state, which all clones share.
#[derive(Clone, Debug)]
pub(super) struct Outside(Arc<Mutex<State>>);

impl Outside {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(State {
            workloads: BTreeMap::new(),
            n_outages: 0,
        })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no holder of the lock panics")
    }

    pub(super) fn apply(&self, change: Change) {
        let mut state = self.state();
        match change {
            Change::StartPod(job) => state.workload(job).pods.end += 1,
            Change::EndPod(job) => state.workload(job).pods.start += 1,
            Change::ReplaceSeries { job, generation } => {
                state.workload(job).generation = generation
            }
            Change::BeginHang(job) => state.workload(job).n_hangs += 1,
            Change::EndHang(job) => state.workload(job).n_hangs -= 1,
            Change::BeginOutage => state.n_outages += 1,
            Change::EndOutage => state.n_outages -= 1,
        }
    }

    pub(super) fn has_outage(&self) -> bool {
        self.state().n_outages > 0
    }

    pub(super) fn pods(&self, job: Job) -> Range<u32> {
        self.state().workload(job).pods.clone()
    }

    /// Returns how a pod answers at the Unix time `now`, in milliseconds.
    pub(super) fn reply(&self, job: Job, pod: u32, now: i64) -> Reply {
        let mut state = self.state();
        let workload = state.workload(job);
        if !workload.pods.contains(&pod) {
            Reply::Gone
        } else if workload.n_hangs > 0 && pod == workload.pods.start {
            Reply::Hanging
        } else {
            Reply::Page(page(job, workload.generation, now))
        }
    }
}

fn page(job: Job, generation: u32, now: i64) -> String {
    let metric = if job == Job::Shared {
        SHARED_METRIC
    } else {
        "load"
    };
    let first_changing = N_STEADY + generation * N_CHANGING;
    let mut page = String::new();
    for id in (0..N_STEADY).chain(first_changing..first_changing + N_CHANGING) {
        let value = now % 1_000_000 * 100 + i64::from(id);
        if job == Job::Stamped {
            for age in AGES {
                let _ = writeln!(
                    page,
                    "{STAMPED_METRIC}{{id=\"{id}\"}} {value}.{age} {}",
                    now - age
                );
            }
        } else {
            let _ = writeln!(page, "{metric}{{id=\"{id}\"}} {value}");
        }
    }
    page
}
