{{- include "pleiades.init" . }}
{{- if .Values.kubeStateMetrics.enabled }}
{{- $name := print .Prefix "kube-state-metrics" }}
{{- $role := print .Fullname "-kube-state-metrics" .Suffix }}
{{ include "pleiades.serviceAccount" (list . "kubeStateMetrics") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "pleiades.metadata" (list . $role (dict "namespace" "")) }}
rules:
  - apiGroups: [""]
    resources:
      - endpoints
      - limitranges
      - namespaces
      - nodes
      - persistentvolumeclaims
      - persistentvolumes
      - pods
      - replicationcontrollers
      - resourcequotas
      - services
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [daemonsets, deployments, replicasets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses, networkpolicies]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses, volumeattachments]
    verbs: [list, watch]
---
{{ include "pleiades.clusterRoleBinding" (list . $role $name) }}
---
apiVersion: apps/v1
kind: Deployment
{{ include "pleiades.workloadMetadata" (list . $name "kubeStateMetrics") }}
spec:
  # Two would report each object twice.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels: {{ toJson .Selectors.kubeStateMetrics }}
  template:
    {{- include "pleiades.pod" (list . "kubeStateMetrics" (include "pleiades.kubeStateMetrics.pod" .)) | nindent 4 }}
{{- end }}

{{- define "pleiades.kubeStateMetrics.pod" }}
spec:
  serviceAccountName: {{ .Prefix }}kube-state-metrics
  securityContext: {runAsUser: 65534, runAsGroup: 65534}
  containers:
    - name: kube-state-metrics
      args:
        - --port=8080
        - --telemetry-port=8081
        - --resources=cronjobs,daemonsets,deployments,endpoints,horizontalpodautoscalers,ingresses,jobs,limitranges,namespaces,networkpolicies,nodes,persistentvolumeclaims,persistentvolumes,poddisruptionbudgets,pods,replicasets,replicationcontrollers,resourcequotas,services,statefulsets,storageclasses,volumeattachments
      ports:
        - name: http-metrics
          containerPort: 8080
        - name: telemetry
          containerPort: 8081
      readinessProbe:
        httpGet:
          path: /readyz
          port: telemetry
        timeoutSeconds: 5
      livenessProbe:
        httpGet:
          path: /livez
          port: http-metrics
        timeoutSeconds: 10
        failureThreshold: 18
      resources:
        requests:
          cpu: 10m
          memory: 64Mi
        limits:
          memory: 512Mi
{{- end }}
