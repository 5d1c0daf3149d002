# Support for the custom resources of Prometheus Operator, which discoverers read. The `Prometheus` object in
# prometheus.yaml selects them: replace it with your own. These resources also define the jobs and rules for Kubernetes, as in
# kube-prometheus.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
configMapGenerator:
  - name: pleiades-config
    behavior: merge
    files:
      - prometheus.yml
  - name: pleiades-operator
    files:
      - prometheus.yaml
generatorOptions:
  # Discoverers watch the mounted volume and reload the object when it changes.
  disableNameSuffixHash: true
patches:
  - target:
      kind: StatefulSet
      name: discoverer
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --operator.prometheus-file=/etc/pleiades-operator/prometheus.yaml
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: operator, mountPath: /etc/pleiades-operator}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: operator, configMap: {name: pleiades-operator}}
