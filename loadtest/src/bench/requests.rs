//! Measures the requests that dashboards do not make: lists, native histograms, rarer PromQL, remote read, federation and status pages.
//!
//! The samples arrive by remote write. For the pages of targets and alerts, a second server of the same kind scrapes the first one: each of its
//! targets is the page of `/federate` for one pod, and has an alert.
mod cases;
mod samples;

use std::{fs, num::NonZeroU32, path::Path, time::Duration};

use anyhow::{Context as _, ensure};
use harness::{Wait, equal};
use model::{Millis, TimeRange};
use remote::Version;
use serde_json::json;

use self::cases::Case;
use super::{
    SystemArgs,
    receiver::{NO_TARGETS, Receiver},
    report::{Costs, table},
    server::Server,
    system::System,
    turns::median_millis,
};
use crate::{now, print_line};

const DAY: Millis = Millis::from_seconds(86_400);
/// The samples of a past day, which is sealed, cover this time.
const SEALED_SPAN: Millis = Millis::from_seconds(4 * 3600);
const RECENT_SPAN: Millis = Millis::from_seconds(30 * 60);
/// How long a system must be idle until its days count as sealed. Sealing begins after up to 15 s.
const QUIET: Duration = Duration::from_secs(20);
/// The number of targets of the second server. It scrapes each of them once a second.
const N_TARGETS: u32 = 50;
const SCRAPING: Duration = Duration::from_secs(10);
/// Prometheus takes only version 1 of remote write by default.
const BOTH_VERSIONS: [&str; 2] = [
    "--web.remote-write-receiver.accepted-protobuf-messages=prometheus.WriteRequest",
    "--web.remote-write-receiver.accepted-protobuf-messages=io.prometheus.write.v2.Request",
];
const RULES: &str = "groups: [{name: pods, rules: [{alert: Busy, expr: 'memory_bytes > 0', labels: {severity: info},
  annotations: {summary: '{{ $labels.pod }} uses {{ $value | humanize1024 }}B.'}}]}]";

/// Arguments of `bench requests`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    systems: SystemArgs,
    /// The number of pods, at least 50. Each has 13 series of floats and one of native histograms.
    #[arg(long, default_value = "1000")]
    pods: NonZeroU32,
    /// Also measure three ingesters with two copies.
    #[arg(long)]
    cluster: bool,
}

pub(super) async fn run(mut args: Args) -> anyhow::Result<()> {
    let n_pods = args.pods.get();
    ensure!(n_pods >= N_TARGETS, "--pods must be at least {N_TARGETS}");
    // It has neither native histograms nor remote read.
    (args.systems.systems).retain(|system| *system != System::VictoriaMetrics);
    let servers = args.systems.servers(args.cluster).await?;
    let work = args.systems.work_dir()?;
    let mut columns = vec![Costs::new(); servers.len()];

    let mut receivers = Vec::new();
    for server in &servers {
        receivers.push(start(server, &work.path().join("pushed"), NO_TARGETS).await?);
    }
    let midnight = now().floor(DAY) - DAY;
    let sealed = TimeRange::between(midnight - SEALED_SPAN, midnight - Millis::new(1));
    let recent = TimeRange::between(now() - RECENT_SPAN, now());
    samples::push(&receivers, n_pods, sealed, Version::V1).await?;
    samples::push(&receivers, n_pods, recent, Version::V2).await?;
    let settled = receivers.iter().map(|one| one.wait_until_settled(QUIET));
    futures::future::try_join_all(settled).await?;

    let present = cases::of_present(recent);
    measure("recent", &present, &receivers, &mut columns).await?;
    let scrapers = start_scrapers(&servers, &receivers, work.path()).await?;
    measure_scrapes(&scrapers, &mut columns).await?;
    measure("scraped", &cases::of_targets(), &scrapers, &mut columns).await?;
    for scraper in scrapers {
        scraper.stop().await?;
    }
    for (part, range) in [("recent", recent), ("sealed", sealed)] {
        measure(part, &cases::of_range(range)?, &receivers, &mut columns).await?;
    }

    let table = table(&servers, &columns);
    print_line(&format!("CPU ms, {n_pods} pods:\n\n{table}"));
    Ok(())
}

