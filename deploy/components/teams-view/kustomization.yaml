# After `teams`: whoever has the role view, edit or admin in a namespace may read its series.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: rbac.authorization.k8s.io/v1
      kind: ClusterRole
      metadata:
        name: pleiades-reader
        labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
