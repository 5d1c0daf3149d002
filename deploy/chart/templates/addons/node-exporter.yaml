{{- include "pleiades.init" . }}
{{- if .Values.nodeExporter.enabled }}
{{- $namespace := include "pleiades.nodeExporter.namespace" . }}
{{- if not .Values.nodeExporter.namespace }}
# Pod Security forbids what node exporter needs. With a namespace of its own, that of the release can stay restricted.
apiVersion: v1
kind: Namespace
{{ include "pleiades.metadata" (list . $namespace (dict "namespace" "" "labels" (dict "pod-security.kubernetes.io/enforce" "privileged"))) }}
{{- end }}
---
{{ include "pleiades.serviceAccount" (list . "nodeExporter" $namespace) }}
---
apiVersion: apps/v1
kind: DaemonSet
{{ include "pleiades.workloadMetadata" (list . (print .Prefix "node-exporter") "nodeExporter" (dict "namespace" $namespace)) }}
spec:
  selector:
    matchLabels: {{ toJson .Selectors.nodeExporter }}
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 10%
  template:
    {{- include "pleiades.pod" (list . "nodeExporter" (include "pleiades.nodeExporter.pod" .)) | nindent 4 }}
{{- end }}

{{/*
Not empty for the one release that has the namespace node-exporter and port 9100: the release that has created this namespace,
or else that in the namespace pleiades.
*/}}
{{- define "pleiades.nodeExporter.isFirst" }}
{{- $owner := dig "metadata" "annotations" "meta.helm.sh/release-namespace" "" (lookup "v1" "Namespace" "" "node-exporter") }}
{{- if and (not .Prefix) (eq .Release.Namespace ($owner | default "pleiades")) }}true{{ end }}
{{- end }}

{{- define "pleiades.nodeExporter.namespace" }}
{{- $own := printf "%snode-exporter-%s" .Prefix .Release.Namespace | trunc 63 | trimSuffix "-" }}
{{- .Values.nodeExporter.namespace | default (ternary $own "node-exporter" (empty (include "pleiades.nodeExporter.isFirst" .))) }}
{{- end }}

{{/* Other releases derive a port from their names, below those of NodePort services. */}}
{{- define "pleiades.nodeExporter.port" }}
{{- $own := add 20000 (mod (print .Prefix .Release.Namespace | sha256sum | adler32sum) 9973) }}
{{- .Values.nodeExporter.port | default (ternary $own 9100 (empty (include "pleiades.nodeExporter.isFirst" .))) }}
{{- end }}

{{- define "pleiades.nodeExporter.pod" }}
{{- $port := include "pleiades.nodeExporter.port" . }}
spec:
  automountServiceAccountToken: false
  hostNetwork: true
  hostPID: true
  nodeSelector:
    kubernetes.io/os: linux
  priorityClassName: system-node-critical
  tolerations:
    - operator: Exists
  securityContext:
    runAsUser: 65534
    runAsGroup: 65534
  containers:
    - name: node-exporter
      args:
        - --path.procfs=/host/proc
        - --path.sysfs=/host/sys
        - --path.rootfs=/host/root
        - --path.udev.data=/host/root/run/udev/data
        - --web.listen-address=:{{ $port }}
        # Volumes of pods, which the kubelet reports, and interfaces of pods, which cAdvisor reports.
        - --collector.filesystem.mount-points-exclude=^/(dev|proc|sys|run/.+|var/lib/(docker|containerd|containers|kubelet)/.+)($|/)
        - --collector.netclass.ignored-devices=^(veth.*|cali.*|lxc.*|[a-f0-9]{15})$
        - --collector.netdev.device-exclude=^(veth.*|cali.*|lxc.*|[a-f0-9]{15})$
        - --no-collector.wifi
      ports:
        - name: metrics
          containerPort: {{ $port }}
      readinessProbe:
        httpGet:
          path: /
          port: metrics
        timeoutSeconds: 5
      resources:
        requests:
          cpu: 20m
          memory: 32Mi
        limits:
          memory: 128Mi
      volumeMounts:
        - name: proc
          mountPath: /host/proc
          readOnly: true
        - name: sys
          mountPath: /host/sys
          readOnly: true
          mountPropagation: HostToContainer
        - name: root
          mountPath: /host/root
          readOnly: true
          mountPropagation: HostToContainer
  volumes:
    - name: proc
      hostPath:
        path: /proc
    - name: sys
      hostPath:
        path: /sys
    - name: root
      hostPath:
        path: /
{{- end }}
