{{- /*
Kubernetes refuses a new template for volume claims, and server-side apply a number of ingesters that another client has set.
In these upgrades, a hook changes only that: it replaces the StatefulSet by a copy with the new template, which adopts the pods,
or releases the field `replicas`. The rest is an ordinary update by Helm, so every StatefulSet exists wherever that update fails.

The image of kubectl has no shell. Each step is a container, and its files are in a ConfigMap.
*/}}
{{- include "pleiades.init" . }}
{{- $files := dict }}
{{- $steps := dict "checks" list "expansions" list "replacements" list }}
{{- $sets := list }}
{{- $claims := list }}
{{- $samples := list }}
{{- range $role := list "discoverer" "ingester" }}
  {{- $name := print $.Prefix $role }}
  {{- $changes := include "pleiades.storage.changes" (list $ $role) | fromJson }}
  {{- $managedFields := and (eq $role "ingester") (include "pleiades.ingesters.managedFields" $) }}
  {{- if $changes.replace }}
    {{- $live := lookup "apps/v1" "StatefulSet" $.Release.Namespace $name }}
    {{- $new := include (printf "pleiades.%s.statefulSet" $role) $ | fromYaml }}
    {{- $copy := pick $live "apiVersion" "kind" "spec" }}
    {{- $_ := set $copy "metadata" (pick $live.metadata "name" "labels" "annotations") }}
    {{- $_ = set $copy.spec "volumeClaimTemplates" $new.spec.volumeClaimTemplates }}
    {{- $_ = set $files (print $role ".json") (toJson $copy) }}
    {{- $managedFields = $managedFields | default (toJson $live.metadata.managedFields) }}
    {{- $samples = concat $samples (include "pleiades.upgradeJob.samples" (list $copy $new) | fromJsonArray) }}

    {{- /* An autoscaler may add a pod between the rendering of the copy and the start of the Job. */}}
    {{- $next := $live.spec.replicas }}
    {{- range until 1000 }}
      {{- if not (lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $next)) }}{{ break }}{{ end }}
      {{- $next = add1 $next }}
    {{- end }}
    {{- $args := list "wait" "--for=delete" "--timeout=0" (printf "pod/%s-%d" $name $next) }}
    {{- include "pleiades.upgradeJob.step" (list $steps "checks" (print "check-replicas-" $role) $args) }}

    {{- with $changes.claims }}
      {{- $claims = concat $claims . }}
      {{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $changes.size))) }}
      {{- $args = concat (list "patch" "persistentvolumeclaims" (print "--patch=" (toJson $patch))) . }}
      {{- include "pleiades.upgradeJob.step" (list $steps "checks" (print "check-claims-" $role) (append $args "--dry-run=server")) }}
      {{- include "pleiades.upgradeJob.step" (list $steps "expansions" (print "expand-" $role) $args) }}
    {{- end }}
    {{- $args = list "replace" "--force" "--cascade=orphan" (printf "--filename=/files/%s.json" $role) }}
    {{- include "pleiades.upgradeJob.step" (list $steps "replacements" (print "replace-" $role) $args) }}
  {{- end }}
  {{- /* After a replacement, kubectl owns all fields, and server-side apply would refuse to change them. */}}
  {{- with $managedFields }}
    {{- $sets = append $sets $name }}
    {{- $_ := set $files (print $role "-fields.json") (printf `{"metadata": {"managedFields": %s}}` .) }}
    {{- $args := list "patch" "statefulset" $name "--type=merge" (printf "--patch-file=/files/%s-fields.json" $role) }}
    {{- include "pleiades.upgradeJob.step" (list $steps "replacements" (print "release-fields-" $role) $args) }}
  {{- end }}
{{- end }}
{{- with $samples }}
  {{- $_ := set $files "samples.json" (toJson (dict "apiVersion" "v1" "kind" "List" "items" .)) }}
  {{- include "pleiades.upgradeJob.step" (list $steps "checks" "check-objects" (list "create" "--dry-run=server" "--filename=/files/samples.json")) }}
{{- end }}

