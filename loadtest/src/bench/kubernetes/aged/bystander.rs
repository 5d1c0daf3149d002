//! Scrapes and a rule that run during an import, and must miss nothing.
use std::{fs, sync::Arc, time::Duration};

use anyhow::{Context as _, ensure};
use harness::Wait;
use model::{Millis, format_duration};
use serde_json::json;
use tokio::{task::JoinSet, time::sleep};

use super::{DAY, candidate::RunningSystem};
use crate::{
    bench::receiver::NO_TARGETS,
    fleet::{Addresses, Churn, Fleet, Server, Shape},
    now,
};

/// Short, so that a stall of a few seconds shows.
const INTERVAL: Millis = Millis::from_seconds(5);
const N_TARGETS: usize = 20;
/// A series for each target, and the result of the rule.
const SELECTORS: [(&str, usize); 2] = [(r#"up{job="bystander"}"#, N_TARGETS), ("bystander_sum", 1)];

/// The targets, which are served until this is dropped.
pub(super) struct Bystander {
    _server: JoinSet<std::io::Result<()>>,
}

impl Bystander {
    /// Returns when `system` has scraped each target and evaluated the rule.
    pub(super) async fn start(system: &RunningSystem) -> anyhow::Result<Self> {
        let fleet = Arc::new(Fleet::new(Shape {
            seed: 0,
            targets: N_TARGETS,
            series: 1000,
            churn: Churn {
                fraction: 0.0,
                every: DAY,
            },
            explicit_grid: None,
        }));
        let address = ([127, 0, 0, 1], 0).into();
        let targets = Server::bind(fleet, address, Addresses::PathPerTarget, false).await?;
        let file = system.receiver.data.with_file_name("bystander.yml");
        let rule = json!({"record": SELECTORS[1].0, "expr": "sum(app_http_requests_total)"});
        fs::write(
            &file,
            json!({"groups": [{"name": "bystander", "rules": [rule]}]}).to_string(),
        )?;
        let interval = format_duration(INTERVAL);
        let groups: serde_json::Value = serde_json::from_str(&targets.targets_json())?;
        let config = json!({
            "global": {"scrape_interval": interval, "evaluation_interval": interval},
            "rule_files": [file],
            "scrape_configs": [{"job_name": "bystander", "static_configs": groups}],
        });
        let mut server = JoinSet::new();
        server.spawn(targets.run());
        system.reload(&config.to_string()).await?;
        for (selector, n_series) in SELECTORS {
            let has_begun = async || {
                let found = system.receiver.client.query(selector, None).await?;
                harness::equal(found.len(), n_series)
            };
            Wait::default().until(selector, has_begun).await?;
        }
        Ok(Self { _server: server })
    }

    /// Removes the targets and the rule. Returns the number of their scrapes and evaluations that have failed or are missing.
    pub(super) async fn finish(self, system: &RunningSystem) -> anyhow::Result<usize> {
        let end = now().as_seconds();
        // The last evaluation waits for its scrapes.
        sleep(INTERVAL.to_std() + Duration::from_secs(1)).await;
        let (mut n_missed, interval) = (0, INTERVAL.as_seconds());
        for (selector, n_series) in SELECTORS {
            let text = format!("{selector}[1d]");
            let all = system.receiver.client.query(&text, Some(end)).await?;
            ensure!(all.len() == n_series, "{text} has {} series", all.len());
            for series in all {
                let (last, _) = series.samples.last().context("a series has no sample")?;
                let n_failed = series
                    .samples
                    .iter()
                    .filter(|(_, value)| value == "0")
                    .count();
                n_missed += series.n_missing(interval)
                    + n_failed
                    + ((end - last) / interval - 0.5) as usize;
            }
        }
        system.reload(NO_TARGETS).await?;
        Ok(n_missed)
    }
}
