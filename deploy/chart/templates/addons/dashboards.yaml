{{- include "pleiades.init" . }}
{{- if .Values.dashboards.enabled }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . (print .Fullname "-datasource") (dict "labels" (dict "grafana_datasource" "1"))) }}
data:
  datasource.yaml: |
    {{- include "pleiades.datasource" . | nindent 4 }}
{{- range $group := list "kubernetes" "pleiades" }}
---
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list $ (print $.Fullname "-dashboards-" $group) (dict "labels" (dict "grafana_dashboard" "1") "annotations" (dict "grafana_folder" "Pleiades"))) }}
data:
  {{- range $path, $_ := $.Files.Glob (printf "files/dashboards/%s*.json" $group) }}
  {{ base $path }}: {{ $.Files.Get $path | toJson }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Grafana replaces the variables in this file from its environment. */}}
{{- define "pleiades.datasource" }}
{{- $file := .Files.Get "files/dashboards/datasource.yaml" | fromYaml }}
{{- $source := set (first $file.datasources) "url" .QuerierUrl }}
{{- if .Values.web.tlsSecret }}
  {{- $_ := merge $source (dict "jsonData" (dict "tlsAuthWithCACert" true "serverName" (include "pleiades.web.serverName" .)) "secureJsonData" (dict "tlsCACert" "$PLEIADES_CA")) }}
{{- end }}
{{- if include "pleiades.grafana.secret" . }}
  {{- $_ := merge $source (dict "basicAuth" true "basicAuthUser" "$PLEIADES_USERNAME" "secureJsonData" (dict "basicAuthPassword" "$PLEIADES_PASSWORD")) }}
{{- end }}
{{- toYaml $file }}
{{- end }}
