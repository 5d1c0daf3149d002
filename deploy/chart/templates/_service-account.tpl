{{/* These templates take the root context and the key of a workload. */}}

{{- define "pleiades.serviceAccount.name" }}
{{- $root := first . }}
{{- if eq (last .) "kubeStateMetrics" }}{{ $root.Prefix }}kube-state-metrics{{ else }}{{ $root.Fullname }}-{{ kebabcase (last .) }}{{ end }}
{{- end }}

{{/* The annotations, as JSON. */}}
{{- define "pleiades.serviceAccount.annotations" }}
{{- $values := (first .).Values }}
{{- $annotations := dict }}
{{- if has (last .) (list "discoverer" "ingester" "querier" "ruler") }}
  {{- $annotations = mergeOverwrite $annotations ($values.serviceAccount.annotations | default dict) }}
{{- end }}
{{- mergeOverwrite $annotations (dig (last .) "serviceAccount" "annotations" dict $values) | toJson }}
{{- end }}

{{/* The service account. A workload that needs no token has one only for its annotations. A third argument is the namespace. */}}
{{- define "pleiades.serviceAccount" }}
{{- $root := first . }}
{{- $workload := slice . 0 2 }}
{{- $annotations := include "pleiades.serviceAccount.annotations" $workload | fromJson }}
{{- $withToken := list "discoverer" "ingester" "certificates" "kubeStateMetrics" }}
{{- if $root.Values.teams.enabled }}{{ $withToken = append $withToken "querier" }}{{ end }}
{{- if include "pleiades.teams.acceptsTokens" $root }}{{ $withToken = append $withToken "import" }}{{ end }}
{{- if include "pleiades.grafana.hasToken" $root }}{{ $withToken = append $withToken "grafana" }}{{ end }}
{{- if or $annotations (has (index . 1) $withToken) -}}
apiVersion: v1
kind: ServiceAccount
{{ include "pleiades.metadata" (list $root (include "pleiades.serviceAccount.name" $workload) (dict "annotations" $annotations "namespace" (index (append . $root.Release.Namespace) 2))) }}
{{- end }}
{{- end }}
