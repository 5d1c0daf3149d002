{{/* Not empty if queriers refuse what the teams file does not grant. */}}
{{- define "pleiades.teams.isEnforced" }}
{{- if and .Values.teams.enabled (not .Values.teams.dryRun) }}true{{ end }}
{{- end }}

{{/* The teams file. Unless the value names `metrics_readers`, they are whoever may read /metrics without teams. */}}
{{- define "pleiades.teams.file" }}
{{- $readers := list }}
{{- range $user, $_ := .Values.web.basicAuthUsers }}
  {{- $readers = append $readers (print "user:" $user) }}
{{- end }}
{{- if .Values.teams.config }}
  {{- $text := include "pleiades.file" .Values.teams.config }}
  {{- $file := fromYaml $text }}
  {{- with $file.Error }}{{ fail (print "teams.config is not valid YAML: " .) }}{{ end }}
  {{- if not (hasKey $file "metrics_readers") }}
    {{- $text = include "pleiades.file" (set $file "metrics_readers" ($readers | default (list "anonymous"))) }}
  {{- end }}
  {{- $text }}
{{- else }}
  {{- $text := .Files.Get "files/teams.yml" | replace ":pleiades:pleiades-admin" (printf ":%s:%s-admin" .Release.Namespace .Fullname) }}
  {{- with $readers }}{{ $text = replace "[anonymous]" (toJson .) $text }}{{ end }}
  {{- $text }}
{{- end }}
{{- end }}

{{/* Not empty if the import and `helm test` log in with the tokens of their service accounts. */}}
{{- define "pleiades.teams.acceptsTokens" }}
{{- if include "pleiades.teams.isEnforced" . }}
  {{- $logins := (include "pleiades.teams.file" . | fromYaml).kubernetes }}
  {{- if and (kindIs "map" $logins) (not $logins.api_server) (not $logins.audiences) }}true{{ end }}
{{- end }}
{{- end }}

{{/* The Secret with the login of Grafana's data source. Grafana is open to everybody, so it must not get a login that passes the teams. */}}
{{- define "pleiades.grafana.secret" }}
{{- if .Values.teams.grafanaSecret }}
  {{- .Values.teams.grafanaSecret }}
{{- else if not (include "pleiades.teams.isEnforced" .) }}
  {{- .Values.web.basicAuthSecret }}
{{- end }}
{{- end }}
