{{- include "pleiades.init" . }}
{{ include "pleiades.test.hook" (list . "test" (include "pleiades.client.pod" (list . "test" (include "pleiades.test.pod" .)))) }}

{{- define "pleiades.test.pod" }}
{{- $flags := "" }}
{{- with include "pleiades.client.file" . }}{{ $flags = printf "--http.config.file=%s " . }}{{ end }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {runAsUser: 65532, runAsGroup: 65532}
  containers:
    - name: query
      # A result shows that discoverers have assigned a target, that ingesters have scraped it, and that queriers reach them.
      # If the teams file accepts no token of this pod, nothing says that it may read. No team may list the members.
      command:
        - sh
        - -c
        - |
          for attempt in $(seq 48); do
            {{- if and (include "pleiades.teams.isEnforced" .) (not (include "pleiades.teams.acceptsTokens" .)) }}
            pleiades check ready {{ $flags }}--url={{ .QuerierUrl }} && exit 0
            {{- else }}
            {{- if not (include "pleiades.teams.isEnforced" .) }}
            pleiades check members {{ $flags }}--url={{ .QuerierUrl }} &&
            {{- end }}
            pleiades query instant {{ $flags }}{{ .QuerierUrl }} 'count(up == 1)' | grep '=>' && exit 0
            {{- end }}
            sleep 5
          done
          echo "a member has the problem above, no target is up, or the queriers do not answer"
          exit 1
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
{{- end }}
