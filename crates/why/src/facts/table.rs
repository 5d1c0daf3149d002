//! The facts that can be known about a subject. Each row is a query, and a sentence for its results. No row names an alert or a job.
//!
//! A row is evaluated if the subject has all the variables of its query:
//!
//! | variable | matches |
//! |---|---|
//! | `$pods` | the pod, or the pods of the workload, claim or targets |
//! | `$owned`, `$earlier` | all pods of their workload, and those that it had an hour before the alert |
//! | `$peers` | the same as `$owned`, or as `$pods` if no workload is known |
//! | `$pending` | those of these pods that have no node |
//! | `$nodes`, `$machines` | the node, or the nodes of these pods, by `node` and by `instance` |
//! | `$guests` | the pods on a node that is the subject |
//! | `$filesystems` | the filesystem that the alert names, or those of its node |
//! | `$claims` | the claim, or the claims of the pods |
//! | `$workload`, `$owner` | the workload, by a label such as `deployment` and by `owner_name` |
//! | `$targets` | the targets of the alert, unless these only report about the subject |
//! | `$namespace` | the namespace of the subject |
//! | `$begin`, `$end`, `$window` | are an hour before the alert, the time of the facts, and the time between these |
//!
//! A sentence that states a speed takes it from `deriv`. `rate` is too low for a series that is younger than its range.
//! A container has a series for each of its starts, so speeds add up only after a `max` by container.
//!
//! A pushed series may end without a staleness marker, so one that exists only during a state needs the confirmation of a gauge.
//!
//! A sentence in the present tense needs a query without a window. One with `since` must state all that its query requires.
//!
//! Sentences are written like annotations. They also have these labels:
//!
//! | label | value |
//! |---|---|
//! | `since`, `at` | when the query began to have this result, with that word before it |
//! | `is_older` | is set if that is unknown, since the result is as old as the window or the data |
//! | `time` | the value of the result as a time |
//! | `series` | a selector of the result, such as `wal_bytes{slot="cdc"}`, for a query that copies the metric's name into the label `metric` |
//! | `error`, `mounts` | the error of a target's last scrape, and the pods of a claim |
use self::Weight::{Cause, Change, Detail, Routine, Symptom};
use crate::SubjectKind::{self, Job, Node, Pod, Target, Volume, Workload};

/// What a fact means for the headline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Weight {
    /// A trouble that raises alerts.
    Cause,
    /// Something that was done, which follows the trouble in the headline.
    Change,
    /// Something that is done all the time, such as a rollout, or a change long before the alert.
    /// It follows the trouble only if nothing else does.
    Routine,
    /// A trouble that others would explain. It heads the answer only without these.
    Symptom,
    /// It is only listed.
    Detail,
}

/// One kind of fact.
pub(super) struct Row {
    pub(super) weight: Weight,
    /// The subjects that the fact describes. For others, it keeps its weight only if it began in the window.
    pub(super) about: &'static [SubjectKind],
    /// If set, and the metrics of the alert have none of these words, a cause is only a detail, and a symptom is left out.
    pub(super) topics: &'static [&'static str],
    pub(super) query: &'static str,
    pub(super) sentence: &'static str,
}

const fn row(
    weight: Weight,
    about: &'static [SubjectKind],
    query: &'static str,
    sentence: &'static str,
) -> Row {
    Row {
        weight,
        about,
        topics: &[],
        query,
        sentence,
    }
}

impl Row {
    const fn on(self, topics: &'static [&'static str]) -> Self {
        Self { topics, ..self }
    }
}

const PODS: &[SubjectKind] = &[Pod, Workload];
const APPLICATIONS: &[SubjectKind] = &[Pod, Workload, Target, Job];
const TARGETS: &[SubjectKind] = &[Target, Job];
const MEMORY: &[&str] = &["memory", "vmstat", "oom"];
const CPU: &[&str] = &["cpu", "load"];
const NETWORK: &[&str] = &["conntrack", "network", "sockstat"];
const SLOWNESS: &[&str] = &["cpu", "duration", "latency"];
const DISK_SPACE: &[&str] = &["filesystem", "diskpressure", "nodefs", "imagefs"];

