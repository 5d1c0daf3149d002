# `Always` must never resolve, and `Starts` begins to fire while the machine is sick. Six groups give each ruler some.
groups:
  - name: "0"
    labels: {instance: "0"}
    rules: &rules
      - {alert: Always, expr: 'sum(one{job=~"roomy|short"}) == 12'}
      - {alert: Starts, expr: 'sum(trouble) > 0'}
      - {record: beat, expr: 'count(up)'}
  - name: "1"
    labels: {instance: "1"}
    rules: *rules
  - name: "2"
    labels: {instance: "2"}
    rules: *rules
  - name: "3"
    labels: {instance: "3"}
    rules: *rules
  - name: "4"
    labels: {instance: "4"}
    rules: *rules
  - name: "5"
    labels: {instance: "5"}
    rules: *rules
  # This group misses evaluations if each query takes half a second.
  - name: long
    rules:
      - {record: step0, expr: 'up{job="closed"}'}
      - {record: step1, expr: 'up{job="closed"}'}
      - {record: step2, expr: 'up{job="closed"}'}
      - {record: step3, expr: 'up{job="closed"}'}
      - {record: step4, expr: 'up{job="closed"}'}
      - {record: step5, expr: 'up{job="closed"}'}
      - {record: step6, expr: 'up{job="closed"}'}
      - {record: step7, expr: 'up{job="closed"}'}
      - {record: step8, expr: 'up{job="closed"}'}
      - {record: step9, expr: 'up{job="closed"}'}
      - {record: beat, expr: 'count(up)', labels: {instance: long}}
