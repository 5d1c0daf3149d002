# Leaves the choice of users and groups to the cluster, as OpenShift demands. List it after the other components.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target:
      kind: StatefulSet|Deployment|Job
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: any
      spec:
        template:
          spec:
            securityContext:
              runAsUser: null
              runAsGroup: null
              fsGroup: null
