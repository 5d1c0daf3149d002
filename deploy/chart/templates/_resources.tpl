{{/* The number that a quantity such as 50Gi stands for. Takes the name of the value and the quantity. */}}
{{- define "pleiades.quantity" }}
{{- $text := include "pleiades.text" (last .) }}
{{- if not (regexMatch "^\\+?([0-9]+\\.?[0-9]*|\\.[0-9]+)([eE][-+]?[0-9]+|[numkMGTPE]|[KMGTPE]i)?$" $text) }}
  {{- fail (printf "%s is %q, which is not a quantity of Kubernetes: write it like 500m, 2 or 4Gi" (first .) $text) }}
{{- end }}
{{- $unit := regexFind "[A-Za-z]*$" $text }}
{{- $decimal := dict "n" 1e-9 "u" 1e-6 "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 }}
{{- $binary := dict "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 "Ei" 0x1p60 }}
{{- mulf (trimSuffix $unit $text) (get (merge $decimal $binary) $unit) }}
{{- end }}

{{/* Refuses a request above its limit. Takes the root context, the key of the workload in the values, and the `spec` of its pod. */}}
{{- define "pleiades.resources.check" }}
{{- $root := first . }}
{{- $key := index . 1 }}
{{- range $index, $container := concat (last .).containers ((last .).initContainers | default list) }}
  {{- $resources := $container.resources | default dict }}
  {{- $requests := dict }}
  {{- range $kind := list "requests" "limits" }}
    {{- range $resource, $quantity := get $resources $kind | default dict }}
      {{- /* Null stands for no quantity. */}}
      {{- if kindIs "invalid" $quantity }}{{ continue }}{{ end }}
      {{- $name := printf "resources.%s.%s of the container %s in %s" $kind $resource $container.name $key }}
      {{- if eq $index 0 }}{{ $name = include "pleiades.resources.source" (list $root $key $kind $resource) }}{{ end }}
      {{- $value := dict "name" $name "text" (include "pleiades.text" $quantity) "number" (include "pleiades.quantity" (list $name $quantity) | float64) }}
      {{- $request := get $requests $resource }}
      {{- if eq $kind "requests" }}
        {{- $_ := set $requests $resource $value }}
      {{- else if and $request (gt $request.number $value.number) }}
        {{- fail (printf "%s is %s, but %s is only %s: raise that limit, or lower the request" $request.name $request.text $name $value.text) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The name of the value that decides a quantity of a workload. Takes the root context, its key, "requests" or "limits", and the resource. */}}
{{- define "pleiades.resources.source" }}
{{- $values := (first .).Values }}
{{- $key := index . 1 }}
{{- $kind := index . 2 }}
{{- $path := printf "resources.%s.%s" $kind (last .) }}
{{- $own := get ((get $values $key | default dict).resources | default dict) $kind | default dict }}
{{- $shared := get ($values.resources | default dict) $kind | default dict }}
{{- $short := dict "resources.requests.cpu" "cpu" "resources.requests.memory" "memory" "resources.limits.memory" "memoryLimit" }}
{{- if hasKey $own (last .) }}
  {{- $key }}.{{ $path }}
{{- else if and (has $key (list "discoverer" "ingester" "querier" "ruler")) (hasKey $shared (last .)) }}
  {{- $path }}
{{- else if eq $key "ingester" }}
  {{- get $short $path }}
{{- else -}}
  the default of {{ $key }}.{{ $path }}
{{- end }}
{{- end }}
