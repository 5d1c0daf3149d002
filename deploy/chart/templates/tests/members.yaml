{{- include "pleiades.init" . }}
{{ include "pleiades.test.hook" (list . "test-members" (include "pleiades.pod" (list . "upgradeJob" (include "pleiades.test.members" .)))) }}

{{- define "pleiades.test.members" }}
metadata:
  annotations:
    # Helm stops at the first failure, and only the other test names a member.
    helm.sh/hook-weight: "1"
spec:
  serviceAccountName: {{ .Fullname }}-test
  restartPolicy: Never
  securityContext: {runAsUser: 65532, runAsGroup: 65532}
  containers:
    - name: members
      # Fails if a workload is absent, or if one of its pods is not ready or not up to date.
      args:
        - rollout
        - status
        - --timeout=4m
        - statefulset/{{ .Prefix }}discoverer
        - statefulset/{{ .Prefix }}ingester
        - statefulset/{{ .Prefix }}ruler
        - deployment/{{ .Prefix }}querier
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {memory: 256Mi}
{{- end }}
