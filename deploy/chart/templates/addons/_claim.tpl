{{/* The `spec` of an add-on's volume claim as JSON, or nothing if it has none. Takes the root context, and the two keys of the values. */}}
{{- define "pleiades.addon.claim" }}
{{- $values := (first .).Values }}
{{- $volume := index $values (index . 1) (last .) }}
{{- if $volume.enabled }}
  {{- $spec := dict "accessModes" (list "ReadWriteOnce") "resources" (dict "requests" (dict "storage" ($volume.size | default "1Gi"))) }}
  {{- with $volume.storageClassName | default $values.storageClassName }}{{ $_ := set $spec "storageClassName" . }}{{ end }}
  {{- toJson $spec }}
{{- else if or $volume.size $volume.storageClassName }}
  {{- fail (printf "%[1]s has no effect without a volume: set %[1]s.enabled=true" (rest . | join ".")) }}
{{- end }}
{{- end }}
