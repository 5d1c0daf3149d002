//! Measures what `remote_write` adds to the costs of scraping: each system runs with and without it, side by side.
use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use anyhow::ensure;
use axum::{Router, body::Bytes};
use model::Millis;
use remote::{TimeSeries, Version};
use tokio::{net::TcpListener, time::sleep};

use super::{
    SystemArgs, measure_each,
    receiver::Receiver,
    scraper::scrape_config,
    system::{Installation, System},
    system_table,
};
use crate::{
    duration,
    fleet_process::FleetProcess,
    now, print_line,
    table::{Costs, with_ratios},
    usage::Usage,
};

/// Arguments of `bench send`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of targets, each with 1,000 series.
    #[arg(long, default_value_t = 300)]
    targets: usize,
    /// The scrape interval.
    #[arg(long, default_value = "10s", value_parser = duration)]
    interval: Millis,
    /// How long each system is measured.
    #[arg(long, default_value = "1m", value_parser = duration)]
    duration: Millis,
    /// The `protobuf_message`.
    #[arg(long, default_value_t)]
    message: Version,
    /// Whether a rule of `write_relabel_configs` checks each series.
    #[arg(long)]
    relabel: bool,
    /// Whether Pleiades runs as three ingesters with two copies.
    #[arg(long)]
    cluster: bool,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(mut args: Args) -> anyhow::Result<()> {
    // VictoriaMetrics has no `remote_write`; that is left to vmagent.
    args.systems
        .systems
        .retain(|system| *system != System::VictoriaMetrics);
    let (work, all) = (args.systems.work_dir()?, args.systems.find().await?);
    let fleet = FleetProcess::start(
        &[
            format!("--targets={}", args.targets),
            "--series=1000".to_owned(),
        ],
        work.path(),
    )
    .await?;
    let measured = measure_each(&all, async |one| {
        measure(one, &args, &fleet, work.path()).await
    })
    .await?;
    print_line(&system_table(&all, &measured, |one| with_ratios(one, &measured[0])).to_string());
    fleet.stop().await
}

async fn measure(
    installed: &Installation,
    args: &Args,
    fleet: &FleetProcess,
    work: &Path,
) -> anyhow::Result<Costs> {
    let (listener, totals) = (
        TcpListener::bind("127.0.0.1:0").await?,
        Arc::new([const { AtomicU64::new(0) }; 2]),
    );
    let rules = if args.relabel {
        "{source_labels: [__name__], regex: 'unwanted_.*', action: drop}"
    } else {
        ""
    };
    let message = if args.message == Version::V1 {
        String::new()
    } else {
        format!(", protobuf_message: {}", args.message)
    };
    let section = format!(
        "remote_write: [{{url: 'http://{}', write_relabel_configs: [{rules}]{message}}}]\n",
        listener.local_addr()?
    );
    let (counted, version) = (Arc::clone(&totals), args.message);
    let receive = async move |body: Bytes| {
        let n_samples = count(&body, version).unwrap_or(0);
        counted[0].fetch_add(n_samples, Relaxed);
        counted[1].fetch_add(body.len() as u64, Relaxed);
        [(remote::WRITTEN_HEADERS[0], n_samples)]
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(receive)).into_future());
    let config = scrape_config(&[&fleet.targets], args.interval).replace(
        "global:\n",
        "global:\n  external_labels: {cluster: bench}\n",
    );
    let start = async |name: &str, more: &str| {
        let work = work.join(name);
        let config = format!("{config}{more}");
        if args.cluster && installed.system == System::Pleiades {
            Receiver::start_cluster(installed, &work, &config, &[]).await
        } else {
            Receiver::start_with(installed, &work, &config, &[]).await
        }
    };
    let without = start("without", "").await?;
    let with = start("with", &section).await?;
    sleep(args.interval.to_std() * 4).await;
    with.wait_for_value("sum(up)", now(), args.targets as f64)
        .await?;
    let take = || totals.each_ref().map(|total| total.swap(0, Relaxed) as f64);
    let added = |cost: fn(Usage) -> f64| anyhow::Ok(with.total(cost)? - without.total(cost)?);
    let before = added(|usage| usage.cpu_seconds)?;
    take();
    sleep(args.duration.to_std()).await;
    let cpu_seconds = added(|usage| usage.cpu_seconds)? - before;
    let rss_bytes = added(|usage| usage.rss_bytes as f64)?;
    let [n_samples, n_bytes] = take();
    let n_scraped =
        fleet.series().await? as f64 * args.duration.as_seconds() / args.interval.as_seconds();
    with.stop().await?;
    without.stop().await?;
    ensure!(
        n_samples > 0.8 * n_scraped,
        "only {n_samples} of {n_scraped} samples were sent"
    );
    Ok(vec![
        ("CPU s / million samples", cpu_seconds / n_samples * 1e6),
        ("more RSS, MiB", rss_bytes / f64::from(1 << 20)),
        ("bytes sent / sample", n_bytes / n_samples),
    ])
}

fn count(body: &[u8], version: Version) -> anyhow::Result<u64> {
    let (request, mut n_samples) = (remote::decompress(body, usize::MAX, &mut |_| true)?, 0);
    let mut add = |series: &mut TimeSeries| {
        n_samples += series.samples.len() as u64;
        Ok(())
    };
    match version {
        Version::V1 => remote::read(&request, &mut |_| true, add)?,
        Version::V2 => remote::read_v2(&request, false, &mut |_| true, |_, series| add(series))?,
    };
    Ok(n_samples)
}
