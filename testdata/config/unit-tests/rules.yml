groups:
  - name: queues
    rules:
      - {record: "queue:length", expr: "length", labels: {queue: all}}
      - alert: Long
        expr: queue:length > 1
        for: 1m
        annotations: {summary: "{{ $value }} in {{ $externalLabels.region }}"}
