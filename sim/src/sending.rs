//! Simulates remote write under the random faults of [`crate::run`], with rollouts, late pushes, edits and outages of the receiver.
//!
//! A strict receiver records what it is offered. In the end, `checks` compares that with what the cluster has stored, by the promise in
//! `docs/guides/remote-write.md`.
mod checks;
mod circumstances;
mod pushes;
mod receiver;
mod targets;
mod world;

use tracing_subscriber::layer::SubscriberExt as _;

pub(crate) use self::{receiver::Receiver, world::World};
use crate::{
    Outcome,
    cluster::{Cluster, Workload},
    faults::{
        Fault, Kind,
        Victim::{self, Ingester},
        faults, has_ips,
    },
    run::Run,
    scenarios::{Scenario, at, during, scenario},
    trace::Trace,
    user::{User, millis},
};

/// One of this number of seeds has [`LONG_SILENCE`] as its faults.
const LONG: u64 = 20;

/// Takes away both copies of some samples for so long that later samples go first.
const LONG_SILENCE: &[Fault] = &[
    during(24, 170, Ingester(0), Kind::Kill),
    during(30, 170, Ingester(1), Kind::Kill),
];

/// The scenarios for [`run_sending`].
#[rustfmt::skip]
pub const SENDING_SCENARIOS: &[Scenario] = &[
    scenario("calm-sending", &[]),
    // Three ingesters leave together with all copies of some targets.
    scenario("shrinking", &[
        at(18, Kind::Join), at(18, Kind::Join), at(18, Kind::Join),
        at(50, Kind::Leave), at(50, Kind::Leave), at(50, Kind::Leave),
    ]),
    scenario("replaced-disks", &[
        during(25, 27, Ingester(0), Kind::LostDisk),
        during(65, 67, Ingester(1), Kind::LostDisk),
    ]),
    // Nobody can stand in, so pushes fail after one replica has stored them.
    scenario("stop-without-leader", &[
        during(22, 46, Victim::Discoverer(0), Kind::Kill),
        during(22, 46, Victim::Discoverer(1), Kind::Kill),
        during(23, 36, Ingester(0), Kind::Stop),
    ]),
    // The ingester scrapes again before it can write the further timestamps of its pages.
    scenario("start-without-leader", &[
        during(27, 34, Ingester(0), Kind::Stop),
        during(28, 43, Victim::Cluster, Kind::LostDiscoverers),
    ]),
    // Discoverers without disks may give the new ingester a node number that an old ingester has once their state is restored.
    scenario("join-without-state", &[
        during(22, 24, Victim::Cluster, Kind::LostDiscoverers),
        at(23, Kind::Join),
    ]),
];

/// Runs the faults of `scenario`, or else random ones, on a cluster that sends. It changes the directory of the process.
pub fn run_sending(seed: u64, scenario: Option<&Scenario>) -> Outcome {
    match scenario {
        Some(scenario) => run(seed, scenario.faults),
        None if seed % LONG == 7 => run(seed, LONG_SILENCE),
        None => run(seed, &faults(seed)),
    }
}

fn run(seed: u64, faults: &[Fault]) -> Outcome {
    let trace = Trace::default();
    let world = World::draw(seed);
    let subscriber = tracing_subscriber::registry().with(trace.clone());
    let ended = tracing::subscriber::with_default(subscriber, || {
        // The paths of the edited files must be the same in each run.
        let directory = tempfile::tempdir().map_err(|error| error.to_string())?;
        std::env::set_current_dir(&directory).map_err(|error| error.to_string())?;
        world.write_configuration(0);
        let user = User::default();
        let workload = Workload::Sending(world.clone());
        let cluster = Cluster::start(
            seed,
            seed % 3 == 1,
            has_ips(seed, faults),
            &trace,
            user.clone(),
            workload,
        );
        let mut run = Run::new(cluster, &user, faults);
        run.inject_faults()?;
        world.state().faults_end = Some(millis(run.cluster.now()));
        let findings = loop {
            run.tick()?;
            if let Some(findings) = world.state().findings.take() {
                break findings?;
            }
        };
        let all = [faults, &run.restarts].concat();
        let circumstances =
            circumstances::Circumstances::new(&all, &run.cluster.cut_stops, &world.state());
        Ok(checks::verdicts(&world.state(), &findings, &circumstances))
    });
    let events = faults.iter().map(ToString::to_string);
    let events = events.chain([world.state().to_string()]).collect();
    Outcome::new(seed, &trace, events, ended)
}
