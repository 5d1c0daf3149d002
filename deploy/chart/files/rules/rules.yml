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
          description: "Another failure in the same role may interrupt queries or alerts. Read the events and the log of {{ $labels.pod }}."
          runbook_url: "{{ $externalURL }}/runbooks/pleiadesmemberdown"
      - alert: PleiadesRuleEvaluationFailures
        expr: increase(prometheus_rule_evaluation_failures_total{job="pleiades"}[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.pod }} fails to evaluate rules of the group {{ reReplaceAll \"^[^;]*;\" \"\" $labels.rule_group }}"
          description: >-
            The failing rules record nothing, and their alerts cannot fire.
            The Alerts page shows the error of each rule in {{ reReplaceAll ";.*" "" $labels.rule_group }}.
          runbook_url: "{{ $externalURL }}/runbooks/pleiadesruleevaluationfailures"
