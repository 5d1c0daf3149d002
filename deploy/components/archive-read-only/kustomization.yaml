# Queries the archive of another cluster, and writes nothing to it. It needs the component archive, and excludes archive-adopt.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: ingester}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --archive.read-only}
