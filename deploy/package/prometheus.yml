# An ordinary prometheus.yml. Check a change with `pleiades check config FILE`. Pleiades applies it within seconds.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - "*.rules.yml"

scrape_configs:
  - job_name: pleiades
    static_configs:
      - targets: ["127.0.0.1:9090"]
