{{/* The shipped rule files by name, as JSON, with the changes of `defaultRules`. */}}
{{- define "pleiades.rules.shipped" }}
{{- $settings := .Values.defaultRules }}
{{- $fallback := "# pleiades:fallback\n" }}
{{- $unknown := deepCopy ($settings.disabled | default dict) }}
{{- $files := dict }}
{{- range $path, $_ := .Files.Glob "files/rules/*" }}
  {{- $text := $.Files.Get $path }}
  {{- /* Without the chart's jobs, a PrometheusRule may have Watchdog and the other alerts of this file, too. */}}
  {{- $mark := ternary $fallback "" (or (hasPrefix $fallback $text) (and (eq (base $path) "targets.rules.yml") (not $.Values.kubernetesJobs))) }}
  {{- $text = trimPrefix $fallback $text }}
  {{- with $settings.runbookUrl }}
    {{- $text = replace "{{ $externalURL }}/runbooks/" (ternary . (print . "/") (regexMatch "[/#=]$" .)) $text }}
  {{- end }}
  {{- with $disabled := $settings.disabled }}
    {{- $groups := list }}
    {{- range $group := (fromYaml $text).groups }}
      {{- $kept := list }}
      {{- range $group.rules }}
        {{- $name := get . "alert" }}
        {{- $_ := unset $unknown $name }}
        {{- if not (get $disabled $name) }}{{ $kept = append $kept . }}{{ end }}
      {{- end }}
      {{- with $kept }}{{ $groups = append $groups (set $group "rules" .) }}{{ end }}
    {{- end }}
    {{- $text = include "pleiades.file" (dict "groups" $groups) }}
  {{- end }}
  {{- $_ := set $files (base $path) (print $mark $text) }}
{{- end }}
{{- range $name, $_ := $unknown }}
  {{- fail (printf "defaultRules.disabled.%s is no alert of this chart: correct the name by docs/guides/alerts.md, or remove the alert where it is defined" $name) }}
{{- end }}
{{- toJson $files }}
{{- end }}

{{/* The text of one of `ruleFiles`. Takes its name and its value. An empty file is valid, and removes the shipped one of its name. */}}
{{- define "pleiades.rules.own" }}
{{- $text := include "pleiades.file" (last .) }}
{{- $file := fromYaml $text }}
{{- with $file.Error }}
  {{- fail (printf "ruleFiles.%s is not a YAML map: give the content of a rule file, as --set-file does: %s" (first $) .) }}
{{- end }}
{{- if and $file (not (and (hasKey $file "groups") (kindIs "slice" ($file.groups | default list)))) }}
  {{- fail (printf "ruleFiles.%s has no list `groups`: give a rule file of Prometheus, or the spec of a PrometheusRule" (first .)) }}
{{- end }}
{{- $text }}
{{- end }}
