# The configuration of the runs with teams. All replicas scrape the targets of the first job, and one scrapes those of the second.
scrape_configs:
  - job_name: often
    scrape_interval: 2s
    http_sd_configs: [{url: "http://exporter:9100/targets/often", refresh_interval: 1s}]
  - job_name: seldom
    scrape_interval: 6s
    http_sd_configs: [{url: "http://exporter:9100/targets/seldom", refresh_interval: 1s}]
