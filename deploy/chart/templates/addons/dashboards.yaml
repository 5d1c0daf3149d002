{{- include "pleiades.init" . }}
{{- if .Values.dashboards.enabled }}
{{- $namespace := .Release.Namespace }}
{{- $suffix := "" }}
{{- $key := "datasource.yaml" }}
{{- $groups := list "kubernetes" "pleiades" }}
{{- with .Values.dashboards.namespace }}
  {{- if $.Values.grafana.enabled }}
    {{- fail "dashboards.namespace is for the sidecar of another Grafana: set grafana.enabled=false" }}
  {{- end }}
  {{- $namespace = . }}
  {{- $suffix = $.Suffix }}
  {{- /* The sidecar writes each key to a file of that name, and kube-prometheus-stack has a datasource.yaml, too. */}}
  {{- $key = print $.Fullname $suffix ".yaml" }}
  {{- /* The dashboards for Kubernetes need the recording rules that come with the chart's jobs. */}}
  {{- if not $.Values.kubernetesJobs }}{{ $groups = list "pleiades" }}{{ end }}
{{- end }}
{{- $name := print .Fullname "-datasource" $suffix }}
{{- if and .Values.dashboards.defaultDatasource.name (not .Values.shadow) (not .Values.grafana.enabled) }}
  {{- range (lookup "v1" "ConfigMap" $namespace "").items }}
    {{- if and (ne .metadata.name $name) (hasKey (.metadata.labels | default dict) "grafana_datasource") (regexMatch `isDefault[\\"]*: *true` (toJson .data)) }}
      {{- fail (printf "Grafana does not start with a second default data source, and the ConfigMap %s/%s has one: remove that first. In kube-prometheus-stack, set grafana.sidecar.datasources.defaultDatasourceEnabled=false" $namespace .metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . $name (dict "namespace" $namespace "labels" (dict "grafana_datasource" "1"))) }}
data:
  {{ $key }}: |
    {{- include "pleiades.datasource" . | nindent 4 }}
{{- range $group := $groups }}
---
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list $ (print $.Fullname "-dashboards-" $group $suffix) (dict "namespace" $namespace "labels" (dict "grafana_dashboard" "1") "annotations" (dict "grafana_folder" "Pleiades"))) }}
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
{{- $_ := set $source.jsonData "timeInterval" .Values.dashboards.timeInterval }}
{{- if .Values.web.tlsSecret }}
  {{- $_ = merge $source (dict "jsonData" (dict "tlsAuthWithCACert" true "serverName" (include "pleiades.web.serverName" .)) "secureJsonData" (dict "tlsCACert" "$PLEIADES_CA")) }}
{{- end }}
{{- if include "pleiades.grafana.secret" . }}
  {{- $_ = merge $source (dict "basicAuth" true "basicAuthUser" "$PLEIADES_USERNAME" "secureJsonData" (dict "basicAuthPassword" "$PLEIADES_PASSWORD")) }}
{{- else if include "pleiades.grafana.hasToken" . }}
  {{- $_ = merge $source (dict "jsonData" (dict "httpHeaderName1" "Authorization") "secureJsonData" (dict "httpHeaderValue1" "Bearer $PLEIADES_TOKEN")) }}
{{- end }}
{{- $default := .Values.dashboards.defaultDatasource }}
{{- if and $default.uid (not $default.name) }}
  {{- fail "dashboards.defaultDatasource.uid has no effect without a name: set dashboards.defaultDatasource.name" }}
{{- end }}
{{- $uid := $default.uid | default (regexReplaceAll "[^-a-z0-9_]" (lower $default.name) "-") }}
{{- if or (eq $default.name $source.name) (eq $uid $source.uid) }}
  {{- fail "dashboards.defaultDatasource is added to the data source Pleiades with the uid pleiades: choose another name and uid" }}
{{- end }}
{{- /* In shadow mode, Prometheus still has this data source. */}}
{{- if and $default.name (not .Values.shadow) }}
  {{- $_ = set $file "datasources" (list $source (merge (dict "name" $default.name "uid" $uid "isDefault" true) $source)) }}
{{- end }}
{{- toYaml $file }}
{{- end }}