/// Among facts of the same weight, an earlier row comes first.
#[rustfmt::skip]
pub(super) const TABLE: &[Row] = &[
    // Nodes
    row(Cause, &[Node],
        r#"max by (node) (kube_node_status_condition{$nodes,condition="Ready",status="true"}) == 0"#,
        "The node {{$labels.node}} has not been ready {{$labels.since}}."),
    row(Cause, &[Node],
        r#"topk(3, sum by (namespace, pod) (max by (namespace, pod, container) (container_memory_working_set_bytes{$guests,container!="",container!="POD"}
             or last_over_time(container_memory_working_set_bytes{$guests,container!="",container!="POD"}[$window]) unless on () container_memory_working_set_bytes{$guests}))
           - on (namespace, pod) (sum by (namespace, pod) (container_memory_working_set_bytes{$guests,container!="",container!="POD"} @ $begin) or 0 * max by (namespace, pod) (kube_pod_info{$guests})) > 512 * 2^20)"#,
        "At its last scrape, the pod {{$labels.namespace}}/{{$labels.pod}} took {{humanize1024 $value}}B of memory that it did not take an hour before the alert.").on(MEMORY),
    row(Cause, &[Node],
        r#"topk(3, sum by (namespace, pod) (max by (namespace, pod, container) (deriv(container_cpu_usage_seconds_total{$guests,container!="",container!="POD"}[2m])))
           - (sum by (namespace, pod) (max by (namespace, pod, container) (deriv(container_cpu_usage_seconds_total{$guests,container!="",container!="POD"}[5m] @ $begin))) or 0 * max by (namespace, pod) (kube_pod_info{$guests})) > 0.25)"#,
        r#"The pod {{$labels.namespace}}/{{$labels.pod}} uses {{printf "%.1f" $value}} cores more than before."#).on(CPU),
    row(Cause, &[Node],
        "topk(3, max by (namespace, pod) (container_sockets{$guests} - min_over_time(container_sockets{$guests}[$window])) > 5000)",
        "The number of sockets of the pod {{$labels.namespace}}/{{$labels.pod}} has grown by {{humanize $value}}.").on(NETWORK),
    row(Cause, &[Node],
        r#"topk(3, round(sum by (namespace, pod) (deriv(container_network_transmit_packets_total{$guests}[2m]))
           - (sum by (namespace, pod) (deriv(container_network_transmit_packets_total{$guests}[5m] @ $begin)) or 0 * max by (namespace, pod) (kube_pod_info{$guests}))) > 1000
           unless on (namespace, pod) kube_pod_info{$guests,host_network="true"})"#,
        "The pod {{$labels.namespace}}/{{$labels.pod}} sends {{humanize $value}} packets a second more than before.").on(NETWORK),
    row(Cause, &[Node],
        r#"topk(3, sum by (namespace, pod) (container_fs_usage_bytes{$guests} - min_over_time(container_fs_usage_bytes{$guests}[$window])
           or kubelet_container_log_filesystem_used_bytes{$guests} - min_over_time(kubelet_container_log_filesystem_used_bytes{$guests}[$window])) > 512 * 2^20)"#,
        "The files and logs of the pod {{$labels.namespace}}/{{$labels.pod}} have grown by {{humanize1024 $value}}B.").on(DISK_SPACE),
    row(Cause, &[Node],
        r#"topk(3, sum by (namespace, pod) (max by (namespace, pod, container, device) (deriv(container_fs_writes_bytes_total{$guests,container!=""}[2m]))) > 10 * 2^20)"#,
        "The pod {{$labels.namespace}}/{{$labels.pod}} writes {{humanize1024 $value}}B a second.").on(&["node_disk", "filesystem", "diskpressure"]),
    row(Cause, &[Node],
        r#"max by (node, condition) (kube_node_status_condition{$nodes,status="true",
           condition=~".*(Pressure|Unavailable|Problem|Unhealthy|Deadlock|Error|Failure)|(Frequent|Corrupt|Readonly).*"}) == 1"#,
        "The node {{$labels.node}} has had {{$labels.condition}} {{$labels.since}}."),
    row(Cause, &[Node],
        r#"max by (node, condition) (kube_node_status_condition{$nodes,condition=~".+Ready",status="false"}) == 1"#,
        "{{$labels.condition}} of the node {{$labels.node}} has been false {{$labels.since}}."),
    row(Cause, &[Node],
        "max by (instance) (1 - last_over_time(node_memory_MemAvailable_bytes{$machines}[$window]) / last_over_time(node_memory_MemTotal_bytes{$machines}[$window])) > 0.95",
        "The memory of {{$labels.instance}} was {{humanizePercentage $value}} full at its last scrape."),
    row(Cause, &[Node],
        "max by (instance) (node_nf_conntrack_entries{$machines} / node_nf_conntrack_entries_limit{$machines}) > 0.9",
        "The connection tracking table of {{$labels.instance}} is {{humanizePercentage $value}} full."),
    row(Cause, &[Node],
        "max by (job, instance) (up{$machines} or up{$nodes}) == 0 and on () count(kube_pod_info{$guests})",
        "The target {{$labels.instance}} of {{$labels.job}} has been down {{$labels.since}}{{with $labels.error}}: {{.}}{{end}}."),
    row(Change, &[Node],
        "max by (instance) (node_boot_time_seconds{$machines}) > $begin",
        "The machine {{$labels.instance}} booted at {{$labels.time}}."),
    row(Symptom, &[Node],
        r#"topk(3, sum by (namespace, pod) (container_memory_working_set_bytes{$guests,container!="",container!="POD"}))"#,
        "The pod {{$labels.namespace}}/{{$labels.pod}} is among those with the most memory there: {{humanize1024 $value}}B.").on(MEMORY),
    row(Symptom, &[Node],
        r#"max by (namespace, pod) (kube_pod_status_reason{$guests,reason="Evicted"}) == 1"#,
        "The pod {{$labels.namespace}}/{{$labels.pod}} was evicted {{$labels.at}}.").on(&["pressure", "evict"]),
    row(Detail, &[Node],
        "max by (node) (kube_node_spec_unschedulable{$nodes}) == 1",
        "The node {{$labels.node}} has been cordoned {{$labels.since}}."),

    // Filesystems of nodes, and claims
    row(Cause, &[Node],
        r#"max by (instance, mountpoint) (1 - node_filesystem_avail_bytes{$filesystems,fstype!~"squashfs|iso9660"} / node_filesystem_size_bytes{$filesystems}) > 0.8
           unless on (instance, mountpoint) node_filesystem_readonly{$filesystems} == 1"#,
        "{{$labels.mountpoint}} on {{$labels.instance}} is {{humanizePercentage $value}} full.").on(DISK_SPACE),
    row(Cause, &[Node],
        "round(min by (instance, mountpoint) (node_filesystem_avail_bytes{$filesystems} / (-delta(node_filesystem_avail_bytes{$filesystems}[1h]) / 3600 > 0)), 60) > 0 < 7 * 86400",
        r#"If {{$labels.mountpoint}} grows as in the last hour, it is full in about {{humanizeDuration $value | reReplaceAll " 0s$" ""}}."#).on(DISK_SPACE),
    row(Cause, &[Node],
        "max by (instance, mountpoint) (1 - node_filesystem_files_free{$filesystems} / (node_filesystem_files{$filesystems} > 0)) > 0.8
           unless on (instance, mountpoint) node_filesystem_readonly{$filesystems} == 1",
        "{{$labels.mountpoint}} on {{$labels.instance}} uses {{humanizePercentage $value}} of its inodes.").on(DISK_SPACE),
    row(Cause, &[Volume],
        "max by (namespace, persistentvolumeclaim) (1 - kubelet_volume_stats_inodes_free{$claims} / (kubelet_volume_stats_inodes{$claims} > 0)) > 0.85",
        "The claim {{$labels.persistentvolumeclaim}}{{with $labels.mounts}} of {{.}}{{end}} uses {{humanizePercentage $value}} of its inodes."),
    row(Cause, &[Volume],
        "max by (namespace, persistentvolumeclaim) (1 - kubelet_volume_stats_available_bytes{$claims} / (kubelet_volume_stats_capacity_bytes{$claims} > 0)) > 0.85 < 0.995",
        "The claim {{$labels.persistentvolumeclaim}}{{with $labels.mounts}} of {{.}}{{end}} is {{humanizePercentage $value}} full.").on(&["volume"]),
    row(Cause, &[Volume, Pod, Workload],
        "max by (namespace, persistentvolumeclaim) (1 - kubelet_volume_stats_available_bytes{$claims} / (kubelet_volume_stats_capacity_bytes{$claims} > 0)) >= 0.995",
        "The claim {{$labels.persistentvolumeclaim}}{{with $labels.mounts}} of {{.}}{{end}} has been at least 99.5% full {{$labels.since}}."),
    // An application mostly has a gauge for what fills its volume.
    row(Cause, &[Volume],
        r#"topk(1, label_replace({$pods,__name__!~"(container|kube|go|process)_.*|.*_(total|sum|count|bucket)"}, "metric", "$1", "__name__", "(.+)")
             - label_replace({$pods,__name__!~"(container|kube|go|process)_.*|.*_(total|sum|count|bucket)"} @ $begin, "metric", "$1", "__name__", "(.+)") > 2^26
           > 0.75 * scalar(max(kubelet_volume_stats_available_bytes{$claims} @ $begin - kubelet_volume_stats_available_bytes{$claims}))
           < 1.25 * scalar(max(kubelet_volume_stats_available_bytes{$claims} @ $begin - kubelet_volume_stats_available_bytes{$claims})))"#,
        "{{$labels.series}} of {{$labels.pod}} has grown by {{humanize1024 $value}} since an hour before the alert, and the data in the claim by about as much.").on(&["volume"]),
    row(Cause, &[Volume],
        "round(min by (namespace, persistentvolumeclaim) (kubelet_volume_stats_available_bytes{$claims} / (-delta(kubelet_volume_stats_available_bytes{$claims}[1h]) / 3600 > 0)), 60) > 0 < 7 * 86400",
        r#"If {{$labels.persistentvolumeclaim}} grows as in the last hour, it is full in about {{humanizeDuration $value | reReplaceAll " 0s$" ""}}."#).on(&["volume"]),
    row(Cause, &[Volume, Pod, Workload],
        r#"max by (namespace, persistentvolumeclaim, phase) (kube_persistentvolumeclaim_status_phase{$claims,phase!="Bound"}) == 1"#,
        "The claim {{$labels.persistentvolumeclaim}} has been {{$labels.phase}} {{$labels.since}}."),
    row(Detail, &[Volume],
        "max by (namespace, persistentvolumeclaim) (max_over_time(kubelet_volume_stats_available_bytes{$claims}[1h]) - kubelet_volume_stats_available_bytes{$claims}) >= 1024",
        "The free space of the claim {{$labels.persistentvolumeclaim}} has fallen by {{humanize1024 $value}}B within the last hour."),
    row(Detail, &[Volume],
        "max by (namespace, pod) (kube_pod_spec_volumes_persistentvolumeclaims_info{$claims})",
        "The pod {{$labels.pod}} mounts the claim."),

    // Pods
    row(Cause, PODS,
        r#"max by (namespace, pod, container, reason) ({__name__=~"kube_pod_(init_)?container_status_waiting_reason",$pods,reason!~"CrashLoopBackOff|ContainerCreating|PodInitializing"}) == 1
           unless on (namespace, pod, container) {__name__=~"kube_pod_(init_)?container_status_running",$pods} == 1"#,
        "The container {{$labels.container}} of {{$labels.pod}} has been waiting with {{$labels.reason}} {{$labels.since}}."),
    row(Cause, PODS,
        r#"max by (namespace, pod, container) ({__name__=~"kube_pod_(init_)?container_status_restarts_total",$pods} - min_over_time({__name__=~"kube_pod_(init_)?container_status_restarts_total",$pods}[$window] @ $end)) > 0
           and on (namespace, pod, container) max_over_time({__name__=~"kube_pod_(init_)?container_status_last_terminated_reason",$pods,reason="OOMKilled"}[1m] @ $end) == 1"#,
        "The container {{$labels.container}} of {{$labels.pod}} was killed for memory (OOMKilled), and has {{if $labels.is_older}}been restarting{{else if eq $value 1.0}}restarted once{{else}}restarted {{$value}} times{{end}} {{$labels.since}}."),
    row(Cause, PODS,
        r#"max by (namespace, pod, container) ({__name__=~"kube_pod_(init_)?container_status_restarts_total",$pods} - min_over_time({__name__=~"kube_pod_(init_)?container_status_restarts_total",$pods}[$window] @ $end)) > 0
           unless on (namespace, pod, container) max_over_time({__name__=~"kube_pod_(init_)?container_status_last_terminated_reason",$pods,reason="OOMKilled"}[1m] @ $end) == 1"#,
        "The container {{$labels.container}} of {{$labels.pod}} has {{if $labels.is_older}}been restarting{{else if eq $value 1.0}}restarted once{{else}}restarted {{$value}} times{{end}} {{$labels.since}}."),
    row(Cause, PODS,
        r#"max by (namespace, pod) (increase(prober_probe_total{$pods,probe_type="Liveness",result="failed"}[5m])) > 0
           and on (namespace, pod) changes(kube_pod_container_status_restarts_total{$pods}[$window] @ $end) > 0"#,
        "Liveness probes of {{$labels.pod}} have been failing {{$labels.since}}."),
    row(Cause, PODS,
        r#"max by (namespace, pod, container) (kube_pod_container_status_last_terminated_exitcode{$pods})
           and on (namespace, pod, container) changes(kube_pod_container_status_restarts_total{$pods}[$window]) > 0
           unless on (namespace, pod, container) kube_pod_container_status_last_terminated_reason{$pods,reason="OOMKilled"} == 1"#,
        "The container {{$labels.container}} of {{$labels.pod}} last ended with exit code {{$value}}{{if eq $value 137.0 143.0}}, as after a failed liveness probe{{end}}."),
    row(Cause, PODS,
        r#"max by (namespace, pod, container, reason) ({__name__=~"kube_pod_(init_)?container_status_terminated_reason",$pods,reason!="Completed"}) == 1
           unless on (namespace, pod, container) {__name__=~"kube_pod_(init_)?container_status_restarts_total",$pods} > 0"#,
        r#"The container {{$labels.container}} of {{$labels.pod}} ended with {{$labels.reason}} {{$labels.at}}{{if eq $labels.reason "Error"}}; read its log with kubectl -n {{$labels.namespace}} logs {{$labels.pod}} -c {{$labels.container}}{{end}}."#),
    row(Cause, PODS,
        "max by (namespace, pod, reason) (kube_pod_status_reason{$pods}) == 1",
        "The pod {{$labels.pod}} has had the status {{$labels.reason}} {{$labels.since}}."),
    row(Cause, PODS,
        r#"max by (namespace, pod) (kube_pod_status_unschedulable{$pods} == 1 or kube_pod_status_scheduled{$pods,condition="false"} == 1)"#,
        "No node has accepted the pod {{$labels.pod}} {{$labels.since}}."),
    row(Cause, PODS,
        "max by (node) (kube_node_spec_unschedulable == 1 and on (node) kube_pod_info{$earlier} @ $begin) and on () kube_pod_info{$pending} @ $end",
        "The node {{$labels.node}}, which had pods of this workload, has been cordoned {{$labels.since}}."),
    row(Cause, PODS,
        r#"sum by (namespace, pod, resource) (max by (namespace, pod, container, resource) (kube_pod_container_resource_requests{$pending,node=""})) > on (resource) group_left ()
           max by (resource) (max by (node, resource) (kube_node_status_allocatable)
             - sum by (node, resource) (max by (node, namespace, pod, container, resource) (kube_pod_container_resource_requests{node!=""} and on (namespace, pod) kube_pod_status_phase{phase=~"Running|Pending"} == 1) or 0 * max by (node, resource) (kube_node_status_allocatable)))"#,
        "The pod {{$labels.pod}} requests more {{$labels.resource}} ({{humanize $value}}) than any node has left."),
    row(Cause, PODS,
        r#"max by (namespace, pod, container) (container_memory_working_set_bytes{$pods}) / on (namespace, pod, container)
           (max by (namespace, pod, container) (kube_pod_container_resource_limits{$pods,resource="memory"}) > 0) >= 0.9
           unless on (namespace, pod, container) kube_pod_container_status_running{$pods} == 0"#,
        "The container {{$labels.container}} of {{$labels.pod}} uses {{humanizePercentage $value}} of its memory limit.").on(MEMORY),
    row(Cause, &[Pod, Workload, Job],
        r#"sum by (namespace, pod, container) (rate(container_cpu_cfs_throttled_periods_total{$pods,container!=""}[5m]))
           / sum by (namespace, pod, container) (rate(container_cpu_cfs_periods_total{$pods,container!=""}[5m])) > 0.25"#,
        "The container {{$labels.container}} of {{$labels.pod}} was held back by its CPU limit in {{humanizePercentage $value}} of the periods of the last five minutes.").on(SLOWNESS),
    row(Change, PODS,
        r#"count by (namespace, container, image) (max by (namespace, pod, container, image) (label_replace({__name__=~"kube_pod_(init_)?container_info",$peers}, "image", "$1", "image_spec", "(.+)")))
           / on (namespace, container) group_left () count by (namespace, container) (max by (namespace, pod, container) ({__name__=~"kube_pod_(init_)?container_info",$peers}))
           and on (namespace, container, image) label_replace({__name__=~"kube_pod_(init_)?container_info",$pods} @ $end, "image", "$1", "image_spec", "(.+)")
           unless on (namespace, container, image) label_replace({__name__=~"kube_pod_(init_)?container_info",$earlier} @ $begin, "image", "$1", "image_spec", "(.+)")
           and on (namespace, container) {__name__=~"kube_pod_(init_)?container_info",$earlier} @ $begin"#,
        "The image of {{$labels.container}} changed to {{$labels.image}} {{$labels.at}}{{if lt $value 1.0}}, so far in {{humanizePercentage $value}} of the pods{{end}}."),
    row(Change, PODS,
        r#"min by (namespace, container, resource) ({__name__=~"kube_pod_(init_)?container_resource_limits",$peers})
           == max by (namespace, container, resource) ({__name__=~"kube_pod_(init_)?container_resource_limits",$pods} @ $end)
           < min by (namespace, container, resource) ({__name__=~"kube_pod_(init_)?container_resource_limits",$earlier} @ $begin)"#,
        "The {{$labels.resource}} limit of {{$labels.container}} was lowered to {{humanize $value}} {{$labels.at}}."),
    // Leader elections change their ConfigMaps all the time.
    row(Change, PODS,
        "max by (configmap) (kube_configmap_metadata_resource_version{$namespace} != kube_configmap_metadata_resource_version{$namespace} @ $begin
           and changes(kube_configmap_metadata_resource_version{$namespace}[$window] @ $end) <= 2)",
        "In the same namespace, the ConfigMap {{$labels.configmap}} was changed {{$labels.at}}."),
    // Without `honor_labels`, `namespace` is that of cert-manager itself.
    row(Change, APPLICATIONS,
        r#"max by (name) ((label_replace(certmanager_certificate_expiration_timestamp_seconds, "namespace", "$1", "exported_namespace", "(.+)")
           and on (namespace) kube_pod_info{$pods}) > $begin < $end)"#,
        "In the same namespace, the certificate {{$labels.name}} expired at {{$labels.time}}."),
    // A job that no schedule has started is often a migration. It counts from 15 minutes before the alert on.
    row(Change, APPLICATIONS,
        r#"max by (job_name) (kube_job_status_start_time{$namespace} > $begin + 2700 unless on (job_name) kube_job_owner{$namespace,owner_kind="CronJob"})
           unless on (job_name) label_replace(kube_pod_owner{$pods,owner_kind="Job"}, "job_name", "$1", "owner_name", "(.+)")"#,
        "In the same namespace, the job {{$labels.job_name}} started at {{$labels.time}}."),
    row(Symptom, PODS,
        r#"max by (namespace, pod, container, reason) ({__name__=~"kube_pod_(init_)?container_status_waiting_reason",$pods,reason=~"CrashLoopBackOff|ContainerCreating"}) == 1
           unless on (namespace, pod, container) {__name__=~"kube_pod_(init_)?container_status_running",$pods} == 1"#,
        "The container {{$labels.container}} of {{$labels.pod}} is waiting with {{$labels.reason}}."),
    row(Symptom, PODS,
        r#"max by (namespace, pod) (kube_pod_status_ready{$pods,condition="true"}) == 0 and on (namespace, pod) min by (namespace, pod) (kube_pod_container_status_running{$pods}) == 1
           unless on (namespace, pod) (kube_pod_info{$pods} and on (node) kube_node_status_condition{condition="Ready",status="true"} == 0)"#,
        "The pod {{$labels.pod}} has been running without being ready {{$labels.since}}."),
    row(Detail, &[Pod],
        r#"max by (namespace, pod, container) (container_memory_working_set_bytes{$pods}) / on (namespace, pod, container)
           (max by (namespace, pod, container) (kube_pod_container_resource_limits{$pods,resource="memory"}) > 0) < 0.9
           unless on (namespace, pod, container) kube_pod_container_status_running{$pods} == 0"#,
        "The container {{$labels.container}} uses {{humanizePercentage $value}} of its memory limit."),
    row(Detail, &[Pod],
        r#"max by (namespace, pod, container) (deriv(container_cpu_usage_seconds_total{$pods}[2m]) >= 0 and container_cpu_usage_seconds_total{$pods}) / on (namespace, pod, container)
           (max by (namespace, pod, container) (kube_pod_container_resource_limits{$pods,resource="cpu"}) > 0)
           unless on (namespace, pod, container) kube_pod_container_status_running{$pods} == 0"#,
        "The container {{$labels.container}} uses {{humanizePercentage $value}} of its CPU limit."),
    row(Detail, &[Pod],
        r#"max by (namespace, pod, container, reason) (kube_pod_container_status_last_terminated_reason{$pods,reason!="OOMKilled"}) == 1"#,
        "The last run of the container {{$labels.container}} ended with {{$labels.reason}}."),
    row(Detail, &[Pod],
        r#"max by (node) (kube_pod_info{$pods,node!=""})"#,
        "The pod is on the node {{$labels.node}}."),

    // Workloads
    row(Cause, PODS,
        r#"max by (reason) (kube_job_status_failed{$workload,reason!=""}) > 0"#,
        "The job has failed with {{$labels.reason}}."),
    row(Cause, &[Workload],
        r#"max by (resourcequota, resource) (kube_resourcequota{$namespace,type="used"} / ignoring (type) (kube_resourcequota{$namespace,type="hard"} > 0)) > 0.9"#,
        "The namespace uses {{humanizePercentage $value}} of the {{$labels.resource}} in its quota {{$labels.resourcequota}}.").on(&["replicas", "quota", "condition"]),
    // A quota refuses a large pod long before it is full.
    row(Cause, &[Workload],
        r#"topk(1, max by (resourcequota, resource) (kube_resourcequota{$namespace,type="used"} / ignoring (type) (kube_resourcequota{$namespace,type="hard"} > 0))) > 0.5 <= 0.9
           and on () kube_deployment_status_condition{$workload,condition="ReplicaFailure",status="true"} == 1"#,
        "The deployment is unable to create pods, and the namespace uses {{humanizePercentage $value}} of the {{$labels.resource}} in its quota {{$labels.resourcequota}}."),
    // A scale-out moves load from old pods to new ones. A rate over minutes would count it on both, so `irate` takes the present load.
    row(Cause, &[Workload],
        r#"sum(max by (pod, container) (irate(container_cpu_usage_seconds_total{$owned,container!=""}[2m]) and container_cpu_usage_seconds_total{$owned})
             unless on (pod, container) kube_pod_container_status_running{$owned} == 0)
           / (sum(max by (pod, container) (deriv(container_cpu_usage_seconds_total{$earlier,container!=""}[5m] @ $begin))) > 0) > 1.5"#,
        r#"The workload uses about {{printf "%.1f" $value}} times as much CPU as an hour before the alert."#).on(&["autoscaler"]),
    row(Change, &[Workload],
        r#"max by (resourcequota, resource) (kube_resourcequota{$namespace,type="hard"} < kube_resourcequota{$namespace,type="hard"} @ $begin)"#,
        "The limit for {{$labels.resource}} in the quota {{$labels.resourcequota}} was lowered to {{humanize $value}} {{$labels.at}}."),
    row(Routine, &[Workload],
        "max by (replicaset) (kube_replicaset_created{$namespace} > $begin and on (replicaset) kube_replicaset_owner{$owner})",
        "A rollout to {{$labels.replicaset}} began at {{$labels.time}}."),
    row(Routine, &[Workload],
        r#"max({__name__=~"kube_deployment_spec_replicas|kube_statefulset_replicas",$workload}) != max({__name__=~"kube_deployment_spec_replicas|kube_statefulset_replicas",$workload} @ $begin)"#,
        "The number of replicas changed {{$labels.at}}, and is now {{$value}}."),
    row(Symptom, &[Workload],
        r#"max by (condition) (kube_deployment_status_condition{$workload,condition="ReplicaFailure",status="true"}) == 1"#,
        "The deployment has been unable to create pods {{$labels.since}}."),
    row(Symptom, &[Workload],
        r#"max({__name__=~"kube_deployment_spec_replicas|kube_statefulset_replicas|kube_daemonset_status_desired_number_scheduled",$workload})
           - max({__name__=~"kube_deployment_status_replicas_available|kube_statefulset_status_replicas_ready|kube_daemonset_status_number_available",$workload}) > 0"#,
        "The workload has lacked replicas {{$labels.since}}, and now lacks {{$value}}."),

    // Targets
    row(Cause, TARGETS,
        "max by (instance) (last_over_time(probe_ssl_earliest_cert_expiry{$targets}[$window])) < $end",
        "The last certificate that {{$labels.instance}} has shown expired at {{$labels.time}}.").on(&["probe"]),
    row(Cause, TARGETS,
        "max by (instance) (probe_http_status_code{$targets} >= 400 and probe_success{$targets} == 0)",
        "{{$labels.instance}} answers its probe with status {{$value}}.").on(&["probe"]),
    row(Change, TARGETS,
        r#"count by (version) ({__name__=~"up|.+_build_info",$targets,version!=""} == 1) unless count by (version) ({__name__=~"up|.+_build_info",$targets} @ $begin)
           and on () count({__name__=~"up|.+_build_info",$targets,version!=""} @ $begin)"#,
        "The new version {{$labels.version}} has answered scrapes {{$labels.since}}."),
    row(Symptom, &[Target],
        "max by (job, instance) (up{$targets}) == 0",
        "The target {{$labels.instance}} of {{$labels.job}} has been down {{$labels.since}}{{with $labels.error}}: {{.}}{{end}}."),
    row(Symptom, &[Target],
        "count by (job) (last_over_time(up{$targets}[$window] @ $end)) unless count by (job) (up{$targets})",
        "The job {{$labels.job}} has had no target {{$labels.since}}."),
    row(Detail, &[Job],
        "max by (job, instance) (up{$namespace} unless up{$targets}) == 0",
        "In the same namespace, the target {{$labels.instance}} of {{$labels.job}} has been down {{$labels.since}}."),
];

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;
    use crate::facts::sentences;

    #[test]
    fn each_row_has_a_valid_query_and_sentence() {
        for row in TABLE {
            let mut query = row
                .query
                .replace("$window", "1h")
                .replace("$begin", "0")
                .replace("$end", "60");
            for name in
                "pods owned peers earlier pending nodes machines guests filesystems claims workload owner targets namespace"
                    .split(' ')
            {
                query = query.replace(&format!("${name}"), r#"a="b""#);
            }
            promql::parse(&query).unwrap_or_else(|error| panic!("{query}: {error}"));
            let text = sentences::fact(row.sentence, &Labels::empty(), 2.0);
            assert!(text.ends_with('.') && !text.contains('<'), "{text}");
        }
    }
}
