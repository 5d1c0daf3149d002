# After `teams` and deploy/import: the Job logs in with a token. First add it to the admins of teams.yml:
# kubernetes:system:serviceaccount:monitoring:pleiades-import
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - account.yaml
patches:
  - target: {kind: Job, name: pleiades-import}
    patch: |-
      - {op: add, path: /spec/template/spec/serviceAccountName, value: pleiades-import}
      - {op: add, path: /spec/template/spec/automountServiceAccountToken, value: true}
      - op: add
        path: /spec/template/metadata
        value:
          annotations:
            pleiades.io/http-config: "authorization: {credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token}"
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --http.config.file=/etc/pleiades-login/client.yml
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: login, mountPath: /etc/pleiades-login}
      - op: add
        path: /spec/template/spec/volumes/-
        value:
          name: login
          downwardAPI:
            items: [{path: client.yml, fieldRef: {fieldPath: "metadata.annotations['pleiades.io/http-config']"}}]
