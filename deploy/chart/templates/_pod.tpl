{{/*
The `metadata` and `spec` of a pod. Takes the root context, the key of the workload in the values, and the chart's own pod as YAML.
The values for all pods apply to that pod, and then those of the workload.
*/}}
{{- define "pleiades.pod" }}
{{- $root := first . }}
{{- $key := index . 1 }}
{{- $values := $root.Values }}
{{- $own := get $values $key | default dict }}
{{- $selector := get $root.Selectors $key }}
{{- $pod := last . | fromYaml }}
{{- with $pod.Error }}{{ fail (printf "the pod of %s is invalid: %s" $key .) }}{{ end }}
{{- $spec := $pod.spec }}
{{- $container := first $spec.containers }}

{{- $_ := set $spec "securityContext" (merge $spec.securityContext (dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault"))) }}
{{- if not $values.fixedUsers }}
  {{- $_ = set $spec "securityContext" (omit $spec.securityContext "runAsUser" "runAsGroup" "fsGroup") }}
{{- end }}
{{- $_ = set $container "securityContext" (dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL"))) }}
{{- $image := $own.image | default $values.image }}
{{- $_ = set $container "image" (include "pleiades.image" (list $root $image)) }}
{{- if and (kindIs "map" $image) $image.pullPolicy }}
  {{- $_ = set $container "imagePullPolicy" $image.pullPolicy }}
{{- end }}
{{- range concat ($values.global.imagePullSecrets | default list) ($values.imagePullSecrets | default list) }}
  {{- include "pleiades.extend" (list $spec "imagePullSecrets" "name" (list (ternary (dict "name" .) . (kindIs "string" .)))) }}
{{- end }}
{{- if include "pleiades.serviceAccount.annotations" (list $root $key) | fromJson }}
  {{- $_ = set $spec "serviceAccountName" (include "pleiades.serviceAccount.name" (list $root $key)) }}
{{- end }}

{{- $shared := pick $values "podLabels" "podAnnotations" "podSecurityContext" "containerSecurityContext" }}
{{- if eq $key "import" }}
  {{- /* The import runs as the owner of Prometheus' files, and fsGroup would change their group. */}}
  {{- $shared = omit $shared "podSecurityContext" }}
{{- end }}
{{- /* Node exporter runs on every node, and the import of a volume on the node that has it. */}}
{{- if not (or (eq $key "nodeExporter") (and (eq $key "import") $own.podName)) }}
  {{- $shared = merge $shared (pick $values "nodeSelector" "affinity" "topologySpreadConstraints") }}
{{- end }}
{{- if ne $key "nodeExporter" }}
  {{- $shared = merge $shared (pick $values "tolerations" "priorityClassName") }}
{{- end }}
{{- if has $key (list "discoverer" "ingester" "querier" "ruler") }}
  {{- $shared = merge $shared (pick $values "resources" "extraArgs" "env" "envFrom" "extraVolumes" "extraVolumeMounts" "extraContainers" "initContainers") }}
{{- end }}
{{- $_ = set $pod "metadata" (mergeOverwrite (dict "labels" dict) ($pod.metadata | default dict) (dict "labels" ($values.commonLabels | default dict))) }}
{{- range list $shared $own }}
  {{- include "pleiades.pod.apply" (list $pod (toJson . | fromJson)) }}
{{- end }}

{{- $_ = mergeOverwrite $pod.metadata.labels $selector }}
{{- range $spec.topologySpreadConstraints }}
  {{- $_ = set . "labelSelector" (.labelSelector | default (dict "matchLabels" $selector)) }}
{{- end }}
{{- include "pleiades.removeNulls" $pod }}
{{- include "pleiades.removeNulls" $container }}
{{- include "pleiades.resources.check" (list $root $key $spec) }}
{{- toYaml $pod }}
{{- end }}

{{/* Changes a pod by the values of one level. */}}
{{- define "pleiades.pod.apply" }}
{{- $pod := first . }}
{{- $values := last . }}
{{- $spec := $pod.spec }}
{{- $container := first $spec.containers }}
{{- include "pleiades.merge" (list $pod.metadata "labels" $values.podLabels) }}
{{- include "pleiades.merge" (list $pod.metadata "annotations" $values.podAnnotations) }}
{{- include "pleiades.merge" (list $spec "nodeSelector" $values.nodeSelector) }}
{{- include "pleiades.merge" (list $spec "affinity" $values.affinity) }}
{{- include "pleiades.merge" (list $spec "securityContext" $values.podSecurityContext) }}
{{- include "pleiades.merge" (list $container "securityContext" $values.containerSecurityContext) }}
{{- include "pleiades.merge" (list $container "resources" $values.resources) }}
{{- range $field, $value := pick $values "tolerations" "topologySpreadConstraints" "priorityClassName" }}
  {{- if $value }}{{ $_ := set $spec $field $value }}{{ end }}
{{- end }}
{{- with $values.envFrom }}
  {{- $_ := set $container "envFrom" (concat ($container.envFrom | default list) .) }}
{{- end }}
{{- include "pleiades.extend" (list $container "env" "name" $values.env) }}
{{- include "pleiades.extend" (list $container "volumeMounts" "mountPath" $values.extraVolumeMounts) }}
{{- include "pleiades.extend" (list $spec "volumes" "name" $values.extraVolumes) }}
{{- include "pleiades.extend" (list $spec "initContainers" "name" $values.initContainers) }}
{{- range $values.extraContainers }}
  {{- if eq .name $container.name }}{{ fail (printf "extraContainers has the name %s of the chart's own container: choose another one" .name) }}{{ end }}
{{- end }}
{{- include "pleiades.extend" (list $spec "containers" "name" $values.extraContainers) }}
{{- with $values.extraArgs }}
  {{- include "pleiades.extendArgs" (list $container .) }}
{{- end }}
{{- end }}

{{/* Merges a map into a field. Takes the object, the name of the field, and the map. */}}
{{- define "pleiades.merge" }}
{{- if last . }}
  {{- $_ := set (first .) (index . 1) (mergeOverwrite (get (first .) (index . 1) | default dict) (last .)) }}
{{- end }}
{{- end }}

{{/* Adds items to a list, or replaces those with the same key. Takes the object, the field of the list, that of the key, and the items. */}}
{{- define "pleiades.extend" }}
{{- $object := first . }}
{{- $field := index . 1 }}
{{- $key := index . 2 }}
{{- range $new := last . }}
  {{- $items := list }}
  {{- range get $object $field | default list }}
    {{- $items = append $items (ternary $new . (eq (get . $key) (get $new $key))) }}
  {{- end }}
  {{- $_ := set $object $field (ternary $items (append $items $new) (has $new $items)) }}
{{- end }}
{{- end }}

{{/* Adds flags to a container, in place of those with the same names. Takes the container, and a list of arguments or a map of flags. */}}
{{- define "pleiades.extendArgs" }}
{{- $container := first . }}
{{- $extra := last . }}
{{- if kindIs "map" $extra }}
  {{- $flags := list }}
  {{- range $name, $value := $extra }}
    {{- $flag := print "--" (trimPrefix "--" $name) }}
    {{- $flags = append $flags (ternary $flag (print $flag "=" (include "pleiades.text" $value)) (eq (toJson $value) "true")) }}
  {{- end }}
  {{- $extra = $flags }}
{{- end }}
{{- $names := list }}
{{- range $extra }}
  {{- $names = append $names (splitList "=" . | first) }}
{{- end }}
{{- $kept := list }}
{{- range $container.args }}
  {{- if not (and (hasPrefix "--" .) (has (splitList "=" . | first) $names)) }}
    {{- $kept = append $kept . }}
  {{- end }}
{{- end }}
{{- $_ := set $container "args" (concat $kept $extra) }}
{{- end }}
