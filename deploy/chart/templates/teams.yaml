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
# The admin of files/teams.yml.
apiVersion: v1
kind: ServiceAccount
{{ include "pleiades.metadata" (list . (print .Fullname "-admin")) }}
{{- end }}
