# Like `complete`, for GKE Autopilot: without node exporter, which needs the files of its node.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../default
components:
  - ../../components/kube-state-metrics
  - ../../components/alertmanager
  - ../../components/grafana
