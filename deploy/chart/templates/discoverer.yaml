{{- include "pleiades.init" . }}
{{ include "pleiades.member.service" (list . "discoverer") }}
---
{{ include "pleiades.disruptionBudget" (list . "discoverer") }}
---
{{ include "pleiades.serviceAccount" (list . "discoverer") }}
---
{{ include "pleiades.discoverer.statefulSet" . }}

{{- define "pleiades.discoverer.statefulSet" }}
{{- $name := print .Prefix "discoverer" -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "pleiades.workloadMetadata" (list . $name "discoverer") }}
spec:
  replicas: {{ max .Values.discoverer.replicas (include "pleiades.member.orphans" (list . "discoverer")) }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ toJson .Selectors.discoverer }}
  template:
    {{- include "pleiades.member.pod" (list . "discoverer") | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "pleiades.claim" (list . "discoverer") | nindent 8 }}
{{- end }}

{{- define "pleiades.discoverer.pod" }}
{{- $name := print .Prefix "discoverer" }}
serviceAccountName: {{ .Fullname }}-discoverer
terminationGracePeriodSeconds: 60
container:
  args:
    - --raft.peers={{ range $index := until 3 }}{{ if $index }},{{ end }}{{ $name }}-{{ $index }}={{ $name }}-{{ $index }}.{{ $name }}:9095{{ end }}
    - --config.file=/etc/pleiades/prometheus.yml
    # The annotation of the ingesters' StatefulSet takes precedence, and changing it restarts no pod.
    - --replication-factor=2
    - --data-dir=/data
    {{- if .Values.operator.enabled }}
    - --operator.prometheus-file=/etc/pleiades-operator/prometheus.yaml
    {{- end }}
    {{- if .Values.teams.enabled }}
    - --teams.file=/etc/pleiades-teams/teams.yml
    {{- end }}
  env:
    - name: PLEIADES_WEB_ADVERTISE_ADDRESS
      value: $(PLEIADES_ID).{{ $name }}.$(NAMESPACE):9090
    - name: PLEIADES_GRPC_ADVERTISE_ADDRESS
      value: $(PLEIADES_ID).{{ $name }}:9095
    - name: PLEIADES_DISCOVERERS
      value: {{ include "pleiades.member.addresses" (list . "discoverer" 3) }}
  lifecycle:
    preStop: {sleep: {seconds: 5}}
  readinessProbe:
    initialDelaySeconds: 30
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  volumeMounts:
    - {name: data, mountPath: /data}
    - {name: config, mountPath: /etc/pleiades}
    {{- if .Values.operator.enabled }}
    - {name: operator, mountPath: /etc/pleiades-operator}
    {{- end }}
    {{- if .Values.teams.enabled }}
    - {name: teams, mountPath: /etc/pleiades-teams}
    {{- end }}
volumes:
  - name: config
    configMap: {name: {{ .Fullname }}-config}
  {{- if .Values.operator.enabled }}
  - name: operator
    configMap: {name: {{ .Fullname }}-operator}
  {{- end }}
  {{- if .Values.teams.enabled }}
  - name: teams
    configMap: {name: {{ .Fullname }}-teams}
  {{- end }}
{{- end }}
