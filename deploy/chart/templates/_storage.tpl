{{/* The `spec` of the volume claims of a role. Takes the root context and the role. */}}
{{- define "pleiades.claim" }}
{{- $values := (first .).Values }}
{{- $own := (get $values (last .)).persistentVolume | default dict -}}
accessModes: [ReadWriteOnce]
{{- with $own.storageClassName | default $values.storageClassName }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ $own.size | default $values.storage | toJson }}
{{- end }}

{{/* The bytes of a quantity, such as 50Gi. */}}
{{- define "pleiades.bytes" }}
{{- $text := include "pleiades.text" . }}
{{- $unit := regexFind "[A-Za-z]*$" $text }}
{{- $units := dict "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000 "Pi" 0x4000000000000 }}
{{- mulf (trimSuffix $unit $text) (get $units $unit) | int64 }}
{{- end }}

{{/*
What must happen before Helm can apply the StatefulSet of a role, as JSON. `replace` is true if its template for claims changes, which is immutable.
`claims` are those that must grow to `size`. Takes the root context and the role.
*/}}
{{- define "pleiades.storage.changes" }}
{{- $root := first . }}
{{- $name := print $root.Prefix (last .) }}
{{- $changes := dict }}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name }}
  {{- $old := (first .spec.volumeClaimTemplates).spec }}
  {{- $new := include "pleiades.claim" $ | fromYaml }}
  {{- $size := $new.resources.requests.storage }}
  {{- $oldBytes := include "pleiades.bytes" $old.resources.requests.storage | int64 }}
  {{- $newBytes := include "pleiades.bytes" $size | int64 }}
  {{- if lt $newBytes $oldBytes }}
    {{- $field := ternary "storage or ingester.persistentVolume.size" "discoverer.persistentVolume.size" (eq (last $) "ingester") }}
    {{- fail (printf "the volumes of %s cannot shrink to %v: set %s to at least %s" $name $size $field $old.resources.requests.storage) }}
  {{- end }}
  {{- $claims := list }}
  {{- if gt $newBytes $oldBytes }}
    {{- range (lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace "").items }}
      {{- if and (regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name) (lt (include "pleiades.bytes" .spec.resources.requests.storage | int64) $newBytes) }}
        {{- $claims = append $claims .metadata.name }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $changes = dict "claims" $claims "size" $size "replace" (or (gt $newBytes $oldBytes) (ne (get $old "storageClassName") (get $new "storageClassName"))) }}
{{- end }}
{{- toJson $changes }}
{{- end }}
