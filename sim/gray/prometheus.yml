# The configuration of the runs with a half-working machine. sim/src/gray/world.rs serves the ports.
global:
  evaluation_interval: 5s
rule_files: [rules.yml]
alerting:
  alertmanagers:
    - static_configs:
        - targets: [exporter:9101]
remote_write:
  - url: http://exporter:9102/write
    write_relabel_configs:
      - {source_labels: [__name__], regex: "one|up", action: keep}
scrape_configs:
  # The interval has room for a second scrape.
  - job_name: roomy
    metrics_path: /roomy
    scrape_interval: 10s
    scrape_timeout: 4s
    static_configs:
      - {targets: ["exporter:9100"], labels: {instance: "0", __zone__: zone-0}}
      - {targets: ["exporter:9100"], labels: {instance: "1", __zone__: zone-1}}
      - {targets: ["exporter:9100"], labels: {instance: "2", __zone__: zone-2}}
      - {targets: ["exporter:9100"], labels: {instance: "3", __zone__: zone-0}}
      - {targets: ["exporter:9100"], labels: {instance: "4", __zone__: zone-1}}
      - {targets: ["exporter:9100"], labels: {instance: "5", __zone__: zone-2}}
      - {targets: ["exporter:9100"], labels: {instance: "6", __zone__: zone-0}}
      - {targets: ["exporter:9100"], labels: {instance: "7", __zone__: zone-1}}
      - {targets: ["exporter:9100"], labels: {instance: "8", __zone__: zone-2}}
  # A scrape may take the whole interval.
  - job_name: tight
    metrics_path: /tight
    scrape_interval: 5s
    scrape_timeout: 5s
    static_configs:
      - {targets: ["exporter:9100"], labels: {instance: "0", __zone__: zone-0}}
      - {targets: ["exporter:9100"], labels: {instance: "1", __zone__: zone-1}}
      - {targets: ["exporter:9100"], labels: {instance: "2", __zone__: zone-2}}
      - {targets: ["exporter:9100"], labels: {instance: "3", __zone__: zone-0}}
      - {targets: ["exporter:9100"], labels: {instance: "4", __zone__: zone-1}}
      - {targets: ["exporter:9100"], labels: {instance: "5", __zone__: zone-2}}
  # Every replica scrapes these by itself.
  - job_name: short
    metrics_path: /short
    scrape_interval: 3s
    scrape_timeout: 1s
    static_configs:
      - {targets: ["exporter:9100"], labels: {instance: "0", __zone__: zone-0}}
      - {targets: ["exporter:9100"], labels: {instance: "1", __zone__: zone-1}}
      - {targets: ["exporter:9100"], labels: {instance: "2", __zone__: zone-2}}
  # These targets are down for everybody: by status 500, by silence, and by a closed port.
  - job_name: failing
    metrics_path: /failing
    scrape_interval: 5s
    scrape_timeout: 2s
    static_configs:
      - {targets: ["exporter:9100"], labels: {instance: "0", __zone__: zone-0}}
  - job_name: hanging
    metrics_path: /hanging
    scrape_interval: 10s
    scrape_timeout: 2s
    static_configs:
      - {targets: ["exporter:9100"], labels: {instance: "0", __zone__: zone-0}}
  - job_name: closed
    metrics_path: /closed
    scrape_interval: 5s
    scrape_timeout: 2s
    static_configs:
      - {targets: ["exporter:9199"], labels: {instance: "0", __zone__: zone-0}}
