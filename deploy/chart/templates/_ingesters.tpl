{{/* The number of ingesters in the values. It is empty if the autoscaler decides. */}}
{{- define "pleiades.ingesters.declared" }}
{{- if not .Values.autoscaling.enabled }}{{ .Values.ingester.replicas | default .Values.ingesters }}{{ end }}
{{- end }}

{{/* The field `replicas`. A number that `kubectl scale`, `pleiades scale` or an autoscaler has set stays until the declared one changes. */}}
{{- define "pleiades.ingesters.replicas" }}
{{- $declared := include "pleiades.ingesters.declared" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Prefix "ingester") }}
{{- $orphans := include "pleiades.member.orphans" (list . "ingester") | int }}
{{- if $orphans }}
  {{- max $orphans ($declared | default 0) .Values.replicationFactor }}
{{- else if and $live (has $declared (list "" (dig "metadata" "annotations" "pleiades.io/ingesters" "" $live))) }}
  {{- /* The same upgrade may raise the replication factor. */}}
  {{- max $live.spec.replicas .Values.replicationFactor }}
{{- else }}
  {{- $declared }}
{{- end }}
{{- end }}

{{/*
The `managedFields` of the live StatefulSet in which no other client owns `replicas`, as JSON.
The result is empty unless this upgrade changes `replicas`, and server-side apply would refuse that.
*/}}
{{- define "pleiades.ingesters.managedFields" }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Prefix "ingester") }}
{{- if and $live (ne (toString $live.spec.replicas) (include "pleiades.ingesters.replicas" .)) }}
  {{- $isApplied := false }}
  {{- $isTaken := false }}
  {{- $kept := list }}
  {{- range $live.metadata.managedFields }}
    {{- /* An entry of `scale` has no other field. If it stayed without one, it could displace the entry of the next `kubectl scale`. */}}
    {{- if ne (get . "subresource") "scale" }}{{ $kept = append $kept . }}{{ end }}
    {{- $spec := dig "fieldsV1" "f:spec" dict . }}
    {{- if eq .operation "Apply" }}
      {{- $isApplied = true }}
    {{- else if hasKey $spec "f:replicas" }}
      {{- $isTaken = true }}
      {{- $_ := unset $spec "f:replicas" }}
    {{- end }}
  {{- end }}
  {{- if and $isApplied $isTaken }}{{ toJson $kept }}{{ end }}
{{- end }}
{{- end }}
