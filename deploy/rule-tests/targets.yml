# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
rule_files: [../base/rules/targets.rules.yml]
group_eval_order: [targets, jobs, alertmanager]
tests:
  - name: TargetDown
    input_series:
      - {series: 'up{job="cart", namespace="shop", instance="a"}', values: 0x20 1x9}
      - {series: 'up{job="cart", namespace="shop", instance="b"}', values: 1x30}
    alert_rule_test:
      - {alertname: TargetDown, eval_time: 9m}
      - alertname: TargetDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: cart, namespace: shop, severity: warning}
            exp_annotations:
              summary: "50% of the targets of cart in shop do not answer scrapes"
              description: "Their metrics are missing, so that alerts about them cannot fire. The targets page shows the error of each target of cart."
              runbook_url: /runbooks/targetdown
      - {alertname: TargetDown, eval_time: 30m}
  - name: Watchdog
    alert_rule_test:
      - alertname: Watchdog
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: "none"}
            exp_annotations:
              summary: "This alert always fires, to show that alerts are delivered"
              description: "If it stops arriving, other alerts do not arrive either. Route it to a service outside the cluster that notifies you then."
              runbook_url: /runbooks/watchdog
  - name: JobVanished
    input_series:
      - {series: 'up{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-a"}', values: 1x5 stale}
      - {series: 'up{job="node-exporter", instance="node-1", node="node-1", namespace="node-exporter", pod="node-exporter-b"}', values: _x30 1x5}
      - {series: 'up{job="kubernetes-pods", instance="10.0.0.3:8080", namespace="shop", pod="cart-1"}', values: 1x5 stale}
    alert_rule_test:
      - {alertname: JobVanished, eval_time: 15m}
      - alertname: JobVanished
        eval_time: 29m
        exp_alerts:
          - exp_labels: {job: node-exporter, severity: warning}
            exp_annotations:
              summary: "The job node-exporter has no targets any more"
              description: "Its metrics are missing, so that alerts about them cannot fire. The targets page shows why node-exporter has no targets. If you removed the job, silence this alert."
              runbook_url: /runbooks/jobvanished
      - {alertname: JobVanished, eval_time: 30m}
  - name: KubeletDown
    input_series:
      - {series: 'up{job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 1 0x20 1x5}
      - {series: 'up{job="kubelet", metrics_path="/metrics", instance="node-2", node="node-2"}', values: 1x5 stale}
    alert_rule_test:
      - {alertname: KubeletDown, eval_time: 15m}
      - alertname: KubeletDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: kubelet, severity: critical}
            exp_annotations:
              summary: "No kubelet answers scrapes"
              description: "Alerts about containers and volumes cannot fire. Read the errors of the job kubelet on the targets page."
              runbook_url: /runbooks/kubeletdown
      - {alertname: KubeletDown, eval_time: 25m}
  - name: KubeStateMetricsDown
    input_series:
      - {series: 'up{job="kube-state-metrics", instance="10.0.0.1:8080"}', values: 1x5 stale}
      # A replacement raises nothing. The second pod fails, and is then deleted for good.
      - {series: 'up{job="kube-state-metrics", instance="10.0.0.2:8080"}', values: _x8 0 1x10 0x9 stale}
    alert_rule_test:
      - {alertname: KubeStateMetricsDown, eval_time: 8m}
      - {alertname: KubeStateMetricsDown, eval_time: 12m}
      - {alertname: KubeStateMetricsDown, eval_time: 24m}
      - alertname: KubeStateMetricsDown
        eval_time: 25m
        exp_alerts: &KubeStateMetricsDown
          - exp_labels: {job: kube-state-metrics, severity: warning}
            exp_annotations:
              summary: "kube-state-metrics is down or gone"
              description: "Alerts about pods, workloads and nodes cannot fire. Check whether the pod of kube-state-metrics exists, and whether it runs out of memory."
              runbook_url: /runbooks/kubestatemetricsdown
      - {alertname: KubeStateMetricsDown, eval_time: 31m, exp_alerts: *KubeStateMetricsDown}
      - {alertname: KubeStateMetricsDown, eval_time: 25h, exp_alerts: *KubeStateMetricsDown}
  - name: exporters that were never installed
    input_series:
      - {series: 'up{job="pleiades", instance="ingester-0"}', values: 1x60}
    alert_rule_test:
      - {alertname: JobVanished, eval_time: 1h}
      - {alertname: KubeletDown, eval_time: 1h}
      - {alertname: KubeStateMetricsDown, eval_time: 1h}
    promql_expr_test:
      - expr: 'job:up:max'
        eval_time: 1h
        exp_samples:
          - {labels: 'job:up:max{job="pleiades"}', value: 1}
  - name: KubeStateMetricsListErrors
    input_series:
      - {series: 'kube_state_metrics_list_total{resource="*v1.Pod", result="error", job="kube-state-metrics-telemetry", instance="10.0.0.1:8081"}', values: 0+1x25 25x14}
      - {series: 'kube_state_metrics_watch_total{resource="*v1.Node", result="error", job="kube-state-metrics-telemetry", instance="10.0.0.1:8081"}', values: 0+1x25 25x14}
      - {series: 'kube_state_metrics_watch_total{resource="*v1.Job", result="success", job="kube-state-metrics-telemetry", instance="10.0.0.1:8081"}', values: 0+1x40}
    alert_rule_test:
      - {alertname: KubeStateMetricsListErrors, eval_time: 14m}
      - alertname: KubeStateMetricsListErrors
        eval_time: 25m
        exp_alerts:
          - exp_labels: {resource: "*v1.Node", severity: warning}
            exp_annotations:
              summary: "kube-state-metrics cannot read *v1.Node, so that its metrics are old or missing"
              description: "Alerts about these objects may be wrong or missing. Check that the ClusterRole of kube-state-metrics may list and watch *v1.Node."
              runbook_url: /runbooks/kubestatemetricslisterrors
          - exp_labels: {resource: "*v1.Pod", severity: warning}
            exp_annotations:
              summary: "kube-state-metrics cannot read *v1.Pod, so that its metrics are old or missing"
              description: "Alerts about these objects may be wrong or missing. Check that the ClusterRole of kube-state-metrics may list and watch *v1.Pod."
              runbook_url: /runbooks/kubestatemetricslisterrors
      - {alertname: KubeStateMetricsListErrors, eval_time: 40m}
  - name: AlertmanagerFailedReload
    input_series:
      - {series: 'alertmanager_config_last_reload_successful{instance="alertmanager-0"}', values: 0x20 1x9}
    alert_rule_test:
      - {alertname: AlertmanagerFailedReload, eval_time: 9m}
      - alertname: AlertmanagerFailedReload
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: alertmanager-0, severity: critical}
            exp_annotations:
              summary: "Alertmanager alertmanager-0 cannot load its configuration"
              description: "It uses the last valid configuration, and will not start again with the new one. The log of alertmanager-0 shows the error."
              runbook_url: /runbooks/alertmanagerfailedreload
      - {alertname: AlertmanagerFailedReload, eval_time: 30m}
  - name: AlertmanagerFailedToSendAlerts
    input_series:
      - {series: 'alertmanager_notifications_failed_total{instance="alertmanager-0", integration="email", reason="other"}', values: 0+20x15 309+9x19}
      - {series: 'alertmanager_notifications_total{instance="alertmanager-0", integration="email"}', values: 0+1000x35}
    alert_rule_test:
      - {alertname: AlertmanagerFailedToSendAlerts, eval_time: 4m}
      - alertname: AlertmanagerFailedToSendAlerts
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: alertmanager-0, integration: email, reason: other, severity: warning}
            exp_annotations:
              summary: "Alertmanager alertmanager-0 fails to send 2% of its notifications to email"
              description: "Notifications by email are late or lost. The log of alertmanager-0 shows the error, which counts as `other`."
              runbook_url: /runbooks/alertmanagerfailedtosendalerts
      - {alertname: AlertmanagerFailedToSendAlerts, eval_time: 35m}
