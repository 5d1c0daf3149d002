# Workloads, resources, volumes and nodes of Kubernetes. The names of the recorded series are those of kube-prometheus, so
# that dashboards for it work. docs/guides/alerts.md describes what to do about each alert.
#
# The pod of kube-state-metrics is replaced at times, and a cluster may have several. Rules therefore aggregate its address
# away, and `keep_firing_for` bridges the time without it. Kubernetes replaces the pods of a lost node after five minutes.
groups:
  - name: kubernetes-containers
    rules:
      - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m
        expr: |
          sum by (node, namespace, pod, container) (
            rate(container_cpu_usage_seconds_total{job="kubelet", container!="", image!=""}[5m])
          )
      - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_irate
        expr: |
          sum by (node, namespace, pod, container) (
            irate(container_cpu_usage_seconds_total{job="kubelet", container!="", image!=""}[5m])
          )
      # max, because two containers have the same name while one is replaced.
      - record: node_namespace_pod_container:container_memory_working_set_bytes
        expr: max by (node, namespace, pod, container) (container_memory_working_set_bytes{job="kubelet", container!="", image!=""})
      - record: node_namespace_pod_container:container_memory_rss
        expr: max by (node, namespace, pod, container) (container_memory_rss{job="kubelet", container!="", image!=""})
      - record: node_namespace_pod_container:container_memory_cache
        expr: max by (node, namespace, pod, container) (container_memory_cache{job="kubelet", container!="", image!=""})
      - record: node_namespace_pod_container:container_memory_swap
        expr: max by (node, namespace, pod, container) (container_memory_swap{job="kubelet", container!="", image!=""})

  # Requests and limits of containers, without those of terminated pods.
  - name: kubernetes-requests
    rules:
      - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests
        expr: |
          max without (instance) (kube_pod_container_resource_requests{resource="cpu"})
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits
        expr: |
          max without (instance) (kube_pod_container_resource_limits{resource="cpu"})
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_requests
        expr: |
          max without (instance) (kube_pod_container_resource_requests{resource="memory"})
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_limits
        expr: |
          max without (instance) (kube_pod_container_resource_limits{resource="memory"})
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: namespace_cpu:kube_pod_container_resource_requests:sum
        expr: sum by (namespace) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests)
      - record: namespace_cpu:kube_pod_container_resource_limits:sum
        expr: sum by (namespace) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits)
      - record: namespace_memory:kube_pod_container_resource_requests:sum
        expr: sum by (namespace) (cluster:namespace:pod_memory:active:kube_pod_container_resource_requests)
      - record: namespace_memory:kube_pod_container_resource_limits:sum
        expr: sum by (namespace) (cluster:namespace:pod_memory:active:kube_pod_container_resource_limits)

  # The workload that each pod belongs to. An object may have several owners, but only one controller.
  - name: kubernetes-owners
    rules:
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: deployment}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="ReplicaSet", owner_is_controller="true"}, "replicaset", "$1", "owner_name", "(.+)")
              * on (namespace, replicaset) group_left (workload)
            max by (namespace, replicaset, workload) (
              label_replace(kube_replicaset_owner{owner_kind="Deployment", owner_is_controller="true"}, "workload", "$1", "owner_name", "(.+)")
            )
          )
      # ReplicaSets that belong to no Deployment.
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: replicaset}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="ReplicaSet", owner_is_controller="true"}, "workload", "$1", "owner_name", "(.+)")
              unless on (namespace, workload)
            label_replace(kube_replicaset_owner{owner_kind="Deployment", owner_is_controller="true"}, "workload", "$1", "replicaset", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: statefulset}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="StatefulSet", owner_is_controller="true"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: daemonset}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="DaemonSet", owner_is_controller="true"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: job}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="Job", owner_is_controller="true"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: staticpod}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="Node", owner_is_controller="true"}, "workload", "$1", "pod", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: barepod}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_is_controller!="true"}, "workload", "$1", "pod", "(.+)")
              unless on (namespace, pod) kube_pod_owner{owner_is_controller="true"}
          )
      # Other controllers, such as the custom resources of operators. The type is their kind.
      - record: namespace_workload_pod:kube_pod_owner:relabel
        expr: |
          max by (namespace, workload, workload_type, pod) (
            label_replace(
              label_replace(
                kube_pod_owner{owner_kind!~"ReplicaSet|StatefulSet|DaemonSet|Job|Node", owner_is_controller="true"},
                "workload", "$1", "owner_name", "(.+)"
              ),
              "workload_type", "$1", "owner_kind", "(.+)"
            )
          )
      - record: "node_namespace_pod:kube_pod_info:"
        expr: max by (node, namespace, pod) (kube_pod_info{node!=""})

  - name: kubernetes-apps
    rules:
      # The reason is absent while the container runs.
      - alert: KubePodCrashLooping
        expr: |
          max by (namespace, pod, container, reason) (
            max_over_time(kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"}[5m]) == 1
              or max_over_time(kube_pod_init_container_status_waiting_reason{reason="CrashLoopBackOff"}[5m]) == 1
          )
        for: 15m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} has crashed repeatedly"
          description: >-
            The pod cannot work between the restarts.
            `kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }} -c {{ $labels.container }} --previous` shows why the container ended.
          runbook_url: "{{ $externalURL }}/runbooks/kubepodcrashlooping"
      - alert: KubeContainerOOMKilled
        expr: |
          max by (namespace, pod, container) (
            increase(kube_pod_container_status_restarts_total[5m]) > 0
              and on (namespace, pod, container) kube_pod_container_status_last_terminated_reason{reason="OOMKilled"} == 1
            or increase(kube_pod_init_container_status_restarts_total[5m]) > 0
              and on (namespace, pod, container) kube_pod_init_container_status_last_terminated_reason{reason="OOMKilled"} == 1
          )
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} exceeded its memory limit"
          description: "The container was killed, and has lost its work in progress. Raise the memory limit of {{ $labels.container }}, or look for a leak."
          runbook_url: "{{ $externalURL }}/runbooks/kubecontaineroomkilled"
      # ImagePullBackOff gives way to ErrImagePull after each attempt.
      - alert: KubeContainerWaiting
        expr: |
          max by (namespace, pod, container, reason) (
            max_over_time(kube_pod_container_status_waiting_reason{reason!="CrashLoopBackOff"}[5m]) == 1
          )
        for: 1h
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} has been waiting for an hour: {{ $labels.reason }}"
          description: "The pod cannot become ready. The events in `kubectl -n {{ $labels.namespace }} describe pod {{ $labels.pod }}` show what it lacks."
          runbook_url: "{{ $externalURL }}/runbooks/kubecontainerwaiting"
      # topk chooses one reason for each pod. The empty labels keep the reason out of the alert's labels, so that the alert continues when it changes.
      # A pod without a node has no kube_pod_status_ready. The pod of a Job need not be ready, but it needs a node.
      - alert: KubePodNotReady
        expr: |
          topk by (namespace, pod) (1,
            label_replace(max by (namespace, pod) (kube_pod_status_unschedulable == 1), "reason", "Unschedulable", "", "")
              or on (namespace, pod) max by (namespace, pod, container, reason) (kube_pod_init_container_status_waiting_reason{reason!="PodInitializing"} == 1)
              or on (namespace, pod) max by (namespace, pod, container, reason) (kube_pod_container_status_waiting_reason == 1)
              or on (namespace, pod) max by (namespace, pod, phase) (kube_pod_status_phase == 1)
          )
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running|Unknown"} == 1
            unless on (namespace, pod) kube_pod_status_ready{condition="true"} == 1
            unless on (namespace, pod) kube_pod_status_reason{reason="SchedulingGated"} == 1
            unless on (namespace, pod) (kube_pod_owner{owner_kind="Job"} unless on (namespace, pod) kube_pod_status_unschedulable == 1)
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning, container: "", reason: "", phase: ""}
        annotations:
          summary: >-
            {{ $labels.namespace }}/{{ $labels.pod }} has not been ready for 15 minutes:
            {{ if $labels.container }}container {{ $labels.container }} is waiting ({{ $labels.reason }})
            {{- else if $labels.reason }}it cannot be scheduled on any node
            {{- else if eq $labels.phase "Running" }}it has started, but its readiness probe fails or its node is lost
            {{- else }}its phase is {{ $labels.phase }}{{ end }}
          description: "Services send no requests to the pod. The events in `kubectl -n {{ $labels.namespace }} describe pod {{ $labels.pod }}` show the details."
          runbook_url: "{{ $externalURL }}/runbooks/kubepodnotready"
      - alert: KubeDeploymentReplicasMismatch
        expr: |
          max by (namespace, deployment) (
            kube_deployment_status_replicas_available < kube_deployment_spec_replicas
              and changes(kube_deployment_status_replicas_updated[10m]) == 0
          )
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Deployment {{ $labels.namespace }}/{{ $labels.deployment }} lacks available replicas"
          description: >-
            The application has less capacity than it should, or none.
            Run `kubectl -n {{ $labels.namespace }} describe deployment {{ $labels.deployment }}`, and look at the pods that are not ready.
          runbook_url: "{{ $externalURL }}/runbooks/kubedeploymentreplicasmismatch"
      - alert: KubeDeploymentRolloutStuck
        expr: max by (namespace, deployment) (kube_deployment_status_condition{condition="Progressing", status="false"} == 1)
        for: 5m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The rollout of Deployment {{ $labels.namespace }}/{{ $labels.deployment }} has passed its deadline"
          description: >-
            The new version is not fully in use, and old pods may still serve.
            Look at the new pods, or go back with `kubectl -n {{ $labels.namespace }} rollout undo deployment {{ $labels.deployment }}`.
          runbook_url: "{{ $externalURL }}/runbooks/kubedeploymentrolloutstuck"
      - alert: KubeDeploymentGenerationMismatch
        expr: max by (namespace, deployment) (kube_deployment_metadata_generation > kube_deployment_status_observed_generation)
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The controller has not acted on the last change of Deployment {{ $labels.namespace }}/{{ $labels.deployment }}"
          description: "The change of {{ $labels.deployment }} has no effect. Check that the controller manager runs, and read its log."
          runbook_url: "{{ $externalURL }}/runbooks/kubedeploymentgenerationmismatch"
      - alert: KubeStatefulSetReplicasMismatch
        expr: |
          max by (namespace, statefulset) (
            kube_statefulset_status_replicas_ready < kube_statefulset_replicas
              and changes(kube_statefulset_status_replicas_updated[10m]) == 0
          )
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} lacks ready replicas"
          description: >-
            The application has less capacity or redundancy than it should.
            Look at the first pod of {{ $labels.statefulset }} that is not ready, since the later ones may wait for it.
          runbook_url: "{{ $externalURL }}/runbooks/kubestatefulsetreplicasmismatch"
      - alert: KubeStatefulSetUpdateNotRolledOut
        expr: |
          max by (namespace, statefulset) (
            kube_statefulset_status_replicas_updated < kube_statefulset_replicas
              and changes(kube_statefulset_status_replicas_updated[10m]) == 0
              and ignoring (revision) (kube_statefulset_status_update_revision unless kube_statefulset_status_current_revision)
          )
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} still has pods of an old revision, and replaces none"
          description: "The last change has not reached all pods. Check the update strategy of {{ $labels.statefulset }}, and whether its newest pod is ready."
          runbook_url: "{{ $externalURL }}/runbooks/kubestatefulsetupdatenotrolledout"
      - alert: KubeStatefulSetGenerationMismatch
        expr: max by (namespace, statefulset) (kube_statefulset_metadata_generation > kube_statefulset_status_observed_generation)
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The controller has not acted on the last change of StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }}"
          description: >-
            The change has no effect.
            `kubectl -n {{ $labels.namespace }} describe statefulset {{ $labels.statefulset }}` shows whether a pod or a claim cannot be created.
          runbook_url: "{{ $externalURL }}/runbooks/kubestatefulsetgenerationmismatch"
      - alert: KubeDaemonSetRolloutStuck
        expr: |
          max by (namespace, daemonset) (
            (
              kube_daemonset_status_number_available < kube_daemonset_status_desired_number_scheduled
                or kube_daemonset_status_updated_number_scheduled < kube_daemonset_status_desired_number_scheduled
            ) and changes(kube_daemonset_status_updated_number_scheduled[10m]) == 0
          )
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} lacks a ready and current pod on some of its nodes"
          description: >-
            Some nodes have an old pod, or none that is ready.
            Run `kubectl -n {{ $labels.namespace }} describe daemonset {{ $labels.daemonset }}`, and look at the pods on these nodes.
          runbook_url: "{{ $externalURL }}/runbooks/kubedaemonsetrolloutstuck"
      - alert: KubeDaemonSetMisScheduled
        expr: max by (namespace, daemonset) (kube_daemonset_status_number_misscheduled) > 0
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} has pods on {{ $value }} nodes that it should not use"
          description: "These pods will not be replaced when they end. Add a toleration to {{ $labels.daemonset }}, or delete them."
          runbook_url: "{{ $externalURL }}/runbooks/kubedaemonsetmisscheduled"
      - alert: KubeJobFailed
        expr: max by (namespace, job_name) (kube_job_failed{condition="true"}) == 1
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Job {{ $labels.namespace }}/{{ $labels.job_name }} failed"
          description: >-
            Its work is not done, and Kubernetes does not try again.
            Read `kubectl -n {{ $labels.namespace }} logs job/{{ $labels.job_name }}`, then delete the job to end this alert.
          runbook_url: "{{ $externalURL }}/runbooks/kubejobfailed"
      - alert: KubeJobNotCompleted
        expr: time() - max by (namespace, job_name) (kube_job_status_start_time and kube_job_status_active > 0) > 12 * 3600
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Job {{ $labels.namespace }}/{{ $labels.job_name }} has been running for {{ $value | humanizeDuration }}"
          description: >-
            The job may hang, and hold up later runs.
            `kubectl -n {{ $labels.namespace }} logs job/{{ $labels.job_name }}` shows whether it makes progress.
          runbook_url: "{{ $externalURL }}/runbooks/kubejobnotcompleted"
      - alert: KubeHpaMaxedOut
        expr: |
          max by (namespace, horizontalpodautoscaler) (
            kube_horizontalpodautoscaler_status_current_replicas == kube_horizontalpodautoscaler_spec_max_replicas
              and kube_horizontalpodautoscaler_spec_max_replicas > kube_horizontalpodautoscaler_spec_min_replicas
          )
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "HorizontalPodAutoscaler {{ $labels.namespace }}/{{ $labels.horizontalpodautoscaler }} cannot add replicas: it has reached its maximum"
          description: >-
            More load will slow the application down.
            If `kubectl -n {{ $labels.namespace }} describe hpa {{ $labels.horizontalpodautoscaler }}` shows real load, raise maxReplicas.
          runbook_url: "{{ $externalURL }}/runbooks/kubehpamaxedout"
      - alert: KubeHpaReplicasMismatch
        expr: |
          max by (namespace, horizontalpodautoscaler) (
            kube_horizontalpodautoscaler_status_desired_replicas != kube_horizontalpodautoscaler_status_current_replicas
              and changes(kube_horizontalpodautoscaler_status_current_replicas[10m]) == 0
          )
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "HorizontalPodAutoscaler {{ $labels.namespace }}/{{ $labels.horizontalpodautoscaler }} does not reach the number of replicas that it wants"
          description: >-
            The application does not follow its load.
            `kubectl -n {{ $labels.namespace }} describe hpa {{ $labels.horizontalpodautoscaler }}` shows whether the autoscaler can scale its target.
          runbook_url: "{{ $externalURL }}/runbooks/kubehpareplicasmismatch"
      - alert: KubePdbNotEnoughHealthyPods
        expr: |
          max by (namespace, poddisruptionbudget) (
            kube_poddisruptionbudget_status_desired_healthy - kube_poddisruptionbudget_status_current_healthy > 0
              and kube_poddisruptionbudget_status_expected_pods > 0
          )
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "PodDisruptionBudget {{ $labels.namespace }}/{{ $labels.poddisruptionbudget }} lacks {{ $value }} healthy pods"
          description: >-
            The nodes of its pods cannot be drained.
            Repair the pods, or correct the budget: `kubectl -n {{ $labels.namespace }} describe pdb {{ $labels.poddisruptionbudget }}`.
          runbook_url: "{{ $externalURL }}/runbooks/kubepdbnotenoughhealthypods"

  - name: kubernetes-resources
    rules:
      - alert: KubeCPUOvercommit
        expr: |
          sum(namespace_cpu:kube_pod_container_resource_requests:sum)
            > sum(max by (node) (kube_node_status_allocatable{resource="cpu"})) - max(kube_node_status_allocatable{resource="cpu"})
            and count(max by (node) (kube_node_info)) > 1
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pods request more CPU than the cluster has without its largest node"
          description: "If that node fails, some pods stay Pending. Add a node, or lower CPU requests that are far above the usage."
          runbook_url: "{{ $externalURL }}/runbooks/kubecpuovercommit"
      - alert: KubeMemoryOvercommit
        expr: |
          sum(namespace_memory:kube_pod_container_resource_requests:sum)
            > sum(max by (node) (kube_node_status_allocatable{resource="memory"})) - max(kube_node_status_allocatable{resource="memory"})
            and count(max by (node) (kube_node_info)) > 1
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pods request more memory than the cluster has without its largest node"
          description: "If that node fails, some pods stay Pending. Add a node, or lower memory requests that are far above the usage."
          runbook_url: "{{ $externalURL }}/runbooks/kubememoryovercommit"
      - alert: KubeQuotaAlmostFull
        expr: |
          max by (namespace, resourcequota, resource) (
            kube_resourcequota{type="used"} / ignoring (type) (kube_resourcequota{type="hard"} > 0)
          ) > 0.9
        for: 15m
        keep_firing_for: 10m
        labels: {severity: info}
        annotations:
          summary: "Namespace {{ $labels.namespace }} uses {{ $value | humanizePercentage }} of its quota for {{ $labels.resource }}"
          description: >-
            At the limit, new objects are refused.
            Raise the quota or delete objects: `kubectl -n {{ $labels.namespace }} describe resourcequota {{ $labels.resourcequota }}`.
          runbook_url: "{{ $externalURL }}/runbooks/kubequotaalmostfull"
      - alert: KubeQuotaExceeded
        expr: max by (namespace, resourcequota, resource) (kube_resourcequota{type="used"} > ignoring (type) kube_resourcequota{type="hard"})
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Namespace {{ $labels.namespace }} uses more than its quota for {{ $labels.resource }}"
          description: >-
            New objects are refused, even pods that replace others.
            Raise the quota or delete objects: `kubectl -n {{ $labels.namespace }} describe resourcequota {{ $labels.resourcequota }}`.
          runbook_url: "{{ $externalURL }}/runbooks/kubequotaexceeded"
      - alert: CPUThrottlingHigh
        expr: |
          sum by (namespace, pod, container) (increase(container_cpu_cfs_throttled_periods_total{container!=""}[5m]))
            / sum by (namespace, pod, container) (increase(container_cpu_cfs_periods_total{container!=""}[5m]))
            > 0.25
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} was throttled in {{ $value | humanizePercentage }} of the periods of the last five minutes"
          description: "The container waits for CPU time even if its node has some. If it is too slow, raise or remove the CPU limit of {{ $labels.container }}."
          runbook_url: "{{ $externalURL }}/runbooks/cputhrottlinghigh"

  # The kubelet of each node that mounts a volume reports it, so these alerts name the claim and no node.
  - name: kubernetes-storage
    rules:
      # Claims that nobody can write to may be full. The range bridges the time without kube-state-metrics.
      - record: namespace_persistentvolumeclaim:read_only:info
        expr: |
          max by (namespace, persistentvolumeclaim) (
            last_over_time(kube_persistentvolumeclaim_access_mode{access_mode="ReadOnlyMany"}[15m])
              unless ignoring (access_mode) last_over_time(kube_persistentvolumeclaim_access_mode{access_mode!="ReadOnlyMany"}[15m])
          )
      - alert: KubePersistentVolumeFillingUp
        expr: |
          min by (namespace, persistentvolumeclaim) (kubelet_volume_stats_available_bytes / (kubelet_volume_stats_capacity_bytes > 0)) < 0.03
            unless namespace_persistentvolumeclaim:read_only:info
        for: 1m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The volume of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its space left"
          description: "Writes fail when the volume is full. Expand the claim {{ $labels.persistentvolumeclaim }}, or delete data."
          runbook_url: "{{ $externalURL }}/runbooks/kubepersistentvolumefillingup"
      - alert: KubePersistentVolumeFillingUp
        expr: |
          min by (namespace, persistentvolumeclaim) (kubelet_volume_stats_available_bytes / (kubelet_volume_stats_capacity_bytes > 0)) < 0.15
            and min by (namespace, persistentvolumeclaim) (predict_linear(kubelet_volume_stats_available_bytes[6h], 4 * 24 * 3600)) < 0
            unless namespace_persistentvolumeclaim:read_only:info
        for: 1h
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} will be full within four days"
          description: "Writes fail when the volume is full. Expand the claim {{ $labels.persistentvolumeclaim }}, or delete data."
          runbook_url: "{{ $externalURL }}/runbooks/kubepersistentvolumefillingup"
      - alert: KubePersistentVolumeInodesFillingUp
        expr: |
          min by (namespace, persistentvolumeclaim) (kubelet_volume_stats_inodes_free / (kubelet_volume_stats_inodes > 0)) < 0.03
            unless namespace_persistentvolumeclaim:read_only:info
        for: 1m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The volume of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its inodes left"
          description: "Without inodes, no file can be created, even if there is space. Delete small files from {{ $labels.persistentvolumeclaim }}."
          runbook_url: "{{ $externalURL }}/runbooks/kubepersistentvolumeinodesfillingup"
      - alert: KubePersistentVolumeInodesFillingUp
        expr: |
          min by (namespace, persistentvolumeclaim) (kubelet_volume_stats_inodes_free / (kubelet_volume_stats_inodes > 0)) < 0.15
            and min by (namespace, persistentvolumeclaim) (predict_linear(kubelet_volume_stats_inodes_free[6h], 4 * 24 * 3600)) < 0
            unless namespace_persistentvolumeclaim:read_only:info
        for: 1h
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} will have no inodes left within four days"
          description: "Without inodes, no file can be created, even if there is space. Delete small files from {{ $labels.persistentvolumeclaim }}."
          runbook_url: "{{ $externalURL }}/runbooks/kubepersistentvolumeinodesfillingup"
      - alert: KubePersistentVolumeErrors
        expr: max by (persistentvolume, phase) (kube_persistentvolume_status_phase{phase=~"Failed|Pending"}) == 1
        for: 5m
        keep_firing_for: 10m
        labels: {severity: critical}
        annotations:
          summary: "PersistentVolume {{ $labels.persistentvolume }} is {{ $labels.phase }}"
          description: "No pod can use the volume. `kubectl describe pv {{ $labels.persistentvolume }}` shows the reason."
          runbook_url: "{{ $externalURL }}/runbooks/kubepersistentvolumeerrors"

  - name: kubernetes-nodes
    rules:
      - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
        labels: {quantile: "0.99"}
        expr: histogram_quantile(0.99, sum by (node, instance, le) (rate(kubelet_pleg_relist_duration_seconds_bucket[5m])))
      - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
        labels: {quantile: "0.9"}
        expr: histogram_quantile(0.9, sum by (node, instance, le) (rate(kubelet_pleg_relist_duration_seconds_bucket[5m])))
      - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
        labels: {quantile: "0.5"}
        expr: histogram_quantile(0.5, sum by (node, instance, le) (rate(kubelet_pleg_relist_duration_seconds_bucket[5m])))
      - alert: KubeNodeNotReady
        expr: |
          max by (node) (kube_node_status_condition{condition="Ready", status="true"} == 0)
            unless on (node) kube_node_spec_unschedulable == 1
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has not been ready for 15 minutes"
          description: "The node gets no new pods, and its pods may be unreachable. The conditions in `kubectl describe node {{ $labels.node }}` show why."
          runbook_url: "{{ $externalURL }}/runbooks/kubenodenotready"
      - alert: KubeNodeReadinessFlapping
        expr: |
          max by (node) (changes(kube_node_status_condition{condition="Ready", status="true"}[15m])) > 2
            unless on (node) kube_node_spec_unschedulable == 1
        for: 15m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} keeps changing between ready and not ready"
          description: "Its pods keep leaving their Services. Check the network and the load of {{ $labels.node }}, and the log of its kubelet."
          runbook_url: "{{ $externalURL }}/runbooks/kubenodereadinessflapping"
      - alert: KubeNodePressure
        expr: max by (node, condition) (kube_node_status_condition{condition=~".*Pressure", status="true"}) == 1
        for: 10m
        keep_firing_for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} reports {{ $labels.condition }} and may evict pods"
          description: >-
            New pods avoid the node, and running ones may be stopped.
            Run `kubectl describe node {{ $labels.node }}`, and find what uses up the resource.
          runbook_url: "{{ $externalURL }}/runbooks/kubenodepressure"
      # The counter appears with the first eviction, which increase() does not see.
      - alert: KubeNodeEviction
        expr: |
          max by (node, eviction_signal) (
            increase(kubelet_evictions[15m]) > 0
              or (kubelet_evictions unless kubelet_evictions offset 15m) and ignoring (eviction_signal) up{job="kubelet"} offset 15m == 1
          )
        labels: {severity: info}
        annotations:
          summary: "Node {{ $labels.node }} has evicted pods because of {{ $labels.eviction_signal }}"
          description: >-
            The evicted pods were stopped, and must start again elsewhere.
            Compare the requests in `kubectl describe node {{ $labels.node }}` with what the pods use.
          runbook_url: "{{ $externalURL }}/runbooks/kubenodeeviction"
      # Serverless platforms give each pod a node of its own.
      - alert: KubeletTooManyPods
        expr: |
          max by (node) (kubelet_running_pods)
            / on (node) max by (node) (kube_node_status_capacity{resource="pods"} > 1)
            > 0.95
        for: 15m
        keep_firing_for: 10m
        labels: {severity: info}
        annotations:
          summary: "Node {{ $labels.node }} runs {{ $value | humanizePercentage }} of the pods that it can run"
          description: "At its limit, {{ $labels.node }} takes no more pods, even if it has CPU and memory left. Add a node."
          runbook_url: "{{ $externalURL }}/runbooks/kubelettoomanypods"
      # The highest bucket ends at 10 s.
      - alert: KubeletPlegDurationHigh
        expr: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile{quantile="0.99"} >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The container runtime of node {{ $labels.node }} takes {{ $value | humanizeDuration }} or more to list its containers"
          description: "The node may soon become not ready. Check whether the disk or the CPU of {{ $labels.node }} is overloaded."
          runbook_url: "{{ $externalURL }}/runbooks/kubeletplegdurationhigh"
      - alert: KubeletPodStartUpLatencyHigh
        expr: histogram_quantile(0.99, sum by (node, le) (rate(kubelet_pod_start_sli_duration_seconds_bucket[10m]))) > 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Pods on node {{ $labels.node }} take up to {{ $value | humanizeDuration }} to start"
          description: "Rollouts and recoveries are slow. The events of new pods on {{ $labels.node }} show whether they wait for volumes or the network."
          runbook_url: "{{ $externalURL }}/runbooks/kubeletpodstartuplatencyhigh"
      - alert: KubeletClientCertificateExpiration
        expr: min by (node) (kubelet_certificate_manager_client_ttl_seconds) < 7 * 24 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The client certificate of the kubelet on {{ $labels.node }} expires in {{ $value | humanizeDuration }}"
          description: "The node then becomes not ready. Read the log of the kubelet on {{ $labels.node }}, and look for pending requests with `kubectl get csr`."
          runbook_url: "{{ $externalURL }}/runbooks/kubeletclientcertificateexpiration"
      - alert: KubeletServerCertificateExpiration
        expr: min by (node) (kubelet_certificate_manager_server_ttl_seconds) < 7 * 24 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The server certificate of the kubelet on {{ $labels.node }} expires in {{ $value | humanizeDuration }}"
          description: >-
            `kubectl logs` and `kubectl exec` may then fail for its pods.
            Find the request of {{ $labels.node }} with `kubectl get csr`, and approve it.
          runbook_url: "{{ $externalURL }}/runbooks/kubeletservercertificateexpiration"
      # A request that nobody approves fails only every 15 minutes.
      - alert: KubeletClientCertificateRenewalErrors
        expr: max by (node) (increase(kubelet_certificate_manager_client_expiration_renew_errors[20m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The kubelet on {{ $labels.node }} fails to renew its client certificate"
          description: "The node becomes not ready when the certificate expires. Read the log of the kubelet on {{ $labels.node }}."
          runbook_url: "{{ $externalURL }}/runbooks/kubeletclientcertificaterenewalerrors"
      - alert: KubeletServerCertificateRenewalErrors
        expr: max by (node) (increase(kubelet_server_expiration_renew_errors[20m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The kubelet on {{ $labels.node }} fails to renew its server certificate"
          description: >-
            Without a valid certificate, `kubectl logs` and `kubectl exec` may fail for its pods.
            Find the request of {{ $labels.node }} with `kubectl get csr`, and approve it.
          runbook_url: "{{ $externalURL }}/runbooks/kubeletservercertificaterenewalerrors"
