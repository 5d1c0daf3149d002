{{- include "pleiades.init" . }}
{{- $name := print .Fullname "-certificates" }}
apiVersion: apps/v1
kind: Deployment
{{ include "pleiades.workloadMetadata" (list . (print .Prefix "certificates") "certificates") }}
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels: {{ toJson .Selectors.certificates }}
  template:
    {{- include "pleiades.pod" (list . "certificates" (include "pleiades.certificates.pod" .)) | nindent 4 }}
---
{{ include "pleiades.serviceAccount" (list . "certificates") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "pleiades.metadata" (list . $name) }}
rules:
  # The right to create objects cannot be limited to names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames:
      {{- range list "ca" "discoverer" "ingester" "querier" "ruler" }}
      - {{ $.Fullname }}-{{ . }}-tls
      {{- end }}
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "pleiades.metadata" (list . $name) }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ quote .Release.Namespace }}

{{- define "pleiades.certificates.pod" }}
spec:
  serviceAccountName: {{ .Fullname }}-certificates
  securityContext: {runAsUser: 65532, runAsGroup: 65532}
  containers:
    - name: certificates
      args:
        - certificates
        - --kubernetes
        - --watch
        {{- if ne .Fullname "pleiades" }}
        - --secret-prefix={{ .Fullname }}
        {{- end }}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
{{- end }}
