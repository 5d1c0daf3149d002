{{/*
`kubectl scale`, `pleiades scale` and autoscalers take the field `replicas` from Helm, and Helm 4 refuses to change it afterwards.
The chart then keeps the number that the cluster has, and the job in scale.yaml applies a new value of `ingesters`.
*/}}

{{/* The number of ingesters if someone else has set it; empty otherwise. */}}
{{- define "pleiades.scaledTo" }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace "ingester" }}
{{- $isScaled := false }}
{{- range dig "metadata" "managedFields" list $live }}
{{- $isScaled = or $isScaled (eq (dig "subresource" "" .) "scale") }}
{{- end }}
{{- if $isScaled }}{{ $live.spec.replicas }}{{ end }}
{{- end }}

{{/* The field `replicas` of the ingesters. */}}
{{- define "pleiades.replicas" }}
{{- include "pleiades.scaledTo" . | default .Values.ingesters }}
{{- end }}

{{/* The arguments of each `pleiades scale` that this upgrade needs, by name, as JSON. A job that has failed is repeated. */}}
{{- define "pleiades.changes" }}
{{- $changes := dict }}
{{- $failed := list }}
{{- range dig "spec" "template" "spec" "containers" list (lookup "batch/v1" "Job" .Release.Namespace "pleiades-scale") }}
{{- $failed = append $failed .name }}
{{- end }}
{{- $ingesters := toString .Values.ingesters }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace "ingester" }}
{{- $previous := dig "metadata" "annotations" "pleiades.io/ingesters" $ingesters $live }}
{{- if and (include "pleiades.scaledTo" .) (or (ne $previous $ingesters) (has "ingesters" $failed)) }}
{{- $_ := set $changes "ingesters" (print "--ingesters=" $ingesters) }}
{{- end }}
{{- $factor := print "--replication-factor=" .Values.replicationFactor }}
{{- range dig "spec" "template" "spec" "containers" list (lookup "apps/v1" "StatefulSet" .Release.Namespace "discoverer") }}
{{- if and (eq .name "discoverer") (or (not (has $factor .args)) (has "factor" $failed)) }}
{{- $_ := set $changes "factor" $factor }}
{{- end }}
{{- end }}
{{- toJson $changes }}
{{- end }}
