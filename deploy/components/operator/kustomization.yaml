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
  # Only a source for the replacement. It is not rendered.
  - name: pleiades-fallback
    literals:
      - "mark=# pleiades:fallback"
    options:
      annotations: {config.kubernetes.io/local-config: "true"}
generatorOptions:
  # Discoverers watch the mounted volume and reload the object when it changes.
  disableNameSuffixHash: true
# With this first line, alerts such as Watchdog and TargetDown yield to a PrometheusRule that has them.
replacements:
  - source: {kind: ConfigMap, name: pleiades-fallback, fieldPath: data.mark}
    targets:
      - select: {kind: ConfigMap, name: pleiades-config}
        fieldPaths: ["data.[targets.rules.yml]"]
        options: {delimiter: "\n", index: -1, create: true}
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
