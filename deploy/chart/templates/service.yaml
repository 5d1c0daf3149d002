{{- include "pleiades.init" . }}
{{- $service := .Values.service }}
{{- $isExternal := ne $service.type "ClusterIP" }}
{{- $own := dict "labels" (merge dict .Selectors.querier ($service.labels | default dict)) "annotations" $service.annotations }}
apiVersion: v1
kind: Service
{{ include "pleiades.metadata" (list . (print .Prefix "querier") (ternary (dict "labels" .Selectors.querier) $own $isExternal)) }}
spec:
  {{- with $service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  selector: {{ toJson .Selectors.querier }}
  ports:
    - {name: http, port: 9090}
    - {name: grpc, port: 9095}
{{- if $isExternal }}
---
# The port for members stays inside the cluster.
apiVersion: v1
kind: Service
{{ include "pleiades.metadata" (list . (print .Prefix "querier-external") $own) }}
spec:
  {{- pick $service "type" "ipFamilyPolicy" "loadBalancerClass" "loadBalancerSourceRanges" | toYaml | nindent 2 }}
  selector: {{ toJson .Selectors.querier }}
  ports:
    - name: http
      port: 9090
      {{- with $service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
{{- end }}
