# A load balancer for the HTTP port of the queriers. Require a login: see docs/guides/security.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - service.yaml
