# After `grafana`: Grafana keeps its users and your own dashboards on a volume.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - claim.yaml
patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: grafana, namespace: pleiades}
      spec:
        # The new pod needs the volume of the old one.
        strategy:
          rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
        template:
          spec:
            volumes:
              - name: data
                emptyDir: null
                persistentVolumeClaim: {claimName: grafana}
