# Scrapes and alert delivery. docs/guides/alerts.md describes what to do about each alert.
groups:
  - name: targets
    rules:
      - alert: TargetDown
        expr: |
          count by (job, namespace) (up{job!~"pleiades|kube-scheduler|kube-controller-manager|etcd"} == 0)
            / count by (job, namespace) (up)
            > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the targets of {{ $labels.job }}{{ with $labels.namespace }} in {{ . }}{{ end }} do not answer scrapes"
          description: "Their metrics are missing, so that alerts about them cannot fire. The targets page shows the error of each target of {{ $labels.job }}."
          runbook_url: "{{ $externalURL }}/runbooks/targetdown"
      # Always fires. A service outside the cluster can notify you when it stops, since alerts are then not delivered.
      - alert: Watchdog
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: "This alert always fires, to show that alerts are delivered"
          description: "If it stops arriving, other alerts do not arrive either. Route it to a service outside the cluster that notifies you then."
          runbook_url: "{{ $externalURL }}/runbooks/watchdog"
  # A job without targets has no `up`. These alerts expect a job for a week after it last worked, and never one that was not installed.
  - name: jobs
    interval: 1m
    rules:
      - record: job:up:max
        expr: max by (job) (up)
      # Annotated applications come and go, and the other excluded jobs have alerts of their own.
      - alert: JobVanished
        expr: |
          max_over_time(job:up:max{job!~"kubernetes-(pods|services)|kube-state-metrics.*|kubelet|apiserver|kube-scheduler|kube-controller-manager|etcd|coredns"}[7d]) == 1
            unless job:up:max
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The job {{ $labels.job }} has no targets any more"
          description: >-
            Its metrics are missing, so that alerts about them cannot fire.
            The targets page shows why {{ $labels.job }} has no targets.
            If you removed the job, silence this alert.
          runbook_url: "{{ $externalURL }}/runbooks/jobvanished"
      - alert: KubeletDown
        expr: max_over_time(job:up:max{job="kubelet"}[7d]) == 1 unless job:up:max == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "No kubelet answers scrapes"
          description: "Alerts about containers and volumes cannot fire. Read the errors of the job kubelet on the targets page."
          runbook_url: "{{ $externalURL }}/runbooks/kubeletdown"
      - alert: KubeStateMetricsDown
        expr: max_over_time(job:up:max{job="kube-state-metrics"}[7d]) == 1 unless job:up:max == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "kube-state-metrics is down or gone"
          description: "Alerts about pods, workloads and nodes cannot fire. Check whether the pod of kube-state-metrics exists, and whether it runs out of memory."
          runbook_url: "{{ $externalURL }}/runbooks/kubestatemetricsdown"
      - alert: KubeStateMetricsListErrors
        expr: |
          max by (resource) (
            rate(kube_state_metrics_list_total{result="error"}[5m]) > 0
              or rate(kube_state_metrics_watch_total{result="error"}[5m]) > 0
          )
        for: 15m
        keep_firing_for: 5m
        labels: {severity: warning}
        annotations:
          summary: "kube-state-metrics cannot read {{ $labels.resource }}, so that its metrics are old or missing"
          description: >-
            Alerts about these objects may be wrong or missing.
            Check that the ClusterRole of kube-state-metrics may list and watch {{ $labels.resource }}.
          runbook_url: "{{ $externalURL }}/runbooks/kubestatemetricslisterrors"
  - name: alertmanager
    rules:
      - alert: AlertmanagerFailedReload
        expr: alertmanager_config_last_reload_successful == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Alertmanager {{ $labels.instance }} cannot load its configuration"
          description: "It uses the last valid configuration, and will not start again with the new one. The log of {{ $labels.instance }} shows the error."
          runbook_url: "{{ $externalURL }}/runbooks/alertmanagerfailedreload"
      - alert: AlertmanagerFailedToSendAlerts
        expr: |
          rate(alertmanager_notifications_failed_total[15m])
            / ignoring (reason) group_left rate(alertmanager_notifications_total[15m])
            > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Alertmanager {{ $labels.instance }} fails to send {{ $value | humanizePercentage }} of its notifications to {{ $labels.integration }}"
          description: >-
            Notifications by {{ $labels.integration }} are late or lost.
            The log of {{ $labels.instance }} shows the error{{ with $labels.reason }}, which counts as `{{ . }}`{{ end }}.
          runbook_url: "{{ $externalURL }}/runbooks/alertmanagerfailedtosendalerts"
