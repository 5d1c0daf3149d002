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
  {{- $field := ternary "storage or ingester.persistentVolume.size" (print (last $) ".persistentVolume.size") (eq (last $) "ingester") }}
  {{- $oldBytes := include "pleiades.quantity" (list $name $old.resources.requests.storage) | float64 }}
  {{- $newBytes := include "pleiades.quantity" (list $field $size) | float64 }}
  {{- if lt $newBytes $oldBytes }}
    {{- fail (printf "the volumes of %s cannot shrink to %v: set %s to at least %s. Volumes also keep their size after a failed upgrade or a rollback" $name $size $field $old.resources.requests.storage) }}
  {{- end }}
  {{- $claims := list }}
  {{- if gt $newBytes $oldBytes }}
    {{- range (lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace "").items }}
      {{- if and (regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name) (lt (include "pleiades.quantity" (list .metadata.name .spec.resources.requests.storage) | float64) $newBytes) }}
        {{- $claims = append $claims .metadata.name }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $changes = dict "claims" $claims "size" $size "replace" (or (gt $newBytes $oldBytes) (ne (get $old "storageClassName") (get $new "storageClassName"))) }}
{{- end }}
{{- toJson $changes }}
{{- end }}
