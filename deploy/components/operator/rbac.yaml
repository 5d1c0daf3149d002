apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: pleiades-operator
rules:
  - apiGroups: [monitoring.coreos.com]
    resources: [servicemonitors, podmonitors, probes, scrapeconfigs, prometheusrules]
    verbs: [get, list, watch]
  # Passwords and certificates that monitors refer to. Without this rule, monitors with such references are rejected.
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  # An invalid object gets an Event, which `kubectl describe` shows.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: pleiades-operator
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: pleiades-operator
subjects:
  - kind: ServiceAccount
    name: pleiades-discoverer
    namespace: pleiades
