# Scrapes only Pleiades itself. The shipped rules for Kubernetes would mix the series of all clusters, so each cluster evaluates its own.
global:
  scrape_interval: 15s
  scrape_timeout: 10s
  evaluation_interval: 15s

# Add your files by name: a pattern would also match the shipped ones.
rule_files:
  - pleiades.rules.yml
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

scrape_configs:
  - job_name: pleiades
    kubernetes_sd_configs:
      - role: pod
        namespaces: {own_namespace: true}
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_part_of, __meta_kubernetes_pod_container_port_name]
        regex: pleiades;http
        action: keep
      # Pods that have terminated, such as evicted ones, keep their address.
      - source_labels: [__meta_kubernetes_pod_phase]
        regex: Succeeded|Failed
        action: drop
      - source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_component]
        target_label: component
      - source_labels: [__meta_kubernetes_namespace]
        target_label: namespace
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: pod
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: instance
