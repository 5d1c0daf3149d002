//! The pages of a cluster's exporters. They have the series that common rules and dashboards join, and others up to a usual size.
use model::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use super::{
    cluster::{CONTAINERS, Cluster, PODS_PER_NODE},
    page::Page,
    signal::Housekeeping,
};

const GIB: f64 = (1 << 30) as f64;
const N_CPUS: u32 = 16;
const DIRECTIONS: [&str; 2] = ["receive", "transmit"];

pub(super) fn node_exporter(page: &mut Page) {
    for cpu in (0..N_CPUS).map(|cpu| cpu.to_string()) {
        for mode in [
            "idle", "iowait", "irq", "nice", "softirq", "steal", "system", "user",
        ] {
            let rate = if mode == "idle" { 0.9 } else { 0.04 };
            page.counter(
                "node_cpu_seconds_total",
                &[("cpu", &cpu), ("mode", mode)],
                rate,
            );
        }
    }
    page.constant("node_memory_MemTotal_bytes", &[], 64.0 * GIB);
    for kind in ["MemAvailable", "MemFree", "Buffers", "Cached", "Slab"] {
        page.gauge(&format!("node_memory_{kind}_bytes"), &[], 16.0 * GIB);
    }
    for minutes in [1, 5, 15] {
        page.gauge(&format!("node_load{minutes}"), &[], 8.0);
    }
    page.constant("node_timex_sync_status", &[], 1.0);
    page.constant("node_uname_info", &[], 1.0);
    for disk in 0..4 {
        let (device, mountpoint) = (format!("/dev/nvme{disk}n1"), format!("/mnt/{disk}"));
        let labels = [
            ("device", &*device),
            ("fstype", "ext4"),
            ("mountpoint", &mountpoint),
        ];
        let sizes = [
            ("size_bytes", 256.0 * GIB),
            ("avail_bytes", 150.0 * GIB),
            ("files", 2e7),
            ("files_free", 1e7),
            ("readonly", 0.0),
        ];
        for (name, value) in sizes {
            page.constant(&format!("node_filesystem_{name}"), &labels, value);
        }
        for name in [
            "io_time_seconds",
            "io_time_weighted_seconds",
            "read_bytes",
            "written_bytes",
        ] {
            page.counter(
                &format!("node_disk_{name}_total"),
                &[("device", &device[5..])],
                0.5,
            );
        }
    }
    for device in (0..8).map(|number| format!("eth{number}")) {
        for direction in DIRECTIONS {
            for unit in ["bytes", "packets", "drop"] {
                page.counter(
                    &format!("node_network_{direction}_{unit}_total"),
                    &[("device", &device)],
                    100.0,
                );
            }
        }
    }
    add_unused(page, "node", 500);
}

pub(super) fn kubelet(page: &mut Page, node: u32) {
    page.constant(
        "kubelet_node_name",
        &[("node", &Cluster::node_name(node))],
        1.0,
    );
    page.constant("kubelet_running_pods", &[], PODS_PER_NODE.into());
    page.histogram("kubelet_pleg_relist_duration_seconds", &[]);
    for operation in [
        "create", "exec", "kill", "list", "pull", "status", "sync", "update",
    ] {
        page.histogram(
            "kubelet_pod_worker_duration_seconds",
            &[("operation_type", operation)],
        );
    }
}

pub(super) fn cadvisor(page: &mut Page, cluster: Cluster, node: u32, at: Timestamp) {
    for pod in cluster.pods(node, at) {
        for container in CONTAINERS {
            let name = format!("{}{container}", pod.uid);
            let id = format!(
                "/kubepods.slice/kubepods-burstable-pod{}.slice/cri-containerd-{name}.scope",
                pod.uid
            );
            let image = format!("registry.example/{}/{container}:1.4.2", pod.deployment.name);
            page.set_labels(&[
                ("container", container),
                ("id", &id),
                ("image", &image),
                ("name", &name),
                ("namespace", &pod.deployment.namespace),
                ("pod", &pod.name),
            ]);
            let housekeeping = cluster.has_own_timestamps.then(|| Housekeeping {
                started: pod.life.start,
                jitter: cluster.has_jitter.then(|| xxh3_64(name.as_bytes())),
            });
            page.set_pod(pod.life.clone(), housekeeping);
            page.counter("container_cpu_usage_seconds_total", &[], 0.2);
            page.counter("container_cpu_cfs_periods_total", &[], 10.0);
            for unit in ["reads", "writes", "reads_bytes", "writes_bytes"] {
                page.counter(
                    &format!("container_fs_{unit}_total"),
                    &[("device", "/dev/nvme0n1")],
                    50.0,
                );
            }
            for kind in ["working_set_bytes", "rss", "cache", "swap"] {
                page.gauge(&format!("container_memory_{kind}"), &[], GIB / 5.0);
            }
            for direction in DIRECTIONS {
                for unit in ["bytes", "packets", "packets_dropped"] {
                    page.counter(
                        &format!("container_network_{direction}_{unit}_total"),
                        &[("interface", "eth0")],
                        100.0,
                    );
                }
            }
            add_unused(page, "container", 19);
        }
    }
}

