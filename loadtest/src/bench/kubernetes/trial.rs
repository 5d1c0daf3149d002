//! Puts the systems through the benchmark.
use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use harness::{Api, Query};
use serde_json::Value;

use super::{
    cluster::Cluster,
    contender::Contender,
    grafana::{Cache, load},
    report::Costs,
    server::{Exporters, n_targets},
    view::View,
    workload::Workload,
};
use crate::{
    bench::{receiver::Receiver, server::Server},
    now, print_line,
    usage::Usage,
};

/// The number of rounds at the end that count.
pub(super) const N_MEASURED: u32 = 3;
/// The number of times that each dashboard is loaded.
const N_LOADS: u32 = 5;
/// The name of a figure that includes the storing of results only in Prometheus.
pub(super) const RULE_ROUND: &str = "one round of all rules, ms";

/// Starts `server` with `config` in the new directory `folder`.
pub(super) async fn start(
    server: &Server,
    folder: &Path,
    config: &str,
) -> anyhow::Result<Receiver> {
    match server {
        Server::Single(installed) => Receiver::start_with(installed, folder, config, &[]).await,
        Server::Cluster(installed) => Receiver::start_local(installed, folder, config, &[]).await,
    }
}

/// The work that each system does.
pub(super) struct Trial<'t> {
    pub(super) cluster: Cluster,
    pub(super) exporters: &'t Exporters,
    pub(super) workload: &'t Workload,
    pub(super) interval: Duration,
    pub(super) n_rounds: u32,
}

