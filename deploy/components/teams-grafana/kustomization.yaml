# After `teams` and `grafana`: Grafana reads the series of all teams. So its visitors must log in, as with `grafana-login`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rbac.yaml
components:
  - ../grafana-login
configMapGenerator:
  - name: pleiades-datasource
    namespace: pleiades
    behavior: merge
    files:
      - datasource.yaml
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
                  - name: PLEIADES_TOKEN
                    valueFrom: {secretKeyRef: {name: pleiades-grafana-token, key: token}}
