//! Checks that the rules and dashboards give the results of Prometheus.
//!
//! Two systems that scrape for themselves get different samples. So Prometheus scrapes a small cluster whose pods change quickly, and sends
//! all its samples to the others.
use std::path::Path;

use anyhow::ensure;
use harness::Query;
use model::{Millis, Timestamp};
use serde_json::json;

use super::{
    cluster::Cluster,
    server::Exporters,
    trial::{rule_groups, start},
    view::View,
    workload::Workload,
};
use crate::{
    bench::{
        receiver::{NO_TARGETS, Receiver},
        server::Server,
    },
    compare::{EQUAL, verdict},
    now, print_line,
};

const CLUSTER: Cluster = Cluster::new(3, Millis::from_seconds(120));
const INTERVAL: Millis = Millis::from_seconds(3);
/// The length of the time range that is compared.
const SPAN: Millis = Millis::from_seconds(36);
/// How long the check waits for the last samples of that range. Those of cAdvisor are up to 10 s old when they are scraped.
const DELAY: Millis = Millis::from_seconds(18);

/// Prints how many results of `others` equal those of `prometheus`, and fails if any does not.
pub(super) async fn check(
    prometheus: &Server,
    others: &[&Server],
    workload: &Workload,
    work: &Path,
) -> anyhow::Result<()> {
    let (folder, mut systems) = (tempfile::tempdir_in(work)?, Vec::new());
    for server in others {
        systems.push(start(server, folder.path(), NO_TARGETS).await?);
    }
    let exporters = Exporters::start(CLUSTER).await?;
    let mut config = exporters.config(INTERVAL, &workload.write_rules(folder.path())?);
    let queue = json!({"batch_send_deadline": "500ms"});
    let urls = systems
        .iter()
        .map(|system| format!("{}/api/v1/write", system.client.url()));
    config["remote_write"] = urls
        .map(|url| json!({"url": url, "queue_config": queue}))
        .collect();
    let config = config.to_string();
    systems.insert(0, start(prometheus, folder.path(), &config).await?);
    tokio::time::sleep((SPAN + DELAY).to_std()).await;
    compare_all(&systems[0], &systems[1..], workload, now() - DELAY).await
}

async fn compare_all(
    prometheus: &Receiver,
    others: &[Receiver],
    workload: &Workload,
    end: Timestamp,
) -> anyhow::Result<()> {
    let mut queries = Vec::new();
    for group in rule_groups(&prometheus.client).await? {
        let rules = group["rules"].as_array().into_iter().flatten();
        let texts = rules.filter_map(|rule| rule["query"].as_str());
        queries.extend(texts.map(|text| Query::instant(text, end.as_seconds())));
    }
    for dashboard in &workload.dashboards {
        let panels = dashboard.queries(CLUSTER, end, View::LAST_HOUR, end)?;
        queries.extend(panels.into_iter().map(|panel| Query {
            end: end.as_seconds(),
            range: Some((SPAN, INTERVAL)),
            ..panel
        }));
    }
    let n_up = prometheus
        .client
        .find_value("sum(up)", end.as_seconds())
        .await?;
    ensure!(n_up > Some(0.0), "Prometheus has scraped nothing");
    let (mut differences, mut n_empty) = (Vec::new(), 0);
    for query in &queries {
        let expected = prometheus.client.answer(query).await?;
        n_empty += usize::from(expected["data"]["result"] == json!([]));
        for other in others {
            let result = verdict(&other.client.answer(query).await?, &expected);
            if result != EQUAL {
                differences.push(format!("{}, {query}: {result}", other.name));
            }
        }
    }
    ensure!(
        differences.is_empty(),
        "results differ from those of Prometheus:\n{}",
        differences.join("\n")
    );
    print_line(&format!(
        "{} rules and panels give the results of Prometheus; {n_empty} of these are empty",
        queries.len()
    ));
    Ok(())
}
