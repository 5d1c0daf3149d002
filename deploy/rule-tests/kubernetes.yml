# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
# The pod of kube-state-metrics is replaced while the alert fires: its series end, and those of a new pod begin three minutes later.
rule_files: [../base/rules/kubernetes.rules.yml]
group_eval_order: [kubernetes-containers, kubernetes-requests, kubernetes-owners, kubernetes-apps, kubernetes-resources, kubernetes-storage, kubernetes-nodes]
tests:
  - name: KubePodCrashLooping
    input_series:
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="CrashLoopBackOff", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="CrashLoopBackOff", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 stale}
    alert_rule_test:
      - {alertname: KubePodCrashLooping, eval_time: 14m}
      - alertname: KubePodCrashLooping
        eval_time: 23m
        exp_alerts: &KubePodCrashLooping
          - exp_labels: {container: app, namespace: shop, pod: cart-1, reason: CrashLoopBackOff, severity: warning}
            exp_annotations: &KubePodCrashLooping-text
              summary: "shop/cart-1: container app has crashed repeatedly"
              description: "The pod cannot work between the restarts. `kubectl -n shop logs cart-1 -c app --previous` shows why the container ended."
              runbook_url: /runbooks/kubepodcrashlooping
      - {alertname: KubePodCrashLooping, eval_time: 35m, exp_alerts: *KubePodCrashLooping}
      - {alertname: KubePodCrashLooping, eval_time: 47m}
  - name: an init container crashes
    input_series:
      - {series: 'kube_pod_init_container_status_waiting_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="CrashLoopBackOff", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x24 stale}
    alert_rule_test:
      - {alertname: KubePodCrashLooping, eval_time: 14m}
      - alertname: KubePodCrashLooping
        eval_time: 25m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, reason: CrashLoopBackOff, severity: warning}
            exp_annotations: *KubePodCrashLooping-text
      - {alertname: KubePodCrashLooping, eval_time: 35m}
  - name: KubeContainerOOMKilled
    input_series:
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="cart-1", uid="5081c771", container="app", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 0+1x5 stale}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="cart-1", uid="5081c771", container="app", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x9 9+1x11 20+0x16}
      - {series: 'kube_pod_container_status_last_terminated_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="OOMKilled", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x5 stale}
      - {series: 'kube_pod_container_status_last_terminated_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="OOMKilled", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x9 1x27}
    alert_rule_test:
      - alertname: KubeContainerOOMKilled
        eval_time: 8m
        exp_alerts: &KubeContainerOOMKilled
          - exp_labels: {container: app, namespace: shop, pod: cart-1, severity: warning}
            exp_annotations: &KubeContainerOOMKilled-text
              summary: "shop/cart-1: container app exceeded its memory limit"
              description: "The container was killed, and has lost its work in progress. Raise the memory limit of app, or look for a leak."
              runbook_url: /runbooks/kubecontaineroomkilled
      - {alertname: KubeContainerOOMKilled, eval_time: 20m, exp_alerts: *KubeContainerOOMKilled}
      - {alertname: KubeContainerOOMKilled, eval_time: 36m}
  - name: a sidecar exceeds its memory limit
    input_series:
      - {series: 'kube_pod_init_container_status_restarts_total{namespace="shop", pod="cart-1", uid="5081c771", container="app", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 0x7 1x20}
      - {series: 'kube_pod_init_container_status_last_terminated_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="OOMKilled", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x8 1x20}
    alert_rule_test:
      - alertname: KubeContainerOOMKilled
        eval_time: 10m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, severity: warning}
            exp_annotations: *KubeContainerOOMKilled-text
      - {alertname: KubeContainerOOMKilled, eval_time: 25m}
  - name: KubeContainerWaiting
    input_series:
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="ImagePullBackOff", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x65 stale}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="ImagePullBackOff", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x69 1x11 stale}
    alert_rule_test:
      - {alertname: KubeContainerWaiting, eval_time: 59m}
      - alertname: KubeContainerWaiting
        eval_time: 68m
        exp_alerts: &KubeContainerWaiting
          - exp_labels: {container: app, namespace: shop, pod: cart-1, reason: ImagePullBackOff, severity: warning}
            exp_annotations: &KubeContainerWaiting-text
              summary: "shop/cart-1: container app has been waiting for an hour: ImagePullBackOff"
              description: "The pod cannot become ready. The events in `kubectl -n shop describe pod cart-1` show what it lacks."
              runbook_url: /runbooks/kubecontainerwaiting
      - {alertname: KubeContainerWaiting, eval_time: 80m, exp_alerts: *KubeContainerWaiting}
      - {alertname: KubeContainerWaiting, eval_time: 92m}
  - name: the kubelet keeps trying to pull an image
    input_series:
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="ImagePullBackOff", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x18 stale 1x18 stale 1x18 stale 1x8 stale}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", uid="5081c771", container="app", reason="ErrImagePull", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x19 1 stale _x18 1 stale _x18 1 stale}
    alert_rule_test:
      - {alertname: KubeContainerWaiting, eval_time: 59m}
      - alertname: KubeContainerWaiting
        eval_time: 65m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, reason: ImagePullBackOff, severity: warning}
            exp_annotations: *KubeContainerWaiting-text
      - {alertname: KubeContainerWaiting, eval_time: 80m}
  - name: KubePodNotReady
    input_series:
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x23}
      - {series: 'kube_pod_status_ready{namespace="shop", pod="cart-1", uid="5081c771", condition="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 0x20 stale}
      - {series: 'kube_pod_status_ready{namespace="shop", pod="cart-1", uid="5081c771", condition="true", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 0x11 1x12}
    alert_rule_test:
      - {alertname: KubePodNotReady, eval_time: 14m}
      - alertname: KubePodNotReady
        eval_time: 23m
        exp_alerts: &KubePodNotReady
          - exp_labels: {namespace: shop, pod: cart-1, severity: warning}
            exp_annotations:
              summary: "shop/cart-1 has not been ready for 15 minutes: it has started, but its readiness probe fails or its node is lost"
              description: "Services send no requests to the pod. The events in `kubectl -n shop describe pod cart-1` show the details."
              runbook_url: /runbooks/kubepodnotready
      - {alertname: KubePodNotReady, eval_time: 35m, exp_alerts: *KubePodNotReady}
      - {alertname: KubePodNotReady, eval_time: 47m}
  - name: a pod cannot be scheduled
    input_series:
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Pending", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Pending", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 0x12}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 0x20 stale}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 0x11 1x12}
      - {series: 'kube_pod_status_unschedulable{namespace="shop", pod="cart-1", uid="5081c771", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_pod_status_unschedulable{namespace="shop", pod="cart-1", uid="5081c771", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 stale}
      - {series: 'kube_pod_status_ready{namespace="shop", pod="cart-1", uid="5081c771", condition="true", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x36 1x12}
    alert_rule_test:
      - {alertname: KubePodNotReady, eval_time: 14m}
      - alertname: KubePodNotReady
        eval_time: 23m
        exp_alerts: &a-pod-cannot-be-scheduled
          - exp_labels: {namespace: shop, pod: cart-1, severity: warning}
            exp_annotations: &KubePodNotReady-text
              summary: "shop/cart-1 has not been ready for 15 minutes: it cannot be scheduled on any node"
              description: "Services send no requests to the pod. The events in `kubectl -n shop describe pod cart-1` show the details."
              runbook_url: /runbooks/kubepodnotready
      - {alertname: KubePodNotReady, eval_time: 35m, exp_alerts: *a-pod-cannot-be-scheduled}
      - {alertname: KubePodNotReady, eval_time: 47m}
  - name: the alert of a pod continues when the reason changes
    input_series:
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", phase="Pending", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x25}
      - {series: 'kube_pod_status_unschedulable{namespace="shop", pod="cart-1", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x10 stale}
      - {series: 'kube_pod_init_container_status_waiting_reason{namespace="shop", pod="cart-1", container="migrate", reason="CrashLoopBackOff", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x16 1x3 stale}
      - {series: 'kube_pod_init_container_status_waiting_reason{namespace="shop", pod="cart-1", container="warm", reason="PodInitializing", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x16 1x9}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", container="app", reason="PodInitializing", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x16 1x3 stale}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", container="proxy", reason="PodInitializing", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x16 1x3 stale}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", container="app", reason="ImagePullBackOff", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x20 1x5}
      # Two waiting containers give one alert.
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop", pod="cart-1", container="proxy", reason="ImagePullBackOff", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x20 1x2 stale}
    alert_rule_test:
      - {alertname: KubePodNotReady, eval_time: 14m}
      - alertname: KubePodNotReady
        eval_time: 15m
        exp_alerts:
          - exp_labels: {namespace: shop, pod: cart-1, severity: warning}
            exp_annotations:
              summary: "shop/cart-1 has not been ready for 15 minutes: its phase is Pending"
              description: "Services send no requests to the pod. The events in `kubectl -n shop describe pod cart-1` show the details."
              runbook_url: /runbooks/kubepodnotready
      - alertname: KubePodNotReady
        eval_time: 16m
        exp_alerts:
          - exp_labels: {namespace: shop, pod: cart-1, severity: warning}
            exp_annotations:
              summary: "shop/cart-1 has not been ready for 15 minutes: container migrate is waiting (CrashLoopBackOff)"
              description: "Services send no requests to the pod. The events in `kubectl -n shop describe pod cart-1` show the details."
              runbook_url: /runbooks/kubepodnotready
      - alertname: KubePodNotReady
        eval_time: 25m
        exp_alerts:
          - exp_labels: {namespace: shop, pod: cart-1, severity: warning}
            exp_annotations:
              summary: "shop/cart-1 has not been ready for 15 minutes: container app is waiting (ImagePullBackOff)"
              description: "Services send no requests to the pod. The events in `kubectl -n shop describe pod cart-1` show the details."
              runbook_url: /runbooks/kubepodnotready
  - name: the pod of a Job needs a node, and a gated pod does not
    input_series:
      - {series: 'kube_pod_owner{namespace="shop", pod="cart-1", uid="5081c771", owner_kind="Job", owner_name="cart", owner_is_controller="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x45}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Pending", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x25 0x19}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 0x25 1x19}
      - {series: 'kube_pod_status_unschedulable{namespace="shop", pod="cart-1", uid="5081c771", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x25 stale}
      - {series: 'kube_pod_status_ready{namespace="shop", pod="cart-1", uid="5081c771", condition="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: _x26 0x19}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="gated", uid="386528e8", phase="Pending", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x45}
      - {series: 'kube_pod_status_unschedulable{namespace="shop", pod="gated", uid="386528e8", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x45}
      - {series: 'kube_pod_status_reason{namespace="shop", pod="gated", uid="386528e8", reason="SchedulingGated", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x45}
    alert_rule_test:
      - {alertname: KubePodNotReady, eval_time: 14m}
      - alertname: KubePodNotReady
        eval_time: 25m
        exp_alerts:
          - exp_labels: {namespace: shop, pod: cart-1, severity: warning}
            exp_annotations: *KubePodNotReady-text
      - {alertname: KubePodNotReady, eval_time: 45m}
  - name: KubeDeploymentReplicasMismatch
    input_series:
      - {series: 'kube_deployment_status_replicas_available{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 2x20 stale}
      - {series: 'kube_deployment_status_replicas_available{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 2x11 3x12}
      - {series: 'kube_deployment_spec_replicas{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_deployment_spec_replicas{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
      - {series: 'kube_deployment_status_replicas_updated{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_deployment_status_replicas_updated{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
    alert_rule_test:
      - {alertname: KubeDeploymentReplicasMismatch, eval_time: 14m}
      - alertname: KubeDeploymentReplicasMismatch
        eval_time: 23m
        exp_alerts: &KubeDeploymentReplicasMismatch
          - exp_labels: {deployment: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "Deployment shop/cart lacks available replicas"
              description: "The application has less capacity than it should, or none. Run `kubectl -n shop describe deployment cart`, and look at the pods that are not ready."
              runbook_url: /runbooks/kubedeploymentreplicasmismatch
      - {alertname: KubeDeploymentReplicasMismatch, eval_time: 35m, exp_alerts: *KubeDeploymentReplicasMismatch}
      - {alertname: KubeDeploymentReplicasMismatch, eval_time: 47m}
  - name: KubeDeploymentRolloutStuck
    input_series:
      - {series: 'kube_deployment_status_condition{namespace="shop", deployment="cart", reason="ProgressDeadlineExceeded", condition="Progressing", status="false", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x10 stale}
      - {series: 'kube_deployment_status_condition{namespace="shop", deployment="cart", reason="ProgressDeadlineExceeded", condition="Progressing", status="false", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x14 1x11 stale}
      - {series: 'kube_deployment_status_condition{namespace="shop", deployment="cart", reason="NewReplicaSetAvailable", condition="Progressing", status="false", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x26 0x12}
    alert_rule_test:
      - {alertname: KubeDeploymentRolloutStuck, eval_time: 4m}
      - alertname: KubeDeploymentRolloutStuck
        eval_time: 13m
        exp_alerts: &KubeDeploymentRolloutStuck
          - exp_labels: {deployment: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "The rollout of Deployment shop/cart has passed its deadline"
              description: "The new version is not fully in use, and old pods may still serve. Look at the new pods, or go back with `kubectl -n shop rollout undo deployment cart`."
              runbook_url: /runbooks/kubedeploymentrolloutstuck
      - {alertname: KubeDeploymentRolloutStuck, eval_time: 25m, exp_alerts: *KubeDeploymentRolloutStuck}
      - {alertname: KubeDeploymentRolloutStuck, eval_time: 37m}
  - name: KubeDeploymentGenerationMismatch
    input_series:
      - {series: 'kube_deployment_metadata_generation{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 2x20 stale}
      - {series: 'kube_deployment_metadata_generation{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 2x23}
      - {series: 'kube_deployment_status_observed_generation{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_deployment_status_observed_generation{namespace="shop", deployment="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 2x12}
    alert_rule_test:
      - {alertname: KubeDeploymentGenerationMismatch, eval_time: 14m}
      - alertname: KubeDeploymentGenerationMismatch
        eval_time: 23m
        exp_alerts: &KubeDeploymentGenerationMismatch
          - exp_labels: {deployment: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "The controller has not acted on the last change of Deployment shop/cart"
              description: "The change of cart has no effect. Check that the controller manager runs, and read its log."
              runbook_url: /runbooks/kubedeploymentgenerationmismatch
      - {alertname: KubeDeploymentGenerationMismatch, eval_time: 35m, exp_alerts: *KubeDeploymentGenerationMismatch}
      - {alertname: KubeDeploymentGenerationMismatch, eval_time: 47m}
  - name: KubeStatefulSetReplicasMismatch
    input_series:
      - {series: 'kube_statefulset_status_replicas_ready{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 2x20 stale}
      - {series: 'kube_statefulset_status_replicas_ready{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 2x11 3x12}
      - {series: 'kube_statefulset_replicas{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_statefulset_replicas{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
      - {series: 'kube_statefulset_status_replicas_updated{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_statefulset_status_replicas_updated{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
    alert_rule_test:
      - {alertname: KubeStatefulSetReplicasMismatch, eval_time: 14m}
      - alertname: KubeStatefulSetReplicasMismatch
        eval_time: 23m
        exp_alerts: &KubeStatefulSetReplicasMismatch
          - exp_labels: {statefulset: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "StatefulSet shop/cart lacks ready replicas"
              description: "The application has less capacity or redundancy than it should. Look at the first pod of cart that is not ready, since the later ones may wait for it."
              runbook_url: /runbooks/kubestatefulsetreplicasmismatch
      - {alertname: KubeStatefulSetReplicasMismatch, eval_time: 35m, exp_alerts: *KubeStatefulSetReplicasMismatch}
      - {alertname: KubeStatefulSetReplicasMismatch, eval_time: 47m}
  - name: KubeStatefulSetUpdateNotRolledOut
    input_series:
      - {series: 'kube_statefulset_replicas{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_statefulset_replicas{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
      - {series: 'kube_statefulset_status_replicas_updated{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_statefulset_status_replicas_updated{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x23}
      - {series: 'kube_statefulset_status_update_revision{namespace="shop", statefulset="cart", revision="cart-b", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_statefulset_status_update_revision{namespace="shop", statefulset="cart", revision="cart-b", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x23}
      - {series: 'kube_statefulset_status_current_revision{namespace="shop", statefulset="cart", revision="cart-a", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_statefulset_status_current_revision{namespace="shop", statefulset="cart", revision="cart-a", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 stale}
      - {series: 'kube_statefulset_status_current_revision{namespace="shop", statefulset="cart", revision="cart-b", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x36 1x12}
    alert_rule_test:
      - {alertname: KubeStatefulSetUpdateNotRolledOut, eval_time: 14m}
      - alertname: KubeStatefulSetUpdateNotRolledOut
        eval_time: 23m
        exp_alerts: &KubeStatefulSetUpdateNotRolledOut
          - exp_labels: {statefulset: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "StatefulSet shop/cart still has pods of an old revision, and replaces none"
              description: "The last change has not reached all pods. Check the update strategy of cart, and whether its newest pod is ready."
              runbook_url: /runbooks/kubestatefulsetupdatenotrolledout
      - {alertname: KubeStatefulSetUpdateNotRolledOut, eval_time: 35m, exp_alerts: *KubeStatefulSetUpdateNotRolledOut}
      - {alertname: KubeStatefulSetUpdateNotRolledOut, eval_time: 47m}
  - name: KubeStatefulSetGenerationMismatch
    input_series:
      - {series: 'kube_statefulset_metadata_generation{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 2x20 stale}
      - {series: 'kube_statefulset_metadata_generation{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 2x23}
      - {series: 'kube_statefulset_status_observed_generation{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_statefulset_status_observed_generation{namespace="shop", statefulset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 2x12}
    alert_rule_test:
      - {alertname: KubeStatefulSetGenerationMismatch, eval_time: 14m}
      - alertname: KubeStatefulSetGenerationMismatch
        eval_time: 23m
        exp_alerts: &KubeStatefulSetGenerationMismatch
          - exp_labels: {statefulset: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "The controller has not acted on the last change of StatefulSet shop/cart"
              description: "The change has no effect. `kubectl -n shop describe statefulset cart` shows whether a pod or a claim cannot be created."
              runbook_url: /runbooks/kubestatefulsetgenerationmismatch
      - {alertname: KubeStatefulSetGenerationMismatch, eval_time: 35m, exp_alerts: *KubeStatefulSetGenerationMismatch}
      - {alertname: KubeStatefulSetGenerationMismatch, eval_time: 47m}
  - name: KubeDaemonSetRolloutStuck
    input_series:
      - {series: 'kube_daemonset_status_number_available{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 2x20 stale}
      - {series: 'kube_daemonset_status_number_available{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 2x11 3x12}
      - {series: 'kube_daemonset_status_desired_number_scheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_daemonset_status_desired_number_scheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
      - {series: 'kube_daemonset_status_updated_number_scheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_daemonset_status_updated_number_scheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
    alert_rule_test:
      - {alertname: KubeDaemonSetRolloutStuck, eval_time: 14m}
      - alertname: KubeDaemonSetRolloutStuck
        eval_time: 23m
        exp_alerts: &KubeDaemonSetRolloutStuck
          - exp_labels: {daemonset: cart, namespace: shop, severity: warning}
            exp_annotations: &KubeDaemonSetRolloutStuck-text
              summary: "DaemonSet shop/cart lacks a ready and current pod on some of its nodes"
              description: "Some nodes have an old pod, or none that is ready. Run `kubectl -n shop describe daemonset cart`, and look at the pods on these nodes."
              runbook_url: /runbooks/kubedaemonsetrolloutstuck
      - {alertname: KubeDaemonSetRolloutStuck, eval_time: 35m, exp_alerts: *KubeDaemonSetRolloutStuck}
      - {alertname: KubeDaemonSetRolloutStuck, eval_time: 47m}
  - name: the old pods of a DaemonSet are available, and are not replaced
    input_series:
      - {series: 'kube_daemonset_status_number_available{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x45}
      - {series: 'kube_daemonset_status_desired_number_scheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x45}
      - {series: 'kube_daemonset_status_updated_number_scheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x25 3x19}
    alert_rule_test:
      - {alertname: KubeDaemonSetRolloutStuck, eval_time: 14m}
      - alertname: KubeDaemonSetRolloutStuck
        eval_time: 25m
        exp_alerts:
          - exp_labels: {daemonset: cart, namespace: shop, severity: warning}
            exp_annotations: *KubeDaemonSetRolloutStuck-text
      - {alertname: KubeDaemonSetRolloutStuck, eval_time: 45m}
  - name: KubeDaemonSetMisScheduled
    input_series:
      - {series: 'kube_daemonset_status_number_misscheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 2x20 stale}
      - {series: 'kube_daemonset_status_number_misscheduled{namespace="shop", daemonset="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 2x11 0x12}
    alert_rule_test:
      - {alertname: KubeDaemonSetMisScheduled, eval_time: 14m}
      - alertname: KubeDaemonSetMisScheduled
        eval_time: 23m
        exp_alerts: &KubeDaemonSetMisScheduled
          - exp_labels: {daemonset: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "DaemonSet shop/cart has pods on 2 nodes that it should not use"
              description: "These pods will not be replaced when they end. Add a toleration to cart, or delete them."
              runbook_url: /runbooks/kubedaemonsetmisscheduled
      - {alertname: KubeDaemonSetMisScheduled, eval_time: 35m, exp_alerts: *KubeDaemonSetMisScheduled}
      - {alertname: KubeDaemonSetMisScheduled, eval_time: 47m}
  - name: KubeJobFailed
    input_series:
      - {series: 'kube_job_failed{namespace="shop", job_name="export", condition="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_job_failed{namespace="shop", job_name="export", condition="true", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 stale}
    alert_rule_test:
      - {alertname: KubeJobFailed, eval_time: 14m}
      - alertname: KubeJobFailed
        eval_time: 23m
        exp_alerts: &KubeJobFailed
          - exp_labels: {job_name: export, namespace: shop, severity: warning}
            exp_annotations:
              summary: "Job shop/export failed"
              description: "Its work is not done, and Kubernetes does not try again. Read `kubectl -n shop logs job/export`, then delete the job to end this alert."
              runbook_url: /runbooks/kubejobfailed
      - {alertname: KubeJobFailed, eval_time: 35m, exp_alerts: *KubeJobFailed}
      - {alertname: KubeJobFailed, eval_time: 47m}
  - name: KubeJobNotCompleted
    input_series:
      - {series: 'kube_job_status_start_time{namespace="shop", job_name="export", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: -43200x5 stale}
      - {series: 'kube_job_status_start_time{namespace="shop", job_name="export", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x9 -43200x23}
      - {series: 'kube_job_status_active{namespace="shop", job_name="export", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x5 stale}
      - {series: 'kube_job_status_active{namespace="shop", job_name="export", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x9 1x11 0x12}
    alert_rule_test:
      - alertname: KubeJobNotCompleted
        eval_time: 8m
        exp_alerts:
          - exp_labels: {job_name: export, namespace: shop, severity: warning}
            exp_annotations:
              summary: "Job shop/export has been running for 12h 5m 0s"
              description: "The job may hang, and hold up later runs. `kubectl -n shop logs job/export` shows whether it makes progress."
              runbook_url: /runbooks/kubejobnotcompleted
      - alertname: KubeJobNotCompleted
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job_name: export, namespace: shop, severity: warning}
            exp_annotations:
              summary: "Job shop/export has been running for 12h 20m 0s"
              description: "The job may hang, and hold up later runs. `kubectl -n shop logs job/export` shows whether it makes progress."
              runbook_url: /runbooks/kubejobnotcompleted
      - {alertname: KubeJobNotCompleted, eval_time: 32m}
  - name: KubeHpaMaxedOut
    input_series:
      - {series: 'kube_horizontalpodautoscaler_status_current_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 5x20 stale}
      - {series: 'kube_horizontalpodautoscaler_status_current_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 5x11 4x12}
      - {series: 'kube_horizontalpodautoscaler_spec_max_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 5x20 stale}
      - {series: 'kube_horizontalpodautoscaler_spec_max_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 5x23}
      - {series: 'kube_horizontalpodautoscaler_spec_min_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 2x20 stale}
      - {series: 'kube_horizontalpodautoscaler_spec_min_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 2x23}
    alert_rule_test:
      - {alertname: KubeHpaMaxedOut, eval_time: 14m}
      - alertname: KubeHpaMaxedOut
        eval_time: 23m
        exp_alerts: &KubeHpaMaxedOut
          - exp_labels: {horizontalpodautoscaler: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "HorizontalPodAutoscaler shop/cart cannot add replicas: it has reached its maximum"
              description: "More load will slow the application down. If `kubectl -n shop describe hpa cart` shows real load, raise maxReplicas."
              runbook_url: /runbooks/kubehpamaxedout
      - {alertname: KubeHpaMaxedOut, eval_time: 35m, exp_alerts: *KubeHpaMaxedOut}
      - {alertname: KubeHpaMaxedOut, eval_time: 47m}
  - name: KubeHpaReplicasMismatch
    input_series:
      - {series: 'kube_horizontalpodautoscaler_status_current_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_horizontalpodautoscaler_status_current_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
      - {series: 'kube_horizontalpodautoscaler_status_desired_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x20 stale}
      - {series: 'kube_horizontalpodautoscaler_status_desired_replicas{namespace="shop", horizontalpodautoscaler="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 4x11 3x12}
    alert_rule_test:
      - {alertname: KubeHpaReplicasMismatch, eval_time: 14m}
      - alertname: KubeHpaReplicasMismatch
        eval_time: 23m
        exp_alerts: &KubeHpaReplicasMismatch
          - exp_labels: {horizontalpodautoscaler: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "HorizontalPodAutoscaler shop/cart does not reach the number of replicas that it wants"
              description: "The application does not follow its load. `kubectl -n shop describe hpa cart` shows whether the autoscaler can scale its target."
              runbook_url: /runbooks/kubehpareplicasmismatch
      - {alertname: KubeHpaReplicasMismatch, eval_time: 35m, exp_alerts: *KubeHpaReplicasMismatch}
      - {alertname: KubeHpaReplicasMismatch, eval_time: 47m}
  - name: KubePdbNotEnoughHealthyPods
    input_series:
      - {series: 'kube_poddisruptionbudget_status_desired_healthy{namespace="shop", poddisruptionbudget="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 3x20 stale}
      - {series: 'kube_poddisruptionbudget_status_desired_healthy{namespace="shop", poddisruptionbudget="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 3x23}
      - {series: 'kube_poddisruptionbudget_status_current_healthy{namespace="shop", poddisruptionbudget="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_poddisruptionbudget_status_current_healthy{namespace="shop", poddisruptionbudget="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x11 3x12}
      - {series: 'kube_poddisruptionbudget_status_expected_pods{namespace="shop", poddisruptionbudget="cart", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x20 stale}
      - {series: 'kube_poddisruptionbudget_status_expected_pods{namespace="shop", poddisruptionbudget="cart", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 4x23}
    alert_rule_test:
      - {alertname: KubePdbNotEnoughHealthyPods, eval_time: 14m}
      - alertname: KubePdbNotEnoughHealthyPods
        eval_time: 23m
        exp_alerts: &KubePdbNotEnoughHealthyPods
          - exp_labels: {poddisruptionbudget: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "PodDisruptionBudget shop/cart lacks 2 healthy pods"
              description: "The nodes of its pods cannot be drained. Repair the pods, or correct the budget: `kubectl -n shop describe pdb cart`."
              runbook_url: /runbooks/kubepdbnotenoughhealthypods
      - {alertname: KubePdbNotEnoughHealthyPods, eval_time: 35m, exp_alerts: *KubePdbNotEnoughHealthyPods}
      - {alertname: KubePdbNotEnoughHealthyPods, eval_time: 47m}
  - name: KubeCPUOvercommit
    input_series:
      - {series: 'kube_pod_container_resource_requests{namespace="shop", pod="cart-1", uid="5081c771", container="app", node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 5x15 stale}
      - {series: 'kube_pod_container_resource_requests{namespace="shop", pod="cart-1", uid="5081c771", container="app", node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 5x11 4x12}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x15 stale}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 1x23}
      - {series: 'kube_node_status_allocatable{node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x15 stale}
      - {series: 'kube_node_status_allocatable{node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 4x23}
      - {series: 'kube_node_info{node="a", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x15 stale}
      - {series: 'kube_node_info{node="a", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 1x23}
      - {series: 'kube_node_status_allocatable{node="b", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x15 stale}
      - {series: 'kube_node_status_allocatable{node="b", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 4x23}
      - {series: 'kube_node_info{node="b", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x15 stale}
      - {series: 'kube_node_info{node="b", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 1x23}
    alert_rule_test:
      - {alertname: KubeCPUOvercommit, eval_time: 9m}
      - alertname: KubeCPUOvercommit
        eval_time: 18m
        exp_alerts: &KubeCPUOvercommit
          - exp_labels: {severity: warning}
            exp_annotations: &KubeCPUOvercommit-text
              summary: "Pods request more CPU than the cluster has without its largest node"
              description: "If that node fails, some pods stay Pending. Add a node, or lower CPU requests that are far above the usage."
              runbook_url: /runbooks/kubecpuovercommit
      - {alertname: KubeCPUOvercommit, eval_time: 30m, exp_alerts: *KubeCPUOvercommit}
      - {alertname: KubeCPUOvercommit, eval_time: 42m}
  - name: KubeMemoryOvercommit
    input_series:
      - {series: 'kube_pod_container_resource_requests{namespace="shop", pod="cart-1", uid="5081c771", container="app", node="a", resource="memory", unit="byte", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 5x15 stale}
      - {series: 'kube_pod_container_resource_requests{namespace="shop", pod="cart-1", uid="5081c771", container="app", node="a", resource="memory", unit="byte", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 5x11 4x12}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x15 stale}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 1x23}
      - {series: 'kube_node_status_allocatable{node="a", resource="memory", unit="byte", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x15 stale}
      - {series: 'kube_node_status_allocatable{node="a", resource="memory", unit="byte", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 4x23}
      - {series: 'kube_node_info{node="a", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x15 stale}
      - {series: 'kube_node_info{node="a", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 1x23}
      - {series: 'kube_node_status_allocatable{node="b", resource="memory", unit="byte", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x15 stale}
      - {series: 'kube_node_status_allocatable{node="b", resource="memory", unit="byte", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 4x23}
      - {series: 'kube_node_info{node="b", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x15 stale}
      - {series: 'kube_node_info{node="b", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 1x23}
    alert_rule_test:
      - {alertname: KubeMemoryOvercommit, eval_time: 9m}
      - alertname: KubeMemoryOvercommit
        eval_time: 18m
        exp_alerts: &KubeMemoryOvercommit
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Pods request more memory than the cluster has without its largest node"
              description: "If that node fails, some pods stay Pending. Add a node, or lower memory requests that are far above the usage."
              runbook_url: /runbooks/kubememoryovercommit
      - {alertname: KubeMemoryOvercommit, eval_time: 30m, exp_alerts: *KubeMemoryOvercommit}
      - {alertname: KubeMemoryOvercommit, eval_time: 42m}
  - name: two kube-state-metrics count each object once
    input_series:
      - {series: 'kube_pod_container_resource_requests{namespace="shop", pod="cart-1", uid="5081c771", container="app", node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 5x15 4x15}
      - {series: 'kube_pod_container_resource_requests{namespace="shop", pod="cart-1", uid="5081c771", container="app", node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: 5x15 4x15}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x30}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="cart-1", uid="5081c771", phase="Running", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: 1x30}
      - {series: 'kube_node_status_allocatable{node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x30}
      - {series: 'kube_node_status_allocatable{node="a", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: 4x30}
      - {series: 'kube_node_info{node="a", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x30}
      - {series: 'kube_node_info{node="a", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: 1x30}
      - {series: 'kube_node_status_allocatable{node="b", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 4x30}
      - {series: 'kube_node_status_allocatable{node="b", resource="cpu", unit="core", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: 4x30}
      - {series: 'kube_node_info{node="b", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x30}
      - {series: 'kube_node_info{node="b", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: 1x30}
    alert_rule_test:
      - alertname: KubeCPUOvercommit
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations: *KubeCPUOvercommit-text
      - {alertname: KubeCPUOvercommit, eval_time: 30m}
    promql_expr_test:
      - expr: 'namespace_cpu:kube_pod_container_resource_requests:sum'
        eval_time: 15m
        exp_samples:
          - {labels: 'namespace_cpu:kube_pod_container_resource_requests:sum{namespace="shop"}', value: 5}
  - name: KubeQuotaAlmostFull
    input_series:
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="used", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 91x20 stale}
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="used", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 91x11 90x12}
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="hard", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 100x20 stale}
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="hard", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 100x23}
    alert_rule_test:
      - {alertname: KubeQuotaAlmostFull, eval_time: 14m}
      - alertname: KubeQuotaAlmostFull
        eval_time: 23m
        exp_alerts: &KubeQuotaAlmostFull
          - exp_labels: {namespace: shop, resource: pods, resourcequota: small, severity: info}
            exp_annotations:
              summary: "Namespace shop uses 91% of its quota for pods"
              description: "At the limit, new objects are refused. Raise the quota or delete objects: `kubectl -n shop describe resourcequota small`."
              runbook_url: /runbooks/kubequotaalmostfull
      - {alertname: KubeQuotaAlmostFull, eval_time: 35m, exp_alerts: *KubeQuotaAlmostFull}
      - {alertname: KubeQuotaAlmostFull, eval_time: 47m}
  - name: KubeQuotaExceeded
    input_series:
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="used", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 11x20 stale}
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="used", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 11x11 10x12}
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="hard", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 10x20 stale}
      - {series: 'kube_resourcequota{namespace="shop", resourcequota="small", resource="pods", type="hard", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 10x23}
    alert_rule_test:
      - {alertname: KubeQuotaExceeded, eval_time: 14m}
      - alertname: KubeQuotaExceeded
        eval_time: 23m
        exp_alerts: &KubeQuotaExceeded
          - exp_labels: {namespace: shop, resource: pods, resourcequota: small, severity: warning}
            exp_annotations:
              summary: "Namespace shop uses more than its quota for pods"
              description: "New objects are refused, even pods that replace others. Raise the quota or delete objects: `kubectl -n shop describe resourcequota small`."
              runbook_url: /runbooks/kubequotaexceeded
      - {alertname: KubeQuotaExceeded, eval_time: 35m, exp_alerts: *KubeQuotaExceeded}
      - {alertname: KubeQuotaExceeded, eval_time: 47m}
  - name: CPUThrottlingHigh
    input_series:
      - {series: 'container_cpu_cfs_throttled_periods_total{namespace="shop", pod="cart-1", container="app", job="kubelet", metrics_path="/metrics/cadvisor", instance="node-1", node="node-1"}', values: 0+26x25 674+24x9}
      - {series: 'container_cpu_cfs_periods_total{namespace="shop", pod="cart-1", container="app", job="kubelet", metrics_path="/metrics/cadvisor", instance="node-1", node="node-1"}', values: 0+100x35}
    alert_rule_test:
      - {alertname: CPUThrottlingHigh, eval_time: 14m}
      - alertname: CPUThrottlingHigh
        eval_time: 25m
        exp_alerts:
          - exp_labels: {container: app, namespace: shop, pod: cart-1, severity: info}
            exp_annotations:
              summary: "shop/cart-1: container app was throttled in 26% of the periods of the last five minutes"
              description: "The container waits for CPU time even if its node has some. If it is too slow, raise or remove the CPU limit of app."
              runbook_url: /runbooks/cputhrottlinghigh
      - {alertname: CPUThrottlingHigh, eval_time: 35m}
  # In these two, the pod that mounts the volume moves to another node.
  - name: KubePersistentVolumeFillingUp
    input_series:
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 265-1x65 stale}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-2", node="node-2"}', values: _x69 200x11 1500x12}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 10000x65 stale}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-2", node="node-2"}', values: _x69 10000x24}
    alert_rule_test:
      - {alertname: KubePersistentVolumeFillingUp, eval_time: 0m}
      - alertname: KubePersistentVolumeFillingUp
        eval_time: 68m
        exp_alerts: &KubePersistentVolumeFillingUp
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: critical}
            exp_annotations:
              summary: "The volume of shop/data has 2% of its space left"
              description: "Writes fail when the volume is full. Expand the claim data, or delete data."
              runbook_url: /runbooks/kubepersistentvolumefillingup
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: warning}
            exp_annotations:
              summary: "The volume of shop/data will be full within four days"
              description: "Writes fail when the volume is full. Expand the claim data, or delete data."
              runbook_url: /runbooks/kubepersistentvolumefillingup
      - {alertname: KubePersistentVolumeFillingUp, eval_time: 80m, exp_alerts: *KubePersistentVolumeFillingUp}
      - {alertname: KubePersistentVolumeFillingUp, eval_time: 92m}
  - name: KubePersistentVolumeInodesFillingUp
    input_series:
      - {series: 'kubelet_volume_stats_inodes_free{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 265-1x65 stale}
      - {series: 'kubelet_volume_stats_inodes_free{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-2", node="node-2"}', values: _x69 200x11 1500x12}
      - {series: 'kubelet_volume_stats_inodes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 10000x65 stale}
      - {series: 'kubelet_volume_stats_inodes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-2", node="node-2"}', values: _x69 10000x24}
    alert_rule_test:
      - {alertname: KubePersistentVolumeInodesFillingUp, eval_time: 0m}
      - alertname: KubePersistentVolumeInodesFillingUp
        eval_time: 68m
        exp_alerts: &KubePersistentVolumeInodesFillingUp
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: critical}
            exp_annotations:
              summary: "The volume of shop/data has 2% of its inodes left"
              description: "Without inodes, no file can be created, even if there is space. Delete small files from data."
              runbook_url: /runbooks/kubepersistentvolumeinodesfillingup
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: warning}
            exp_annotations:
              summary: "The volume of shop/data will have no inodes left within four days"
              description: "Without inodes, no file can be created, even if there is space. Delete small files from data."
              runbook_url: /runbooks/kubepersistentvolumeinodesfillingup
      - {alertname: KubePersistentVolumeInodesFillingUp, eval_time: 80m, exp_alerts: *KubePersistentVolumeInodesFillingUp}
      - {alertname: KubePersistentVolumeInodesFillingUp, eval_time: 92m}
  - name: a claim that is only read may be full
    input_series:
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="maps", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0x10}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="maps", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 10000x10}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0x10}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="data", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 10000x10}
      - {series: 'kube_persistentvolumeclaim_access_mode{namespace="shop", persistentvolumeclaim="maps", access_mode="ReadOnlyMany", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x5 stale}
      - {series: 'kube_persistentvolumeclaim_access_mode{namespace="shop", persistentvolumeclaim="data", access_mode="ReadOnlyMany", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x5 stale}
      - {series: 'kube_persistentvolumeclaim_access_mode{namespace="shop", persistentvolumeclaim="data", access_mode="ReadWriteOnce", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x5 stale}
    alert_rule_test:
      - alertname: KubePersistentVolumeFillingUp
        eval_time: 10m
        exp_alerts:
          - exp_labels: {namespace: shop, persistentvolumeclaim: data, severity: critical}
            exp_annotations:
              summary: "The volume of shop/data has 0% of its space left"
              description: "Writes fail when the volume is full. Expand the claim data, or delete data."
              runbook_url: /runbooks/kubepersistentvolumefillingup
  - name: KubePersistentVolumeErrors
    input_series:
      - {series: 'kube_persistentvolume_status_phase{persistentvolume="pv-1", phase="Failed", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x10 stale}
      - {series: 'kube_persistentvolume_status_phase{persistentvolume="pv-1", phase="Failed", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x14 1x11 0x12}
    alert_rule_test:
      - {alertname: KubePersistentVolumeErrors, eval_time: 4m}
      - alertname: KubePersistentVolumeErrors
        eval_time: 13m
        exp_alerts: &KubePersistentVolumeErrors
          - exp_labels: {persistentvolume: pv-1, phase: Failed, severity: critical}
            exp_annotations:
              summary: "PersistentVolume pv-1 is Failed"
              description: "No pod can use the volume. `kubectl describe pv pv-1` shows the reason."
              runbook_url: /runbooks/kubepersistentvolumeerrors
      - {alertname: KubePersistentVolumeErrors, eval_time: 25m, exp_alerts: *KubePersistentVolumeErrors}
      - {alertname: KubePersistentVolumeErrors, eval_time: 37m}
  - name: KubeNodeNotReady
    input_series:
      - {series: 'kube_node_status_condition{node="node-1", condition="Ready", status="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 0x20 stale}
      - {series: 'kube_node_status_condition{node="node-1", condition="Ready", status="true", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 0x23}
      - {series: 'kube_node_spec_unschedulable{node="node-1", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 0x20 stale}
      - {series: 'kube_node_spec_unschedulable{node="node-1", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 0x11 1x12}
    alert_rule_test:
      - {alertname: KubeNodeNotReady, eval_time: 14m}
      - alertname: KubeNodeNotReady
        eval_time: 23m
        exp_alerts: &KubeNodeNotReady
          - exp_labels: {node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1 has not been ready for 15 minutes"
              description: "The node gets no new pods, and its pods may be unreachable. The conditions in `kubectl describe node node-1` show why."
              runbook_url: /runbooks/kubenodenotready
      - {alertname: KubeNodeNotReady, eval_time: 35m, exp_alerts: *KubeNodeNotReady}
      - {alertname: KubeNodeNotReady, eval_time: 47m}
  - name: KubeNodeReadinessFlapping
    input_series:
      - {series: 'kube_node_status_condition{node="node-1", condition="Ready", status="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x2 0x2 1x2 0x2 1x2 0x2 1x2 0x2 1x2 0x2 stale}
      - {series: 'kube_node_status_condition{node="node-1", condition="Ready", status="true", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x33 1x2 0x2 1x2 0x2 1x2 0x2 1x2 0x2 1x25}
    alert_rule_test:
      - {alertname: KubeNodeReadinessFlapping, eval_time: 23m}
      - alertname: KubeNodeReadinessFlapping
        eval_time: 32m
        exp_alerts: &KubeNodeReadinessFlapping
          - exp_labels: {node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1 keeps changing between ready and not ready"
              description: "Its pods keep leaving their Services. Check the network and the load of node-1, and the log of its kubelet."
              runbook_url: /runbooks/kubenodereadinessflapping
      - {alertname: KubeNodeReadinessFlapping, eval_time: 41m, exp_alerts: *KubeNodeReadinessFlapping}
      - {alertname: KubeNodeReadinessFlapping, eval_time: 55m, exp_alerts: *KubeNodeReadinessFlapping}
      - {alertname: KubeNodeReadinessFlapping, eval_time: 80m}
  - name: KubeNodePressure
    input_series:
      - {series: 'kube_node_status_condition{node="node-1", condition="DiskPressure", status="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x15 stale}
      - {series: 'kube_node_status_condition{node="node-1", condition="DiskPressure", status="true", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x19 1x11 0x12}
    alert_rule_test:
      - {alertname: KubeNodePressure, eval_time: 9m}
      - alertname: KubeNodePressure
        eval_time: 18m
        exp_alerts: &KubeNodePressure
          - exp_labels: {condition: DiskPressure, node: node-1, severity: warning}
            exp_annotations:
              summary: "Node node-1 reports DiskPressure and may evict pods"
              description: "New pods avoid the node, and running ones may be stopped. Run `kubectl describe node node-1`, and find what uses up the resource."
              runbook_url: /runbooks/kubenodepressure
      - {alertname: KubeNodePressure, eval_time: 30m, exp_alerts: *KubeNodePressure}
      - {alertname: KubeNodePressure, eval_time: 42m}
  - name: KubeNodeEviction
    input_series:
      - {series: 'up{job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 1x60}
      - {series: 'kubelet_evictions{eviction_signal="memory.available", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: _x20 1x19 2x20}
      # This kubelet evicted pods before it was first scraped.
      - {series: 'up{job="kubelet", metrics_path="/metrics", instance="node-2", node="node-2"}', values: 1x60}
      - {series: 'kubelet_evictions{eviction_signal="memory.available", job="kubelet", metrics_path="/metrics", instance="node-2", node="node-2"}', values: 7x60}
    alert_rule_test:
      - {alertname: KubeNodeEviction, eval_time: 5m}
      - alertname: KubeNodeEviction
        eval_time: 21m
        exp_alerts: &KubeNodeEviction
          - exp_labels: {eviction_signal: memory.available, node: node-1, severity: info}
            exp_annotations:
              summary: "Node node-1 has evicted pods because of memory.available"
              description: "The evicted pods were stopped, and must start again elsewhere. Compare the requests in `kubectl describe node node-1` with what the pods use."
              runbook_url: /runbooks/kubenodeeviction
      - {alertname: KubeNodeEviction, eval_time: 38m}
      - {alertname: KubeNodeEviction, eval_time: 41m, exp_alerts: *KubeNodeEviction}
      - {alertname: KubeNodeEviction, eval_time: 60m}
  - name: KubeletTooManyPods
    input_series:
      - {series: 'kube_node_status_capacity{node="node-1", resource="pods", unit="integer", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 100x20 stale}
      - {series: 'kube_node_status_capacity{node="node-1", resource="pods", unit="integer", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 100x11 110x12}
      - {series: 'kube_node_status_capacity{node="serverless", resource="pods", unit="integer", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x20 stale}
      - {series: 'kube_node_status_capacity{node="serverless", resource="pods", unit="integer", job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x24 1x23}
      - {series: 'kubelet_running_pods{job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 96x47}
      - {series: 'kubelet_running_pods{job="kubelet", metrics_path="/metrics", instance="serverless", node="serverless"}', values: 1x47}
    alert_rule_test:
      - {alertname: KubeletTooManyPods, eval_time: 14m}
      - alertname: KubeletTooManyPods
        eval_time: 23m
        exp_alerts: &KubeletTooManyPods
          - exp_labels: {node: node-1, severity: info}
            exp_annotations:
              summary: "Node node-1 runs 96% of the pods that it can run"
              description: "At its limit, node-1 takes no more pods, even if it has CPU and memory left. Add a node."
              runbook_url: /runbooks/kubelettoomanypods
      - {alertname: KubeletTooManyPods, eval_time: 35m, exp_alerts: *KubeletTooManyPods}
      - {alertname: KubeletTooManyPods, eval_time: 47m}
  - name: KubeletPlegDurationHigh
    input_series:
      - {series: 'kubelet_pleg_relist_duration_seconds_bucket{le="5.0", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0x15 60+60x9}
      - {series: 'kubelet_pleg_relist_duration_seconds_bucket{le="10.0", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0x15 60+60x9}
      - {series: 'kubelet_pleg_relist_duration_seconds_bucket{le="+Inf", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0+4x15 120+60x9}
    alert_rule_test:
      - {alertname: KubeletPlegDurationHigh, eval_time: 4m}
      - alertname: KubeletPlegDurationHigh
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: node-1, node: node-1, quantile: "0.99", severity: warning}
            exp_annotations:
              summary: "The container runtime of node node-1 takes 10s or more to list its containers"
              description: "The node may soon become not ready. Check whether the disk or the CPU of node-1 is overloaded."
              runbook_url: /runbooks/kubeletplegdurationhigh
      - {alertname: KubeletPlegDurationHigh, eval_time: 25m}
  - name: KubeletPodStartUpLatencyHigh
    input_series:
      - {series: 'kubelet_pod_start_sli_duration_seconds_bucket{le="60.0", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0x25 1+1x14}
      - {series: 'kubelet_pod_start_sli_duration_seconds_bucket{le="120.0", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0+1x40}
      - {series: 'kubelet_pod_start_sli_duration_seconds_bucket{le="+Inf", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0+1x40}
    alert_rule_test:
      - {alertname: KubeletPodStartUpLatencyHigh, eval_time: 14m}
      - alertname: KubeletPodStartUpLatencyHigh
        eval_time: 25m
        exp_alerts:
          - exp_labels: {node: node-1, severity: warning}
            exp_annotations:
              summary: "Pods on node node-1 take up to 1m 59s to start"
              description: "Rollouts and recoveries are slow. The events of new pods on node-1 show whether they wait for volumes or the network."
              runbook_url: /runbooks/kubeletpodstartuplatencyhigh
      - {alertname: KubeletPodStartUpLatencyHigh, eval_time: 40m}
  - name: KubeletClientCertificateExpiration
    input_series:
      - {series: 'kubelet_certificate_manager_client_ttl_seconds{job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 87900-60x25 31536000-60x9}
    alert_rule_test:
      - {alertname: KubeletClientCertificateExpiration, eval_time: 14m}
      - alertname: KubeletClientCertificateExpiration
        eval_time: 25m
        exp_alerts:
          - exp_labels: {node: node-1, severity: warning}
            exp_annotations:
              summary: "The client certificate of the kubelet on node-1 expires in 1d 0h 0m 0s"
              description: "The node then becomes not ready. Read the log of the kubelet on node-1, and look for pending requests with `kubectl get csr`."
              runbook_url: /runbooks/kubeletclientcertificateexpiration
      - {alertname: KubeletClientCertificateExpiration, eval_time: 35m}
  - name: KubeletServerCertificateExpiration
    input_series:
      - {series: 'kubelet_certificate_manager_server_ttl_seconds{job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 87900-60x25 31536000-60x9}
    alert_rule_test:
      - {alertname: KubeletServerCertificateExpiration, eval_time: 14m}
      - alertname: KubeletServerCertificateExpiration
        eval_time: 25m
        exp_alerts:
          - exp_labels: {node: node-1, severity: warning}
            exp_annotations:
              summary: "The server certificate of the kubelet on node-1 expires in 1d 0h 0m 0s"
              description: "`kubectl logs` and `kubectl exec` may then fail for its pods. Find the request of node-1 with `kubectl get csr`, and approve it."
              runbook_url: /runbooks/kubeletservercertificateexpiration
      - {alertname: KubeletServerCertificateExpiration, eval_time: 35m}
  - name: KubeletClientCertificateRenewalErrors
    input_series:
      - {series: 'kubelet_certificate_manager_client_expiration_renew_errors{job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0x14 1x14 2x14 3x25}
    alert_rule_test:
      - {alertname: KubeletClientCertificateRenewalErrors, eval_time: 44m}
      - alertname: KubeletClientCertificateRenewalErrors
        eval_time: 55m
        exp_alerts:
          - exp_labels: {node: node-1, severity: warning}
            exp_annotations:
              summary: "The kubelet on node-1 fails to renew its client certificate"
              description: "The node becomes not ready when the certificate expires. Read the log of the kubelet on node-1."
              runbook_url: /runbooks/kubeletclientcertificaterenewalerrors
      - {alertname: KubeletClientCertificateRenewalErrors, eval_time: 70m}
  - name: KubeletServerCertificateRenewalErrors
    input_series:
      - {series: 'kubelet_server_expiration_renew_errors{job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 0x14 1x14 2x14 3x25}
    alert_rule_test:
      - {alertname: KubeletServerCertificateRenewalErrors, eval_time: 44m}
      - alertname: KubeletServerCertificateRenewalErrors
        eval_time: 55m
        exp_alerts:
          - exp_labels: {node: node-1, severity: warning}
            exp_annotations:
              summary: "The kubelet on node-1 fails to renew its server certificate"
              description: "Without a valid certificate, `kubectl logs` and `kubectl exec` may fail for its pods. Find the request of node-1 with `kubectl get csr`, and approve it."
              runbook_url: /runbooks/kubeletservercertificaterenewalerrors
      - {alertname: KubeletServerCertificateRenewalErrors, eval_time: 70m}
  - name: each pod has one workload
    input_series:
      - {series: 'kube_pod_owner{namespace="shop", pod="cart-0", uid="cart-0", owner_kind="StatefulSet", owner_name="cart", owner_is_controller="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x1}
      - {series: 'kube_pod_owner{namespace="shop", pod="cart-0", uid="cart-0", owner_kind="Job", owner_name="adopter", owner_is_controller="false", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x1}
      - {series: 'kube_pod_owner{namespace="shop", pod="db-1", uid="db-1", owner_kind="Cluster", owner_name="db", owner_is_controller="true", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x1}
      - {series: 'kube_pod_owner{namespace="shop", pod="helper", uid="helper", owner_kind="ConfigMap", owner_name="settings", owner_is_controller="false", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x1}
      - {series: 'kube_pod_owner{namespace="shop", pod="alone", uid="alone", owner_kind="", owner_name="", owner_is_controller="", job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x1}
    promql_expr_test:
      - expr: 'namespace_workload_pod:kube_pod_owner:relabel + 0'
        eval_time: 1m
        exp_samples:
          - {labels: '{namespace="shop", pod="cart-0", workload="cart", workload_type="statefulset"}', value: 1}
          - {labels: '{namespace="shop", pod="db-1", workload="db", workload_type="Cluster"}', value: 1}
          - {labels: '{namespace="shop", pod="helper", workload="helper", workload_type="barepod"}', value: 1}
          - {labels: '{namespace="shop", pod="alone", workload="alone", workload_type="barepod"}', value: 1}