impl Trial<'_> {
    /// Returns the costs of each of `contenders`.
    pub(super) async fn run(
        &self,
        contenders: &[Contender],
        work: &Path,
    ) -> anyhow::Result<Vec<Costs>> {
        let mut systems = Vec::new();
        for contender in contenders {
            let folder = tempfile::tempdir_in(work)?.keep();
            let system = systems.push_mut(contender.start(self, &folder).await?);
            print_line(&format!("{contender} at {} …", system.client.url()));
        }
        self.measure(&systems).await
    }

    async fn measure(&self, systems: &[Receiver]) -> anyhow::Result<Vec<Costs>> {
        self.warm_up().await;
        let mut costs = try_join_all(systems.iter().map(async |system| {
            let costs = self.measure_rounds(system, N_MEASURED).await;
            costs.with_context(|| format!("measure {}", system.name))
        }))
        .await?;
        for dashboard in &self.workload.dashboards {
            let (at, mut loads) = (now(), vec![Vec::new(); systems.len()]);
            let queries = dashboard.queries(self.cluster, at, View::LAST_HOUR, at)?;
            for _ in 0..N_LOADS {
                for (system, loads) in systems.iter().zip(&mut loads) {
                    loads.push(load(system, &queries, Cache::Bypassed).await?.wall_millis);
                }
            }
            for (costs, loads) in costs.iter_mut().zip(loads) {
                costs.push((format!("{}, ms", dashboard.name), median(loads)));
            }
        }
        Ok(costs)
    }

    /// Waits for the rounds that are not measured.
    pub(super) async fn warm_up(&self) {
        tokio::time::sleep(self.interval * (self.n_rounds - N_MEASURED)).await;
    }

    /// Returns the costs of scraping and of the rules in the next `n_rounds`.
    pub(super) async fn measure_rounds(
        &self,
        system: &Receiver,
        n_rounds: u32,
    ) -> anyhow::Result<Costs> {
        let (begun, before, roles_before) =
            (Instant::now(), system.cpu_seconds()?, by_role(system)?);
        let mut rounds = Vec::new();
        for round in 1..=n_rounds {
            tokio::time::sleep_until((begun + self.interval * round).into()).await;
            rounds.push(rule_millis(&system.client).await?);
        }
        let seconds = begun.elapsed().as_secs_f64();
        let cores = (system.cpu_seconds()? - before) / seconds;
        let mebibytes = system.total(|usage| usage.rss_bytes as f64 / f64::from(1 << 20))?;
        let peak_mebibytes =
            system.total(|usage| usage.peak_rss_bytes as f64 / f64::from(1 << 20))?;
        for (role, after) in by_role(system)? {
            print_line(&format!(
                "  {role}s: {:.4} cores",
                (after - roles_before[&role]) / seconds
            ));
        }
        let count = async |text| system.client.find_value(text, now().as_seconds()).await;
        let (n_up, n_targets) = (
            count(r#"sum(up{cluster!=""})"#).await?.unwrap_or(0.0),
            n_targets(self.cluster),
        );
        ensure!(
            n_up == n_targets as f64,
            "{n_up} of {n_targets} targets are up"
        );
        let scraped = count(r#"sum(scrape_samples_scraped{cluster!=""})"#).await?;
        let recorded = count(r#"count({__name__=~".+:.+"})"#).await?;
        Ok(Vec::from(
            [
                ("scraped series", scraped.unwrap_or(0.0)),
                ("recorded series", recorded.unwrap_or(0.0)),
                ("cores", cores),
                ("memory, MiB", mebibytes),
                ("peak memory, MiB", peak_mebibytes),
                (
                    "longest time between two scrapes, s",
                    longest_pause(&system.client).await?,
                ),
                (RULE_ROUND, median(rounds)),
            ]
            .map(|(name, cost)| (name.to_owned(), cost)),
        ))
    }
}

/// Returns the rule groups of a system.
pub(super) async fn rule_groups(client: &Api) -> anyhow::Result<Vec<Value>> {
    let mut answer = client.get("/api/v1/rules?exclude_alerts=true").await?;
    serde_json::from_value(answer["data"]["groups"].take()).context("list the rules")
}

/// Returns the time that the last evaluations of all groups took. Fails if a rule did.
async fn rule_millis(client: &Api) -> anyhow::Result<f64> {
    let groups = rule_groups(client).await?;
    for rule in groups
        .iter()
        .filter_map(|group| group["rules"].as_array())
        .flatten()
    {
        ensure!(
            rule["health"] != "err",
            "the rule {} failed: {}",
            rule["name"],
            rule["lastError"]
        );
    }
    // vmalert has no time for a group.
    let of_group = |group: &Value| {
        let rules = group["rules"].as_array().into_iter().flatten();
        let of_rules = rules.filter_map(|rule| rule["evaluationTime"].as_f64());
        group["evaluationTime"]
            .as_f64()
            .unwrap_or_else(|| of_rules.sum())
    };
    let seconds = groups.iter().map(of_group);
    Ok(seconds.fold(0.0, |sum, one| sum + one) * 1e3)
}

/// Returns the longest time in seconds between two successful scrapes of any target.
async fn longest_pause(client: &Api) -> anyhow::Result<f64> {
    let answer = client
        .answer(&Query::instant(
            r#"up{cluster!=""}[1d]"#,
            now().as_seconds(),
        ))
        .await?;
    let mut longest = 0.0;
    for series in answer["data"]["result"].as_array().into_iter().flatten() {
        let samples = series["values"].as_array().into_iter().flatten();
        let times = samples
            .filter(|sample| sample[1] == "1")
            .filter_map(|sample| sample[0].as_f64());
        longest = times
            .clone()
            .zip(times.skip(1))
            .map(|(a, b)| b - a)
            .fold(longest, f64::max);
    }
    Ok(longest)
}

/// Returns the CPU time of the members of a cluster so far, by role.
fn by_role(system: &Receiver) -> anyhow::Result<BTreeMap<String, f64>> {
    let mut seconds = BTreeMap::new();
    if let Some(cluster) = system.processes.cluster() {
        for member in cluster.members()? {
            *seconds.entry(member.role).or_default() += Usage::of(member.pid)?.cpu_seconds;
        }
    }
    Ok(seconds)
}

pub(super) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
