# The rules of the simulated cluster; sim/src/check/alerts.rs knows what they do. They select series that exist all the time, and
# their conditions depend on the clock alone. Each is in a group of its own, so that both rulers have some.
groups:
  - name: always
    rules:
      - alert: Always
        expr: max_over_time(up{job="5"}[1h]) >= 0
        for: 4s
        annotations: {a: b}
  - name: always in all
    rules:
      - alert: AlwaysInAll
        expr: count(max_over_time(up{job="5"}[1h])) == 9
        for: 4s
        annotations: {a: b}
  - name: never
    rules:
      - alert: Never
        expr: count(max_over_time(up{job="5"}[1h])) < 9 and on () vector(time()) > 1767225614
  - name: wave
    rules:
      - alert: Wave
        expr: max_over_time(up{job="5", instance="exporter:9100"}[1h]) >= 0 and on () vector(time()) % 20 < 14
        annotations: {a: b}
  - name: wave in all
    rules:
      - record: targets:count
        expr: count(max_over_time(up{job="5"}[1h]))
      - alert: WaveInAll
        expr: max_over_time(targets:count[1h]) and on () vector(time()) % 20 < 14
        annotations: {a: b}
