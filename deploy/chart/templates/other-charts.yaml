{{- /* Refuses values of other charts for Prometheus, and says what takes their place. The schema admits them only for that. */}}
{{- include "pleiades.init" . }}
{{- $readme := "as the chart's README shows under Add-ons" }}
{{- $advice := dict
  "crds" "install the definitions with the chart prometheus-operator-crds, or keep those of kube-prometheus-stack"
  "grafana.adminPassword" "put it into a Secret with the keys admin-user and admin-password, and name that in grafana.admin.existingSecret"
  "grafana.sidecar" "use Grafana's own chart, and set grafana.enabled=false and dashboards.namespace"
  "grafana.ingress" (print "add an Ingress to extraObjects, " $readme)
  "alertmanager.ingress" (print "add an Ingress to extraObjects, " $readme)
  "alertmanager.externalUrl" (print "set web.external-url in alertmanager.extraArgs, " $readme)
  "alertmanager.secrets" (print "add the files to alertmanager.existingSecret, or mount them with alertmanager.extraVolumes, " $readme)
}}
{{- range $path, $instead := $advice }}
  {{- $keys := splitList "." $path }}
  {{- if hasKey (ternary $.Values (get $.Values (first $keys)) (eq (len $keys) 1)) (last $keys) }}
    {{- fail (printf "%s is not a value of this chart: %s" $path $instead) }}
  {{- end }}
{{- end }}
