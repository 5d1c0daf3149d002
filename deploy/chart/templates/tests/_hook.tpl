{{/*
A pod of `helm test`. Takes the root context, the end of its name, and its `metadata` and `spec` as YAML.
The pod stays until the next test, since `helm test --logs` of Helm 3 fails for a deleted one.
*/}}
{{- define "pleiades.test.hook" }}
{{- $root := first . }}
{{- $pod := last . | fromYaml }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" "helm.sh/hook-output-log-policy" "hook-failed" -}}
apiVersion: v1
kind: Pod
{{ include "pleiades.metadata" (list $root (print $root.Fullname "-" (index . 1)) (merge (dict "annotations" $hook) $pod.metadata)) }}
{{ toYaml (pick $pod "spec") }}
{{- end }}
