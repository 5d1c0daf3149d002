# Alertmanager shows the alerts, but sends no notifications. Add a receiver, and set it in `route`.
route:
  receiver: nobody
  group_by: [alertname, namespace]
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 12h
  routes:
    - matchers: [alertname = "Watchdog"]
      receiver: nobody
receivers:
  - name: nobody
inhibit_rules:
  # A critical alert hides the warnings of the same name.
  - source_matchers: [severity = "critical"]
    target_matchers: [severity =~ "warning|info"]
    equal: [alertname, namespace]
