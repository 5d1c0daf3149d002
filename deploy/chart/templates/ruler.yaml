{{- include "pleiades.init" . }}
{{ include "pleiades.member.service" (list . "ruler") }}
---
{{ include "pleiades.disruptionBudget" (list . "ruler") }}
---
{{ include "pleiades.serviceAccount" (list . "ruler") }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "pleiades.workloadMetadata" (list . (print .Prefix "ruler") "ruler") }}
spec:
  replicas: {{ dig "replicas" .Values.replicas .Values.ruler }}
  serviceName: {{ .Prefix }}ruler
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ toJson .Selectors.ruler }}
  template:
    {{- include "pleiades.member.pod" (list . "ruler") | nindent 4 }}

{{- define "pleiades.ruler.pod" }}
automountServiceAccountToken: false
terminationGracePeriodSeconds: 60
container:
  args:
    - {{ print "--web.external-url=" (.Values.externalUrl | default .QuerierUrl) | quote }}
    {{- if .Values.shadow }}
    - --shadow
    {{- end }}
  env:
    - name: PLEIADES_WEB_ADVERTISE_ADDRESS
      value: $(PLEIADES_ID).{{ .Prefix }}ruler.$(NAMESPACE):9090
    - name: PLEIADES_GRPC_ADVERTISE_ADDRESS
      value: $(PLEIADES_ID).{{ .Prefix }}ruler.$(NAMESPACE):9095
    - name: PLEIADES_GRPC_ADVERTISE_IP
      valueFrom: {fieldRef: {fieldPath: status.podIP}}
    - name: PLEIADES_DISCOVERERS
      value: {{ include "pleiades.member.addresses" (list . "discoverer" 3) }}
    - name: PLEIADES_INGESTERS
      value: {{ include "pleiades.member.addresses" (list . "ingester" 2) }}
    - name: PLEIADES_QUERIERS
      value: {{ .Prefix }}querier:9095
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}
{{- end }}
