{{- include "pleiades.init" . }}
{{- if .Values.teams.enabled }}
{{- $querier := print .Fullname "-querier" }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . (print .Fullname "-teams")) }}
{{ toYaml (dict "data" (dict "teams.yml" (include "pleiades.teams.file" .))) }}
---
# Queriers ask the API server whose token a caller has, and which namespaces that caller may read.
{{ include "pleiades.clusterRoleBinding" (list . (print $querier .Suffix) $querier "system:auth-delegator") }}
---
# A RoleBinding to this role lets its subjects read the series of its namespace, also without metrics-server.
{{- $labels := dict }}
{{- if .Values.teams.aggregateToView }}{{ $labels = dict "rbac.authorization.k8s.io/aggregate-to-view" "true" }}{{ end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "pleiades.metadata" (list . (print .Fullname "-reader" .Suffix) (dict "namespace" "" "labels" $labels)) }}
rules:
  - apiGroups: [metrics.k8s.io]
    resources: [pods]
    verbs: [get]
---
# The admin of files/teams.yml.
apiVersion: v1
kind: ServiceAccount
{{ include "pleiades.metadata" (list . (print .Fullname "-admin")) }}
{{- end }}
