# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
rule_files: [../base/rules/targets.rules.yml]
group_eval_order: [targets, alertmanager]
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
            exp_annotations: {summary: "50% of the targets of cart in shop do not answer scrapes"}
      - {alertname: TargetDown, eval_time: 30m}
  - name: Watchdog
    alert_rule_test:
      - alertname: Watchdog
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: "none"}
            exp_annotations: {summary: "This alert always fires, to show that alerts are delivered"}
  - name: AlertmanagerFailedReload
    input_series:
      - {series: 'alertmanager_config_last_reload_successful{instance="alertmanager-0"}', values: 0x20 1x9}
    alert_rule_test:
      - {alertname: AlertmanagerFailedReload, eval_time: 9m}
      - alertname: AlertmanagerFailedReload
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: alertmanager-0, severity: critical}
            exp_annotations: {summary: "Alertmanager alertmanager-0 cannot load its configuration"}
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
            exp_annotations: {summary: "Alertmanager alertmanager-0 fails to send 2% of its notifications to email"}
      - {alertname: AlertmanagerFailedToSendAlerts, eval_time: 35m}
