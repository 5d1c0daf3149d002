//! Configuration generated from the monitors and rules of a Kubernetes cluster.
//!
//! ```text
//! manifest of a Prometheus ──┐
//! monitors, rules, probes ───┼──> operator::generate ──> files ──> SetGenerated, if they changed
//! keys of Secrets ───────────┘
//! ```
//!
//! The leader commits it. It does so only once every readable kind of objects has been listed, and not while the API
//! server is unreachable: until then the part that was committed last stays in use.
mod manifest;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use config::KubernetesDiscovery;
use operator::{Generated, Kind, Objects, Settings};
use runtime::{Chain, Components};
use tokio::sync::watch;
use tracing::{info, warn};

pub(crate) use self::manifest::Manifest;
pub use self::manifest::ManifestError;
use crate::{
    discovery::kube::{Cluster, KubernetesError, Values},
    metrics::Metrics,
    raft::{Group, WriteError},
    state::{Command, Outcome},
};

/// Generates and commits configuration while this discoverer leads.
#[derive(Clone)]
pub(crate) struct Generator {
    pub(crate) group: Group,
    pub(crate) components: Components,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) settings: watch::Receiver<Arc<Settings>>,
    /// The experimental parts of PromQL that rules may use.
    pub(crate) language: promql::Options,
    /// How to reach the API server.
    pub(crate) api: KubernetesDiscovery,
    pub(crate) intervals: Intervals,
}

/// Intervals of the generator.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Intervals {
    /// Time from a change to the next generation, since changes come in bursts.
    pub(crate) debounce: Duration,
    /// Time after which the values of Secrets are read again.
    pub(crate) max_age: Duration,
    /// Time before the next attempt after a failure.
    pub(crate) retry: Duration,
}

impl Default for Intervals {
    fn default() -> Self {
        Self {
            debounce: Duration::from_secs(2),
            max_age: Duration::from_secs(60),
            retry: Duration::from_secs(5),
        }
    }
}

