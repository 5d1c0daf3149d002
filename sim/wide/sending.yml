# The configuration of the runs with many ingesters and remote write.
scrape_configs:
  - job_name: pods
    scrape_interval: 15s
    http_sd_configs: [{url: "http://exporter:9100/targets"}]
remote_write:
  - url: http://exporter:9100/write
