{{- include "pleiades.init" . }}
{{- $discoverer := print .Fullname "-discoverer" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "pleiades.metadata" (list . (print $discoverer .Suffix) (dict "namespace" "")) }}
rules:
  - apiGroups: [""]
    resources: [nodes, namespaces, services, endpoints, pods]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [get, list, watch]
  # For owner references of pods.
  - apiGroups: [apps]
    resources: [replicasets, deployments]
    verbs: [get, list, watch]
  - apiGroups: [batch]
    resources: [jobs, cronjobs]
    verbs: [get, list, watch]
---
{{ include "pleiades.clusterRoleBinding" (list . (print $discoverer .Suffix) $discoverer) }}
---
{{- $ingester := print .Fullname "-ingester" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
{{ include "pleiades.metadata" (list . (print $ingester .Suffix) (dict "namespace" "")) }}
rules:
  - apiGroups: [""]
    resources: [nodes/metrics]
    verbs: [get]
  - nonResourceURLs: [/metrics, /metrics/cadvisor, /metrics/probes, /metrics/resource, /metrics/slis]
    verbs: [get]
---
{{ include "pleiades.clusterRoleBinding" (list . (print $ingester .Suffix) $ingester) }}
