rule_files: [rules.y*]
fuzzy_compare: true
tests:
  - name: <passes>
    start_timestamp: 2026-01-01T00:00:00Z
    input_series:
      - {series: wait, values: "{{count:1 sum:2 buckets:[1] offset:2}}+{{count:1 sum:2 buckets:[1] offset:2}}x3"}
    promql_expr_test:
      - {expr: year() / 0, exp_samples: [{value: .inf}]}
      - {expr: 0.1 + 0.2, exp_samples: [{value: 0.3}]}
      - {expr: wait, eval_time: 1m, exp_samples: [{labels: wait, histogram: "{{count:2 sum:4 buckets:[0 2] offset:1 counter_reset_hint:not_reset}}"}]}
  - name: wrong
    external_labels: {region: eu}
    input_series:
      - {series: 'length{queue="a"}', values: 0+1x3 stale}
    alert_rule_test:
      - {alertname: Long, eval_time: 2m}
      - {alertname: Long, eval_time: 3m30s, exp_alerts: [{exp_labels: {queue: all}, exp_annotations: {summary: 2 in eu}}]}
    promql_expr_test:
      - {expr: "queue:length", eval_time: 4m, exp_samples: [{labels: "queue:length", value: 0.025}]}
      - {expr: "length[1m]"}
  - input_series:
      - {series: 'length{queue="a"}', values: 1x2}
      - {series: 'length{queue="b"}', values: _ _ 1}
    alert_rule_test:
      - {alertname: Long, eval_time: 5m}
