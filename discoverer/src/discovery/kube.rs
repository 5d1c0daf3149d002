//! Kubernetes service discovery. This is the only module that uses kube.
//!
//! ```text
//! API server ──> watches, shared by sections ──> Objects ──> target groups by role ──> provider
//! ```
//!
//! [`Objects`] and the conversion to target groups are pure. Sections of the configuration that need the same objects
//! share a watch. A section publishes nothing before each of its watches has received a list or was denied access. A
//! watch that fails keeps its objects. Namespaces without access are skipped.
//!
//! [`Cluster`] watches the custom resources of Prometheus Operator. [`TlsSecrets`] contain the certificates of the cluster.
//!
//! Source: `discovery/kubernetes` in Prometheus.
mod client;
mod custom;
mod endpoint;
mod endpoints;
mod ingress;
mod inventory;
mod labels;
mod lean;
mod node;
mod node_zones;
mod objects;
mod own_pods;
mod pod;
mod progress;
mod provider;
mod service;
mod shared_watch;
mod slice;
mod tls_secrets;
mod values;
mod watch;

use config::{AttachMetadata, KubernetesRole, TargetGroup};
use tracing::warn;

use super::size;

pub(crate) use custom::{Cluster, KindState};
pub(crate) use objects::Objects;
use objects::Tables;
pub use own_pods::{Pods, PodsError};
pub(crate) use provider::run;
pub(crate) use shared_watch::WatchRegistry;
pub use tls_secrets::{TlsSecretError, TlsSecrets};
pub(crate) use values::{ValueError, Values};

/// The maximum memory of the targets of one object. Every user of the cluster can create a pod with thousands of ports and large
/// annotations, which would kill one leader after the other.
const MAX_GROUP_BYTES: usize = 128 << 20;

/// Returns the target groups of `role` in the namespaces for which `is_ready` is true.
fn groups(
    role: KubernetesRole,
    attach: AttachMetadata,
    objects: &Objects,
    is_ready: &dyn Fn(&str) -> bool,
) -> Vec<TargetGroup> {
    match role {
        KubernetesRole::Node => each(&objects.nodes, is_ready, node::group),
        KubernetesRole::Pod => each(&objects.pods, is_ready, |one| {
            pod::group(one, attach, objects)
        }),
        KubernetesRole::Service => each(&objects.services, is_ready, |one| {
            service::group(one, attach, objects)
        }),
        KubernetesRole::Endpoints => each(&objects.endpoints, is_ready, |one| {
            endpoints::group(one, attach, objects)
        }),
        KubernetesRole::EndpointSlice => each(&objects.slices, is_ready, |one| {
            slice::group(one, attach, objects)
        }),
        KubernetesRole::Ingress => each(&objects.ingresses, is_ready, |one| {
            ingress::group(one, attach, objects)
        }),
    }
}

fn each<K>(
    tables: &Tables<K>,
    is_ready: &dyn Fn(&str) -> bool,
    group: impl Fn(&K) -> TargetGroup,
) -> Vec<TargetGroup> {
    let ready = tables.iter();
    let ready = ready.filter(|((namespace, _), _)| is_ready(namespace));
    ready
        .map(|(_, object)| group(object))
        .filter(is_within_limit)
        .collect()
}

fn is_within_limit(group: &TargetGroup) -> bool {
    let is_within = size::of_group(group) <= MAX_GROUP_BYTES;
    if !is_within {
        warn!(
            object = group.source,
            limit_mib = MAX_GROUP_BYTES >> 20,
            "ignoring an object whose targets need too much memory; reduce its ports or annotations"
        );
    }
    is_within
}

#[cfg(test)]
mod tests;
