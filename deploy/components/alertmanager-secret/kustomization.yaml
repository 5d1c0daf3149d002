# After `alertmanager`: the configuration is the key alertmanager.yml of the Secret alertmanager-config, which you create.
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
              - name: config
                secret: {secretName: alertmanager-config}
  - patch: |
      apiVersion: v1
      kind: Secret
      metadata: {name: alertmanager, namespace: pleiades}
      $patch: delete
