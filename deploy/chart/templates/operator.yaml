{{- include "pleiades.init" . }}
{{- if .Values.operator.enabled }}
{{- $operator := .Values.operator }}
{{- $role := print .Fullname "-operator" .Suffix }}
{{- $spec := deepCopy $operator.spec }}
{{- range $kind := list "serviceMonitor" "podMonitor" "probe" "scrapeConfig" "rule" }}
  {{- range $field := list (print $kind "Selector") (print $kind "NamespaceSelector") }}
    {{- if hasKey $spec $field }}{{ fail (printf "operator.spec has the selector %s: set it as operator.%s" $field $field) }}{{ end }}
    {{- $selector := dig $field dict $operator }}
    {{- if kindIs "map" $selector }}{{ $_ := set $spec $field $selector }}{{ end }}
  {{- end }}
{{- end }}
{{- $metadata := dict "name" $operator.name "namespace" ($operator.namespace | default .Release.Namespace) }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . (print .Fullname "-operator")) }}
data:
  prometheus.yaml: |
    {{- dict "apiVersion" "monitoring.coreos.com/v1" "kind" "Prometheus" "metadata" $metadata "spec" $spec | toYaml | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "pleiades.metadata" (list . $role (dict "namespace" "")) }}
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
{{ include "pleiades.clusterRoleBinding" (list . $role (print .Fullname "-discoverer")) }}
{{- end }}
