# Beside `teams`: queriers still answer everybody, and log the requests that they would refuse.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: querier}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --teams.dry-run}
