//! Providers, which run one task for each distinct discovery section.
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use config::{Config, Discovery};
use futures::FutureExt as _;
use model::quote::quote;
use parking_lot::Mutex;
use runtime::Components;
use tokio::sync::{Notify, watch};
use tokio_util::task::AbortOnDropHandle;

use super::{Groups, Metrics, Publisher, consul, dns, docker, file, http, kube, polled};

/// The running providers, which stop when this is dropped.
pub(crate) struct Providers {
    running: Vec<Provider>,
    components: Components,
    /// The watches of Kubernetes clusters.
    pub(super) kubernetes_watches: Arc<kube::WatchRegistry>,
    changed: Arc<Notify>,
    metrics: Arc<Metrics>,
}

struct Provider {
    discovery: Discovery,
    groups: watch::Receiver<Groups>,
    unavailable: Arc<AtomicBool>,
    /// See [`Publisher::user`].
    user: Arc<Mutex<String>>,
    /// `None` for groups that never change.
    _task: Option<AbortOnDropHandle<()>>,
}

impl Providers {
    /// Creates an empty set of providers, which will notify `changed` of new groups.
    pub(crate) fn new(components: Components, changed: Arc<Notify>, metrics: Arc<Metrics>) -> Self {
        Self {
            running: Vec::new(),
            components,
            kubernetes_watches: Arc::default(),
            changed,
            metrics,
        }
    }

    /// Starts the providers of `config` and stops all others. Providers that are in both the old and the new
    /// configuration keep running.
    pub(crate) fn apply(&mut self, config: &Config) {
        let jobs = config.jobs.iter().flat_map(|job| &job.discovery);
        let alertmanagers = config.alerting.alertmanagers.iter();
        let sections = Vec::from_iter(jobs.chain(alertmanagers.flat_map(|a| &a.discovery)));
        self.running.retain(|p| sections.contains(&&p.discovery));
        for provider in &self.running {
            *provider.user.lock() = user_of(&provider.discovery, config);
        }
        for discovery in sections {
            if !self.running.iter().any(|p| p.discovery == *discovery) {
                let started = self.start(discovery, user_of(discovery, config));
                self.running.push(started);
            }
        }
    }

    fn start(&self, discovery: &Discovery, name: String) -> Provider {
        let (publisher, groups) =
            Publisher::new(Arc::clone(&self.changed), Arc::clone(&self.metrics));
        let unavailable = Arc::clone(&publisher.unavailable);
        let user = Arc::clone(&publisher.user);
        *user.lock() = name;
        let (components, offload) = (self.components.clone(), self.components.offload);
        let watches = Arc::clone(&self.kubernetes_watches);
        let task = match discovery.clone() {
            Discovery::Static(groups) => {
                publisher.publish(groups);
                None
            }
            Discovery::File(files) => Some(file::run(files, offload, publisher).boxed()),
            Discovery::Kubernetes(cluster) => {
                Some(kube::run(*cluster, components, watches, publisher).boxed())
            }
            Discovery::Http(server) => Some(http::run(*server, components, publisher).boxed()),
            Discovery::Dns(names) => Some(dns::run(names, offload, publisher).boxed()),
            Discovery::Consul(agent) => Some(consul::run(*agent, components, publisher).boxed()),
            Discovery::Docker(daemon) => Some(docker::run(*daemon, components, publisher).boxed()),
            Discovery::Polled(api) => Some(polled::run(*api, components, publisher).boxed()),
            Discovery::Unsupported { .. } => {
                publisher.publish(Vec::new());
                None
            }
        };
        Provider {
            discovery: discovery.clone(),
            groups,
            unavailable,
            user,
            _task: task.map(tokio::spawn).map(AbortOnDropHandle::new),
        }
    }

    /// Returns the groups of each scrape job, one entry per discovery section.
    pub(crate) fn job_groups(&self, config: &Config) -> Vec<Vec<Groups>> {
        let jobs = config.jobs.iter();
        jobs.map(|job| self.groups_of(&job.discovery, |_| None))
            .collect()
    }

    /// Returns the groups of each Alertmanager section. A provider that reported itself unavailable counts as empty, so
    /// that alerts do not wait for it.
    pub(crate) fn alertmanager_groups(&self, config: &Config) -> Vec<Vec<Groups>> {
        let unavailable = |provider: &Provider| provider.unavailable.load(Ordering::Relaxed);
        let nothing = |provider: &Provider| unavailable(provider).then(Arc::default);
        let sections = config.alerting.alertmanagers.iter();
        sections
            .map(|all| self.groups_of(&all.discovery, nothing))
            .collect()
    }

    /// Returns true if the provider of `section` is not supported, or could not start.
    pub(crate) fn has_failed(&self, section: &Discovery) -> bool {
        let has_failed = |provider: &Provider| {
            provider.unavailable.load(Ordering::Relaxed)
                && provider.groups.borrow().is_none()
                && provider.discovery == *section
        };
        matches!(section, Discovery::Unsupported { .. }) || self.running.iter().any(has_failed)
    }

    /// Returns the groups of each section, or the result of `otherwise` if its provider has not published yet.
    fn groups_of(
        &self,
        mechanisms: &[Discovery],
        otherwise: impl Fn(&Provider) -> Groups,
    ) -> Vec<Groups> {
        let found = |discovery: &Discovery| {
            let provider = self.running.iter().find(|p| p.discovery == *discovery)?;
            let groups = provider.groups.borrow().clone();
            groups.or_else(|| otherwise(provider))
        };
        mechanisms.iter().map(found).collect()
    }
}

/// Names the first job with the section `discovery`. A section of no job finds Alertmanagers.
fn user_of(discovery: &Discovery, config: &Config) -> String {
    let job = (config.jobs.iter()).find(|job| job.discovery.contains(discovery));
    job.map_or_else(
        || "alerting".to_owned(),
        |job| format!("job {}", quote(&job.name)),
    )
}

#[cfg(test)]
mod tests {
    use config::{Bundle, ParseContext};

    use super::*;

    #[tokio::test]
    async fn targets_wait_for_an_unavailable_provider_and_alerts_do_not() {
        let cluster = "kubernetes_sd_configs: [{role: pod, kubeconfig_file: /nowhere}]";
        let main = format!(
            "scrape_configs: [{{job_name: j, {cluster}}}]\nalerting: {{alertmanagers: [{{{cluster}}}]}}"
        );
        let bundle = Bundle {
            main,
            ..Bundle::default()
        };
        let config = Config::from_bundle(&bundle, &ParseContext::default()).unwrap();
        let changed = Arc::new(Notify::new());
        let mut providers =
            Providers::new(Components::system(), Arc::clone(&changed), Arc::default());
        providers.apply(&config);
        assert_eq!(providers.alertmanager_groups(&config), [[None]]);
        changed.notified().await;
        assert_eq!(providers.job_groups(&config), [[None]]);
        assert!(providers.has_failed(&config.jobs[0].discovery[0]));
        let failures = providers.metrics.failures.list().failures;
        assert!(failures[0].error.starts_with("job \"j\": "), "{failures:?}");
        assert_eq!(
            providers.alertmanager_groups(&config),
            [[Some(Arc::default())]]
        );
    }
}
