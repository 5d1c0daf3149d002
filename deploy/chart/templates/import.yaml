{{- include "pleiades.init" . }}
{{- if .Values.import.enabled }}
{{- $namespace := .Values.import.namespace | default .Release.Namespace }}
{{- $pod := include "pleiades.client.pod" (list . "import" (include "pleiades.import.pod" .)) }}
{{ include "pleiades.serviceAccount" (list . "import" $namespace) }}
---
apiVersion: batch/v1
kind: Job
{{- /* The pod of a Job is immutable, so another pod needs another name. */}}
{{ include "pleiades.workloadMetadata" (list . (printf "%s-import-%s" .Fullname (print .Release.Namespace $pod | sha256sum | trunc 10)) "import" (dict "namespace" $namespace)) }}
spec:
  backoffLimit: 2
  template:
    {{- $pod | nindent 4 }}
{{- end }}

{{- define "pleiades.import.pod" }}
{{- $import := .Values.import }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  {{- with $import.podName }}
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              statefulset.kubernetes.io/pod-name: {{ quote . }}
  {{- end }}
  # The owner of the files of a Prometheus that the operator runs.
  securityContext: {runAsUser: 1000, runAsGroup: 2000}
  containers:
    - name: import
      args:
        - import
        - --url={{ .QuerierUrl }}
        {{- with include "pleiades.client.file" . }}
        - --http.config.file={{ . }}
        {{- end }}
        - {{ ternary $import.source (print "/source/" $import.source | clean) (empty $import.existingClaim) | quote }}
      resources:
        requests: {cpu: "1", memory: 512Mi}
      volumeMounts:
        {{- if $import.existingClaim }}
        - {name: source, mountPath: /source, readOnly: true}
        {{- else }}
        - {name: scratch, mountPath: /tmp}
        {{- end }}
  volumes:
    {{- if $import.existingClaim }}
    - name: source
      persistentVolumeClaim: {claimName: {{ quote $import.existingClaim }}}
    {{- else }}
    - name: scratch
      emptyDir: {}
    {{- end }}
{{- end }}
