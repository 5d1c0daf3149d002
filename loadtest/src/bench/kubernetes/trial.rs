//! Puts one system through the benchmark.
use std::{
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use model::Millis;
use serde_json::Value;

use super::{
    cluster::Cluster,
    server::n_targets,
    workload::{Dashboard, Workload},
};
use crate::{
    api,
    bench::{receiver::Receiver, server::Server},
    compare::{Client, Query},
    now, print_line,
    usage::Usage,
};

/// The number of rounds at the end that count.
const N_MEASURED: u32 = 3;
/// The number of times that each dashboard is loaded.
const N_LOADS: u32 = 5;
/// The range and the step of all panels.
pub(super) const RANGE: (Millis, Millis) = (Millis::from_seconds(3600), Millis::from_seconds(30));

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
    pub(super) config: String,
    pub(super) workload: &'t Workload,
    pub(super) interval: Duration,
    pub(super) n_rounds: u32,
}

impl Trial<'_> {
    /// Returns the costs of a system, with their names.
    pub(super) async fn run(
        &self,
        server: &Server,
        work: &Path,
    ) -> anyhow::Result<Vec<(String, f64)>> {
        let folder = tempfile::tempdir_in(work)?;
        // A cluster must be stopped after an error too, or its members would remain.
        let system = start(server, folder.path(), &self.config).await?;
        print_line(&format!("{server} at {} …", system.client.uri("/")?));
        let costs = self.measure(&system).await;
        system.stop().await.and(costs)
    }

    async fn measure(&self, system: &Receiver) -> anyhow::Result<Vec<(String, f64)>> {
        tokio::time::sleep(self.interval * (self.n_rounds - N_MEASURED)).await;
        let (begun, before, roles_before) =
            (Instant::now(), system.cpu_seconds()?, by_role(system)?);
        let mut rounds = Vec::new();
        for round in 1..=N_MEASURED {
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
                (after - roles_before[role]) / seconds
            ));
        }
        let count = async |text| api::query_number(&system.client, text, now().as_seconds()).await;
        let (n_up, n_targets) = (
            count("sum(up)").await?.unwrap_or(0.0),
            n_targets(self.cluster),
        );
        ensure!(
            n_up == n_targets as f64,
            "{n_up} of {n_targets} targets are up"
        );
        let scraped = count("sum(scrape_samples_scraped)").await?;
        let recorded = count(r#"count({__name__=~".+:.+"})"#).await?;
        let mut costs = Vec::from(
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
                ("one round of all rules, ms", median(rounds)),
            ]
            .map(|(name, cost)| (name.to_owned(), cost)),
        );
        for dashboard in &self.workload.dashboards {
            let millis = self.load(&system.client, dashboard).await?;
            costs.push((format!("{}, ms", dashboard.name), millis));
        }
        Ok(costs)
    }

    /// Returns the median time to get all panels, one after the other.
    async fn load(&self, client: &Client, dashboard: &Dashboard) -> anyhow::Result<f64> {
        let (at, mut loads) = (now(), Vec::new());
        // Each load has other steps, so that no cache of results helps.
        for shift in 0..N_LOADS {
            let (end, begun) = (at.as_seconds().floor() - f64::from(shift), Instant::now());
            for text in dashboard.queries(self.cluster, at)? {
                let query = Query {
                    text,
                    end,
                    range: Some(RANGE),
                };
                let body = client.body(&query.path_and_query()).await;
                body.with_context(|| format!("query {query}"))?;
            }
            loads.push(begun.elapsed().as_secs_f64() * 1e3);
        }
        Ok(median(loads))
    }
}

/// Returns the rule groups of a system.
pub(super) async fn rule_groups(client: &Client) -> anyhow::Result<Vec<Value>> {
    let mut answer = client.get("/api/v1/rules?exclude_alerts=true").await?;
    serde_json::from_value(answer["data"]["groups"].take()).context("list the rules")
}

/// Returns the time that the last evaluations of all groups took. Fails if a rule did.
async fn rule_millis(client: &Client) -> anyhow::Result<f64> {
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
    let seconds = groups
        .iter()
        .filter_map(|group| group["evaluationTime"].as_f64());
    Ok(seconds.sum::<f64>() * 1e3)
}

/// Returns the longest time in seconds between two successful scrapes of any target.
async fn longest_pause(client: &Client) -> anyhow::Result<f64> {
    let answer = client
        .query(&Query::instant("up[1d]", now().as_seconds()))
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
fn by_role(system: &Receiver) -> anyhow::Result<BTreeMap<&str, f64>> {
    let mut seconds = BTreeMap::new();
    for (id, pid) in &system.members {
        let (role, _) = id.rsplit_once('-').unwrap_or((id, ""));
        *seconds.entry(role).or_default() += Usage::of(*pid)?.cpu_seconds;
    }
    Ok(seconds)
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
