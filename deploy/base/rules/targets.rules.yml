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
      # Always fires. A service outside the cluster can notify you when it stops, since alerts are then not delivered.
      - alert: Watchdog
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: "This alert always fires, to show that alerts are delivered"
  - name: alertmanager
    rules:
      - alert: AlertmanagerFailedReload
        expr: alertmanager_config_last_reload_successful == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Alertmanager {{ $labels.instance }} cannot load its configuration"
      - alert: AlertmanagerFailedToSendAlerts
        expr: |
          rate(alertmanager_notifications_failed_total[15m])
            / ignoring (reason) group_left rate(alertmanager_notifications_total[15m])
            > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Alertmanager {{ $labels.instance }} fails to send {{ $value | humanizePercentage }} of its notifications to {{ $labels.integration }}"
