//! Discovers the machines or services of a platform by listing them periodically.
mod azure;
mod ec2;
mod gce;
mod meta;
mod nomad;
mod swarm;
#[cfg(test)]
mod tests;

use std::time::Duration;

use config::{Platform, PolledDiscovery, TargetGroup};
use model::Labels;
use runtime::{Components, RequestMemory};
use serde_json::Value;

use self::meta::Meta;
use super::{
    Publisher,
    api_client::{self, ApiClient, ApiError},
    docker,
    refresh::{self, RefreshError},
};
use crate::names::host_port;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Ends a listing whose pages never do.
const LISTING_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// Lists the targets periodically and publishes them.
pub(crate) async fn run(discovery: PolledDiscovery, components: Components, publisher: Publisher) {
    let (every, api) = (
        discovery.refresh_interval.to_std(),
        Api::new(discovery, components),
    );
    refresh::run(api.mechanism(), || api.groups(), every, publisher).await;
}

/// The API of a platform.
struct Api {
    discovery: PolledDiscovery,
    client: ApiClient,
    /// Its URL, without a slash at the end.
    base: String,
    azure_interfaces: azure::Interfaces,
    ec2_zones: ec2::Zones,
}

/// The targets of a listing so far.
struct Found {
    targets: Vec<Labels>,
    memory: RequestMemory,
}

impl Found {
    fn add(&mut self, host: &str, port: u16, meta: &Meta) -> Result<(), ApiError> {
        let labels = meta.to_labels().with("__address__", &host_port(host, port));
        self.memory
            .reserve(labels.n_bytes())
            .map_err(|_| ApiError::TooLarge)?;
        self.targets.push(labels);
        Ok(())
    }
}

impl Api {
    fn new(mut discovery: PolledDiscovery, mut components: Components) -> Self {
        if matches!(discovery.platform, Platform::Ec2 { .. }) && discovery.http.tls.ca.is_none() {
            discovery.http.tls.ca = fetch::aws_ca_bundle();
        }
        let base = match discovery.platform {
            Platform::DockerSwarm { .. } => {
                docker::base_url(&discovery.server, &discovery.http, &mut components)
            }
            _ => discovery.server.trim_end_matches('/').to_owned(),
        };
        Self {
            client: ApiClient::new(discovery.http.clone(), &components),
            base,
            azure_interfaces: Default::default(),
            ec2_zones: Default::default(),
            discovery,
        }
    }

    fn mechanism(&self) -> &'static str {
        match self.discovery.platform {
            Platform::Azure { .. } => "azure",
            Platform::DockerSwarm { .. } => "dockerswarm",
            Platform::Ec2 { .. } => "ec2",
            Platform::Gce { .. } => "gce",
            Platform::Nomad { .. } => "nomad",
        }
    }

    fn meta(&self) -> Meta {
        Meta::new(self.mechanism())
    }

    async fn get(&self, path: &str) -> Result<Value, ApiError> {
        let request = api_client::request(format!("{}{path}", self.base), REQUEST_TIMEOUT);
        self.client.call(&request, None).await?.parse().await
    }

    async fn groups(&self) -> Result<Vec<TargetGroup>, RefreshError> {
        let mut found = Found {
            targets: Vec::new(),
            memory: self.client.memory.new_request(),
        };
        let listed = tokio::time::timeout(LISTING_TIMEOUT, self.list(&mut found)).await;
        listed.map_err(|_| {
            ApiError::Invalid(format!("the listing took more than {LISTING_TIMEOUT:?}"))
        })??;
        let groups = vec![TargetGroup {
            source: self.mechanism().to_owned(),
            targets: found.targets,
            labels: Labels::default(),
        }];
        drop(found.memory);
        self.client.admit(&groups)?;
        Ok(groups)
    }

    async fn list(&self, found: &mut Found) -> Result<(), ApiError> {
        match &self.discovery.platform {
            Platform::Azure {
                subscription_id,
                tenant_id,
                resource_group,
            } => azure::list(self, subscription_id, tenant_id, resource_group, found).await,
            Platform::DockerSwarm { role, filters } => {
                swarm::list(self, role, filters, found).await
            }
            Platform::Ec2 { filters } => ec2::list(self, filters, found).await,
            Platform::Gce {
                project,
                zone,
                filter,
                tag_separator,
            } => gce::list(self, project, zone, filter, tag_separator, found).await,
            Platform::Nomad {
                namespace,
                region,
                allow_stale,
                tag_separator,
            } => nomad::list(self, namespace, region, *allow_stale, tag_separator, found).await,
        }
    }
}

/// Escapes `text` as a segment of a path.
fn segment(text: &str) -> String {
    String::from_iter(url::form_urlencoded::byte_serialize(text.as_bytes())).replace('+', "%20")
}
