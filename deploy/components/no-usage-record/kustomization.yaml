# Queriers do not record who reads which metric.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: querier}
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: querier
      spec:
        template:
          spec:
            containers:
              - name: querier
                env: [{name: PLEIADES_USAGE_RECORD, $patch: delete}]
