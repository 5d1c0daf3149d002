# Replaces the Prometheus of kube-prometheus-stack, and keeps its exporters, Alertmanager, Grafana and objects.
# See docs/getting-started/kube-prometheus-stack.md. `namespace` is not set here, because Grafana's ConfigMaps are in that of the stack.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../operator
configMapGenerator:
  - name: pleiades-config
    namespace: pleiades
    behavior: merge
    files:
      - prometheus.yml
    literals:
      # The stack has the alerts of this file.
      - "targets.rules.yml=groups: []"
  - name: pleiades-operator
    namespace: pleiades
    behavior: replace
    files:
      - prometheus.yaml
  # The sidecar writes each key to a file of that name, and the stack has a datasource.yaml, too.
  - name: pleiades-datasource
    namespace: pleiades
    behavior: replace
    files:
      - pleiades.yaml=datasource.yaml
patches:
  # These dashboards need the recording rules of the base. The stack has its own.
  - patch: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: pleiades-dashboards-kubernetes, namespace: pleiades}
      $patch: delete
  - target: {kind: ConfigMap, name: pleiades-datasource|pleiades-dashboards-pleiades}
    patch: |
      - {op: replace, path: /metadata/namespace, value: monitoring}
