# Receives the samples of many clusters, each of which is a team. It needs the Secret pleiades-web with their passwords.
# See docs/guides/many-clusters.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../default
  - ingress.yaml
components:
  - ../../components/teams
  - ../../components/remote-write-receiver
  - ../../components/otlp-receiver
  - ../../components/alertmanager
configMapGenerator:
  - name: pleiades-config
    namespace: pleiades
    behavior: merge
    files:
      - prometheus.yml
  # Only a source for the replacement, since no generator can change what a component of the same file creates.
  - name: central
    files:
      - teams.yml
    options:
      disableNameSuffixHash: true
      annotations: {config.kubernetes.io/local-config: "true"}
replacements:
  - source: {kind: ConfigMap, name: central, fieldPath: "data.[teams.yml]"}
    targets:
      - select: {kind: ConfigMap, name: pleiades-teams}
        fieldPaths: ["data.[teams.yml]"]
patches:
  - target: {kind: Deployment, name: querier}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --ha.replica-label=__replica__
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --web.config.file=/etc/pleiades-web/web.yml
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: web, mountPath: /etc/pleiades-web}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: web, secret: {secretName: pleiades-web, defaultMode: 0440}}
