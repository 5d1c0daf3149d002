# Like `complete`, for OpenShift: without node exporter and fixed users.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../default
components:
  - ../../components/kube-state-metrics
  - ../../components/alertmanager
  - ../../components/grafana
  - ../../components/openshift
