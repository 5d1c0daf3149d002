# Replaces the Prometheus of an installed kube-prometheus, and keeps its exporters, Alertmanager, Grafana and objects.
# See docs/getting-started/migrate.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../operator
components:
  - ../../components/prometheus-k8s