{{- if and .Release.IsUpgrade $sets }}
{{- $name := print .Fullname "-upgrade" }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := include "pleiades.metadata" (list . $name (dict "annotations" $hook)) }}
{{- $pod := include "pleiades.pod" (list . "upgradeJob" (include "pleiades.upgradeJob.pod" $name)) | fromYaml }}
{{- /* With a new priority class that does not exist, the Job would get no pod to report that. The class of the running ingesters exists. */}}
{{- if not .Values.upgradeJob.priorityClassName }}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Prefix "ingester") }}
  {{- $_ := set $pod.spec "priorityClassName" (dig "spec" "template" "spec" "priorityClassName" "" $live) }}
{{- end }}
{{- $containers := list }}
{{- range concat $steps.checks $steps.expansions $steps.replacements }}
  {{- $containers = append $containers (merge . (first $pod.spec.containers)) }}
{{- end }}
{{- $_ := set $pod.spec "initContainers" (initial $containers) }}
{{- $_ = set $pod.spec "containers" (list (last $containers)) }}
apiVersion: v1
kind: ConfigMap
{{ $metadata }}
data: {{ toJson $files }}
---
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
    resourceNames: {{ toJson $sets }}
    verbs: [get, list, watch, patch, delete]
  {{- if $samples }}
  # The right to create objects cannot be limited to names, and a dry run needs it, too.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [create]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, create]
  {{- end }}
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
  # A Job whose pod cannot start must not apply its copies of the StatefulSets long after Helm has given up.
  activeDeadlineSeconds: 900
  # Helm keeps a failed Job for its log, also when it uninstalls the release.
  ttlSecondsAfterFinished: 86400
  {{- with $steps.checks }}
  podFailurePolicy:
    rules:
      {{- range . }}
      - {action: FailJob, onExitCodes: {containerName: {{ .name }}, operator: NotIn, values: [0]}}
      {{- end }}
  {{- end }}
  template:
    {{- toYaml $pod | nindent 4 }}
{{- end }}

{{- /* Adds a step. Takes the steps, their phase, the name of the container, and the arguments of kubectl. */}}
{{- define "pleiades.upgradeJob.step" }}
{{- $_ := set (first .) (index . 1) (append (get (first .) (index . 1)) (dict "name" (index . 2) "args" (last .))) }}
{{- end }}

{{- /*
The objects that the API server must accept in a dry run, under other names, as JSON. Takes the copy of a StatefulSet and its new version.
A pod is among them, since Pod Security, priority classes and LimitRanges refuse only pods.
*/}}
{{- define "pleiades.upgradeJob.samples" }}
{{- $copy := first . | deepCopy }}
{{- $new := last . | deepCopy }}
{{- $name := $new.metadata.name }}
{{- $_ := set $copy.metadata "name" (print $name "-copy") }}
{{- $_ = set $new.metadata "name" (print $name "-new") }}
{{- $pod := merge (dict "apiVersion" "v1" "kind" "Pod" "metadata" (dict "name" (print $name "-new-0"))) (deepCopy $new.spec.template) }}
{{- include "pleiades.extend" (list $pod.spec "volumes" "name" (list (dict "name" "data" "persistentVolumeClaim" (dict "claimName" (printf "data-%s-0" $name))))) }}
{{- toJson (list $copy $new $pod) }}
{{- end }}

{{- define "pleiades.upgradeJob.pod" }}
spec:
  serviceAccountName: {{ . }}
  restartPolicy: Never
  securityContext: {runAsUser: 65532, runAsGroup: 65532}
  containers:
    - name: kubectl
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {memory: 256Mi}
      volumeMounts:
        - {name: files, mountPath: /files}
  volumes:
    - name: files
      configMap: {name: {{ . }}}
{{- end }}
