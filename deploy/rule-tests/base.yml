# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
rule_files: [../base/rules.yml]
group_eval_order: [pleiades]
tests:
  - name: PleiadesMemberDown
    input_series:
      - {series: 'up{job="pleiades", pod="ingester-0", instance="10.0.0.1:9090"}', values: 0x15 1x9}
    alert_rule_test:
      - {alertname: PleiadesMemberDown, eval_time: 4m}
      - alertname: PleiadesMemberDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: "10.0.0.1:9090", job: pleiades, pod: ingester-0, severity: warning}
            exp_annotations:
              summary: "ingester-0 of Pleiades does not answer scrapes"
              description: "Another failure in the same role may interrupt queries or alerts. Read the events and the log of ingester-0."
              runbook_url: /runbooks/pleiadesmemberdown
      - {alertname: PleiadesMemberDown, eval_time: 25m}
  - name: PleiadesRuleEvaluationFailures
    input_series:
      - {series: 'prometheus_rule_evaluation_failures_total{job="pleiades", pod="ruler-0", instance="10.0.0.2:9090", rule_group="/etc/pleiades/shop.rules.yml;cart"}', values: 0+1x15 15+0x9}
    alert_rule_test:
      - {alertname: PleiadesRuleEvaluationFailures, eval_time: 4m}
      - alertname: PleiadesRuleEvaluationFailures
        eval_time: 15m
        exp_alerts:
          - exp_labels: {instance: "10.0.0.2:9090", job: pleiades, pod: ruler-0, rule_group: "/etc/pleiades/shop.rules.yml;cart", severity: warning}
            exp_annotations:
              summary: "ruler-0 fails to evaluate rules of the group cart"
              description: "The failing rules record nothing, and their alerts cannot fire. The Alerts page shows the error of each rule in /etc/pleiades/shop.rules.yml."
              runbook_url: /runbooks/pleiadesruleevaluationfailures
      - {alertname: PleiadesRuleEvaluationFailures, eval_time: 25m}
