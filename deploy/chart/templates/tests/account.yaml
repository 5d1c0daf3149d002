{{- include "pleiades.init" . }}
{{- $name := print .Fullname "-test" }}
apiVersion: v1
kind: ServiceAccount
{{ include "pleiades.metadata" (list . $name) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "pleiades.metadata" (list . $name) }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    resourceNames: [{{ .Prefix }}discoverer, {{ .Prefix }}ingester, {{ .Prefix }}querier, {{ .Prefix }}ruler]
    verbs: [get, list, watch]
  {{- if include "pleiades.teams.acceptsTokens" . }}
  # The query reads the namespace of the release, as a team would.
  - apiGroups: [metrics.k8s.io]
    resources: [pods]
    verbs: [get]
  {{- end }}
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
