//! Simulates remote write under the random faults of [`crate::run`], with rollouts, late pushes, edits and outages of the receiver.
//!
//! A strict receiver records what it is offered. In the end, `checks` compares that with what the cluster has stored, by the promise in
//! `docs/guides/remote-write.md`.
mod checks;
mod pushes;
mod receiver;
mod targets;
mod world;

use std::time::Duration;

use tracing_subscriber::layer::SubscriberExt as _;

pub(crate) use self::world::World;
use crate::{
    Outcome,
    cluster::{Cluster, Workload},
    faults::{Fault, Kind, Victim, faults},
    run::Run,
    trace::Trace,
    user::{User, millis},
};

/// One of this number of seeds has [`long_silence`] as its faults.
const LONG: u64 = 20;

/// Runs the faults of `seed` on a cluster that sends. It changes the directory of the process.
pub fn run_sending(seed: u64) -> Outcome {
    if seed % LONG == 7 {
        run(seed, &long_silence())
    } else {
        run(seed, &faults(seed))
    }
}

/// Like [`run_sending`], but three ingesters join, and later leave together with all copies of some targets.
pub fn run_shrinking(seed: u64) -> Outcome {
    let change = |(second, kind)| Fault {
        from: Duration::from_secs(second),
        to: Duration::from_secs(second),
        victim: Victim::Cluster,
        kind,
    };
    run(
        seed,
        [[(18, Kind::Join); 3], [(50, Kind::Leave); 3]]
            .map(|all| all.map(change))
            .as_flattened(),
    )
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
        let cluster = Cluster::start(seed, seed % 3 == 1, false, &trace, user.clone(), workload);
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
        let excuses = checks::Excuses::new(&all, &run.cluster.cut_stops, &world.state());
        Ok(checks::verdicts(&world.state(), &findings, &excuses))
    });
    let events = faults.iter().map(ToString::to_string);
    let events = events.chain([world.state().to_string()]).collect();
    Outcome::new(seed, &trace, events, ended)
}

/// Takes away both copies of some samples for so long that later samples go first.
fn long_silence() -> Vec<Fault> {
    let kill = |index, from| Fault {
        from: Duration::from_secs(from),
        to: Duration::from_secs(170),
        victim: Victim::Ingester(index),
        kind: Kind::Kill,
    };
    vec![kill(0, 24), kill(1, 30)]
}
