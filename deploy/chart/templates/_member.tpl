{{/* What the four roles share. These templates take the root context and the role. */}}

{{- define "pleiades.member.service" }}
{{- $root := first . }}
{{- $selector := get $root.Selectors (last .) -}}
apiVersion: v1
kind: Service
{{ include "pleiades.metadata" (list $root (print $root.Prefix (last .)) (dict "labels" $selector)) }}
spec:
  # Members must resolve each other before they are ready.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ toJson $selector }}
  ports:
    - {name: http, port: 9090}
    - {name: grpc, port: 9095}
{{- end }}

{{/* The pod of a member. The template pleiades.ROLE.pod has what is special to its role. deploy/base gives the reasons for the figures. */}}
{{- define "pleiades.member.pod" }}
{{- $root := first . }}
{{- $role := last . }}
{{- $pod := include "pleiades.member.shared" . | fromYaml }}
{{- $special := include (printf "pleiades.%s.pod" $role) $root | fromYaml }}
{{- $container := first $pod.spec.containers }}
{{- range $field := list "args" "env" "volumeMounts" }}
  {{- $_ := set $container $field (concat (get $container $field) (get $special.container $field | default list)) }}
{{- end }}
{{- $_ := set $container "env" (concat $container.env (include "pleiades.member.tlsEnv" . | fromYamlArray)) }}
{{- $_ = set $pod.spec "volumes" (concat $pod.spec.volumes ($special.volumes | default list)) }}
{{- $_ = merge $container $special.container }}
{{- $_ = merge $pod.spec (omit $special "container") }}
{{- include "pleiades.pod" (list $root $role (toYaml $pod)) }}
{{- end }}

{{- define "pleiades.member.shared" }}
{{- $root := first . }}
{{- $role := last . }}
{{- $values := $root.Values }}
{{- $scheme := ternary "" ", scheme: HTTPS" (empty $values.web.tlsSecret) }}
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
spec:
  securityContext:
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
  {{- include "pleiades.antiAffinity" (get $root.Selectors $role) | nindent 2 }}
  containers:
    - name: {{ $role }}
      args:
        - {{ $role }}
        {{- if and $values.enableFeatures (ne $role "ruler") }}
        - {{ print "--enable-feature=" (join "," $values.enableFeatures) | quote }}
        {{- end }}
        {{- if include "pleiades.web.isSet" $root }}
        - --web.config.file=/etc/pleiades-web/web.yml
        {{- end }}
      env:
        - name: PLEIADES_ID
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
      ports:
        - {name: http, containerPort: 9090}
        - {name: grpc, containerPort: 9095}
      startupProbe:
        httpGet: {path: /-/healthy, port: http{{ $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 10
        failureThreshold: 150
      readinessProbe:
        httpGet: {path: /-/ready, port: http{{ $scheme }}}
        periodSeconds: 5
        timeoutSeconds: 5
      livenessProbe:
        httpGet: {path: /-/healthy, port: http{{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 10
        failureThreshold: 18
      volumeMounts:
        - {name: tls, mountPath: /etc/pleiades-tls}
        {{- if include "pleiades.web.isSet" $root }}
        - {name: web, mountPath: /etc/pleiades-web}
        {{- end }}
        {{- range $index, $name := $values.secrets }}
        - {name: secret-{{ $index }}, mountPath: /etc/prometheus/secrets/{{ $name }}}
        {{- end }}
        {{- range $index, $name := $values.configMaps }}
        - {name: configmap-{{ $index }}, mountPath: /etc/prometheus/configmaps/{{ $name }}}
        {{- end }}
  volumes:
    - name: tls
      secret: {secretName: {{ $root.Fullname }}-{{ $role }}-tls, defaultMode: 0440}
    {{- if include "pleiades.web.isSet" $root }}
    - {{ include "pleiades.web.volume" (list $root "server") | fromYaml | toJson }}
    {{- end }}
    {{- range $index, $name := $values.secrets }}
    - name: secret-{{ $index }}
      secret: {secretName: {{ quote $name }}, defaultMode: 0440}
    {{- end }}
    {{- range $index, $name := $values.configMaps }}
    - name: configmap-{{ $index }}
      configMap: {name: {{ quote $name }}}
    {{- end }}
{{- end }}

{{- define "pleiades.member.tlsEnv" }}
- {name: PLEIADES_CLUSTER_TLS_CERT_FILE, value: /etc/pleiades-tls/tls.crt}
- {name: PLEIADES_CLUSTER_TLS_KEY_FILE, value: /etc/pleiades-tls/tls.key}
- {name: PLEIADES_CLUSTER_TLS_CA_FILE, value: /etc/pleiades-tls/ca.crt}
{{- end }}

{{/* The fewest replicas that keep the pods of a role whose StatefulSet is absent. It is 0 if the StatefulSet exists. */}}
{{- define "pleiades.member.orphans" }}
{{- $root := first . }}
{{- $name := print $root.Prefix (last .) }}
{{- $replicas := 0 }}
{{- if not (lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name) }}
  {{- range (lookup "v1" "Pod" $root.Release.Namespace "").items }}
    {{- if and (regexMatch (printf "^%s-[0-9]+$" $name) .metadata.name) (not .metadata.deletionTimestamp) }}
      {{- $replicas = max $replicas (regexFind "[0-9]+$" .metadata.name | add1) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $replicas }}
{{- end }}

{{/* The gRPC addresses of the first pods of a role. A third argument is their number. */}}
{{- define "pleiades.member.addresses" }}
{{- $name := print (first .).Prefix (index . 1) }}
{{- range $index := until (last .) }}{{ if $index }},{{ end }}{{ $name }}-{{ $index }}.{{ $name }}:9095{{ end }}
{{- end }}
