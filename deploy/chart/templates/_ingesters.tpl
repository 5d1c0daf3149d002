{{/* The number of ingesters in the values. It is empty if the autoscaler decides. */}}
{{- define "pleiades.ingesters.declared" }}
{{- if not .Values.autoscaling.enabled }}{{ .Values.ingester.replicas | default .Values.ingesters }}{{ end }}
{{- end }}

{{/* The field `replicas`. A number that `kubectl scale`, `pleiades scale` or an autoscaler has set stays until the declared one changes. */}}
{{- define "pleiades.ingesters.replicas" }}
{{- $declared := include "pleiades.ingesters.declared" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Prefix "ingester") }}
{{- if and $live (has $declared (list "" (dig "metadata" "annotations" "pleiades.io/ingesters" "" $live))) }}
  {{- /* The same upgrade may raise the replication factor. */}}
  {{- max $live.spec.replicas .Values.replicationFactor }}
{{- else }}
  {{- $declared }}
{{- end }}
{{- end }}

{{/* Not empty if this upgrade changes `replicas`, and server-side apply would refuse that because another client has set the field. */}}
{{- define "pleiades.ingesters.conflicts" }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Prefix "ingester") }}
{{- if and $live (ne (toString $live.spec.replicas) (include "pleiades.ingesters.replicas" .)) }}
  {{- $isApplied := false }}
  {{- $isTaken := false }}
  {{- range $live.metadata.managedFields }}
    {{- if eq .operation "Apply" }}
      {{- $isApplied = true }}
    {{- else if hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas" }}
      {{- $isTaken = true }}
    {{- end }}
  {{- end }}
  {{- if and $isApplied $isTaken }}true{{ end }}
{{- end }}
{{- end }}
