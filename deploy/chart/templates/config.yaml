{{- include "pleiades.init" . }}
{{- $files := include "pleiades.rules.shipped" . | fromJson }}
{{- range $name, $rules := .Values.ruleFiles }}
  {{- $_ := set $files (print $name ".rules.yml") (include "pleiades.rules.own" (list $name $rules)) }}
{{- end }}
{{- $_ := set $files "prometheus.yml" (include "pleiades.config" .) }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . (print .Fullname "-config")) }}
{{ toYaml (dict "data" $files) }}
