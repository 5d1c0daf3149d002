# Copy this file into your overlay, and set the name of the cluster and the URL.
global:
  scrape_interval: 15s
  scrape_timeout: 10s
  evaluation_interval: 15s
  external_labels:
    cluster: YOUR_CLUSTER

remote_write:
  - name: central
    url: https://central.invalid/api/v1/write
    basic_auth:
      username_file: /etc/prometheus/secrets/pleiades-central/username
      password_file: /etc/prometheus/secrets/pleiades-central/password
    write_relabel_configs:
      # The alerts of the central Pleiades would take these series for its own.
      - source_labels: [job]
        regex: pleiades
        action: drop

# The jobs of deploy/base/prometheus.yml.
scrape_config_files:
  - jobs.yml

rule_files:
  - "*.rules.yml"
  - rules.yml

# The Alertmanagers of components/alertmanager, if they run. For others, replace kubernetes_sd_configs by static_configs.
alerting:
  alertmanagers:
    - kubernetes_sd_configs:
        - role: pod
          namespaces: {own_namespace: true}
          selectors: [{role: pod, label: app.kubernetes.io/name=alertmanager}]
      relabel_configs:
        - source_labels: [__meta_kubernetes_pod_container_port_name]
          regex: http
          action: keep
