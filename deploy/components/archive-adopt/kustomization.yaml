# Continues the archive of a cluster that is lost. It needs the component archive. See docs/guides/archive-recovery.md#recover-a-lost-cluster.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: StatefulSet, name: ingester}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --archive.adopt}
