# Adds and removes ingesters by their memory, which follows the number of series. The manifest then has no number of
# replicas, so that applying it again changes nothing. See docs/guides/scale.md before you add this to a running cluster.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - autoscaler.yaml
patches:
  - target:
      kind: StatefulSet
      name: ingester
    patch: |-
      - op: remove
        path: /spec/replicas
