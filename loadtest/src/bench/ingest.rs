//! Measures the costs of scraping.
mod replication;

use std::{path::PathBuf, time::Duration};

use model::{Millis, format_duration};
use tokio::time::{Instant, sleep_until};

use super::{SystemArgs, measure_each, scraper::Scraper, system::Installation, system_table};
use crate::{
    duration,
    fleet_process::FleetProcess,
    print_line,
    table::{Costs, with_ratios},
};

/// The interval at which memory is measured.
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);

/// Arguments of `bench ingest`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of targets.
    #[arg(long, default_value_t = 500)]
    targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 1000)]
    series: usize,
    /// Recorded pages in the text format, assigned to the targets in turn instead of synthetic series.
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["series", "churn"])]
    pages: Vec<PathBuf>,
    /// The scrape interval.
    #[arg(long, default_value = "10s", value_parser = duration)]
    interval: Millis,
    /// The duration of the measurement, which starts after two scrapes of each target.
    #[arg(long, default_value = "4m", value_parser = duration)]
    duration: Millis,
    /// The fraction of series that are replaced regularly, from 0 to 1.
    #[arg(long, default_value_t = 0.0)]
    churn: f64,
    /// Compare clusters of Pleiades with these replication factors, such as 1,2, instead of systems.
    #[arg(long, value_delimiter = ',', conflicts_with = "systems")]
    replication_factors: Vec<usize>,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let work = args.systems.work_dir()?;
    let mut flags = vec![format!("--targets={}", args.targets)];
    if args.pages.is_empty() {
        flags.push(format!("--series={}", args.series));
        flags.push(format!("--churn={}", args.churn));
    }
    for page in &args.pages {
        flags.push(format!("--pages={}", page.display()));
    }
    if !args.replication_factors.is_empty() {
        return replication::compare(&args, &flags, work.path()).await;
    }
    let all = args.systems.find().await?;
    let fleet = FleetProcess::start(&flags, work.path()).await?;
    let measure = async |one: &Installation| measure(one, &args, &fleet, work.path()).await;
    let measured = measure_each(&all, measure).await?;
    let n_series = fleet.series().await?;
    fleet.stop().await?;
    print_line(&format!(
        "{} targets with {n_series} series every {}, measured for {} (ratios to {}):\n\n{}",
        args.targets,
        format_duration(args.interval),
        format_duration(args.duration),
        all[0].system,
        system_table(&all, &measured, |one| with_ratios(one, &measured[0]))
    ));
    Ok(())
}

async fn measure(
    installed: &Installation,
    args: &Args,
    fleet: &FleetProcess,
    work: &std::path::Path,
) -> anyhow::Result<Costs> {
    let n_before = fleet.samples().await?;
    let mut scraper = Scraper::start(installed, work, &[&fleet.targets], args.interval)?;
    let up = args.targets as f64;
    scraper.wait_for_value("sum(up)", None, up).await?;
    // The first two scrapes allocate the memory of new series.
    let warm = Instant::now() + args.interval.to_std() * 2;
    sleep_until(warm).await;
    let n_series = fleet.series().await?;
    let (before, n_warm) = (scraper.usage()?, fleet.samples().await?);
    let (mut rss_sum, mut n_measured) = (0.0, 0.0);
    let end = warm + args.duration.to_std();
    let mut next = warm;
    while next < end {
        next += MEASURE_INTERVAL;
        sleep_until(next).await;
        let usage = scraper.usage()?;
        // The steady state is the mean of the second half.
        if next >= warm + args.duration.to_std() / 2 {
            (rss_sum, n_measured) = (rss_sum + usage.rss_bytes as f64, n_measured + 1.0);
        }
    }
    let (after, n_samples) = (scraper.usage()?, fleet.samples().await? - n_warm);
    scraper.wait_for_value("sum(up)", None, up).await?;
    let n_all = (fleet.samples().await? - n_before) as f64;
    let (n_series, n_samples) = (n_series as f64, n_samples as f64);
    let written = scraper.usage()?.written_bytes as f64;
    let disk = scraper.stop().await? as f64;
    let cpu = after.cpu_seconds - before.cpu_seconds;
    Ok(vec![
        ("CPU s / million samples", cpu / n_samples * 1e6),
        ("RSS / series, steady", rss_sum / n_measured / n_series),
        ("RSS / series, peak", after.peak_rss_bytes as f64 / n_series),
        ("bytes written / sample", written / n_all),
        ("bytes on disk / sample", disk / n_all),
    ])
}
