{{- /*
Kubernetes refuses a new template for volume claims, and server-side apply a number of ingesters that another client has set. In these upgrades,
a hook expands the claims and deletes the StatefulSet without its pods. Helm creates it again, and it adopts them.
*/}}
{{- include "pleiades.init" . }}
{{- $steps := list }}
{{- $claims := list }}
{{- $replaced := list }}
{{- range $role := list "discoverer" "ingester" }}
  {{- $changes := include "pleiades.storage.changes" (list $ $role) | fromJson }}
  {{- with $changes.claims }}
    {{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $changes.size))) }}
    {{- $steps = append $steps (dict "name" (print "expand-" $role) "args" (concat (list "patch" "persistentvolumeclaims" (print "--patch=" (toJson $patch))) .)) }}
    {{- $claims = concat $claims . }}
  {{- end }}
  {{- if or $changes.replace (and (eq $role "ingester") (include "pleiades.ingesters.conflicts" $)) }}
    {{- $replaced = append $replaced (print $.Prefix $role) }}
  {{- end }}
{{- end }}
{{- if and .Release.IsUpgrade $replaced }}
{{- $name := print .Fullname "-upgrade" }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := include "pleiades.metadata" (list . $name (dict "annotations" $hook)) }}
{{- $pod := include "pleiades.pod" (list . "upgradeJob" (include "pleiades.upgradeJob.pod" (list $name $replaced))) | fromYaml }}
{{- /* A StatefulSet is deleted only if all its claims could be expanded. */}}
{{- range $steps }}
  {{- include "pleiades.extend" (list $pod.spec "initContainers" "name" (list (merge . (first $pod.spec.containers)))) }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
{{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ $metadata }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: {{ toJson $replaced }}
    verbs: [get, list, watch, delete]
  {{- with $claims }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: {{ toJson . }}
    verbs: [get, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ $metadata }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ quote .Release.Namespace }}
---
apiVersion: batch/v1
kind: Job
{{ include "pleiades.metadata" (list . $name (dict "annotations" (merge (dict "helm.sh/hook-weight" "1") $hook))) }}
spec:
  backoffLimit: 2
  template:
    {{- toYaml $pod | nindent 4 }}
{{- end }}

{{- define "pleiades.upgradeJob.pod" }}
spec:
  serviceAccountName: {{ first . }}
  restartPolicy: Never
  securityContext: {runAsUser: 65532, runAsGroup: 65532}
  containers:
    - name: replace
      args: {{ concat (list "delete" "statefulsets" "--cascade=orphan" "--ignore-not-found") (last .) | toJson }}
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {memory: 256Mi}
{{- end }}
