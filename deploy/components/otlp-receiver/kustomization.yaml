# Lets every client of the queriers push the metrics of OpenTelemetry. See docs/guides/push.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: querier}
    patch: |
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --web.enable-otlp-receiver}
