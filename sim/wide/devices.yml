# The configuration of the runs in which some targets never answer.
scrape_configs:
  - job_name: pods
    scrape_interval: 15s
    http_sd_configs: [{url: "http://exporter:9100/targets"}]
  - job_name: devices
    scrape_interval: 45s
    scrape_timeout: 45s
    metrics_path: /hang
    http_sd_configs: [{url: "http://exporter:9100/devices"}]