pub(super) fn kube_state_metrics(page: &mut Page, cluster: Cluster, at: Timestamp) {
    for number in 0..cluster.n_nodes {
        let node = Cluster::node_name(number);
        page.set_labels(&[("node", &node)]);
        page.constant("kube_node_info", &[], 1.0);
        page.constant(
            "kube_node_status_condition",
            &[("condition", "Ready"), ("status", "true")],
            1.0,
        );
        for (resource, amount) in [
            ("cpu", N_CPUS.into()),
            ("memory", 64.0 * GIB),
            ("pods", 110.0),
        ] {
            for name in ["kube_node_status_allocatable", "kube_node_status_capacity"] {
                page.constant(name, &[("resource", resource)], amount);
            }
        }
        for pod in cluster.pods(number, at) {
            page.set_labels(&[
                ("namespace", &pod.deployment.namespace),
                ("pod", &pod.name),
                ("uid", &pod.uid),
            ]);
            page.set_pod(pod.life, None);
            add_pod_state(page, &node, &pod.deployment.replica_set);
        }
    }
    for deployment in cluster.deployments() {
        page.set_labels(&[("namespace", &deployment.namespace)]);
        let owner = [
            ("owner_is_controller", "true"),
            ("owner_kind", "Deployment"),
            ("owner_name", &deployment.name),
            ("replicaset", &deployment.replica_set),
        ];
        page.constant("kube_replicaset_owner", &owner, 1.0);
        for name in [
            "spec_replicas",
            "status_replicas_available",
            "status_replicas_updated",
            "status_observed_generation",
        ] {
            page.constant(
                &format!("kube_deployment_{name}"),
                &[("deployment", &deployment.name)],
                5.0,
            );
        }
    }
}

fn add_pod_state(page: &mut Page, node: &str, replica_set: &str) {
    let info = [
        ("created_by_kind", "ReplicaSet"),
        ("created_by_name", replica_set),
        ("host_network", "false"),
        ("node", node),
    ];
    page.constant("kube_pod_info", &info, 1.0);
    let owner = [
        ("owner_is_controller", "true"),
        ("owner_kind", "ReplicaSet"),
        ("owner_name", replica_set),
    ];
    page.constant("kube_pod_owner", &owner, 1.0);
    for phase in ["Failed", "Pending", "Running", "Succeeded", "Unknown"] {
        page.constant(
            "kube_pod_status_phase",
            &[("phase", phase)],
            (phase == "Running").into(),
        );
    }
    for condition in ["false", "true", "unknown"] {
        page.constant(
            "kube_pod_status_ready",
            &[("condition", condition)],
            (condition == "true").into(),
        );
    }
    for container in CONTAINERS {
        for (resource, amount) in [("cpu", 0.1), ("memory", GIB / 4.0)] {
            let labels = [
                ("container", container),
                ("node", node),
                ("resource", resource),
            ];
            page.constant("kube_pod_container_resource_requests", &labels, amount);
            page.constant("kube_pod_container_resource_limits", &labels, 4.0 * amount);
        }
        page.constant(
            "kube_pod_container_status_restarts_total",
            &[("container", container)],
            0.0,
        );
        for number in 0..7 {
            page.constant(
                &format!("kube_pod_container_unused_{number}"),
                &[("container", container)],
                0.0,
            );
        }
    }
}

pub(super) fn apiserver(page: &mut Page) {
    for (number, scope) in (0..60).zip(["cluster", "namespace", "resource"].into_iter().cycle()) {
        for verb in ["DELETE", "GET", "LIST", "PATCH", "POST", "PUT"] {
            let resource = format!("resource{number}");
            page.set_labels(&[
                ("component", "apiserver"),
                ("resource", &resource),
                ("scope", scope),
                ("verb", verb),
            ]);
            page.histogram("apiserver_request_sli_duration_seconds", &[]);
            page.counter("apiserver_request_total", &[("code", "200")], 1.0);
        }
    }
}

/// Adds `n` series that nothing reads. Every second one changes.
fn add_unused(page: &mut Page, prefix: &str, n: u32) {
    for number in 0..n {
        page.counter(
            &format!("{prefix}_unused_{number}"),
            &[],
            (number % 2).into(),
        );
    }
}
