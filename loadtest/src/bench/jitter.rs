//! Measures how exactly the scrape interval is kept with many targets.
use std::{path::Path, time::Duration};

use anyhow::Context as _;
use model::{Millis, format_duration};

use super::{SystemArgs, measure_each, scraper::Scraper, system::Installation, system_table};
use crate::{
    duration,
    fleet_process::FleetProcess,
    print_line,
    table::{Table, format_number, with_ratio},
};

/// The maximum number of targets per fleet process. Each needs two file descriptors.
const TARGETS_PER_FLEET: usize = 2500;

/// Arguments of `bench jitter`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of targets.
    #[arg(long, default_value_t = 10_000)]
    targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 100)]
    series: usize,
    /// The scrape interval.
    #[arg(long, default_value = "15s", value_parser = duration)]
    interval: Millis,
    /// The duration of the measurement, which starts after two scrapes of each target.
    #[arg(long, default_value = "2m", value_parser = duration)]
    duration: Millis,
    #[command(flatten)]
    systems: SystemArgs,
}

/// The deviations of one system: the differences between the scrape interval and the time between two scrapes of a
/// target, measured by the targets.
#[derive(Debug, PartialEq)]
struct Measurement {
    n_gaps: usize,
    p50: Duration,
    p99: Duration,
    max: Duration,
    cpu_cores: f64,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let all = args.systems.find().await?;
    let work = args.systems.work_dir()?;
    let mut fleets = Vec::new();
    for first in (0..args.targets).step_by(TARGETS_PER_FLEET) {
        let folder = work.path().join(format!("fleet-{first}"));
        std::fs::create_dir(&folder).with_context(|| format!("create {}", folder.display()))?;
        let flags = [
            format!("--targets={}", TARGETS_PER_FLEET.min(args.targets - first)),
            format!("--series={}", args.series),
            format!("--name=target-{first}"),
        ];
        fleets.push(FleetProcess::start(&flags, &folder).await?);
    }
    let measure = async |one: &Installation| measure(one, &args, &fleets, work.path()).await;
    let measured = measure_each(&all, measure).await?;
    for fleet in fleets {
        fleet.stop().await?;
    }
    print_line(&format!(
        "{} targets with {} series each every {}, measured for {} (ratios to {}):\n\n{}",
        args.targets,
        args.series,
        format_duration(args.interval),
        format_duration(args.duration),
        all[0].system,
        table(&all, &measured)
    ));
    Ok(())
}

async fn measure(
    installed: &Installation,
    args: &Args,
    fleets: &[FleetProcess],
    work: &Path,
) -> anyhow::Result<Measurement> {
    let targets: Vec<&Path> = fleets.iter().map(|fleet| &*fleet.targets).collect();
    let mut scraper = Scraper::start(installed, work, &targets, args.interval)?;
    scraper
        .wait_for_value("sum(up)", None, args.targets as f64)
        .await?;
    // Discards the gaps of the previous system and of the start.
    tokio::time::sleep(args.interval.to_std() * 2).await;
    all_gaps(fleets).await?;
    let before = scraper.usage()?;
    tokio::time::sleep(args.duration.to_std()).await;
    let (gaps, after) = (all_gaps(fleets).await?, scraper.usage()?);
    scraper.stop().await?;
    let cpu_cores = (after.cpu_seconds - before.cpu_seconds) / args.duration.as_seconds();
    deviations(gaps, args.interval.to_std(), cpu_cores)
}

/// Returns the gaps of all targets since the last call.
async fn all_gaps(fleets: &[FleetProcess]) -> anyhow::Result<Vec<Duration>> {
    let mut gaps = Vec::new();
    for fleet in fleets {
        gaps.extend(fleet.gaps().await?);
    }
    Ok(gaps)
}

/// Returns the quantiles of the differences between `gaps` and `interval`.
fn deviations(
    gaps: Vec<Duration>,
    interval: Duration,
    cpu_cores: f64,
) -> anyhow::Result<Measurement> {
    anyhow::ensure!(!gaps.is_empty(), "no target was scraped twice");
    let mut deviations: Vec<Duration> = gaps.iter().map(|gap| gap.abs_diff(interval)).collect();
    deviations.sort_unstable();
    let quantile = |q: f64| deviations[((deviations.len() - 1) as f64 * q) as usize];
    Ok(Measurement {
        n_gaps: deviations.len(),
        p50: quantile(0.5),
        p99: quantile(0.99),
        max: quantile(1.0),
        cpu_cores,
    })
}

fn table(all: &[Installation], measured: &[Measurement]) -> Table {
    let millis = |time: Duration| format_number(time.as_secs_f64() * 1e3);
    system_table(all, measured, |one| {
        [
            ("scrapes", one.n_gaps.to_string()),
            ("deviation p50, ms", millis(one.p50)),
            ("p99", millis(one.p99)),
            ("max", millis(one.max)),
            ("cores", with_ratio(one.cpu_cores, measured[0].cpu_cores)),
        ]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn early_and_late_scrapes_deviate_alike() {
        let second = Duration::from_secs(1);
        let gaps = (0..200).map(|i| match i % 2 {
            0 => second + Duration::from_millis(i),
            _ => second - Duration::from_millis(i),
        });
        let found = deviations(gaps.collect(), second, 0.5).unwrap();
        assert_eq!((found.p50.as_millis(), found.p99.as_millis()), (99, 197));
        assert_eq!(found.max.as_millis(), 199);
        deviations(Vec::new(), second, 0.5).unwrap_err();
    }
}
