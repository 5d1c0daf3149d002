//! Measures what further copies cost. The clusters run at the same time, so that noise affects them alike.
use std::{fs, path::Path, time::Duration};

use anyhow::{Context as _, ensure};
use futures::future::join_all;
use harness::Cluster;
use model::format_duration;
use tokio::{process::Command, time::sleep};

use super::Args;
use crate::{
    bench::{
        scraper::scrape_config,
        system::{Installation, System},
    },
    fleet_process::FleetProcess,
    print_line,
    table::{Table, with_ratio},
    usage::Usage,
};

const N_INGESTERS: usize = 3;
/// The time after a change of members in which leases end and shards are imported.
const SETTLE_TIME: Duration = Duration::from_secs(15);

/// The costs of all ingesters of one cluster. Each sample counts once.
struct Measurement {
    cpu_per_million: f64,
    rss_per_series: f64,
    n_requests: usize,
    n_repeats: usize,
    /// The most repeated requests that one target got after an ingester was killed.
    max_repeats_after_kill: usize,
}

/// Prints the costs of each replication factor, for a fleet with `flags`.
pub(super) async fn compare(args: &Args, flags: &[String], work: &Path) -> anyhow::Result<()> {
    let pleiades = Installation::find(System::Pleiades, args.systems.pleiades.as_deref()).await?;
    let factors = &args.replication_factors;
    let run = async |factor: &usize| {
        let dir = work.join(factor.to_string());
        run_cluster(pleiades.binary(), *factor, args, flags, &dir).await
    };
    let measured = join_all(factors.iter().map(run)).await;
    let measured = measured.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let mut table = Table::new([
        "replication factor",
        "CPU s / million samples",
        "RSS / series",
        "requests",
        "repeated for a slot",
        "most repeats for a target after kill -9",
    ]);
    for (factor, one) in factors.iter().zip(&measured) {
        let ratio = one.cpu_per_million / measured[0].cpu_per_million;
        table.push([
            factor.to_string(),
            format!("{:.3} ({ratio:.2}x)", one.cpu_per_million),
            with_ratio(one.rss_per_series, measured[0].rss_per_series),
            one.n_requests.to_string(),
            one.n_repeats.to_string(),
            one.max_repeats_after_kill.to_string(),
        ]);
    }
    let [interval, duration] = [args.interval, args.duration].map(format_duration);
    print_line(&format!(
        "{} targets every {interval}, {N_INGESTERS} ingesters together, measured for {duration}:\n\n{table}",
        args.targets
    ));
    Ok(())
}

/// Starts a fleet and a cluster in `dir`, measures the cluster, and stops both.
async fn run_cluster(
    binary: &Path,
    factor: usize,
    args: &Args,
    flags: &[String],
    dir: &Path,
) -> anyhow::Result<Measurement> {
    fs::create_dir(dir).with_context(|| format!("create {}", dir.display()))?;
    let fleet = FleetProcess::start(flags, dir).await?;
    let config = dir.join("prometheus.yml");
    fs::write(&config, scrape_config(&[&fleet.targets], args.interval))?;
    let sizes = [
        "--discoverers=1",
        &format!("--ingesters={N_INGESTERS}"),
        &format!("--replication-factor={factor}"),
    ];
    let cluster = Cluster::start(Command::new(binary), dir, &sizes).await?;
    let measured = measure(args, &fleet, &cluster).await?;
    cluster.stop().await?;
    fleet.stop().await?;
    Ok(measured)
}

async fn measure(
    args: &Args,
    fleet: &FleetProcess,
    cluster: &Cluster,
) -> anyhow::Result<Measurement> {
    let ingesters = cluster.members_of("ingester")?;
    let total = |part: fn(Usage) -> f64| -> anyhow::Result<f64> {
        ingesters
            .iter()
            .map(|member| Usage::of(member.pid).map(part))
            .sum()
    };
    let (interval, duration) = (args.interval.to_std(), args.duration.to_std());
    sleep(SETTLE_TIME + 2 * interval).await;
    fleet.repeats(interval).await?;
    let cpu_before = total(|usage| usage.cpu_seconds)?;
    sleep(duration).await;
    let cpu = total(|usage| usage.cpu_seconds)? - cpu_before;
    let rss = total(|usage| usage.rss_bytes as f64)?;
    let (n_requests, repeats) = fleet.repeats(interval).await?;
    ensure!(
        repeats.len() == args.targets,
        "only {} targets were scraped",
        repeats.len()
    );

    cluster.local(&["kill", "ingester-0"]).await?;
    sleep(SETTLE_TIME + 2 * interval).await;
    let (_, after_kill) = fleet.repeats(interval).await?;
    let n_series = fleet.series().await? as f64;
    Ok(Measurement {
        cpu_per_million: cpu / (n_series * duration.div_duration_f64(interval)) * 1e6,
        rss_per_series: rss / n_series,
        n_requests,
        n_repeats: repeats.values().sum(),
        max_repeats_after_kill: after_kill.into_values().max().unwrap_or(0),
    })
}
