{{- include "pleiades.init" . }}
{{- if .Values.alertmanager.enabled }}
{{- $name := print .Prefix "alertmanager" }}
apiVersion: v1
kind: Secret
{{ include "pleiades.metadata" (list . $name) }}
type: Opaque
data:
  alertmanager.yml: {{ include "pleiades.alertmanager.config" . | b64enc }}
---
apiVersion: v1
kind: Service
{{ include "pleiades.metadata" (list . $name (dict "labels" .Selectors.alertmanager)) }}
spec:
  # Alertmanagers must resolve each other before they are ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ toJson .Selectors.alertmanager }}
  ports:
    - {name: http, port: 9093}
---
{{ include "pleiades.disruptionBudget" (list . "alertmanager") }}
---
{{ include "pleiades.serviceAccount" (list . "alertmanager") }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "pleiades.workloadMetadata" (list . $name "alertmanager") }}
spec:
  replicas: {{ .Values.alertmanager.replicas }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ toJson .Selectors.alertmanager }}
  template:
    {{- include "pleiades.pod" (list . "alertmanager" (include "pleiades.alertmanager.pod" .)) | nindent 4 }}
{{- end }}

{{- define "pleiades.alertmanager.config" }}
{{- include "pleiades.file" (.Values.alertmanagerConfig | default (.Files.Get "files/alertmanager.yml")) }}
{{- end }}

{{- define "pleiades.alertmanager.pod" }}
{{- $name := print .Prefix "alertmanager" }}
metadata:
  annotations:
    prometheus.io/scrape: "true"
    prometheus.io/port: "9093"
    checksum/config: {{ include "pleiades.alertmanager.config" . | sha256sum | quote }}
spec:
  automountServiceAccountToken: false
  securityContext: {runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534}
  {{- include "pleiades.antiAffinity" .Selectors.alertmanager | nindent 2 }}
  containers:
    - name: alertmanager
      args:
        - --config.file=/etc/alertmanager/alertmanager.yml
        - --storage.path=/alertmanager
        - --cluster.listen-address=[$(POD_IP)]:9094
        {{- range until (int .Values.alertmanager.replicas) }}
        - --cluster.peer={{ $name }}-{{ . }}.{{ $name }}:9094
        {{- end }}
      env:
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
      ports:
        - {name: http, containerPort: 9093}
        - {name: cluster-tcp, containerPort: 9094}
        - {name: cluster-udp, containerPort: 9094, protocol: UDP}
      readinessProbe:
        httpGet: {path: /-/ready, port: http}
      livenessProbe:
        httpGet: {path: /-/healthy, port: http}
        failureThreshold: 6
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 256Mi}
      volumeMounts:
        - {name: config, mountPath: /etc/alertmanager}
        - {name: data, mountPath: /alertmanager}
  volumes:
    - name: config
      secret: {secretName: {{ $name }}, defaultMode: 0440}
    - name: data
      emptyDir: {}
{{- end }}
