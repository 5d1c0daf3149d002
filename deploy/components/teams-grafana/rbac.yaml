apiVersion: v1
kind: ServiceAccount
metadata:
  name: pleiades-grafana
  namespace: pleiades
---
# Kubernetes fills in a token that does not expire, since Grafana reads it only when it starts.
apiVersion: v1
kind: Secret
metadata:
  name: pleiades-grafana-token
  namespace: pleiades
  annotations:
    kubernetes.io/service-account.name: pleiades-grafana
type: kubernetes.io/service-account-token
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: pleiades-grafana
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: pleiades-reader
subjects:
  - kind: ServiceAccount
    name: pleiades-grafana
    namespace: pleiades
