//! Discovers the instances of Consul services, with one watch of the catalog and one of each service.
//!
//! A watch is a blocking query: Consul responds when something has changed, or after two minutes.
//!
//! Source: `discovery/consul/consul.go` in Prometheus.
mod endpoint;
mod service;
mod watch;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use config::{ConsulDiscovery, TargetGroup};
use parking_lot::Mutex;
use runtime::{Chain, Components};
use serde::Deserialize;
use tokio::{
    sync::Notify,
    time::{Interval, MissedTickBehavior, interval, sleep},
};
use tokio_util::task::AbortOnDropHandle;
use tracing::error;

use self::{endpoint::Endpoint, watch::Agent};
use super::{Failure, Publisher};

/// Time before the next query after a failure.
const RETRY: Duration = Duration::from_secs(15);
/// The maximum number of services of a section. Each needs a connection.
const MAX_SERVICES: usize = 5000;

/// Watches the services and publishes their instances.
pub(crate) async fn run(discovery: ConsulDiscovery, components: Components, publisher: Publisher) {
    let endpoint = loop {
        let section = discovery.clone();
        let read = move || Endpoint::of(&section, |name| std::env::var(name).unwrap_or_default());
        let failed = match components.offload.run(read).await {
            Ok(endpoint) => break endpoint,
            Err(failed) => Chain(&failed).to_string(),
        };
        error!(error = %failed, "creating the consul client failed");
        let _failure = publisher.failure("consul", failed);
        publisher.metrics().refresh_failed("consul");
        publisher.report_unavailable();
        sleep(RETRY).await;
    };
    let agent = Agent::new(discovery, endpoint, components, publisher.clone());
    let datacenter = datacenter(&agent).await;
    let shared = Arc::new(Shared {
        agent,
        datacenter,
        catalog: Mutex::default(),
        changed: Notify::new(),
    });
    let publish_changes = async {
        loop {
            shared.changed.notified().await;
            if let Some(groups) = shared.groups() {
                publisher.publish(groups);
            }
        }
    };
    let mut services = Services {
        shared: Arc::clone(&shared),
        running: BTreeMap::new(),
        excess: None,
    };
    tokio::select! {
        () = publish_changes => {}
        () = services.watch() => {}
    }
}

/// Returns the configured datacenter, or that of the agent once it responds.
async fn datacenter(agent: &Agent) -> String {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Own {
        config: Config,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Config {
        datacenter: String,
    }
    if !agent.discovery.datacenter.is_empty() {
        return agent.discovery.datacenter.clone();
    }
    let mut _failure;
    loop {
        match agent.get::<Own>("agent/self", &[], None).await {
            Ok((own, _)) => return own.config.datacenter,
            Err(failed) => {
                error!(error = %Chain(&failed), "Error retrieving datacenter name");
                _failure = agent.failure(Chain(&failed));
                sleep(RETRY).await;
            }
        }
    }
}

/// State shared by all watches of a section.
struct Shared {
    agent: Agent,
    datacenter: String,
    catalog: Mutex<Catalog>,
    changed: Notify,
}

#[derive(Default)]
struct Catalog {
    /// Whether the list of services has been read.
    is_listed: bool,
    /// The target group of each service, `None` before its first response.
    services: BTreeMap<String, Option<TargetGroup>>,
}

impl Shared {
    /// Returns the groups of all services. `None` until each of them has responded.
    fn groups(&self) -> Option<Vec<TargetGroup>> {
        let catalog = self.catalog.lock();
        let groups: Option<Vec<_>> = catalog.services.values().cloned().collect();
        groups.filter(|_| catalog.is_listed)
    }

    fn update(&self, change: impl FnOnce(&mut Catalog)) {
        change(&mut self.catalog.lock());
        self.changed.notify_one();
    }
}

/// The watches of services, which stop when this is dropped.
struct Services {
    shared: Arc<Shared>,
    running: BTreeMap<String, AbortOnDropHandle<()>>,
    /// Set while the catalog has more services than are watched.
    excess: Option<Failure>,
}

impl Services {
    async fn watch(&mut self) {
        let shared = Arc::clone(&self.shared);
        let discovery = &shared.agent.discovery;
        let is_named = !discovery.services.is_empty();
        if is_named && discovery.tags.is_empty() && discovery.filter.is_empty() {
            self.watch_services(discovery.services.iter().cloned().collect());
            return std::future::pending().await;
        }
        let mut index = 0;
        let mut timer = query_timer(discovery).await;
        let mut _failure;
        loop {
            let filter = [("filter", discovery.filter.as_str())];
            let response = (shared.agent).get::<BTreeMap<String, Vec<String>>>(
                "catalog/services",
                &filter,
                Some(index),
            );
            let response = response.await;
            _failure = (response.as_ref().err()).map(|failed| shared.agent.failure(Chain(failed)));
            match response {
                Ok((services, next)) => {
                    // The index stays the same if the query timed out without a change.
                    if next != index {
                        index = next;
                        let wanted = services.into_iter().filter(|(name, tags)| {
                            let is_wanted = !is_named || discovery.services.contains(name);
                            is_wanted && discovery.tags.iter().all(|tag| tags.contains(tag))
                        });
                        self.watch_services(wanted.map(|(name, _)| name).collect());
                    }
                    timer.tick().await;
                }
                Err(failed) => {
                    error!(error = %Chain(&failed), "Error refreshing service list");
                    index = 0;
                    sleep(RETRY).await;
                }
            }
        }
    }

    /// Starts watches of new services and stops those of services that are not in `names`.
    fn watch_services(&mut self, names: BTreeSet<String>) {
        if names.len() > MAX_SERVICES {
            let (n_services, limit) = (names.len(), MAX_SERVICES);
            error!(
                n_services,
                limit, "too many consul services, select fewer by name or tag"
            );
            let error =
                format!("{n_services} services are more than {limit}: select fewer by name or tag");
            self.excess = Some(self.shared.agent.failure(error));
            return;
        }
        self.excess = None;
        self.running.retain(|name, _| names.contains(name));
        for name in &names {
            self.running.entry(name.clone()).or_insert_with(|| {
                let watch = service::watch(Arc::clone(&self.shared), name.clone());
                AbortOnDropHandle::new(tokio::spawn(watch))
            });
        }
        self.shared.update(|catalog| {
            catalog.is_listed = true;
            catalog.services.retain(|name, _| names.contains(name));
            for name in names {
                catalog.services.entry(name).or_default();
            }
        });
    }
}

/// Returns a timer that limits the rate of queries. After a query that took longer than the interval, the next one
/// starts at once.
async fn query_timer(discovery: &ConsulDiscovery) -> Interval {
    let period = discovery.refresh_interval.to_std();
    let mut timer = interval(period.max(Duration::from_millis(1)));
    timer.set_missed_tick_behavior(MissedTickBehavior::Skip);
    // The first tick is immediate.
    timer.tick().await;
    timer
}

#[cfg(test)]
mod tests;
