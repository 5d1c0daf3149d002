# Sends no alerts and no samples, while Prometheus still does. See docs/getting-started/migrate.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: ruler|ingester}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --shadow}