/// Why an attempt committed nothing.
#[derive(Debug, thiserror::Error)]
enum GenerateError {
    #[error("read the secrets that monitors refer to")]
    Values(#[from] KubernetesError),
    #[error("commit the generated configuration")]
    Write(#[from] WriteError),
    #[error("generated configuration rejected: {0}")]
    Rejected(String),
}

/// Values of Secrets and reported errors, kept for one leadership.
#[derive(Default)]
struct Cache {
    values: Values,
    reported: BTreeSet<(Kind, String, String, String)>,
    reported_sections: Vec<String>,
    /// Whether it was logged that monitors and rules can cross the borders of teams.
    is_unconfined: bool,
}

impl Generator {
    /// Generates and commits forever.
    pub(crate) async fn run(mut self) {
        let _clear = ClearOnDrop(Arc::clone(&self.metrics));
        let cluster = Cluster::connect(&self.api, &self.components).await;
        tokio::select! {
            () = cluster.watch() => {}
            () = self.generate(&cluster) => {}
        }
    }

    async fn generate(&mut self, cluster: &Cluster) {
        let mut cache = Cache::default();
        let mut failed = false;
        loop {
            let wait = if failed {
                self.intervals.retry
            } else {
                self.intervals.max_age
            };
            tokio::select! {
                () = cluster.changed() => {}
                // The sender lives longer than the leadership.
                Ok(()) = self.settings.changed() => {}
                () = tokio::time::sleep(wait) => {}
            }
            tokio::time::sleep(self.intervals.debounce).await;
            self.metrics.watched(&cluster.kind_states());
            let Some((objects, unreadable)) = cluster.objects() else {
                continue;
            };
            let result = self
                .generate_once(cluster, objects, unreadable, &mut cache)
                .await;
            failed = result.is_err();
            if let Err(error) = result {
                warn!(error = %Chain(&error), "generating configuration failed, keeping the last one");
            }
        }
    }

    /// Generates configuration from `objects` and commits it if it changed.
    async fn generate_once(
        &mut self,
        cluster: &Cluster,
        objects: Objects,
        mut unreadable: Vec<Kind>,
        cache: &mut Cache,
    ) -> Result<(), GenerateError> {
        let offload = self.components.offload;
        let settings = self.settings.borrow_and_update().clone();
        let is_unconfined = self.group.current().has_teams() && !settings.enforces_namespaces();
        if !std::mem::replace(&mut cache.is_unconfined, is_unconfined) && is_unconfined {
            warn!(
                "without enforcedNamespaceLabel, whoever writes a rule or a monitor can read and forge the series of every team"
            );
        }
        // A kind that the manifest no longer selects is removed, even if it cannot be read.
        unreadable.retain(|kind| settings.selects(*kind));
        let needed = Arc::clone(&settings);
        let (objects, references) = offload
            .run(move || {
                let references = operator::references(&needed, &objects);
                (objects, references)
            })
            .await;
        let values = (cache.values).get(&references, self.intervals.max_age, cluster);
        let values = values.await?;
        let language = self.language;
        let generate = move || {
            let context = cluster::parse_context(language);
            operator::generate(&settings, &objects, &values, &context)
        };
        let generated = offload.run(generate).await;
        self.metrics.generated(&generated);
        cache.report(&generated);
        self.commit(generated, &unreadable).await
    }

    /// Commits the generated files if they changed. For the `unreadable` kinds, which may not be read, the committed files
    /// are kept.
    async fn commit(
        &self,
        mut generated: Generated,
        unreadable: &[Kind],
    ) -> Result<(), GenerateError> {
        let mut state = self.group.state();
        // Generated files extend a configuration, so wait for the first one.
        let configured = state.wait_for(|state| state.config.is_some()).await;
        let configured = configured.map(|state| state.config.clone());
        if let Some(config) = configured.ok().flatten() {
            generated.keep(&config.generated, unreadable);
            if config.generated == generated.files {
                return Ok(());
            }
        }
        let n_files = generated.files.len();
        let command = Command::SetGenerated(generated.files);
        match self.group.write(&command).await? {
            Outcome::Rejected(reason) => Err(GenerateError::Rejected(reason)),
            Outcome::Changed => {
                let version = self.group.current().config_version();
                info!(n_files, version, "generated configuration committed");
                Ok(())
            }
            Outcome::Joined(_) | Outcome::Unchanged => Ok(()),
        }
    }
}

/// Removes the generated configuration of an earlier start, since no manifest is configured.
pub(crate) async fn remove_generated(group: &Group) {
    let mut state = group.state();
    let has_files = |state: &Arc<crate::state::State>| {
        let config = state.config.as_ref();
        config.is_some_and(|config| !config.generated.is_empty())
    };
    while state.wait_for(has_files).await.is_ok() {
        match group.write(&Command::SetGenerated(BTreeMap::new())).await {
            Ok(_) => info!("generated configuration removed, no manifest is configured"),
            Err(failed) => {
                warn!(error = %Chain(&failed), "removing the generated configuration failed");
                tokio::time::sleep(Intervals::default().retry).await;
            }
        }
    }
}

impl Cache {
    /// Logs objects that are rejected now and were not before.
    fn report(&mut self, generated: &Generated) {
        for reason in generated
            .rejected_sections
            .iter()
            .filter(|reason| !self.reported_sections.contains(reason))
        {
            warn!(%reason, "section of the manifest rejected");
        }
        self.reported_sections
            .clone_from(&generated.rejected_sections);
        let all = generated.rejected.iter().map(|one| {
            let (namespace, name) = (one.namespace.clone(), one.name.clone());
            (one.kind, namespace, name, one.reason.clone())
        });
        let now: BTreeSet<_> = all.collect();
        for (kind, namespace, name, reason) in now.difference(&self.reported) {
            warn!(kind = kind.name(), %namespace, %name, %reason, "object rejected");
        }
        self.reported = now;
    }
}

/// Clears the metrics of the generator when the leadership ends.
struct ClearOnDrop(Arc<Metrics>);

impl Drop for ClearOnDrop {
    fn drop(&mut self) {
        self.0.clear_generated();
    }
}
