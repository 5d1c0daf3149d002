//! The parts of the committed configuration that a querier uses or shows.
use std::{collections::BTreeMap, sync::Arc};

use cluster::{Cluster, Committed, Configurations, bundle_of};
use model::{Millis, RelabelRule, Timestamp};
use rules::Recordings;
use runtime::Components;
use tokio::sync::watch;

/// The configuration as a querier uses it.
#[derive(Clone, Debug)]
pub(crate) struct Configuration {
    /// The time at which it was applied.
    pub(crate) applied_at: Timestamp,
    /// The text, without secrets.
    pub(crate) text: String,
    /// The default step of subqueries.
    pub(crate) evaluation_interval: Millis,
    /// The relabeling rules of each scrape job.
    pub(crate) relabeling: BTreeMap<String, Vec<RelabelRule>>,
    /// The recording rules, whose missing data makes the rules wait that select their results.
    pub(crate) recordings: Recordings,
    /// How OTLP is translated; `None` until a configuration is known.
    pub(crate) otlp: Option<config::Otlp>,
    /// Whether there are rules.
    pub(crate) has_rules: bool,
    /// Whether this process could parse it.
    pub(crate) is_valid: bool,
}

impl Default for Configuration {
    fn default() -> Self {
        Self {
            applied_at: Timestamp::default(),
            text: String::new(),
            evaluation_interval: Millis::from_seconds(60),
            relabeling: BTreeMap::new(),
            recordings: Recordings::default(),
            otlp: None,
            has_rules: false,
            is_valid: true,
        }
    }
}

impl Configuration {
    fn of(committed: Committed, now: Timestamp) -> Self {
        let bundle = bundle_of(&committed.message);
        let base = Self {
            applied_at: now,
            ..Self::default()
        };
        // Both texts have their secrets removed. A text that cannot be parsed is not shown, since it may contain secrets.
        match committed.config {
            Some(config) => Self {
                text: config.redacted_yaml(&bundle).unwrap_or_default(),
                recordings: Recordings::of(&config),
                otlp: Some(config.otlp.clone()),
                has_rules: !config.rule_groups.is_empty(),
                evaluation_interval: config.global.evaluation_interval,
                relabeling: config
                    .jobs
                    .into_iter()
                    .map(|job| (job.name, job.relabel))
                    .collect(),
                ..base
            },
            None => Self {
                text: bundle.redacted_yaml().unwrap_or_default(),
                is_valid: false,
                ..base
            },
        }
    }
}

/// Follows the configuration that the cluster commits.
pub(crate) async fn follow(
    components: Components,
    cluster: watch::Receiver<Arc<Cluster>>,
    to: watch::Sender<Arc<Configuration>>,
) {
    let mut configurations = Configurations::of(cluster, components.offload);
    while let Some(committed) = configurations.next().await {
        let now = components.clock.now();
        let parse = move || Configuration::of(committed, now);
        to.send_replace(Arc::new(components.offload.run(parse).await));
    }
}
