# Workloads, resources, volumes and nodes of Kubernetes. The names of the recorded series are those of kube-prometheus, so
# that dashboards for it work. docs/guides/alerts.md describes what to do about each alert.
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
          kube_pod_container_resource_requests{resource="cpu"}
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits
        expr: |
          kube_pod_container_resource_limits{resource="cpu"}
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_requests
        expr: |
          kube_pod_container_resource_requests{resource="memory"}
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_limits
        expr: |
          kube_pod_container_resource_limits{resource="memory"}
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
      - record: namespace_cpu:kube_pod_container_resource_requests:sum
        expr: sum by (namespace) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests)
      - record: namespace_cpu:kube_pod_container_resource_limits:sum
        expr: sum by (namespace) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits)
      - record: namespace_memory:kube_pod_container_resource_requests:sum
        expr: sum by (namespace) (cluster:namespace:pod_memory:active:kube_pod_container_resource_requests)
      - record: namespace_memory:kube_pod_container_resource_limits:sum
        expr: sum by (namespace) (cluster:namespace:pod_memory:active:kube_pod_container_resource_limits)

  # The workload that each pod belongs to.
  - name: kubernetes-owners
    rules:
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: deployment}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="ReplicaSet"}, "replicaset", "$1", "owner_name", "(.+)")
              * on (namespace, replicaset) group_left (workload)
            max by (namespace, replicaset, workload) (
              label_replace(kube_replicaset_owner{owner_kind="Deployment"}, "workload", "$1", "owner_name", "(.+)")
            )
          )
      # ReplicaSets that belong to no Deployment.
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: replicaset}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="ReplicaSet"}, "workload", "$1", "owner_name", "(.+)")
              unless on (namespace, workload)
            label_replace(kube_replicaset_owner{owner_kind="Deployment"}, "workload", "$1", "replicaset", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: statefulset}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="StatefulSet"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: daemonset}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="DaemonSet"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: job}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="Job"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: staticpod}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="Node"}, "workload", "$1", "pod", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: barepod}
        expr: |
          max by (namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind=""}, "workload", "$1", "pod", "(.+)")
          )
      - record: "node_namespace_pod:kube_pod_info:"
        expr: max by (node, namespace, pod) (kube_pod_info{node!=""})

  - name: kubernetes-apps
    rules:
      - alert: KubePodCrashLooping
        expr: max_over_time(kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} keeps crashing"
      - alert: KubeContainerOOMKilled
        expr: |
          increase(kube_pod_container_status_restarts_total[10m]) > 0
            and on (namespace, pod, container) kube_pod_container_status_last_terminated_reason{reason="OOMKilled"} == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} exceeded its memory limit"
      - alert: KubeContainerWaiting
        expr: kube_pod_container_status_waiting_reason{reason!="CrashLoopBackOff"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} has been waiting for an hour: {{ $labels.reason }}"
      - alert: KubePodNotReady
        expr: |
          kube_pod_status_ready{condition="true"} == 0
            and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running|Unknown"} == 1
            unless on (namespace, pod) kube_pod_owner{owner_kind="Job"}
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} has not been ready for 15 minutes"
      - alert: KubeDeploymentReplicasMismatch
        expr: |
          kube_deployment_status_replicas_available < kube_deployment_spec_replicas
            and changes(kube_deployment_status_replicas_updated[10m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Deployment {{ $labels.namespace }}/{{ $labels.deployment }} lacks available replicas"
      - alert: KubeStatefulSetReplicasMismatch
        expr: |
          kube_statefulset_status_replicas_ready < kube_statefulset_replicas
            and changes(kube_statefulset_status_replicas_updated[10m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} lacks ready replicas"
      - alert: KubeDaemonSetRolloutStuck
        expr: |
          kube_daemonset_status_number_available < kube_daemonset_status_desired_number_scheduled
            and changes(kube_daemonset_status_updated_number_scheduled[10m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} does not run on all its nodes"
      - alert: KubeJobFailed
        expr: kube_job_failed{condition="true"} == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Job {{ $labels.namespace }}/{{ $labels.job_name }} failed"
      - alert: KubeJobNotCompleted
        expr: time() - (kube_job_status_start_time and kube_job_status_active > 0) > 12 * 3600
        labels: {severity: warning}
        annotations:
          summary: "Job {{ $labels.namespace }}/{{ $labels.job_name }} has been running for {{ $value | humanizeDuration }}"
      - alert: KubeHpaMaxedOut
        expr: |
          kube_horizontalpodautoscaler_status_current_replicas == kube_horizontalpodautoscaler_spec_max_replicas
            and kube_horizontalpodautoscaler_spec_max_replicas > kube_horizontalpodautoscaler_spec_min_replicas
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "HorizontalPodAutoscaler {{ $labels.namespace }}/{{ $labels.horizontalpodautoscaler }} cannot add replicas: it has reached its maximum"

  - name: kubernetes-resources
    rules:
      - alert: KubeCPUOvercommit
        expr: |
          sum(namespace_cpu:kube_pod_container_resource_requests:sum)
            > sum(kube_node_status_allocatable{resource="cpu"}) - max(kube_node_status_allocatable{resource="cpu"})
            and count(kube_node_info) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pods request more CPU than the cluster has without its largest node"
      - alert: KubeMemoryOvercommit
        expr: |
          sum(namespace_memory:kube_pod_container_resource_requests:sum)
            > sum(kube_node_status_allocatable{resource="memory"}) - max(kube_node_status_allocatable{resource="memory"})
            and count(kube_node_info) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pods request more memory than the cluster has without its largest node"
      - alert: KubeQuotaAlmostFull
        expr: |
          kube_resourcequota{type="used"}
            / ignoring (type) (kube_resourcequota{type="hard"} > 0)
            > 0.9
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Namespace {{ $labels.namespace }} uses {{ $value | humanizePercentage }} of its quota for {{ $labels.resource }}"
      - alert: CPUThrottlingHigh
        expr: |
          sum by (namespace, pod, container) (increase(container_cpu_cfs_throttled_periods_total{container!=""}[5m]))
            / sum by (namespace, pod, container) (increase(container_cpu_cfs_periods_total{container!=""}[5m]))
            > 0.25
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }}: container {{ $labels.container }} is throttled in {{ $value | humanizePercentage }} of all periods"

  - name: kubernetes-storage
    rules:
      - alert: KubePersistentVolumeFillingUp
        expr: kubelet_volume_stats_available_bytes / (kubelet_volume_stats_capacity_bytes > 0) < 0.03
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The volume of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its space left"
      - alert: KubePersistentVolumeFillingUp
        expr: |
          kubelet_volume_stats_available_bytes / (kubelet_volume_stats_capacity_bytes > 0) < 0.15
            and predict_linear(kubelet_volume_stats_available_bytes[6h], 4 * 24 * 3600) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The volume of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} will be full within four days"
      - alert: KubePersistentVolumeInodesFillingUp
        expr: kubelet_volume_stats_inodes_free / (kubelet_volume_stats_inodes > 0) < 0.03
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The volume of {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its inodes left"
      - alert: KubePersistentVolumeErrors
        expr: kube_persistentvolume_status_phase{phase=~"Failed|Pending"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "PersistentVolume {{ $labels.persistentvolume }} is {{ $labels.phase }}"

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
          kube_node_status_condition{condition="Ready", status="true"} == 0
            unless on (node) kube_node_spec_unschedulable == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has not been ready for 15 minutes"
      - alert: KubeNodePressure
        expr: kube_node_status_condition{condition=~".*Pressure", status="true"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} reports {{ $labels.condition }} and may evict pods"
      - alert: KubeletTooManyPods
        expr: |
          max by (node) (kubelet_running_pods)
            / on (node) max by (node) (kube_node_status_capacity{resource="pods"})
            > 0.95
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "Node {{ $labels.node }} runs {{ $value | humanizePercentage }} of the pods that it can run"
      - alert: KubeletPlegDurationHigh
        expr: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile{quantile="0.99"} >= 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The container runtime of node {{ $labels.node }} takes {{ $value | humanizeDuration }} to list its containers"
