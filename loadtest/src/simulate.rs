//! Measures the work of the leading discoverer in a cluster that is too large to run.
//!
//! The discoverer's own code relabels targets, places shards and builds the messages for each ingester, on one thread. There is no
//! network and no disk: messages are encoded and counted.
mod leader;

use std::{num::NonZeroUsize, time::Duration};

use anyhow::{Context as _, ensure};
use model::ReplicationFactor;

use self::leader::{Cost, Leader};
use crate::{
    print_line,
    table::{Table, format_number},
    usage::{Usage, reset_peak},
};

/// Arguments of `simulate`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The number of targets.
    #[arg(long, default_value = "100000")]
    targets: NonZeroUsize,
    /// The number of jobs over which the targets are spread.
    #[arg(long, default_value = "100")]
    jobs: NonZeroUsize,
    /// The number of ingesters.
    #[arg(long, default_value_t = 100)]
    ingesters: usize,
    /// The number of zones over which the ingesters are spread.
    #[arg(long, default_value = "3")]
    zones: NonZeroUsize,
    /// The number of replicas of each target.
    #[arg(long, default_value_t = 2)]
    replication_factor: u8,
}

/// Prints the cost of each event.
///
/// # Errors
/// If the arguments describe no valid cluster.
pub fn run(args: &Args) -> anyhow::Result<()> {
    let mut table = Table::default();
    let n_replicas = (args.targets.get() * usize::from(args.replication_factor)) as f64;
    let seconds = |time: Duration| format_number(time.as_secs_f64());
    let mebibytes = |n: usize| format_number(n as f64 / f64::from(1 << 20));
    let pid = std::process::id();
    simulate(args, |event, cost| {
        let peak_mib = Usage::of(pid)?.peak_rss_bytes >> 20;
        let assigned = 100.0 * cost.n_upserts as f64 / n_replicas;
        table.push_named([
            ("event", event.to_owned()),
            ("discovery s", seconds(cost.discovery)),
            ("placement s", seconds(cost.placement)),
            ("streams s", seconds(cost.streams)),
            ("peak MiB", peak_mib.to_string()),
            ("assigned %", format_number(assigned)),
            ("max/mean", format_number(cost.imbalance)),
            ("Raft KiB", format_number(cost.raft_bytes as f64 / 1024.0)),
            ("states MiB", mebibytes(cost.state_bytes)),
            ("assignments MiB", mebibytes(cost.assignment_bytes)),
        ]);
        reset_peak(pid)
    })?;
    print_line(table.to_string().trim_end());
    Ok(())
}

/// Runs all events, and reports the name and the cost of each.
fn simulate(
    args: &Args,
    mut report: impl FnMut(&'static str, Cost) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let factor = ReplicationFactor::new(args.replication_factor);
    let factor = factor.context("--replication-factor must be at least 1")?;
    ensure!(
        args.ingesters >= factor.get(),
        "--ingesters must be at least --replication-factor"
    );
    let mut leader = Leader::new(factor, args.targets.get(), args.jobs.get())?;
    for ordinal in 0..args.ingesters {
        leader.join(ordinal, ordinal % args.zones);
    }
    leader.discover_all();
    report("start", leader.settle())?;
    leader.add_target();
    report("new target", leader.settle())?;
    leader.join(args.ingesters, args.ingesters % args.zones);
    report("ingester joins", leader.settle())?;
    leader.set_lease(0, false);
    report("ingester fails", leader.settle())?;
    leader.set_lease(0, true);
    report("ingester returns", leader.settle())?;
    leader.drain(args.ingesters);
    report("ingester leaves", leader.settle())?;
    leader.fail_over();
    report("new leader", leader.settle())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn each_event_assigns_only_the_targets_that_it_affects() {
        let [targets, jobs, zones] = [1000, 7, 1].map(|n| NonZeroUsize::new(n).unwrap());
        let args = Args {
            targets,
            jobs,
            ingesters: 4,
            zones,
            replication_factor: 2,
        };
        let mut assigned = BTreeMap::new();
        let report = |event, cost: Cost| {
            assigned.insert(event, cost.n_upserts);
            Ok(())
        };
        simulate(&args, report).unwrap();
        let exact = ["start", "new target", "ingester returns", "new leader"];
        assert_eq!(exact.map(|event| assigned[event]), [2000, 2, 0, 2002]);
        // The share of one ingester in five.
        for event in ["ingester joins", "ingester fails", "ingester leaves"] {
            assert!((330..470).contains(&assigned[event]), "{assigned:?}");
        }
    }
}
