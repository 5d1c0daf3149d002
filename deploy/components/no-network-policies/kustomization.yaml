# Leaves out the NetworkPolicies of the base, for clusters that have their own. `kubectl apply` does not delete existing ones.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: NetworkPolicy, labelSelector: app.kubernetes.io/part-of=pleiades}
    patch: |
      $patch: delete
      apiVersion: networking.k8s.io/v1
      kind: NetworkPolicy
      metadata:
        name: any
