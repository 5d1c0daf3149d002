//! Measures the time from kill -9 to the first complete query results.
use std::{path::Path, time::Duration};

use anyhow::Context as _;
use model::{Millis, format_duration};

use super::{SystemArgs, measure_each, scraper::Scraper, system::Installation, system_table};
use crate::{
    duration,
    fleet_process::FleetProcess,
    now, print_line,
    table::{Costs, with_ratios},
};

/// The time between the evaluation time of the query and the kill. VictoriaMetrics loses the samples of the last 5 s.
const BEFORE_SECONDS: f64 = 40.0;

/// Arguments of `bench restart`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of targets.
    #[arg(long, default_value_t = 1000)]
    targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 1000)]
    series: usize,
    /// The scrape interval.
    #[arg(long, default_value = "30s", value_parser = duration)]
    interval: Millis,
    /// The time until the system is killed.
    #[arg(long, default_value = "4m", value_parser = duration)]
    duration: Millis,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let all = args.systems.find().await?;
    let work = args.systems.work_dir()?;
    let flags = [
        format!("--targets={}", args.targets),
        format!("--series={}", args.series),
    ];
    let fleet = FleetProcess::start(&flags, work.path()).await?;
    let measure = async |one: &Installation| measure(one, &args, &fleet, work.path()).await;
    let measured = measure_each(&all, measure).await?;
    fleet.stop().await?;
    let table = system_table(&all, &measured, |one| with_ratios(one, &measured[0]));
    print_line(&format!(
        "{} targets x {} series every {}, killed after {} (ratios to {}):\n\n{table}",
        args.targets,
        args.series,
        format_duration(args.interval),
        format_duration(args.duration),
        all[0].system
    ));
    Ok(())
}

async fn measure(
    installed: &Installation,
    args: &Args,
    fleet: &FleetProcess,
    work: &Path,
) -> anyhow::Result<Costs> {
    let mut scraper = Scraper::start(installed, work, &[&fleet.targets], args.interval)?;
    let up = args.targets as f64;
    scraper.wait_for_value("sum(up)", None, up).await?;
    tokio::time::sleep(args.duration.to_std()).await;
    // The result is right only if all series are present.
    let query = "count({job=\"fleet\"})";
    let at = now().as_seconds() - BEFORE_SECONDS;
    let expected = scraper.query(query, at).await?;
    let expected = expected.with_context(|| format!("{query} returns no series"))?;
    anyhow::ensure!(
        expected >= (args.targets * args.series) as f64,
        "{query} returns {expected}, which is less than the number of series of the fleet"
    );
    let mut scraper = scraper.kill_and_restart().await?;
    let first: Duration = scraper.wait_for_value("sum(up)", Some(at), up).await?;
    let rest: Duration = scraper.wait_for_value(query, Some(at), expected).await?;
    let cpu_seconds = scraper.usage()?.cpu_seconds;
    scraper.stop().await?;
    Ok(vec![
        ("seconds until `up` is complete", first.as_secs_f64()),
        (
            "until all series are complete",
            (first + rest).as_secs_f64(),
        ),
        ("CPU s", cpu_seconds),
    ])
}
