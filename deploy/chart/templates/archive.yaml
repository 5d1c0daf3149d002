{{- include "pleiades.init" . }}
{{- if .Values.archive.url }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . (print .Fullname "-archive")) }}
{{ toYaml (dict "data" (dict "retention.yml" (include "pleiades.file" .Values.archive.retention))) }}
{{- end }}