/// Starts a system with exemplars, both versions of remote write, and no cache of results.
async fn start(server: &Server, folder: &Path, config: &str) -> anyhow::Result<Receiver> {
    let exemplars = "--enable-feature=exemplar-storage";
    match server {
        Server::Single(installed) => {
            let mut flags = vec![exemplars];
            flags.extend(installed.system.flag_against_cache());
            if installed.system == System::Prometheus {
                flags.extend(BOTH_VERSIONS);
            }
            Receiver::start_with(installed, folder, config, &flags).await
        }
        Server::Cluster(installed) => {
            let exemplars = format!("--ingester-arg={exemplars}");
            let flags = [
                "--discoverers=1",
                "--querier-arg=--query.cache-size=0B",
                &exemplars,
            ];
            Receiver::start_local(installed, folder, config, &flags).await
        }
    }
}

/// Starts another system for each of `receivers`, which scrapes its pods in protobuf. Returns when their alerts fire.
async fn start_scrapers(
    servers: &[Server],
    receivers: &[Receiver],
    work: &Path,
) -> anyhow::Result<Vec<Receiver>> {
    let rules = work.join("rules.yml");
    fs::write(&rules, RULES)?;
    let mut scrapers = Vec::new();
    for (server, receiver) in servers.iter().zip(receivers) {
        let address = receiver.client.url().trim_start_matches("http://");
        let target = |seat| {
            let labels = json!({"__param_match[]": format!("{{seat='{seat}'}}"), "instance": format!("i{seat}")});
            json!({"targets": [address], "labels": labels})
        };
        let job = json!({
            "job_name": "federated", "metrics_path": "/federate", "honor_timestamps": false,
            "scrape_native_histograms": true, "scrape_protocols": ["PrometheusProto"],
            "static_configs": Vec::from_iter((0..N_TARGETS).map(target)),
            "metric_relabel_configs": [
                {"action": "labeldrop", "regex": "exported_.*"},
                {"action": "drop", "source_labels": ["__name__", "code"], "regex": ".*_total;4.."},
                {"source_labels": ["pod"], "regex": "(.*)-[^-]+", "target_label": "workload"},
            ],
        });
        let global = json!({"scrape_interval": "1s", "evaluation_interval": "1s"});
        let config = json!({"global": global, "rule_files": [rules], "scrape_configs": [job]});
        let scraper = start(server, &work.join("scraped"), &config.to_string()).await?;

        let fire = async || {
            let n_alerts = scraper.client.value("count(ALERTS)").await?;
            equal(n_alerts, f64::from(N_TARGETS))
        };
        Wait::default().until("the alerts fire", fire).await?;
        scrapers.push(scraper);
    }
    Ok(scrapers)
}

async fn measure_scrapes(scrapers: &[Receiver], columns: &mut [Costs]) -> anyhow::Result<()> {
    let before = Vec::from_iter(scrapers.iter().map(Receiver::cpu_seconds));
    tokio::time::sleep(SCRAPING).await;
    for ((scraper, before), costs) in scrapers.iter().zip(before).zip(columns) {
        let millis = (scraper.cpu_seconds()? - before?) * 1000.0 / SCRAPING.as_secs_f64();
        costs.push(("scraped: a round of scrapes and rules".to_owned(), millis));
    }
    Ok(())
}

/// Adds the CPU time of each of `cases` to the column of each receiver. The first request, which fills its caches, does not count.
async fn measure(
    part: &str,
    cases: &[Case],
    receivers: &[Receiver],
    columns: &mut [Costs],
) -> anyhow::Result<()> {
    for case in cases {
        let name = format!("{part}: {}", case.name);
        for receiver in receivers {
            let checked = case.check(&receiver.client).await;
            checked.with_context(|| format!("{name}, in {}", receiver.name))?;
        }
        let ask = async |receiver: &Receiver| case.ask_compressed(&receiver.client).await;
        let all = median_millis(receivers, ask).await?;
        for (costs, millis) in columns.iter_mut().zip(all) {
            costs.push((name.clone(), millis));
        }
    }
    Ok(())
}
