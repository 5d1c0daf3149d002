{{- include "pleiades.init" . }}
{{- if .Values.grafana.enabled }}
{{- $name := print .Prefix "grafana" }}
apiVersion: v1
kind: ConfigMap
{{ include "pleiades.metadata" (list . (include "pleiades.grafana.configMap" .)) }}
data:
  {{- (.Files.Glob "files/grafana/*").AsConfig | nindent 2 }}
---
apiVersion: v1
kind: Service
{{ include "pleiades.metadata" (list . $name (dict "labels" .Selectors.grafana)) }}
spec:
  selector: {{ toJson .Selectors.grafana }}
  ports:
    - {name: http, port: 3000}
---
{{ include "pleiades.serviceAccount" (list . "grafana") }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "pleiades.workloadMetadata" (list . $name "grafana") }}
spec:
  replicas: {{ .Values.grafana.replicas }}
  selector:
    matchLabels: {{ toJson .Selectors.grafana }}
  template:
    {{- include "pleiades.pod" (list . "grafana" (include "pleiades.grafana.pod" .)) | nindent 4 }}
{{- end }}

{{/* The name changes with the files that Grafana reads at its start, so that it restarts. */}}
{{- define "pleiades.grafana.configMap" }}
{{- .Prefix }}grafana-{{ print (.Files.Glob "files/grafana/*").AsConfig (include "pleiades.datasource" .) | sha256sum | trunc 10 }}
{{- end }}

{{- define "pleiades.grafana.pod" }}
{{- $web := .Values.web }}
metadata:
  annotations:
    prometheus.io/scrape: "true"
    prometheus.io/port: "3000"
spec:
  automountServiceAccountToken: false
  securityContext: {runAsUser: 472, runAsGroup: 472, fsGroup: 472}
  containers:
    - name: grafana
      env:
        {{- with $web.tlsSecret }}
        - name: PLEIADES_CA
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: ca.crt}}
        {{- end }}
        {{- with include "pleiades.grafana.secret" . }}
        - name: PLEIADES_USERNAME
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: username}}
        - name: PLEIADES_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ quote . }}, key: password}}
        {{- end }}
      ports:
        - {name: http, containerPort: 3000}
      readinessProbe:
        httpGet: {path: /api/health, port: http}
      resources:
        requests: {cpu: 50m, memory: 128Mi}
        limits: {memory: 512Mi}
      volumeMounts:
        - {name: config, mountPath: /etc/grafana/grafana.ini, subPath: grafana.ini}
        - {name: config, mountPath: /etc/grafana/provisioning/dashboards/dashboards.yaml, subPath: dashboards.yaml}
        - {name: datasource, mountPath: /etc/grafana/provisioning/datasources}
        - {name: dashboards, mountPath: /dashboards}
        - {name: data, mountPath: /var/lib/grafana}
        - {name: tmp, mountPath: /tmp}
  volumes:
    - name: config
      configMap: {name: {{ include "pleiades.grafana.configMap" . }}}
    - name: datasource
      configMap: {name: {{ .Fullname }}-datasource}
    - name: dashboards
      projected:
        sources:
          - configMap: {name: {{ .Fullname }}-dashboards-kubernetes}
          - configMap: {name: {{ .Fullname }}-dashboards-pleiades}
    - name: data
      emptyDir: {}
    - name: tmp
      emptyDir: {}
{{- end }}
