# Single sign-on for the web UI: oauth2-proxy behind an Ingress, in place of the component `ingress`. It passes each user's ID token
# on to the queriers, which check it with `teams`. It needs the Secret oauth2-proxy: see docs/getting-started/install.md#single-sign-on.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - oauth2-proxy.yaml
