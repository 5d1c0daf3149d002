{{/* Not empty if the members have a web configuration file. */}}
{{- define "pleiades.web.isSet" }}
{{- with .Values.web }}{{ if or .tlsSecret .basicAuthUsers .config }}true{{ end }}{{ end }}
{{- end }}

{{/* The name that clients expect in the certificate. */}}
{{- define "pleiades.web.serverName" }}
{{- .Values.web.tlsServerName | default (printf "%squerier.%s" .Prefix .Release.Namespace) }}
{{- end }}

{{/* The HTTP settings of the chart's own clients, in the syntax of a scrape job. */}}
{{- define "pleiades.web.client" }}
{{- if .Values.web.tlsSecret }}
tls_config:
  ca_file: /etc/pleiades-web/ca.crt
  server_name: {{ include "pleiades.web.serverName" . | quote }}
{{- end }}
{{- if .Values.web.basicAuthSecret }}
basic_auth:
  username_file: /etc/pleiades-web/username
  password_file: /etc/pleiades-web/password
{{- end }}
{{- end }}

{{/* The volume for /etc/pleiades-web. Takes the root context, and "server" or "client". Servers are clients too. */}}
{{- define "pleiades.web.volume" }}
{{- $root := first . }}
{{- $isServer := eq (last .) "server" }}
name: web
projected:
  {{- if $isServer }}
  defaultMode: 0440
  {{- end }}
  sources:
    - secret:
        name: {{ $root.Fullname }}-web
        items:
          - {key: client.yml, path: client.yml}
          {{- if $isServer }}
          - {key: web.yml, path: web.yml}
          {{- end }}
    {{- with $root.Values.web.tlsSecret }}
    - secret:
        name: {{ quote . }}
        items:
          - {key: ca.crt, path: ca.crt}
          {{- if $isServer }}
          - {key: tls.crt, path: tls.crt}
          - {key: tls.key, path: tls.key}
          {{- end }}
    {{- end }}
    {{- with $root.Values.web.basicAuthSecret }}
    - secret:
        name: {{ quote . }}
        items:
          - {key: username, path: username}
          - {key: password, path: password}
    {{- end }}
{{- end }}
