{{- include "pleiades.init" . }}
{{- if include "pleiades.web.isSet" . }}
{{- $config := deepCopy (.Values.web.config | default dict) }}
{{- if .Values.web.tlsSecret }}
  {{- include "pleiades.merge" (list $config "tls_server_config" (dict "cert_file" "tls.crt" "key_file" "tls.key")) }}
{{- end }}
{{- include "pleiades.merge" (list $config "basic_auth_users" .Values.web.basicAuthUsers) }}
apiVersion: v1
kind: Secret
{{ include "pleiades.metadata" (list . (print .Fullname "-web")) }}
data:
  web.yml: {{ toYaml $config | b64enc }}
  client.yml: {{ include "pleiades.web.client" . | fromYaml | toYaml | b64enc }}
{{- end }}
