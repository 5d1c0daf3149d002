{{- include "pleiades.init" . }}
{{- range .Values.extraObjects }}
---
{{ include "pleiades.file" . }}
{{- end }}
