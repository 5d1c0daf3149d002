//! The role `pod`: one target per container port.
//!
//! Source: `discovery/kubernetes/pod.go` in Prometheus.
use super::{
    Objects,
    labels::{LabelBuilder, controller},
    lean::{Container, Pod},
    objects::key,
};
use crate::names::host_port;
use config::{AttachMetadata, TargetGroup};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;

/// Returns the target group of a pod. It is empty if the pod has no IP address, or if node metadata is to be attached
/// and the node is unknown.
pub(crate) fn group(pod: &Pod, attach: AttachMetadata, objects: &Objects) -> TargetGroup {
    let (namespace, name) = key(&pod.metadata);
    let source = format!("pod/{namespace}/{name}");
    // The node is unknown if a selector excludes it.
    let left_out = attach.node && !objects.has_node(node(pod).unwrap_or_default());
    let Some(ip) = ip(pod).filter(|_| !left_out) else {
        return LabelBuilder::default().group(source, Vec::new());
    };
    let mut labels = labels(pod, attach, objects);
    labels.namespace(&namespace, attach, objects);
    if attach.node {
        labels.node(node(pod), objects);
    }
    let mut targets = Vec::new();
    for (container, init) in containers(pod) {
        let mut common = LabelBuilder::default();
        common.meta("pod_container_name", &*container.name);
        common.meta_if("pod_container_id", id(pod, container, init));
        common.meta_if("pod_container_image", container.image.as_ref());
        common.meta("pod_container_init", init.to_string());
        let ports = container.ports.as_deref().unwrap_or_default();
        if ports.is_empty() {
            // As in Prometheus, relabeling adds the port.
            let mut target = common.clone();
            target.set("__address__", ip);
            targets.push(target.labels());
        }
        for port in ports {
            let mut target = common.clone();
            target.set("__address__", host_port(ip, port.container_port));
            target.meta("pod_container_port_number", port.container_port.to_string());
            target.meta_if("pod_container_port_name", port.name.as_ref());
            target.meta_if("pod_container_port_protocol", port.protocol.as_ref());
            targets.push(target.labels());
        }
    }
    labels.group(source, targets)
}

/// Returns the labels of all targets that belong to a pod.
pub(crate) fn labels(pod: &Pod, attach: AttachMetadata, objects: &Objects) -> LabelBuilder {
    let mut labels = LabelBuilder::default();
    labels.object("pod", &pod.metadata);
    let status = pod.status.as_ref();
    labels.meta_if("pod_ip", ip(pod));
    labels.meta("pod_ready", ready(pod));
    labels.meta_if("pod_phase", status.and_then(|s| s.phase.as_ref()));
    labels.meta_if("pod_node_name", node(pod));
    labels.meta_if("pod_host_ip", status.and_then(|s| s.host_ip.as_ref()));
    labels.meta_if("pod_uid", pod.metadata.uid.as_ref());
    if let Some(owner) = controller(&pod.metadata) {
        labels.meta("pod_controller_kind", &owner.kind);
        labels.meta("pod_controller_name", &owner.name);
        attach_owners(&mut labels, owner, pod, attach, objects);
    }
    labels
}

/// Sets the names of the Deployment, Job or CronJob that created the pod.
fn attach_owners(
    labels: &mut LabelBuilder,
    owner: &OwnerReference,
    pod: &Pod,
    attach: AttachMetadata,
    objects: &Objects,
) {
    let (kind, name) = (&owner.kind, &owner.name);
    let key = (key(&pod.metadata).0, name.clone());
    if attach.deployment && kind == "ReplicaSet" {
        let replica_set = objects.replica_sets.get(&key);
        let owner = replica_set.and_then(|set| controller(&set.metadata));
        let deployment = owner.filter(|owner| owner.kind == "Deployment");
        labels.meta_if("pod_deployment_name", deployment.map(|d| &d.name));
    }
    if attach.job && kind == "Job" {
        labels.meta("pod_job_name", name);
    }
    if attach.cronjob && kind == "Job" {
        let job = objects.jobs.get(&key);
        let owner = job.and_then(|job| controller(&job.metadata));
        let cron = owner.filter(|owner| owner.kind == "CronJob");
        labels.meta_if("pod_cronjob_name", cron.map(|c| &c.name));
    }
}

/// Returns the IP address of the pod, if it has one.
pub(crate) fn ip(pod: &Pod) -> Option<&str> {
    let ip = pod.status.as_ref()?.pod_ip.as_deref()?;
    (!ip.is_empty()).then_some(ip)
}

/// Returns the name of the node that the pod runs on.
fn node(pod: &Pod) -> Option<&str> {
    pod.spec.as_ref()?.node_name.as_deref()
}

/// Returns all containers, each with whether it is an init container.
pub(crate) fn containers(pod: &Pod) -> impl Iterator<Item = (&Container, bool)> {
    let spec = pod.spec.iter();
    let init = spec
        .clone()
        .flat_map(|s| s.init_containers.iter().flatten());
    let containers = spec.flat_map(|s| s.containers.iter().flatten());
    let containers = containers.map(|container| (container, false));
    containers.chain(init.map(|container| (container, true)))
}

fn id<'p>(pod: &'p Pod, container: &Container, init: bool) -> Option<&'p str> {
    let status = pod.status.as_ref()?;
    let statuses = if init {
        &status.init_container_statuses
    } else {
        &status.container_statuses
    };
    let mut statuses = statuses.iter().flatten();
    let status = statuses.find(|status| status.name == container.name)?;
    status.container_id.as_deref()
}

fn ready(pod: &Pod) -> String {
    let status = pod.status.iter();
    let mut conditions = status.flat_map(|status| status.conditions.iter().flatten());
    let ready = conditions.find(|condition| &*condition.type_ == "Ready");
    ready.map_or("unknown".to_owned(), |ready| ready.status.to_lowercase())
}
