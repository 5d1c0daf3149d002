# Two Alertmanagers, to which Pleiades sends its alerts. To receive notifications, replace alertmanager.yml: see
# docs/getting-started/install.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - alertmanager.yaml
secretGenerator:
  # Its name changes with its content, so that the pods restart.
  - name: alertmanager
    namespace: pleiades
    files:
      - alertmanager.yml
