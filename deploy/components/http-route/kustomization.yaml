# A route of the Gateway API to the queriers. Patch its gateway and its host, and require a login: see docs/guides/security.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - route.yaml
