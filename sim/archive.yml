# The configuration of the installations in the runs with an archive. The target is down, which still gives scraped rows.
storage:
  tsdb:
    out_of_order_time_window: 1d
scrape_configs:
  - job_name: down
    scrape_interval: 5s
    scrape_timeout: 1s
    static_configs:
      - targets: [exporter:9100]
