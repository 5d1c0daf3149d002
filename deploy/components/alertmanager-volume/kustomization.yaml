# After `alertmanager`: each Alertmanager keeps its silences on a volume. In an installed cluster, Kubernetes refuses this change:
# see docs/getting-started/install.md#receive-alerts.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: alertmanager, namespace: pleiades}
      spec:
        template:
          spec:
            volumes:
              - {name: data, $patch: delete}
        volumeClaimTemplates:
          - metadata: {name: data}
            spec:
              accessModes: [ReadWriteOnce]
              resources:
                requests: {storage: 1Gi}
