{{/* The file for --http.config.file of the import and of `helm test`. It is empty if they need none. */}}
{{- define "pleiades.client.file" }}
{{- if include "pleiades.teams.acceptsTokens" . }}/etc/pleiades-login/client.yml
{{- else if include "pleiades.web.isSet" . }}/etc/pleiades-web/client.yml
{{- end }}
{{- end }}

{{/* Like pleiades.pod, for a pod that gets this file. */}}
{{- define "pleiades.client.pod" }}
{{- $root := first . }}
{{- $key := index . 1 }}
{{- $pod := last . | fromYaml }}
{{- $container := first $pod.spec.containers }}
{{- $volumes := list }}
{{- if include "pleiades.web.isSet" $root }}
  {{- $volumes = append $volumes (include "pleiades.web.volume" (list $root "client") | fromYaml) }}
{{- end }}
{{- if include "pleiades.teams.acceptsTokens" $root }}
  {{- $settings := omit (include "pleiades.web.client" $root | fromYaml) "basic_auth" }}
  {{- $_ := set $settings "authorization" (dict "credentials_file" "/var/run/secrets/kubernetes.io/serviceaccount/token") }}
  {{- /* The file is an annotation, since the pod may be in another namespace. */}}
  {{- $_ = set $pod "metadata" (dict "annotations" (dict "pleiades.io/http-config" (toYaml $settings))) }}
  {{- $item := dict "path" "client.yml" "fieldRef" (dict "fieldPath" "metadata.annotations['pleiades.io/http-config']") }}
  {{- $volumes = append $volumes (dict "name" "login" "downwardAPI" (dict "items" (list $item))) }}
  {{- $_ = set $pod.spec "serviceAccountName" (include "pleiades.serviceAccount.name" (list $root $key)) }}
  {{- $_ = set $pod.spec "automountServiceAccountToken" true }}
{{- end }}
{{- range $volumes }}
  {{- include "pleiades.extend" (list $pod.spec "volumes" "name" (list .)) }}
  {{- include "pleiades.extend" (list $container "volumeMounts" "name" (list (dict "name" .name "mountPath" (print "/etc/pleiades-" .name)))) }}
{{- end }}
{{- include "pleiades.pod" (list $root $key (toYaml $pod)) }}
{{- end }}
