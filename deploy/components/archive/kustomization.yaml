# Keeps all history and the backup in a bucket. Patch the URL: see docs/getting-started/install.md. Credentials come from the
# Secret pleiades-archive if there is one, or else from the service account pleiades-ingester.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  - name: pleiades-archive
    namespace: pleiades
    files:
      - retention.yml
generatorOptions:
  # Ingesters read the mounted file again every minute.
  disableNameSuffixHash: true
patches:
  - target: {kind: StatefulSet, name: ingester}
    patch: |-
      # No bucket can have this name, so that samples never go to that of a stranger.
      - op: add
        path: /spec/template/spec/containers/0/env/2
        value: {name: PLEIADES_ARCHIVE_URL, value: "s3://YOUR_BUCKET/pleiades"}
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --archive.retention-file=/etc/pleiades-archive/retention.yml
      - op: add
        path: /spec/template/spec/containers/0/envFrom
        value: [{secretRef: {name: pleiades-archive, optional: true}}]
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: archive, mountPath: /etc/pleiades-archive}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: archive, configMap: {name: pleiades-archive}}
