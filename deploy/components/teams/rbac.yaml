# Queriers ask the API server whose token a caller has, and which namespaces that caller may read.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pleiades-querier
  namespace: pleiades
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: pleiades-querier
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
  - kind: ServiceAccount
    name: pleiades-querier
    namespace: pleiades
---
# The admin of teams.yml, for people whose kubeconfig has a certificate and no token. It has no permissions in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: pleiades-admin
  namespace: pleiades
---
# A RoleBinding to this role lets its subjects read the series of its namespace, also without metrics-server.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pleiades-reader
rules:
  - apiGroups: [metrics.k8s.io]
    resources: [pods]
    verbs: [get]
