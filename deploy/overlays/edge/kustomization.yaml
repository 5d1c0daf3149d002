# Monitors its cluster like `default`, and sends the samples to the overlay `central` in another one. It needs your own prometheus.yml,
# and the Secret pleiades-central with a username and a password. See docs/guides/many-clusters.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../default
configMapGenerator:
  - name: pleiades-config
    namespace: pleiades
    behavior: merge
    literals:
      - "jobs.yml=scrape_configs:"
  # Only a source for the replacements. It is not rendered.
  - name: edge
    files:
      - prometheus.yml
    options:
      disableNameSuffixHash: true
      annotations: {config.kubernetes.io/local-config: "true"}
# The jobs of the base move to jobs.yml before prometheus.yml is replaced, so that nobody has to keep a copy of them.
replacements:
  - source:
      {kind: ConfigMap, name: pleiades-config, fieldPath: "data.[prometheus.yml]", options: {delimiter: "\nscrape_configs:\n", index: 1}}
    targets:
      - select: {kind: ConfigMap, name: pleiades-config}
        fieldPaths: ["data.[jobs.yml]"]
        options: {delimiter: "\n", index: 1}
  - source: {kind: ConfigMap, name: edge, fieldPath: "data.[prometheus.yml]"}
    targets:
      - select: {kind: ConfigMap, name: pleiades-config}
        fieldPaths: ["data.[prometheus.yml]"]
patches:
  - target: {kind: StatefulSet, name: ingester}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: central, mountPath: /etc/prometheus/secrets/pleiades-central}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: central, secret: {secretName: pleiades-central, defaultMode: 0440}}
