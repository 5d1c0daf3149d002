# The overlay `operator` while Prometheus still runs: no alert and no sample is sent, and history can be imported. See docs/getting-started/migrate.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../operator
patches:
  - target: {kind: StatefulSet, name: ruler|ingester}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --shadow}
  - target: {kind: Deployment, name: querier}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --web.enable-admin-api}
