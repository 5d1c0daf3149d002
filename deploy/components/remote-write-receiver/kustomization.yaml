# Lets every client of the queriers push samples by remote write. See docs/guides/push.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: querier}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --web.enable-remote-write-receiver}
