# After `grafana`: visitors must log in. Create the Secret grafana-admin with the keys admin-user and admin-password.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: grafana, namespace: pleiades}
      spec:
        template:
          spec:
            containers:
              - name: grafana
                env:
                  - {name: GF_AUTH_ANONYMOUS_ENABLED, value: "false"}
                  - {name: GF_AUTH_DISABLE_LOGIN_FORM, value: "false"}
                  - {name: GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION, value: "false"}
                  - name: GF_SECURITY_ADMIN_USER
                    valueFrom: {secretKeyRef: {name: grafana-admin, key: admin-user}}
                  - name: GF_SECURITY_ADMIN_PASSWORD
                    valueFrom: {secretKeyRef: {name: grafana-admin, key: admin-password}}
