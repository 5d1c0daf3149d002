# pleiades:fallback
# An overlay may replace this file by rules of its own. Do not copy the first line: it disables each rule whose name another rule file
# has, as pleiades.rules.yml has these two. They apply if prometheus.yml names this file alone.
groups:
  - name: pleiades
    rules:
      - alert: PleiadesMemberDown
        expr: up{job="pleiades"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} of Pleiades does not answer scrapes"
      - alert: PleiadesRuleEvaluationFailures
        expr: increase(prometheus_rule_evaluation_failures_total{job="pleiades"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} failed to evaluate {{ $value | humanize }} rules"
