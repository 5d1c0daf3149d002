{{- include "pleiades.init" . }}
{{- $files := dict "prometheus.yml" (include "pleiades.config" .) }}
{{- range $path, $_ := .Files.Glob "files/rules/*" }}
  {{- $_ := set $files (base $path) ($.Files.Get $path) }}
{{- end }}
{{- range $name, $rules := .Values.ruleFiles }}
  {{- $_ := set $files (print $name ".rules.yml") (include "pleiades.file" $rules) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . (print .Fullname "-config")) }}
{{ toYaml (dict "data" $files) }}
