# The configuration of the simulated cluster. Its targets are ports of one simulated host.
# A job is named after its interval in seconds, which is also its timeout.
global:
  evaluation_interval: 2s
rule_files: [rules.yml]
alerting:
  alertmanagers:
    - http_sd_configs:
        - url: http://exporter:9100/alertmanagers
          refresh_interval: 5s
scrape_configs:
  - job_name: "1"
    metrics_path: /1
    scrape_interval: 1s
    static_configs:
      - targets: [exporter:9100, exporter:9101, exporter:9102, exporter:9103]
  - job_name: "2"
    metrics_path: /2
    scrape_interval: 2s
    http_sd_configs:
      - url: http://exporter:9100/targets
        refresh_interval: 1s
  - job_name: "5"
    metrics_path: /5
    scrape_interval: 5s
    static_configs:
      - targets: [exporter:9100, exporter:9103, exporter:9106]
        labels: {__zone__: zone-0}
      - targets: [exporter:9101, exporter:9104, exporter:9107]
        labels: {__zone__: zone-1}
      - targets: [exporter:9102, exporter:9105, exporter:9108]
        labels: {__zone__: zone-2}
  - job_name: "6"
    metrics_path: /6
    scrape_interval: 6s
    http_sd_configs:
      - url: http://exporter:9100/targets
        refresh_interval: 1s
