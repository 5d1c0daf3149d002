{{- include "pleiades.init" . }}
apiVersion: v1
kind: Pod
{{- $pod := include "pleiades.pod" (list . "test" (include "pleiades.test.pod" .)) | fromYaml }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{ include "pleiades.metadata" (list . (print .Fullname "-test") (merge (dict "annotations" $hook) $pod.metadata)) }}
{{ toYaml (pick $pod "spec") }}

{{- define "pleiades.test.pod" }}
{{- $hasWeb := include "pleiades.web.isSet" . }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {runAsUser: 65532, runAsGroup: 65532}
  containers:
    - name: query
      # A result shows that discoverers have assigned a target, that ingesters have scraped it, and that queriers reach them.
      command:
        - sh
        - -c
        - |
          for attempt in $(seq 24); do
            pleiades query instant {{ if $hasWeb }}--http.config.file=/etc/pleiades-web/client.yml {{ end }}{{ .QuerierUrl }} 'count(up == 1)' | grep '=>' && exit 0
            sleep 5
          done
          echo "no target is up, or the queriers do not answer"
          exit 1
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
  {{- if $hasWeb }}
      volumeMounts:
        - {name: web, mountPath: /etc/pleiades-web}
  volumes:
    - {{ include "pleiades.web.volume" (list . "client") | fromYaml | toJson }}
  {{- end }}
{{- end }}
