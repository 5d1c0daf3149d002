# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
rule_files: [../base/rules/kubernetes.rules.yml]
group_eval_order: [kubernetes-containers, kubernetes-requests, kubernetes-owners, kubernetes-apps, kubernetes-resources, kubernetes-storage, kubernetes-nodes]
tests:
  - name: KubePodCrashLooping
    input_series:
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", container="app", reason="CrashLoopBackOff"}', values: 1x25 0x9}
    alert_rule_test:
      - {alertname: KubePodCrashLooping, eval_time: 14m}
      - alertname: KubePodCrashLooping
        eval_time: 25m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, reason: CrashLoopBackOff, severity: warning}
            exp_annotations: {summary: "shop/cart-1: container app keeps crashing"}
      - {alertname: KubePodCrashLooping, eval_time: 35m}
  - name: KubeContainerOOMKilled
    input_series:
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="cart-1", container="app"}', values: 0+1x10 10+0x14}
      - {series: 'kube_pod_container_status_last_terminated_reason{namespace="shop", pod="cart-1", container="app", reason="OOMKilled"}', values: 1x25}
    alert_rule_test:
      - alertname: KubeContainerOOMKilled
        eval_time: 10m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, severity: warning}
            exp_annotations: {summary: "shop/cart-1: container app exceeded its memory limit"}
      - {alertname: KubeContainerOOMKilled, eval_time: 25m}
  - name: KubeContainerWaiting
    input_series:
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", container="app", reason="ImagePullBackOff"}', values: 1x70 0x9}
    alert_rule_test:
      - {alertname: KubeContainerWaiting, eval_time: 59m}
      - alertname: KubeContainerWaiting
        eval_time: 70m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, reason: ImagePullBackOff, severity: warning}
            exp_annotations: {summary: "shop/cart-1: container app has been waiting for an hour: ImagePullBackOff"}
      - {alertname: KubeContainerWaiting, eval_time: 80m}
  - name: KubePodNotReady
    input_series:
      - {series: 'kube_pod_status_ready{namespace="shop", pod="cart-1", condition="true"}', values: 0x35}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", phase="Running"}', values: 1x25 0x9}
    alert_rule_test:
      - {alertname: KubePodNotReady, eval_time: 14m}
      - alertname: KubePodNotReady
        eval_time: 25m
        exp_alerts:
          - exp_labels: {condition: "true", namespace: shop, pod: cart-1, severity: warning}
            exp_annotations: {summary: "shop/cart-1 has not been ready for 15 minutes"}
      - {alertname: KubePodNotReady, eval_time: 35m}
  - name: KubeDeploymentReplicasMismatch
    input_series:
      - {series: 'kube_deployment_status_replicas_available{namespace="shop", deployment="cart"}', values: 2x25 3x9}
      - {series: 'kube_deployment_spec_replicas{namespace="shop", deployment="cart"}', values: 3x35}
      - {series: 'kube_deployment_status_replicas_updated{namespace="shop", deployment="cart"}', values: 3x35}
    alert_rule_test:
      - {alertname: KubeDeploymentReplicasMismatch, eval_time: 14m}
      - alertname: KubeDeploymentReplicasMismatch
        eval_time: 25m
        exp_alerts:
          - exp_labels: {deployment: cart, namespace: shop, severity: warning}
            exp_annotations: {summary: "Deployment shop/cart lacks available replicas"}
      - {alertname: KubeDeploymentReplicasMismatch, eval_time: 35m}
  - name: KubeStatefulSetReplicasMismatch
    input_series:
      - {series: 'kube_statefulset_status_replicas_ready{namespace="shop", statefulset="cart"}', values: 2x25 3x9}
      - {series: 'kube_statefulset_replicas{namespace="shop", statefulset="cart"}', values: 3x35}
      - {series: 'kube_statefulset_status_replicas_updated{namespace="shop", statefulset="cart"}', values: 3x35}
    alert_rule_test:
      - {alertname: KubeStatefulSetReplicasMismatch, eval_time: 14m}
      - alertname: KubeStatefulSetReplicasMismatch
        eval_time: 25m
        exp_alerts:
          - exp_labels: {namespace: shop, severity: warning, statefulset: cart}
            exp_annotations: {summary: "StatefulSet shop/cart lacks ready replicas"}
      - {alertname: KubeStatefulSetReplicasMismatch, eval_time: 35m}
  - name: KubeDaemonSetRolloutStuck
    input_series:
      - {series: 'kube_daemonset_status_number_available{namespace="shop", daemonset="cart"}', values: 2x25 3x9}
      - {series: 'kube_daemonset_status_desired_number_scheduled{namespace="shop", daemonset="cart"}', values: 3x35}
      - {series: 'kube_daemonset_status_updated_number_scheduled{namespace="shop", daemonset="cart"}', values: 3x35}
    alert_rule_test:
      - {alertname: KubeDaemonSetRolloutStuck, eval_time: 14m}
      - alertname: KubeDaemonSetRolloutStuck
        eval_time: 25m
        exp_alerts:
          - exp_labels: {daemonset: cart, namespace: shop, severity: warning}
            exp_annotations: {summary: "DaemonSet shop/cart does not run on all its nodes"}
      - {alertname: KubeDaemonSetRolloutStuck, eval_time: 35m}
  - name: KubeJobFailed
    input_series:
      - {series: 'kube_job_failed{namespace="shop", job_name="export", condition="true"}', values: 1x25 0x9}
    alert_rule_test:
      - {alertname: KubeJobFailed, eval_time: 14m}
      - alertname: KubeJobFailed
        eval_time: 25m
        exp_alerts:
          - exp_labels: {condition: "true", job_name: export, namespace: shop, severity: warning}
            exp_annotations: {summary: "Job shop/export failed"}
      - {alertname: KubeJobFailed, eval_time: 35m}
  - name: KubeJobNotCompleted
    input_series:
      - {series: 'kube_job_status_start_time{namespace="shop", job_name="export"}', values: -43200x20}
      - {series: 'kube_job_status_active{namespace="shop", job_name="export"}', values: 1x10 0x9}
    alert_rule_test:
      - alertname: KubeJobNotCompleted
        eval_time: 10m
        exp_alerts:
          - exp_labels: {job_name: export, namespace: shop, severity: warning}
            exp_annotations: {summary: "Job shop/export has been running for 12h 10m 0s"}
      - {alertname: KubeJobNotCompleted, eval_time: 20m}
  - name: KubeHpaMaxedOut
    input_series:
      - {series: 'kube_horizontalpodautoscaler_status_current_replicas{namespace="shop", horizontalpodautoscaler="cart"}', values: 5x25 4x9}
      - {series: 'kube_horizontalpodautoscaler_spec_max_replicas{namespace="shop", horizontalpodautoscaler="cart"}', values: 5x35}
      - {series: 'kube_horizontalpodautoscaler_spec_min_replicas{namespace="shop", horizontalpodautoscaler="cart"}', values: 2x35}
    alert_rule_test:
      - {alertname: KubeHpaMaxedOut, eval_time: 14m}
      - alertname: KubeHpaMaxedOut
        eval_time: 25m
        exp_alerts:
          - exp_labels: {horizontalpodautoscaler: cart, namespace: shop, severity: warning}
            exp_annotations: {summary: "HorizontalPodAutoscaler shop/cart cannot add replicas: it has reached its maximum"}
      - {alertname: KubeHpaMaxedOut, eval_time: 35m}
  - name: KubeCPUOvercommit
    input_series:
      - {series: 'kube_pod_container_resource_requests{job="kube-state-metrics", namespace="shop", pod="cart-1", container="app", resource="cpu"}', values: 5x20 4x9}
      - {series: 'kube_pod_status_phase{job="kube-state-metrics", namespace="shop", pod="cart-1", phase="Running"}', values: 1x30}
      - {series: 'kube_node_status_allocatable{node="a", resource="cpu"}', values: 4x30}
      - {series: 'kube_node_info{node="a"}', values: 1x30}
      - {series: 'kube_node_status_allocatable{node="b", resource="cpu"}', values: 4x30}
      - {series: 'kube_node_info{node="b"}', values: 1x30}
    alert_rule_test:
      - {alertname: KubeCPUOvercommit, eval_time: 9m}
      - alertname: KubeCPUOvercommit
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Pods request more CPU than the cluster has without its largest node"}
      - {alertname: KubeCPUOvercommit, eval_time: 30m}
  - name: KubeMemoryOvercommit
    input_series:
      - {series: 'kube_pod_container_resource_requests{job="kube-state-metrics", namespace="shop", pod="cart-1", container="app", resource="memory"}', values: 5x20 4x9}
      - {series: 'kube_pod_status_phase{job="kube-state-metrics", namespace="shop", pod="cart-1", phase="Running"}', values: 1x30}
      - {series: 'kube_node_status_allocatable{node="a", resource="memory"}', values: 4x30}
      - {series: 'kube_node_info{node="a"}', values: 1x30}
      - {series: 'kube_node_status_allocatable{node="b", resource="memory"}', values: 4x30}
      - {series: 'kube_node_info{node="b"}', values: 1x30}
    alert_rule_test:
      - {alertname: KubeMemoryOvercommit, eval_time: 9m}
      - alertname: KubeMemoryOvercommit
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "Pods request more memory than the cluster has without its largest node"}
      - {alertname: KubeMemoryOvercommit, eval_time: 30m}
  - name: KubeQuotaAlmostFull
    input_series:
      - {series: 'kube_resourcequota{namespace="shop", resource="pods", type="used"}', values: 91x25 90x9}
      - {series: 'kube_resourcequota{namespace="shop", resource="pods", type="hard"}', values: 100x35}
    alert_rule_test:
      - {alertname: KubeQuotaAlmostFull, eval_time: 14m}
      - alertname: KubeQuotaAlmostFull
        eval_time: 25m
        exp_alerts:
          - exp_labels: {namespace: shop, resource: pods, severity: info}
            exp_annotations: {summary: "Namespace shop uses 91% of its quota for pods"}
      - {alertname: KubeQuotaAlmostFull, eval_time: 35m}
  - name: CPUThrottlingHigh
    input_series:
      - {series: 'container_cpu_cfs_throttled_periods_total{namespace="shop", pod="cart-1", container="app"}', values: 0+26x25 674+24x9}
      - {series: 'container_cpu_cfs_periods_total{namespace="shop", pod="cart-1", container="app"}', values: 0+100x35}
    alert_rule_test:
      - {alertname: CPUThrottlingHigh, eval_time: 14m}
      - alertname: CPUThrottlingHigh
        eval_time: 25m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, severity: info}
            exp_annotations: {summary: "shop/cart-1: container app is throttled in 26% of all periods"}
      - {alertname: CPUThrottlingHigh, eval_time: 35m}
  - name: KubePersistentVolumeFillingUp
    input_series:
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="data"}', values: 270-1x70 1500x9}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="data"}', values: 10000x80}
    alert_rule_test:
      - {alertname: KubePersistentVolumeFillingUp, eval_time: 0m}
      - alertname: KubePersistentVolumeFillingUp
        eval_time: 70m
        exp_alerts:
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: critical}
            exp_annotations: {summary: "The volume of shop/data has 2% of its space left"}
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: warning}
            exp_annotations: {summary: "The volume of shop/data will be full within four days"}
      - {alertname: KubePersistentVolumeFillingUp, eval_time: 80m}
  - name: KubePersistentVolumeInodesFillingUp
    input_series:
      - {series: 'kubelet_volume_stats_inodes_free{namespace="shop", persistentvolumeclaim="data"}', values: 2x11 3x9}
      - {series: 'kubelet_volume_stats_inodes{namespace="shop", persistentvolumeclaim="data"}', values: 100x21}
    alert_rule_test:
      - {alertname: KubePersistentVolumeInodesFillingUp, eval_time: 0m}
      - alertname: KubePersistentVolumeInodesFillingUp
        eval_time: 11m
        exp_alerts:
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: critical}
            exp_annotations: {summary: "The volume of shop/data has 2% of its inodes left"}
      - {alertname: KubePersistentVolumeInodesFillingUp, eval_time: 21m}
  - name: KubePersistentVolumeErrors
    input_series:
      - {series: 'kube_persistentvolume_status_phase{persistentvolume="pv-1", phase="Failed"}', values: 1x15 0x9}
    alert_rule_test:
      - {alertname: KubePersistentVolumeErrors, eval_time: 4m}
      - alertname: KubePersistentVolumeErrors
        eval_time: 15m
        exp_alerts:
          - exp_labels: {persistentvolume: pv-1, phase: Failed, severity: critical}
            exp_annotations: {summary: "PersistentVolume pv-1 is Failed"}
      - {alertname: KubePersistentVolumeErrors, eval_time: 25m}
  - name: KubeNodeNotReady
    input_series:
      - {series: 'kube_node_status_condition{node="node-1", condition="Ready", status="true"}', values: 0x35}
      - {series: 'kube_node_spec_unschedulable{node="node-1"}', values: 0x25 1x9}
    alert_rule_test:
      - {alertname: KubeNodeNotReady, eval_time: 14m}
      - alertname: KubeNodeNotReady
        eval_time: 25m
        exp_alerts:
          - exp_labels: {condition: Ready, node: node-1, severity: warning, status: "true"}
            exp_annotations: {summary: "Node node-1 has not been ready for 15 minutes"}
      - {alertname: KubeNodeNotReady, eval_time: 35m}
  - name: KubeNodePressure
    input_series:
      - {series: 'kube_node_status_condition{node="node-1", condition="DiskPressure", status="true"}', values: 1x20 0x9}
    alert_rule_test:
      - {alertname: KubeNodePressure, eval_time: 9m}
      - alertname: KubeNodePressure
        eval_time: 20m
        exp_alerts:
          - exp_labels: {condition: DiskPressure, node: node-1, severity: warning, status: "true"}
            exp_annotations: {summary: "Node node-1 reports DiskPressure and may evict pods"}
      - {alertname: KubeNodePressure, eval_time: 30m}
  - name: KubeletTooManyPods
    input_series:
      - {series: 'kubelet_running_pods{node="node-1"}', values: 96x25 95x9}
      - {series: 'kube_node_status_capacity{node="node-1", resource="pods"}', values: 100x35}
    alert_rule_test:
      - {alertname: KubeletTooManyPods, eval_time: 14m}
      - alertname: KubeletTooManyPods
        eval_time: 25m
        exp_alerts:
          - exp_labels: {node: node-1, severity: info}
            exp_annotations: {summary: "Node node-1 runs 96% of the pods that it can run"}
      - {alertname: KubeletTooManyPods, eval_time: 35m}
  - name: KubeletPlegDurationHigh
    input_series:
      - {series: 'kubelet_pleg_relist_duration_seconds_bucket{node="node-1", le="10.0"}', values: 0+0x15 60+60x9}
      - {series: 'kubelet_pleg_relist_duration_seconds_bucket{node="node-1", le="20.0"}', values: 0+60x25}
      - {series: 'kubelet_pleg_relist_duration_seconds_bucket{node="node-1", le="+Inf"}', values: 0+60x25}
    alert_rule_test:
      - {alertname: KubeletPlegDurationHigh, eval_time: 4m}
      - alertname: KubeletPlegDurationHigh
        eval_time: 15m
        exp_alerts:
          - exp_labels: {node: node-1, quantile: "0.99", severity: warning}
            exp_annotations: {summary: "The container runtime of node node-1 takes 19.9s to list its containers"}
      - {alertname: KubeletPlegDurationHigh, eval_time: 25m}
