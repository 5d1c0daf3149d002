# The configuration of the runs with many ingesters.
scrape_configs:
  - job_name: pods
    scrape_interval: 15s
    http_sd_configs: [{url: "http://exporter:9100/targets"}]
