# An Ingress for the queriers. Patch its host, and require a login: see docs/guides/security.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - ingress.yaml
