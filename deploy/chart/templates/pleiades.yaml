# Generated from the kustomize manifests by `make chart`.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-certificates
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-discoverer
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-ingester
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-certificates
  namespace: {{ .Release.Namespace }}
rules:
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
- apiGroups:
  - ""
  resourceNames:
  - pleiades-ca-tls
  - pleiades-discoverer-tls
  - pleiades-ingester-tls
  - pleiades-querier-tls
  - pleiades-ruler-tls
  resources:
  - secrets
  verbs:
  - get
  - update
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-scaling
  namespace: {{ .Release.Namespace }}
rules:
- apiGroups:
  - apps
  resourceNames:
  - ingester
  resources:
  - statefulsets/scale
  verbs:
  - get
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-discoverer
rules:
- apiGroups:
  - ""
  resources:
  - nodes
  - namespaces
  - services
  - endpoints
  - pods
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - networking.k8s.io
  resources:
  - ingresses
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - replicasets
  - deployments
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - batch
  resources:
  - jobs
  - cronjobs
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-ingester
rules:
- apiGroups:
  - ""
  resources:
  - nodes/metrics
  verbs:
  - get
- nonResourceURLs:
  - /metrics
  - /metrics/cadvisor
  - /metrics/probes
  - /metrics/resource
  - /metrics/slis
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-certificates
  namespace: {{ .Release.Namespace }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: pleiades-certificates
subjects:
- kind: ServiceAccount
  name: pleiades-certificates
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-scaling
  namespace: {{ .Release.Namespace }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: pleiades-scaling
subjects:
- kind: ServiceAccount
  name: pleiades-discoverer
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-discoverer
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: pleiades-discoverer
subjects:
- kind: ServiceAccount
  name: pleiades-discoverer
  namespace: {{ .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-ingester
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: pleiades-ingester
subjects:
- kind: ServiceAccount
  name: pleiades-ingester
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
data:
{{- range $name, $text := .Values.ruleFiles }}
  {{ printf "%s.rules.yml" $name | printf "%q" }}: {{ printf "%q" $text }}
{{- end }}
  control-plane.rules.yml: |
    # The API server, scheduler, controller manager, etcd and CoreDNS. Alerts ignore components that the cluster does not expose.
    # docs/guides/alerts.md describes what to do about each alert.
    groups:
      - name: apiserver
        rules:
          - record: code_resource:apiserver_request_total:rate5m
            labels: {verb: read}
            expr: sum by (code, resource) (rate(apiserver_request_total{job="apiserver", verb=~"GET|LIST"}[5m]))
          - record: code_resource:apiserver_request_total:rate5m
            labels: {verb: write}
            expr: sum by (code, resource) (rate(apiserver_request_total{job="apiserver", verb=~"POST|PUT|PATCH|DELETE"}[5m]))
          - record: cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile
            labels: {verb: read, quantile: "0.99"}
            expr: |
              histogram_quantile(0.99, sum by (resource, le) (
                rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"GET|LIST"}[5m])
              ))
          - record: cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile
            labels: {verb: write, quantile: "0.99"}
            expr: |
              histogram_quantile(0.99, sum by (resource, le) (
                rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"POST|PUT|PATCH|DELETE"}[5m])
              ))

      # A request is bad if it fails with a server error or takes too long: more than 1 s for an object, 5 s for a list of a
      # namespace, and 30 s for a list of the whole cluster.
      - name: apiserver-availability
        interval: 1m
        rules:
          - record: verb:apiserver_requests:rate5m
            labels: {verb: read}
            expr: sum(rate(apiserver_request_sli_duration_seconds_count{job="apiserver", verb=~"GET|LIST"}[5m]))
          - record: verb:apiserver_requests:rate5m
            labels: {verb: write}
            expr: sum(rate(apiserver_request_sli_duration_seconds_count{job="apiserver", verb=~"POST|PUT|PATCH|DELETE"}[5m]))
          - record: verb:apiserver_requests_bad:rate5m
            labels: {verb: read}
            expr: |
              sum(rate(apiserver_request_sli_duration_seconds_count{job="apiserver", verb=~"GET|LIST"}[5m]))
                - sum(
                    rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"GET|LIST", scope!~"namespace|cluster", le=~"1(\\.0)?"}[5m])
                      or rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"GET|LIST", scope="namespace", le=~"5(\\.0)?"}[5m])
                      or rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"GET|LIST", scope="cluster", le=~"30(\\.0)?"}[5m])
                  )
                + (sum(rate(apiserver_request_total{job="apiserver", verb=~"GET|LIST", code=~"5.."}[5m])) or vector(0))
          - record: verb:apiserver_requests_bad:rate5m
            labels: {verb: write}
            expr: |
              sum(rate(apiserver_request_sli_duration_seconds_count{job="apiserver", verb=~"POST|PUT|PATCH|DELETE"}[5m]))
                - sum(rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"POST|PUT|PATCH|DELETE", le=~"1(\\.0)?"}[5m]))
                + (sum(rate(apiserver_request_total{job="apiserver", verb=~"POST|PUT|PATCH|DELETE", code=~"5.."}[5m])) or vector(0))
          # The error budget is 1 % of the requests in 30 days. These alerts fire when it is used up much faster.
          - alert: KubeAPIErrorBudgetBurn
            expr: |
              sum(avg_over_time(verb:apiserver_requests_bad:rate5m[1h])) / sum(avg_over_time(verb:apiserver_requests:rate5m[1h])) > 14.4 * 0.01
                and sum(verb:apiserver_requests_bad:rate5m) / sum(verb:apiserver_requests:rate5m) > 14.4 * 0.01
            for: 2m
            labels: {severity: critical}
            annotations:
              summary: "{{ "{{" }} $value | humanizePercentage }} of the API server's requests of the last hour failed or were slow"
          - alert: KubeAPIErrorBudgetBurn
            expr: |
              sum(avg_over_time(verb:apiserver_requests_bad:rate5m[6h])) / sum(avg_over_time(verb:apiserver_requests:rate5m[6h])) > 6 * 0.01
                and sum(avg_over_time(verb:apiserver_requests_bad:rate5m[30m])) / sum(avg_over_time(verb:apiserver_requests:rate5m[30m])) > 6 * 0.01
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $value | humanizePercentage }} of the API server's requests of the last 6 hours failed or were slow"
      - name: apiserver-availability-30d
        interval: 5m
        rules:
          - record: apiserver_request:availability30d
            expr: 1 - avg_over_time(verb:apiserver_requests_bad:rate5m[30d]) / avg_over_time(verb:apiserver_requests:rate5m[30d])
          - record: apiserver_request:availability30d
            labels: {verb: all}
            expr: 1 - sum(avg_over_time(verb:apiserver_requests_bad:rate5m[30d])) / sum(avg_over_time(verb:apiserver_requests:rate5m[30d]))

      - name: control-plane
        rules:
          # Ignores components that have not been up within the last day.
          - alert: KubeComponentDown
            expr: |
              max by (job) (max_over_time(up{job=~"apiserver|kube-scheduler|kube-controller-manager|etcd|coredns"}[1d])) == 1
                unless max by (job) (up) == 1
            for: 5m
            labels: {severity: critical}
            annotations:
              summary: "All instances of {{ "{{" }} $labels.job }} are down"
          - alert: KubeMetricsUnreachable
            expr: max by (job) (max_over_time(up{job=~"kube-scheduler|kube-controller-manager|etcd"}[1d])) == 0
            for: 15m
            labels: {severity: info}
            annotations:
              summary: "The metrics of {{ "{{" }} $labels.job }} cannot be reached. kubeadm binds them to loopback by default"
          - alert: KubeClientErrors
            expr: |
              sum by (job, instance) (rate(rest_client_requests_total{code=~"5.."}[5m]))
                / sum by (job, instance) (rate(rest_client_requests_total[5m]))
                > 0.01
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $value | humanizePercentage }} of the requests of {{ "{{" }} $labels.job }} {{ "{{" }} $labels.instance }} to the API server fail"
          - alert: KubeClientCertificateExpiration
            expr: |
              histogram_quantile(0.01, sum by (job, le) (rate(apiserver_client_certificate_expiration_seconds_bucket{job="apiserver"}[5m])))
                < 7 * 24 * 3600
                and on (job) sum by (job) (rate(apiserver_client_certificate_expiration_seconds_count{job="apiserver"}[5m])) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "A client of the API server uses a certificate that expires in {{ "{{" }} $value | humanizeDuration }}"
          - alert: KubeAggregatedAPIDown
            expr: max by (name) (aggregator_unavailable_apiservice) == 1
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "The API {{ "{{" }} $labels.name }}, which an extension server provides, is not available"

      - name: scheduler
        rules:
          - record: cluster_quantile:scheduler_scheduling_attempt_duration_seconds:histogram_quantile
            labels: {quantile: "0.99"}
            expr: histogram_quantile(0.99, sum by (le) (rate(scheduler_scheduling_attempt_duration_seconds_bucket{job="kube-scheduler"}[5m])))
          - record: cluster_quantile:scheduler_scheduling_algorithm_duration_seconds:histogram_quantile
            labels: {quantile: "0.99"}
            expr: histogram_quantile(0.99, sum by (le) (rate(scheduler_scheduling_algorithm_duration_seconds_bucket{job="kube-scheduler"}[5m])))
          - record: cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile
            labels: {quantile: "0.99"}
            expr: histogram_quantile(0.99, sum by (le) (rate(scheduler_pod_scheduling_sli_duration_seconds_bucket{job="kube-scheduler"}[5m])))

      - name: etcd
        rules:
          - alert: EtcdNoLeader
            expr: etcd_server_has_leader{job="etcd"} == 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "etcd on {{ "{{" }} $labels.instance }} has no leader"
          - alert: EtcdSlowDisk
            expr: histogram_quantile(0.99, sum by (instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.5
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "Disk syncs of etcd on {{ "{{" }} $labels.instance }} take {{ "{{" }} $value | humanizeDuration }}"
          - alert: EtcdDatabaseAlmostFull
            expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes > 0.8
            for: 10m
            labels: {severity: critical}
            annotations:
              summary: "The database of etcd on {{ "{{" }} $labels.instance }} has reached {{ "{{" }} $value | humanizePercentage }} of its quota"

      - name: coredns
        rules:
          - alert: CoreDNSErrors
            expr: |
              sum(rate(coredns_dns_responses_total{job="coredns", rcode="SERVFAIL"}[5m]))
                / sum(rate(coredns_dns_responses_total{job="coredns"}[5m]))
                > 0.03
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "CoreDNS fails to answer {{ "{{" }} $value | humanizePercentage }} of all requests"
  kubernetes.rules.yml: |
    # Workloads, resources, volumes and nodes of Kubernetes. The names of the recorded series are those of kube-prometheus, so
    # that dashboards for it work. docs/guides/alerts.md describes what to do about each alert.
    groups:
      - name: kubernetes-containers
        rules:
          - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m
            expr: |
              sum by (node, namespace, pod, container) (
                rate(container_cpu_usage_seconds_total{job="kubelet", container!="", image!=""}[5m])
              )
          - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_irate
            expr: |
              sum by (node, namespace, pod, container) (
                irate(container_cpu_usage_seconds_total{job="kubelet", container!="", image!=""}[5m])
              )
          # max, because two containers have the same name while one is replaced.
          - record: node_namespace_pod_container:container_memory_working_set_bytes
            expr: max by (node, namespace, pod, container) (container_memory_working_set_bytes{job="kubelet", container!="", image!=""})
          - record: node_namespace_pod_container:container_memory_rss
            expr: max by (node, namespace, pod, container) (container_memory_rss{job="kubelet", container!="", image!=""})
          - record: node_namespace_pod_container:container_memory_cache
            expr: max by (node, namespace, pod, container) (container_memory_cache{job="kubelet", container!="", image!=""})
          - record: node_namespace_pod_container:container_memory_swap
            expr: max by (node, namespace, pod, container) (container_memory_swap{job="kubelet", container!="", image!=""})

      # Requests and limits of containers, without those of terminated pods.
      - name: kubernetes-requests
        rules:
          - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests
            expr: |
              kube_pod_container_resource_requests{resource="cpu"}
                and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
          - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits
            expr: |
              kube_pod_container_resource_limits{resource="cpu"}
                and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
          - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_requests
            expr: |
              kube_pod_container_resource_requests{resource="memory"}
                and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
          - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_limits
            expr: |
              kube_pod_container_resource_limits{resource="memory"}
                and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running"} == 1
          - record: namespace_cpu:kube_pod_container_resource_requests:sum
            expr: sum by (namespace) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests)
          - record: namespace_cpu:kube_pod_container_resource_limits:sum
            expr: sum by (namespace) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits)
          - record: namespace_memory:kube_pod_container_resource_requests:sum
            expr: sum by (namespace) (cluster:namespace:pod_memory:active:kube_pod_container_resource_requests)
          - record: namespace_memory:kube_pod_container_resource_limits:sum
            expr: sum by (namespace) (cluster:namespace:pod_memory:active:kube_pod_container_resource_limits)

      # The workload that each pod belongs to.
      - name: kubernetes-owners
        rules:
          - record: namespace_workload_pod:kube_pod_owner:relabel
            labels: {workload_type: deployment}
            expr: |
              max by (namespace, workload, pod) (
                label_replace(kube_pod_owner{owner_kind="ReplicaSet"}, "replicaset", "$1", "owner_name", "(.+)")
                  * on (namespace, replicaset) group_left (workload)
                max by (namespace, replicaset, workload) (
                  label_replace(kube_replicaset_owner{owner_kind="Deployment"}, "workload", "$1", "owner_name", "(.+)")
                )
              )
          # ReplicaSets that belong to no Deployment.
          - record: namespace_workload_pod:kube_pod_owner:relabel
            labels: {workload_type: replicaset}
            expr: |
              max by (namespace, workload, pod) (
                label_replace(kube_pod_owner{owner_kind="ReplicaSet"}, "workload", "$1", "owner_name", "(.+)")
                  unless on (namespace, workload)
                label_replace(kube_replicaset_owner{owner_kind="Deployment"}, "workload", "$1", "replicaset", "(.+)")
              )
          - record: namespace_workload_pod:kube_pod_owner:relabel
            labels: {workload_type: statefulset}
            expr: |
              max by (namespace, workload, pod) (
                label_replace(kube_pod_owner{owner_kind="StatefulSet"}, "workload", "$1", "owner_name", "(.+)")
              )
          - record: namespace_workload_pod:kube_pod_owner:relabel
            labels: {workload_type: daemonset}
            expr: |
              max by (namespace, workload, pod) (
                label_replace(kube_pod_owner{owner_kind="DaemonSet"}, "workload", "$1", "owner_name", "(.+)")
              )
          - record: namespace_workload_pod:kube_pod_owner:relabel
            labels: {workload_type: job}
            expr: |
              max by (namespace, workload, pod) (
                label_replace(kube_pod_owner{owner_kind="Job"}, "workload", "$1", "owner_name", "(.+)")
              )
          - record: namespace_workload_pod:kube_pod_owner:relabel
            labels: {workload_type: staticpod}
            expr: |
              max by (namespace, workload, pod) (
                label_replace(kube_pod_owner{owner_kind="Node"}, "workload", "$1", "pod", "(.+)")
              )
          - record: namespace_workload_pod:kube_pod_owner:relabel
            labels: {workload_type: barepod}
            expr: |
              max by (namespace, workload, pod) (
                label_replace(kube_pod_owner{owner_kind=""}, "workload", "$1", "pod", "(.+)")
              )
          - record: "node_namespace_pod:kube_pod_info:"
            expr: max by (node, namespace, pod) (kube_pod_info{node!=""})

      - name: kubernetes-apps
        rules:
          - alert: KubePodCrashLooping
            expr: max_over_time(kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"}[5m]) == 1
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.pod }}: container {{ "{{" }} $labels.container }} keeps crashing"
          - alert: KubeContainerOOMKilled
            expr: |
              increase(kube_pod_container_status_restarts_total[10m]) > 0
                and on (namespace, pod, container) kube_pod_container_status_last_terminated_reason{reason="OOMKilled"} == 1
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.pod }}: container {{ "{{" }} $labels.container }} exceeded its memory limit"
          - alert: KubeContainerWaiting
            expr: kube_pod_container_status_waiting_reason{reason!="CrashLoopBackOff"} == 1
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.pod }}: container {{ "{{" }} $labels.container }} has been waiting for an hour: {{ "{{" }} $labels.reason }}"
          - alert: KubePodNotReady
            expr: |
              kube_pod_status_ready{condition="true"} == 0
                and on (namespace, pod) kube_pod_status_phase{phase=~"Pending|Running|Unknown"} == 1
                unless on (namespace, pod) kube_pod_owner{owner_kind="Job"}
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.pod }} has not been ready for 15 minutes"
          - alert: KubeDeploymentReplicasMismatch
            expr: |
              kube_deployment_status_replicas_available < kube_deployment_spec_replicas
                and changes(kube_deployment_status_replicas_updated[10m]) == 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "Deployment {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.deployment }} lacks available replicas"
          - alert: KubeStatefulSetReplicasMismatch
            expr: |
              kube_statefulset_status_replicas_ready < kube_statefulset_replicas
                and changes(kube_statefulset_status_replicas_updated[10m]) == 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "StatefulSet {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.statefulset }} lacks ready replicas"
          - alert: KubeDaemonSetRolloutStuck
            expr: |
              kube_daemonset_status_number_available < kube_daemonset_status_desired_number_scheduled
                and changes(kube_daemonset_status_updated_number_scheduled[10m]) == 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "DaemonSet {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.daemonset }} does not run on all its nodes"
          - alert: KubeJobFailed
            expr: kube_job_failed{condition="true"} == 1
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "Job {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.job_name }} failed"
          - alert: KubeJobNotCompleted
            expr: time() - (kube_job_status_start_time and kube_job_status_active > 0) > 12 * 3600
            labels: {severity: warning}
            annotations:
              summary: "Job {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.job_name }} has been running for {{ "{{" }} $value | humanizeDuration }}"
          - alert: KubeHpaMaxedOut
            expr: |
              kube_horizontalpodautoscaler_status_current_replicas == kube_horizontalpodautoscaler_spec_max_replicas
                and kube_horizontalpodautoscaler_spec_max_replicas > kube_horizontalpodautoscaler_spec_min_replicas
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "HorizontalPodAutoscaler {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.horizontalpodautoscaler }} cannot add replicas: it has reached its maximum"

      - name: kubernetes-resources
        rules:
          - alert: KubeCPUOvercommit
            expr: |
              sum(namespace_cpu:kube_pod_container_resource_requests:sum)
                > sum(kube_node_status_allocatable{resource="cpu"}) - max(kube_node_status_allocatable{resource="cpu"})
                and count(kube_node_info) > 1
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "Pods request more CPU than the cluster has without its largest node"
          - alert: KubeMemoryOvercommit
            expr: |
              sum(namespace_memory:kube_pod_container_resource_requests:sum)
                > sum(kube_node_status_allocatable{resource="memory"}) - max(kube_node_status_allocatable{resource="memory"})
                and count(kube_node_info) > 1
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "Pods request more memory than the cluster has without its largest node"
          - alert: KubeQuotaAlmostFull
            expr: |
              kube_resourcequota{type="used"}
                / ignoring (type) (kube_resourcequota{type="hard"} > 0)
                > 0.9
            for: 15m
            labels: {severity: info}
            annotations:
              summary: "Namespace {{ "{{" }} $labels.namespace }} uses {{ "{{" }} $value | humanizePercentage }} of its quota for {{ "{{" }} $labels.resource }}"
          - alert: CPUThrottlingHigh
            expr: |
              sum by (namespace, pod, container) (increase(container_cpu_cfs_throttled_periods_total{container!=""}[5m]))
                / sum by (namespace, pod, container) (increase(container_cpu_cfs_periods_total{container!=""}[5m]))
                > 0.25
            for: 15m
            labels: {severity: info}
            annotations:
              summary: "{{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.pod }}: container {{ "{{" }} $labels.container }} is throttled in {{ "{{" }} $value | humanizePercentage }} of all periods"

      - name: kubernetes-storage
        rules:
          - alert: KubePersistentVolumeFillingUp
            expr: kubelet_volume_stats_available_bytes / (kubelet_volume_stats_capacity_bytes > 0) < 0.03
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "The volume of {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.persistentvolumeclaim }} has {{ "{{" }} $value | humanizePercentage }} of its space left"
          - alert: KubePersistentVolumeFillingUp
            expr: |
              kubelet_volume_stats_available_bytes / (kubelet_volume_stats_capacity_bytes > 0) < 0.15
                and predict_linear(kubelet_volume_stats_available_bytes[6h], 4 * 24 * 3600) < 0
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "The volume of {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.persistentvolumeclaim }} will be full within four days"
          - alert: KubePersistentVolumeInodesFillingUp
            expr: kubelet_volume_stats_inodes_free / (kubelet_volume_stats_inodes > 0) < 0.03
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "The volume of {{ "{{" }} $labels.namespace }}/{{ "{{" }} $labels.persistentvolumeclaim }} has {{ "{{" }} $value | humanizePercentage }} of its inodes left"
          - alert: KubePersistentVolumeErrors
            expr: kube_persistentvolume_status_phase{phase=~"Failed|Pending"} == 1
            for: 5m
            labels: {severity: critical}
            annotations:
              summary: "PersistentVolume {{ "{{" }} $labels.persistentvolume }} is {{ "{{" }} $labels.phase }}"

      - name: kubernetes-nodes
        rules:
          - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
            labels: {quantile: "0.99"}
            expr: histogram_quantile(0.99, sum by (node, instance, le) (rate(kubelet_pleg_relist_duration_seconds_bucket[5m])))
          - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
            labels: {quantile: "0.9"}
            expr: histogram_quantile(0.9, sum by (node, instance, le) (rate(kubelet_pleg_relist_duration_seconds_bucket[5m])))
          - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
            labels: {quantile: "0.5"}
            expr: histogram_quantile(0.5, sum by (node, instance, le) (rate(kubelet_pleg_relist_duration_seconds_bucket[5m])))
          - alert: KubeNodeNotReady
            expr: |
              kube_node_status_condition{condition="Ready", status="true"} == 0
                unless on (node) kube_node_spec_unschedulable == 1
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.node }} has not been ready for 15 minutes"
          - alert: KubeNodePressure
            expr: kube_node_status_condition{condition=~".*Pressure", status="true"} == 1
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.node }} reports {{ "{{" }} $labels.condition }} and may evict pods"
          - alert: KubeletTooManyPods
            expr: |
              max by (node) (kubelet_running_pods)
                / on (node) max by (node) (kube_node_status_capacity{resource="pods"})
                > 0.95
            for: 15m
            labels: {severity: info}
            annotations:
              summary: "Node {{ "{{" }} $labels.node }} runs {{ "{{" }} $value | humanizePercentage }} of the pods that it can run"
          - alert: KubeletPlegDurationHigh
            expr: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile{quantile="0.99"} >= 10
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "The container runtime of node {{ "{{" }} $labels.node }} takes {{ "{{" }} $value | humanizeDuration }} to list its containers"
  node.rules.yml: |
    # Machines, by node exporter. The names of the recorded series are those of kube-prometheus. docs/guides/alerts.md describes what
    # to do about each alert.
    groups:
      - name: node-usage
        rules:
          - record: instance:node_num_cpu:sum
            expr: count without (cpu, mode) (node_cpu_seconds_total{job="node-exporter", mode="idle"})
          # A ratio of two rates is also right during the first five minutes of a node, unlike 1 minus the idle rate.
          - record: instance:node_cpu_utilisation:rate5m
            expr: |
              sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[5m]))
                / sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter"}[5m]))
          - record: instance:node_load1_per_cpu:ratio
            expr: node_load1{job="node-exporter"} / instance:node_num_cpu:sum
          - record: instance:node_memory_utilisation:ratio
            expr: 1 - node_memory_MemAvailable_bytes{job="node-exporter"} / node_memory_MemTotal_bytes
          - record: instance:node_vmstat_pgmajfault:rate5m
            expr: rate(node_vmstat_pgmajfault{job="node-exporter"}[5m])
          # Disks, but not their partitions, loop devices or RAM disks.
          - record: instance_device:node_disk_io_time_seconds:rate5m
            expr: rate(node_disk_io_time_seconds_total{job="node-exporter", device!~"(loop|ram|zram|sr|fd)[0-9]+"}[5m])
          - record: instance_device:node_disk_io_time_weighted_seconds:rate5m
            expr: rate(node_disk_io_time_weighted_seconds_total{job="node-exporter", device!~"(loop|ram|zram|sr|fd)[0-9]+"}[5m])
          - record: instance:node_network_receive_bytes_excluding_lo:rate5m
            expr: sum without (device) (rate(node_network_receive_bytes_total{job="node-exporter", device!="lo"}[5m]))
          - record: instance:node_network_transmit_bytes_excluding_lo:rate5m
            expr: sum without (device) (rate(node_network_transmit_bytes_total{job="node-exporter", device!="lo"}[5m]))
          - record: instance:node_network_receive_drop_excluding_lo:rate5m
            expr: sum without (device) (rate(node_network_receive_drop_total{job="node-exporter", device!="lo"}[5m]))
          - record: instance:node_network_transmit_drop_excluding_lo:rate5m
            expr: sum without (device) (rate(node_network_transmit_drop_total{job="node-exporter", device!="lo"}[5m]))
          # Without the interfaces of pods.
          - record: instance:node_network_receive_bytes_physical:rate5m
            expr: sum without (device) (rate(node_network_receive_bytes_total{job="node-exporter", device!~"lo|veth.+"}[5m]))
          - record: instance:node_network_transmit_bytes_physical:rate5m
            expr: sum without (device) (rate(node_network_transmit_bytes_total{job="node-exporter", device!~"lo|veth.+"}[5m]))
          - record: instance:node_network_receive_drop_physical:rate5m
            expr: sum without (device) (rate(node_network_receive_drop_total{job="node-exporter", device!~"lo|veth.+"}[5m]))
          - record: instance:node_network_transmit_drop_physical:rate5m
            expr: sum without (device) (rate(node_network_transmit_drop_total{job="node-exporter", device!~"lo|veth.+"}[5m]))

      # The same by the name of the Kubernetes node, and for the whole cluster.
      - name: node-kubernetes
        rules:
          - record: node:node_num_cpu:sum
            expr: count by (node) (node_cpu_seconds_total{job="node-exporter", mode="idle"})
          - record: node:node_cpu_utilization:ratio_rate5m
            expr: avg by (node) (instance:node_cpu_utilisation:rate5m)
          - record: cluster:node_cpu:sum_rate5m
            expr: sum(rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[5m]))
          - record: cluster:node_cpu:ratio_rate5m
            expr: cluster:node_cpu:sum_rate5m / sum(instance:node_num_cpu:sum)
          - record: cluster:node_cpu:ratio
            expr: cluster:node_cpu:sum_rate5m / sum(instance:node_num_cpu:sum)
          - record: ":node_memory_MemAvailable_bytes:sum"
            expr: sum(node_memory_MemAvailable_bytes{job="node-exporter"})

      - name: node-alerts
        rules:
          - alert: NodeFilesystemAlmostOutOfSpace
            expr: |
              node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
                / (node_filesystem_size_bytes > 0) < 0.05
                and node_filesystem_readonly == 0
            for: 30m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }}: {{ "{{" }} $labels.mountpoint }} has {{ "{{" }} $value | humanizePercentage }} of its space left"
          - alert: NodeFilesystemAlmostOutOfSpace
            expr: |
              node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
                / (node_filesystem_size_bytes > 0) < 0.03
                and node_filesystem_readonly == 0
            for: 5m
            labels: {severity: critical}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }}: {{ "{{" }} $labels.mountpoint }} has {{ "{{" }} $value | humanizePercentage }} of its space left"
          - alert: NodeFilesystemSpaceFillingUp
            expr: |
              node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
                / (node_filesystem_size_bytes > 0) < 0.2
                and predict_linear(node_filesystem_avail_bytes[6h], 24 * 3600) < 0
                and node_filesystem_readonly == 0
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }}: {{ "{{" }} $labels.mountpoint }} will be full within a day"
          - alert: NodeFilesystemAlmostOutOfFiles
            expr: |
              node_filesystem_files_free{job="node-exporter", fstype!~"tmpfs|ramfs|squashfs|iso9660", mountpoint!~"/var/lib/kubelet/.+"}
                / (node_filesystem_files > 0) < 0.05
                and node_filesystem_readonly == 0
            for: 30m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }}: {{ "{{" }} $labels.mountpoint }} has {{ "{{" }} $value | humanizePercentage }} of its inodes left"
          - alert: NodeMemoryHighUtilization
            expr: instance:node_memory_utilisation:ratio > 0.9
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }} uses {{ "{{" }} $value | humanizePercentage }} of its memory"
          - alert: NodeSystemSaturation
            expr: instance:node_load1_per_cpu:ratio > 2
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }} has a load of {{ "{{" }} $value | humanize }} for each CPU"
          - alert: NodeDiskIOSaturation
            expr: instance_device:node_disk_io_time_weighted_seconds:rate5m > 10
            for: 30m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }}: {{ "{{" }} $value | humanize }} requests wait for disk {{ "{{" }} $labels.device }} on average"
          - alert: NodeNetworkErrors
            expr: |
              (rate(node_network_receive_errs_total{job="node-exporter"}[5m]) + rate(node_network_transmit_errs_total[5m]))
                / (rate(node_network_receive_packets_total[5m]) + rate(node_network_transmit_packets_total[5m]))
                > 0.01
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }}: {{ "{{" }} $value | humanizePercentage }} of the packets of {{ "{{" }} $labels.device }} have errors"
          - alert: NodeClockNotSynchronising
            expr: |
              min_over_time(node_timex_sync_status{job="node-exporter"}[5m]) == 0
                and node_timex_maxerror_seconds >= 16
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "The clock of node {{ "{{" }} $labels.instance }} is not synchronised"
          - alert: NodeHighNumberConntrackEntriesUsed
            expr: node_nf_conntrack_entries{job="node-exporter"} / node_nf_conntrack_entries_limit > 0.75
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }} uses {{ "{{" }} $value | humanizePercentage }} of its connection tracking entries"
          - alert: NodeFileDescriptorLimit
            expr: node_filefd_allocated{job="node-exporter"} / node_filefd_maximum > 0.9
            for: 15m
            labels: {severity: critical}
            annotations:
              summary: "Node {{ "{{" }} $labels.instance }} uses {{ "{{" }} $value | humanizePercentage }} of its file descriptors"
  pleiades.rules.yml: |
    # Pleiades itself. docs/guides/alerts.md describes what to do about each alert.
    groups:
      - name: pleiades
        # Evaluates these rules on incomplete data, too, since they report missing ingesters.
        partial_response_strategy: warn
        rules:
          - alert: PleiadesMemberDown
            expr: up{job="pleiades"} == 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} of Pleiades does not answer scrapes"
          - alert: PleiadesIngesterMissing
            expr: max(pleiades_discoverer_missing_ingesters) > 0
            for: 10m
            labels: {severity: critical}
            annotations:
              summary: "{{ "{{" }} $value }} ingesters of Pleiades are unreachable and did not leave the cluster. They may have the only copy of some samples"
          - alert: PleiadesNoLeader
            expr: max(pleiades_discoverer_leader) == 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "The discoverers of Pleiades have no leader. Targets and configuration do not change"
          - alert: PleiadesClockWrong
            expr: max by (member) (abs(pleiades_discoverer_clock_offset_seconds)) > 0.5
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "The clock of {{ "{{" }} $labels.member }} differs from that of most members by {{ "{{" }} $value | humanizeDuration }}"
          - alert: PleiadesCertificateExpiring
            expr: min by (purpose, subject) (pleiades_certificate_expiry_timestamp_seconds) < time() + 30 * 86400
            for: 6h
            labels: {severity: warning}
            annotations:
              summary: "The {{ "{{" }} $labels.purpose }} certificate {{ "{{" }} $labels.subject }} expires at {{ "{{" }} $value | humanizeTimestamp }}"
          - alert: PleiadesSamplesLackCopies
            expr: pleiades_ingester_lacking_shards > 0
            for: 30m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} lacks samples of {{ "{{" }} $value }} shards. Do not stop another ingester"
          - alert: PleiadesCopiesShareZone
            expr: max(pleiades_discoverer_crowded_shards) > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "The copies of {{ "{{" }} $value }} shards of Pleiades share a zone, although there are enough zones"
          - alert: PleiadesRepairFailing
            expr: increase(pleiades_ingester_import_failures_total[15m]) > 0 and pleiades_ingester_lacking_shards > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} fails to copy the samples that it lacks"
          - alert: PleiadesAppendFailures
            expr: increase(pleiades_ingester_append_failures_total[5m]) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} cannot store samples. Its disk may be full"
          - alert: PleiadesStorageFailures
            expr: increase(pleiades_ingester_storage_failures_total[15m]) > 0 or pleiades_ingester_damaged > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "The database of {{ "{{" }} $labels.pod }} has errors"
          - alert: PleiadesDeletionDelayed
            expr: pleiades_ingester_retention_delayed_seconds > 0
            for: 1m
            labels: {severity: warning}
            annotations:
              summary: >-
                {{ "{{" }} $labels.pod }} will delete its oldest {{ "{{" }} $value | humanizeDuration }} of samples at
                {{ "{{" }} range printf "pleiades_ingester_retention_deletion_timestamp_seconds{instance=%q}" $labels.instance | query }}{{ "{{" }} .Value | humanizeTimestamp }}{{ "{{" }} end }}
          - alert: PleiadesSeriesRefused
            expr: sum by (pod, reason) (increase(pleiades_ingester_refused_series_total[5m])) > 0
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} rejects new series because of the limit {{ "{{" }} $labels.reason }}"
          - alert: PleiadesScrapesLate
            expr: rate(pleiades_ingester_late_scrapes_total[5m]) / rate(pleiades_ingester_scrapes_total[5m]) > 0.01
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} starts {{ "{{" }} $value | humanizePercentage }} of its scrapes late. It may lack CPU time"
          - alert: PleiadesUnbalanced
            expr: |
              max(pleiades_ingester_active_series) / avg(pleiades_ingester_active_series) > 1.5
                and max(pleiades_ingester_active_series) > 100000
            for: 1h
            labels: {severity: info}
            annotations:
              summary: "One ingester of Pleiades has {{ "{{" }} $value | humanize }} times as many series as the average"
          - alert: PleiadesQueriesIncomplete
            expr: sum(increase(pleiades_querier_queries_total{outcome=~"Partial|Unavailable"}[5m])) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "Query results of Pleiades are incomplete"
          - alert: PleiadesConfigReloadFailed
            expr: prometheus_config_last_reload_successful{job="pleiades"} == 0
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} rejects the configuration of Pleiades and uses the last valid one"
          - alert: PleiadesRuleEvaluationFailures
            expr: increase(prometheus_rule_evaluation_failures_total{job="pleiades"}[5m]) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} failed to evaluate {{ "{{" }} $value | humanize }} rules"
          - alert: PleiadesRulesLate
            expr: increase(prometheus_rule_group_iterations_missed_total{job="pleiades"}[5m]) > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} skips rule evaluations because they take too long"
          - alert: PleiadesNoAlertmanager
            expr: max(prometheus_notifications_alertmanagers_discovered{job="pleiades"}) == 0
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "No Alertmanager is configured or discovered: nobody receives alerts"
          - alert: PleiadesNotificationsFailing
            expr: |
              rate(prometheus_notifications_errors_total{job="pleiades"}[5m])
                / rate(prometheus_notifications_sent_total{job="pleiades"}[5m])
                > 0.01
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} fails to send alerts to {{ "{{" }} $labels.alertmanager }}"
          - alert: PleiadesHaPairSilent
            expr: time() - max by (pair) (max_over_time(pleiades_ingester_ha_last_request_timestamp_seconds{job="pleiades"}[1d])) > 300
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "No replica of the HA pair {{ "{{" }} $labels.pair }} has pushed for {{ "{{" }} $value | humanizeDuration }}"
          - alert: PleiadesHaPairThirdReplica
            expr: count by (pair) (time() - max by (pair, replica) (pleiades_ingester_ha_last_request_timestamp_seconds{job="pleiades"}) < 180) > 2
            for: 30m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $value }} senders push as the HA pair {{ "{{" }} $labels.pair }}, and the samples of only one are stored"
          - alert: PleiadesRemoteWriteBehind
            expr: |
              max by (remote_name, url) (
                prometheus_remote_storage_queue_highest_timestamp_seconds{job="pleiades"}
                  - prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="pleiades"}
              ) > 120
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "Remote write to {{ "{{" }} $labels.url }} is {{ "{{" }} $value | humanizeDuration }} behind"
          - alert: PleiadesRemoteWriteRefused
            expr: sum by (remote_name, url) (rate(prometheus_remote_storage_samples_failed_total{job="pleiades"}[5m])) > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.url }} refuses samples, which are not sent again"
  prometheus.yml: {{ printf "%q" .Values.config }}
  rules.yml: |
    # pleiades:fallback
    # An overlay may replace this file by rules of its own. Do not copy the first line: it disables each rule whose name another rule file
    # has, as pleiades.rules.yml has these two. They apply if prometheus.yml names this file alone.
    groups:
      - name: pleiades
        rules:
          - alert: PleiadesMemberDown
            expr: up{job="pleiades"} == 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} of Pleiades does not answer scrapes"
          - alert: PleiadesRuleEvaluationFailures
            expr: increase(prometheus_rule_evaluation_failures_total{job="pleiades"}[5m]) > 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $labels.pod }} failed to evaluate {{ "{{" }} $value | humanize }} rules"
  targets.rules.yml: |
    # Scrapes and alert delivery. docs/guides/alerts.md describes what to do about each alert.
    groups:
      - name: targets
        rules:
          - alert: TargetDown
            expr: |
              count by (job, namespace) (up{job!~"pleiades|kube-scheduler|kube-controller-manager|etcd"} == 0)
                / count by (job, namespace) (up)
                > 0.1
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: "{{ "{{" }} $value | humanizePercentage }} of the targets of {{ "{{" }} $labels.job }}{{ "{{" }} with $labels.namespace }} in {{ "{{" }} . }}{{ "{{" }} end }} do not answer scrapes"
          # Always fires. A service outside the cluster can notify you when it stops, since alerts are then not delivered.
          - alert: Watchdog
            expr: vector(1)
            labels: {severity: none}
            annotations:
              summary: "This alert always fires, to show that alerts are delivered"
      - name: alertmanager
        rules:
          - alert: AlertmanagerFailedReload
            expr: alertmanager_config_last_reload_successful == 0
            for: 10m
            labels: {severity: critical}
            annotations:
              summary: "Alertmanager {{ "{{" }} $labels.instance }} cannot load its configuration"
          - alert: AlertmanagerFailedToSendAlerts
            expr: |
              rate(alertmanager_notifications_failed_total[15m])
                / ignoring (reason) group_left rate(alertmanager_notifications_total[15m])
                > 0.01
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: "Alertmanager {{ "{{" }} $labels.instance }} fails to send {{ "{{" }} $value | humanizePercentage }} of its notifications to {{ "{{" }} $labels.integration }}"
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-config
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
data:
  kubernetes-cluster.json: |
    {
      "uid": "kubernetes-cluster",
      "title": "Kubernetes / Cluster",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "stat",
          "title": "Nodes",
          "gridPos": {"x": 0, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "count(count by (node) (up{job=\"kubelet\"}))", "instant": true}],
          "fieldConfig": {"defaults": {"unit": "short", "color": {"mode": "fixed", "fixedColor": "blue"}}}
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Nodes not ready",
          "gridPos": {"x": 4, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "count(kube_node_status_condition{condition=\"Ready\", status=\"true\"} == 0) or vector(0)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "red", "value": 1}
                ]
              }
            }
          }
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Running pods",
          "gridPos": {"x": 8, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "sum(kubelet_running_pods)", "instant": true}],
          "fieldConfig": {"defaults": {"unit": "short", "color": {"mode": "fixed", "fixedColor": "blue"}}}
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Pods not ready",
          "gridPos": {"x": 12, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "count((kube_pod_status_ready{condition=\"true\"} == 0) and on (namespace, pod) kube_pod_status_phase{phase=~\"Pending|Running\"} == 1) or vector(0)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 1}
                ]
              }
            }
          }
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Targets down",
          "gridPos": {"x": 16, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "count(up == 0) or vector(0)", "instant": true}],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "red", "value": 1}
                ]
              }
            }
          }
        },
        {
          "id": 6,
          "type": "stat",
          "title": "Firing alerts",
          "gridPos": {"x": 20, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "count(ALERTS{alertstate=\"firing\", severity=~\"warning|critical\"}) or vector(0)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "red", "value": 1}
                ]
              }
            }
          }
        },
        {
          "id": 7,
          "type": "gauge",
          "title": "CPU used",
          "gridPos": {"x": 0, "y": 4, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m) / sum(machine_cpu_cores)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 8,
          "type": "gauge",
          "title": "CPU requested",
          "gridPos": {"x": 6, "y": 4, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(namespace_cpu:kube_pod_container_resource_requests:sum) / sum(kube_node_status_allocatable{resource=\"cpu\"})",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 9,
          "type": "gauge",
          "title": "Memory used",
          "gridPos": {"x": 12, "y": 4, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(container_memory_working_set_bytes{id=\"/\"}) / sum(machine_memory_bytes)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 10,
          "type": "gauge",
          "title": "Memory requested",
          "gridPos": {"x": 18, "y": 4, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(namespace_memory:kube_pod_container_resource_requests:sum) / sum(kube_node_status_allocatable{resource=\"memory\"})",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "CPU by namespace",
          "description": "Number of CPUs in use",
          "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m)",
              "legendFormat": "{{ "{{" }}namespace}}"
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "custom": {"fillOpacity": 30, "stacking": {"mode": "normal"}}
            }
          },
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 12,
          "type": "timeseries",
          "title": "Memory by namespace",
          "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace) (node_namespace_pod_container:container_memory_working_set_bytes)",
              "legendFormat": "{{ "{{" }}namespace}}"
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0,
              "custom": {"fillOpacity": 30, "stacking": {"mode": "normal"}}
            }
          },
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 13,
          "type": "table",
          "title": "Namespaces",
          "gridPos": {"x": 0, "y": 16, "w": 24, "h": 10},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "count by (namespace) (kube_pod_info)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "B",
              "expr": "sum by (namespace) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "C",
              "expr": "sum by (namespace) (namespace_cpu:kube_pod_container_resource_requests:sum)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "D",
              "expr": "sum by (namespace) (node_namespace_pod_container:container_memory_working_set_bytes)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "E",
              "expr": "sum by (namespace) (namespace_memory:kube_pod_container_resource_requests:sum)",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {
            "defaults": {},
            "overrides": [
              {
                "matcher": {"id": "byName", "options": "Pods"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "CPU"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "CPU requested"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "Memory"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Memory requested"},
                "properties": [{"id": "unit", "value": "bytes"}]
              }
            ]
          },
          "transformations": [
            {"id": "merge", "options": {}},
            {
              "id": "organize",
              "options": {
                "excludeByName": {"Time": true},
                "renameByName": {
                  "Value #A": "Pods",
                  "Value #B": "CPU",
                  "Value #C": "CPU requested",
                  "Value #D": "Memory",
                  "Value #E": "Memory requested"
                }
              }
            }
          ]
        },
        {
          "id": 14,
          "type": "table",
          "title": "Firing alerts",
          "gridPos": {"x": 0, "y": 26, "w": 12, "h": 10},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "count by (alertname, severity, namespace) (ALERTS{alertstate=\"firing\", severity!=\"none\"})",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {
            "defaults": {},
            "overrides": [
              {
                "matcher": {"id": "byName", "options": "Alerts"},
                "properties": [{"id": "unit", "value": "none"}]
              }
            ]
          },
          "transformations": [
            {"id": "merge", "options": {}},
            {
              "id": "organize",
              "options": {
                "excludeByName": {"Time": true},
                "renameByName": {"Value": "Alerts"}
              }
            }
          ]
        },
        {
          "id": 15,
          "type": "table",
          "title": "Targets by job",
          "gridPos": {"x": 12, "y": 26, "w": 12, "h": 10},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {"refId": "A", "expr": "count by (job) (up == 1)", "instant": true, "format": "table"},
            {"refId": "B", "expr": "count by (job) (up == 0)", "instant": true, "format": "table"}
          ],
          "fieldConfig": {
            "defaults": {},
            "overrides": [
              {
                "matcher": {"id": "byName", "options": "Up"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "Down"},
                "properties": [{"id": "unit", "value": "none"}]
              }
            ]
          },
          "transformations": [
            {"id": "merge", "options": {}},
            {
              "id": "organize",
              "options": {
                "excludeByName": {"Time": true},
                "renameByName": {"Value #A": "Up", "Value #B": "Down"}
              }
            }
          ]
        }
      ]
    }
  kubernetes-control-plane.json: |
    {
      "uid": "kubernetes-control-plane",
      "title": "Kubernetes / Control plane",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "row",
          "title": "API server",
          "gridPos": {"x": 0, "y": 0, "w": 24, "h": 1},
          "collapsed": false,
          "panels": []
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Availability, 30 days",
          "description": "Share of requests that neither failed nor were slow",
          "gridPos": {"x": 0, "y": 1, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "apiserver_request:availability30d{verb=\"all\"} or on () 1 - sum(verb:apiserver_requests_bad:rate5m) / sum(verb:apiserver_requests:rate5m)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "decimals": 3,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "red", "value": null},
                  {"color": "orange", "value": 0.99},
                  {"color": "green", "value": 0.995}
                ]
              }
            }
          }
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Requests by code",
          "gridPos": {"x": 6, "y": 1, "w": 9, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (code) (code_resource:apiserver_request_total:rate5m)",
              "legendFormat": "{{ "{{" }}code}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "reqps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Error ratio",
          "gridPos": {"x": 15, "y": 1, "w": 9, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(code_resource:apiserver_request_total:rate5m{verb=\"read\", code=~\"5..\"}) / sum(code_resource:apiserver_request_total:rate5m{verb=\"read\"}) or vector(0)",
              "legendFormat": "read"
            },
            {
              "refId": "B",
              "expr": "sum(code_resource:apiserver_request_total:rate5m{verb=\"write\", code=~\"5..\"}) / sum(code_resource:apiserver_request_total:rate5m{verb=\"write\"}) or vector(0)",
              "legendFormat": "write"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Read latency, p99",
          "gridPos": {"x": 0, "y": 9, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile{resource!=\"\", verb=\"read\"}",
              "legendFormat": "{{ "{{" }}resource}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Write latency, p99",
          "gridPos": {"x": 12, "y": 9, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile{resource!=\"\", verb=\"write\"}",
              "legendFormat": "{{ "{{" }}resource}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Requests in progress",
          "gridPos": {"x": 0, "y": 17, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (request_kind) (apiserver_current_inflight_requests)",
              "legendFormat": "{{ "{{" }}request_kind}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "CPU",
          "gridPos": {"x": 8, "y": 17, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(process_cpu_seconds_total{job=~\"apiserver|kube-scheduler|kube-controller-manager|etcd\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}job}} {{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Memory",
          "gridPos": {"x": 16, "y": 17, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "process_resident_memory_bytes{job=~\"apiserver|kube-scheduler|kube-controller-manager|etcd\"}",
              "legendFormat": "{{ "{{" }}job}} {{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 10,
          "type": "row",
          "title": "etcd",
          "gridPos": {"x": 0, "y": 25, "w": 24, "h": 1},
          "collapsed": false,
          "panels": []
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Database size",
          "gridPos": {"x": 0, "y": 26, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "etcd_mvcc_db_total_size_in_bytes{job=\"etcd\"}",
              "legendFormat": "{{ "{{" }}instance}}"
            },
            {
              "refId": "B",
              "expr": "max(etcd_server_quota_backend_bytes{job=\"etcd\"})",
              "legendFormat": "quota"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 12,
          "type": "timeseries",
          "title": "WAL fsync latency, p99",
          "gridPos": {"x": 8, "y": 26, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=\"etcd\"}[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 13,
          "type": "timeseries",
          "title": "Leader changes",
          "description": "In an hour",
          "gridPos": {"x": 16, "y": 26, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "changes(etcd_server_leader_changes_seen_total{job=\"etcd\"}[1h])",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 14,
          "type": "row",
          "title": "Scheduler and controller manager",
          "gridPos": {"x": 0, "y": 34, "w": 24, "h": 1},
          "collapsed": false,
          "panels": []
        },
        {
          "id": 15,
          "type": "timeseries",
          "title": "Pending pods",
          "gridPos": {"x": 0, "y": 35, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (queue) (scheduler_pending_pods)",
              "legendFormat": "{{ "{{" }}queue}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 16,
          "type": "timeseries",
          "title": "Scheduling latency, p99",
          "gridPos": {"x": 8, "y": 35, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile",
              "legendFormat": "p99"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 17,
          "type": "timeseries",
          "title": "Work queue depth",
          "gridPos": {"x": 16, "y": 35, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, sum by (name) (workqueue_depth{job=\"kube-controller-manager\"}))",
              "legendFormat": "{{ "{{" }}name}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 18,
          "type": "row",
          "title": "CoreDNS",
          "gridPos": {"x": 0, "y": 43, "w": 24, "h": 1},
          "collapsed": false,
          "panels": []
        },
        {
          "id": 19,
          "type": "timeseries",
          "title": "Responses by code",
          "gridPos": {"x": 0, "y": 44, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (rcode) (rate(coredns_dns_responses_total{job=\"coredns\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}rcode}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "reqps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 20,
          "type": "timeseries",
          "title": "Latency, p99",
          "gridPos": {"x": 8, "y": 44, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(coredns_dns_request_duration_seconds_bucket{job=\"coredns\"}[$__rate_interval])))",
              "legendFormat": "p99"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 21,
          "type": "timeseries",
          "title": "Cache hits",
          "gridPos": {"x": 16, "y": 44, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(coredns_cache_hits_total{job=\"coredns\"}[$__rate_interval])) / sum(rate(coredns_cache_requests_total{job=\"coredns\"}[$__rate_interval]))",
              "legendFormat": "hits"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        }
      ]
    }
  kubernetes-kubelet.json: |
    {
      "uid": "kubernetes-kubelet",
      "title": "Kubernetes / Kubelet",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          },
          {
            "name": "node",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(up{job=\"kubelet\"}, node)",
            "refresh": 2,
            "sort": 1,
            "label": "Node",
            "multi": true,
            "includeAll": true,
            "allValue": ".*",
            "current": {"text": "All", "value": "$__all"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "Running pods",
          "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (node) (kubelet_running_pods{node=~\"$node\"})",
              "legendFormat": "{{ "{{" }}node}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Running containers",
          "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (node) (kubelet_running_containers{node=~\"$node\", container_state=\"running\"})",
              "legendFormat": "{{ "{{" }}node}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Pod start latency, p99",
          "description": "Without the time to pull images",
          "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (node, le) (rate(kubelet_pod_start_sli_duration_seconds_bucket{node=~\"$node\"}[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}node}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "PLEG relist latency, p99",
          "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile{node=~\"$node\", quantile=\"0.99\"}",
              "legendFormat": "{{ "{{" }}node}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Container runtime operations",
          "gridPos": {"x": 0, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (operation_type) (rate(kubelet_runtime_operations_total{node=~\"$node\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}operation_type}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Container runtime errors",
          "gridPos": {"x": 12, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (node, operation_type) (rate(kubelet_runtime_operations_errors_total{node=~\"$node\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}node}} {{ "{{" }}operation_type}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Volume operation latency, p99",
          "gridPos": {"x": 0, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (operation_name, le) (rate(storage_operation_duration_seconds_bucket{node=~\"$node\"}[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}operation_name}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Requests to the API server by code",
          "gridPos": {"x": 12, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (code) (rate(rest_client_requests_total{job=\"kubelet\", node=~\"$node\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}code}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "reqps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "CPU",
          "gridPos": {"x": 0, "y": 32, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(process_cpu_seconds_total{job=\"kubelet\", metrics_path=\"/metrics\", node=~\"$node\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}node}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Memory",
          "gridPos": {"x": 12, "y": 32, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "process_resident_memory_bytes{job=\"kubelet\", metrics_path=\"/metrics\", node=~\"$node\"}",
              "legendFormat": "{{ "{{" }}node}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        }
      ]
    }
  kubernetes-namespace.json: |
    {
      "uid": "kubernetes-namespace",
      "title": "Kubernetes / Namespace",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          },
          {
            "name": "namespace",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(container_cpu_usage_seconds_total, namespace)",
            "refresh": 2,
            "sort": 1,
            "label": "Namespace"
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "gauge",
          "title": "CPU usage / requests",
          "gridPos": {"x": 0, "y": 0, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{namespace=\"$namespace\"}) / sum(namespace_cpu:kube_pod_container_resource_requests:sum{namespace=\"$namespace\"})",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 2,
          "type": "gauge",
          "title": "CPU usage / limits",
          "gridPos": {"x": 6, "y": 0, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{namespace=\"$namespace\"}) / sum(namespace_cpu:kube_pod_container_resource_limits:sum{namespace=\"$namespace\"})",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 3,
          "type": "gauge",
          "title": "Memory usage / requests",
          "gridPos": {"x": 12, "y": 0, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(node_namespace_pod_container:container_memory_working_set_bytes{namespace=\"$namespace\"}) / sum(namespace_memory:kube_pod_container_resource_requests:sum{namespace=\"$namespace\"})",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 4,
          "type": "gauge",
          "title": "Memory usage / limits",
          "gridPos": {"x": 18, "y": 0, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(node_namespace_pod_container:container_memory_working_set_bytes{namespace=\"$namespace\"}) / sum(namespace_memory:kube_pod_container_resource_limits:sum{namespace=\"$namespace\"})",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 0.8},
                  {"color": "red", "value": 0.9}
                ]
              }
            }
          }
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "CPU by workload",
          "gridPos": {"x": 0, "y": 4, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (workload, workload_type) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{namespace=\"$namespace\"} * on (namespace, pod) group_left (workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel)",
              "legendFormat": "{{ "{{" }}workload}}"
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "custom": {"fillOpacity": 30, "stacking": {"mode": "normal"}}
            }
          },
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Memory by workload",
          "gridPos": {"x": 12, "y": 4, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (workload, workload_type) (node_namespace_pod_container:container_memory_working_set_bytes{namespace=\"$namespace\"} * on (namespace, pod) group_left (workload, workload_type) namespace_workload_pod:kube_pod_owner:relabel)",
              "legendFormat": "{{ "{{" }}workload}}"
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0,
              "custom": {"fillOpacity": 30, "stacking": {"mode": "normal"}}
            }
          },
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "table",
          "title": "Pods",
          "gridPos": {"x": 0, "y": 12, "w": 24, "h": 10},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{namespace=\"$namespace\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "B",
              "expr": "sum by (pod) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{namespace=\"$namespace\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "C",
              "expr": "sum by (pod) (node_namespace_pod_container:container_memory_working_set_bytes{namespace=\"$namespace\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "D",
              "expr": "sum by (pod) (cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{namespace=\"$namespace\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "E",
              "expr": "sum by (pod) (kube_pod_container_status_restarts_total{namespace=\"$namespace\"})",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {
            "defaults": {},
            "overrides": [
              {
                "matcher": {"id": "byName", "options": "CPU"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "CPU requested"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "Memory"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Memory requested"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Restarts"},
                "properties": [{"id": "unit", "value": "none"}]
              }
            ]
          },
          "transformations": [
            {"id": "merge", "options": {}},
            {
              "id": "organize",
              "options": {
                "excludeByName": {"Time": true},
                "renameByName": {
                  "Value #A": "CPU",
                  "Value #B": "CPU requested",
                  "Value #C": "Memory",
                  "Value #D": "Memory requested",
                  "Value #E": "Restarts"
                }
              }
            }
          ]
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Unavailable replicas of deployments",
          "gridPos": {"x": 0, "y": 22, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "kube_deployment_spec_replicas{namespace=\"$namespace\"} - kube_deployment_status_replicas_available{namespace=\"$namespace\"}",
              "legendFormat": "{{ "{{" }}deployment}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Restarts",
          "description": "In 5 minutes",
          "gridPos": {"x": 12, "y": 22, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod) (increase(kube_pod_container_status_restarts_total{namespace=\"$namespace\"}[5m]))",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        }
      ]
    }
  kubernetes-network.json: |
    {
      "uid": "kubernetes-network",
      "title": "Kubernetes / Network",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          },
          {
            "name": "namespace",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(container_network_receive_bytes_total, namespace)",
            "refresh": 2,
            "sort": 1,
            "label": "Namespace",
            "multi": true,
            "includeAll": true,
            "allValue": ".*",
            "current": {"text": "All", "value": "$__all"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "Received by namespace",
          "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace) (rate(container_network_receive_bytes_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}namespace}}"
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "binBps",
              "min": 0,
              "custom": {"fillOpacity": 30, "stacking": {"mode": "normal"}}
            }
          },
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Sent by namespace",
          "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace) (rate(container_network_transmit_bytes_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}namespace}}"
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "binBps",
              "min": 0,
              "custom": {"fillOpacity": 30, "stacking": {"mode": "normal"}}
            }
          },
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Received by pod",
          "description": "The ten pods that receive most",
          "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, sum by (namespace, pod) (rate(container_network_receive_bytes_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "binBps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Sent by pod",
          "description": "The ten pods that send most",
          "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, sum by (namespace, pod) (rate(container_network_transmit_bytes_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "binBps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Dropped packets",
          "gridPos": {"x": 0, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace) (rate(container_network_receive_packets_dropped_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval]) + rate(container_network_transmit_packets_dropped_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}namespace}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "pps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Errors",
          "gridPos": {"x": 12, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (namespace) (rate(container_network_receive_errors_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval]) + rate(container_network_transmit_errors_total{job=\"kubelet\", namespace=~\"$namespace\", namespace!=\"\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}namespace}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "pps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "TCP retransmissions by node",
          "description": "Share of all sent segments",
          "gridPos": {"x": 0, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(node_netstat_Tcp_RetransSegs{job=\"node-exporter\"}[$__rate_interval]) / rate(node_netstat_Tcp_OutSegs{job=\"node-exporter\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Tracked connections by node",
          "description": "Share of the limit",
          "gridPos": {"x": 12, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "node_nf_conntrack_entries{job=\"node-exporter\"} / node_nf_conntrack_entries_limit{job=\"node-exporter\"}",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        }
      ]
    }
  kubernetes-node.json: |
    {
      "uid": "kubernetes-node",
      "title": "Kubernetes / Node",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          },
          {
            "name": "instance",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(node_uname_info{job=\"node-exporter\"}, instance)",
            "refresh": 2,
            "sort": 1,
            "label": "Node"
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "CPU by mode",
          "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (mode) (rate(node_cpu_seconds_total{job=\"node-exporter\", instance=\"$instance\", mode!=\"idle\"}[$__rate_interval])) / scalar(instance:node_num_cpu:sum{job=\"node-exporter\", instance=\"$instance\"})",
              "legendFormat": "{{ "{{" }}mode}}"
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "max": 1,
              "custom": {"fillOpacity": 30, "stacking": {"mode": "normal"}}
            }
          },
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Load",
          "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "node_load1{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "1 minute"
            },
            {
              "refId": "B",
              "expr": "node_load5{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "5 minutes"
            },
            {
              "refId": "C",
              "expr": "node_load15{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "15 minutes"
            },
            {
              "refId": "D",
              "expr": "instance:node_num_cpu:sum{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "CPUs"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Memory",
          "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "node_memory_MemTotal_bytes{job=\"node-exporter\", instance=\"$instance\"} - node_memory_MemAvailable_bytes{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "used"
            },
            {
              "refId": "B",
              "expr": "node_memory_Cached_bytes{job=\"node-exporter\", instance=\"$instance\"} + node_memory_Buffers_bytes{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "cache"
            },
            {
              "refId": "C",
              "expr": "node_memory_MemFree_bytes{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "free"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Pressure",
          "description": "Share of the time in which some process waits. Empty if the kernel does not report it",
          "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(node_pressure_cpu_waiting_seconds_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval])",
              "legendFormat": "CPU"
            },
            {
              "refId": "B",
              "expr": "rate(node_pressure_memory_waiting_seconds_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval])",
              "legendFormat": "memory"
            },
            {
              "refId": "C",
              "expr": "rate(node_pressure_io_waiting_seconds_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval])",
              "legendFormat": "disk"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Disk throughput",
          "gridPos": {"x": 0, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(node_disk_read_bytes_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}device}} read"
            },
            {
              "refId": "B",
              "expr": "rate(node_disk_written_bytes_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}device}} written"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "binBps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Disk utilization",
          "gridPos": {"x": 12, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "instance_device:node_disk_io_time_seconds:rate5m{job=\"node-exporter\", instance=\"$instance\"}",
              "legendFormat": "{{ "{{" }}device}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Network",
          "gridPos": {"x": 0, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(node_network_receive_bytes_total{job=\"node-exporter\", instance=\"$instance\", device!=\"lo\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}device}} received"
            },
            {
              "refId": "B",
              "expr": "rate(node_network_transmit_bytes_total{job=\"node-exporter\", instance=\"$instance\", device!=\"lo\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}device}} sent"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "binBps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Network errors and drops",
          "gridPos": {"x": 12, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(node_network_receive_errs_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval]) + rate(node_network_transmit_errs_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}device}} errors"
            },
            {
              "refId": "B",
              "expr": "rate(node_network_receive_drop_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval]) + rate(node_network_transmit_drop_total{job=\"node-exporter\", instance=\"$instance\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}device}} drops"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "pps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 9,
          "type": "table",
          "title": "Filesystems",
          "gridPos": {"x": 0, "y": 32, "w": 24, "h": 10},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (mountpoint, device) (node_filesystem_size_bytes{job=\"node-exporter\", instance=\"$instance\", fstype!~\"tmpfs|ramfs|squashfs|iso9660\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "B",
              "expr": "max by (mountpoint, device) (node_filesystem_avail_bytes{job=\"node-exporter\", instance=\"$instance\", fstype!~\"tmpfs|ramfs|squashfs|iso9660\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "C",
              "expr": "max by (mountpoint, device) (node_filesystem_files_free{job=\"node-exporter\", instance=\"$instance\", fstype!~\"tmpfs|ramfs|squashfs|iso9660\"} / node_filesystem_files{job=\"node-exporter\", instance=\"$instance\", fstype!~\"tmpfs|ramfs|squashfs|iso9660\"})",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {
            "defaults": {},
            "overrides": [
              {
                "matcher": {"id": "byName", "options": "Size"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Available"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Inodes left"},
                "properties": [{"id": "unit", "value": "percentunit"}]
              }
            ]
          },
          "transformations": [
            {"id": "merge", "options": {}},
            {
              "id": "organize",
              "options": {
                "excludeByName": {"Time": true},
                "renameByName": {
                  "Value #A": "Size",
                  "Value #B": "Available",
                  "Value #C": "Inodes left"
                }
              }
            }
          ]
        }
      ]
    }
  kubernetes-nodes.json: |
    {
      "uid": "kubernetes-nodes",
      "title": "Kubernetes / Nodes",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "CPU",
          "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "instance:node_cpu_utilisation:rate5m",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Memory",
          "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "instance:node_memory_utilisation:ratio",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Load per CPU",
          "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "instance:node_load1_per_cpu:ratio",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Filesystem usage",
          "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (instance) (1 - node_filesystem_avail_bytes{job=\"node-exporter\", fstype!~\"tmpfs|ramfs|squashfs|iso9660\"} / node_filesystem_size_bytes)",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Received",
          "gridPos": {"x": 0, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "instance:node_network_receive_bytes_physical:rate5m",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "binBps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Sent",
          "gridPos": {"x": 12, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "instance:node_network_transmit_bytes_physical:rate5m",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "binBps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Disk utilization",
          "description": "Ratio of time that the busiest disk is in use",
          "gridPos": {"x": 0, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (instance) (instance_device:node_disk_io_time_seconds:rate5m)",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Major page faults",
          "gridPos": {"x": 12, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "instance:node_vmstat_pgmajfault:rate5m",
              "legendFormat": "{{ "{{" }}instance}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 9,
          "type": "table",
          "title": "Nodes",
          "gridPos": {"x": 0, "y": 32, "w": 24, "h": 10},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (node) (kubelet_running_pods)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "B",
              "expr": "sum by (node) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "C",
              "expr": "sum by (node) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "D",
              "expr": "sum by (node) (kube_node_status_allocatable{resource=\"cpu\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "E",
              "expr": "sum by (node) (node_namespace_pod_container:container_memory_working_set_bytes)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "F",
              "expr": "sum by (node) (cluster:namespace:pod_memory:active:kube_pod_container_resource_requests)",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "G",
              "expr": "sum by (node) (kube_node_status_allocatable{resource=\"memory\"})",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {
            "defaults": {},
            "overrides": [
              {
                "matcher": {"id": "byName", "options": "Pods"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "CPU"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "CPU requested"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "CPU allocatable"},
                "properties": [{"id": "unit", "value": "none"}]
              },
              {
                "matcher": {"id": "byName", "options": "Memory"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Memory requested"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Memory allocatable"},
                "properties": [{"id": "unit", "value": "bytes"}]
              }
            ]
          },
          "transformations": [
            {"id": "merge", "options": {}},
            {
              "id": "organize",
              "options": {
                "excludeByName": {"Time": true},
                "renameByName": {
                  "Value #A": "Pods",
                  "Value #B": "CPU",
                  "Value #C": "CPU requested",
                  "Value #D": "CPU allocatable",
                  "Value #E": "Memory",
                  "Value #F": "Memory requested",
                  "Value #G": "Memory allocatable"
                }
              }
            }
          ]
        }
      ]
    }
  kubernetes-pod.json: |
    {
      "uid": "kubernetes-pod",
      "title": "Kubernetes / Pod",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          },
          {
            "name": "namespace",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(container_cpu_usage_seconds_total, namespace)",
            "refresh": 2,
            "sort": 1,
            "label": "Namespace"
          },
          {
            "name": "pod",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(container_cpu_usage_seconds_total{namespace=\"$namespace\"}, pod)",
            "refresh": 2,
            "sort": 1,
            "label": "Pod"
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "CPU",
          "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (container) (node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{namespace=\"$namespace\", pod=\"$pod\"})",
              "legendFormat": "{{ "{{" }}container}}"
            },
            {
              "refId": "B",
              "expr": "sum(cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{namespace=\"$namespace\", pod=\"$pod\"})",
              "legendFormat": "requested"
            },
            {
              "refId": "C",
              "expr": "sum(cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits{namespace=\"$namespace\", pod=\"$pod\"})",
              "legendFormat": "limit"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Memory",
          "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (container) (node_namespace_pod_container:container_memory_working_set_bytes{namespace=\"$namespace\", pod=\"$pod\"})",
              "legendFormat": "{{ "{{" }}container}}"
            },
            {
              "refId": "B",
              "expr": "sum(cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{namespace=\"$namespace\", pod=\"$pod\"})",
              "legendFormat": "requested"
            },
            {
              "refId": "C",
              "expr": "sum(cluster:namespace:pod_memory:active:kube_pod_container_resource_limits{namespace=\"$namespace\", pod=\"$pod\"})",
              "legendFormat": "limit"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "CPU throttling",
          "description": "Share of the scheduler's periods in which the container wanted more CPU than its limit",
          "gridPos": {"x": 0, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (container) (rate(container_cpu_cfs_throttled_periods_total{namespace=\"$namespace\", pod=\"$pod\", container!=\"\"}[$__rate_interval])) / sum by (container) (rate(container_cpu_cfs_periods_total{namespace=\"$namespace\", pod=\"$pod\", container!=\"\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}container}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Restarts",
          "gridPos": {"x": 12, "y": 8, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "kube_pod_container_status_restarts_total{namespace=\"$namespace\", pod=\"$pod\"}",
              "legendFormat": "{{ "{{" }}container}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Network",
          "gridPos": {"x": 0, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(container_network_receive_bytes_total{namespace=\"$namespace\", pod=\"$pod\"}[$__rate_interval]))",
              "legendFormat": "received"
            },
            {
              "refId": "B",
              "expr": "sum(rate(container_network_transmit_bytes_total{namespace=\"$namespace\", pod=\"$pod\"}[$__rate_interval]))",
              "legendFormat": "sent"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "binBps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Disk",
          "gridPos": {"x": 12, "y": 16, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(container_fs_reads_total{namespace=\"$namespace\", pod=\"$pod\", container!=\"\"}[$__rate_interval]))",
              "legendFormat": "reads"
            },
            {
              "refId": "B",
              "expr": "sum(rate(container_fs_writes_total{namespace=\"$namespace\", pod=\"$pod\", container!=\"\"}[$__rate_interval]))",
              "legendFormat": "writes"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "iops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Failed probes",
          "gridPos": {"x": 0, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (container, probe_type) (rate(prober_probe_total{namespace=\"$namespace\", pod=\"$pod\", result!=\"successful\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}container}} {{ "{{" }}probe_type}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Processes",
          "gridPos": {"x": 12, "y": 24, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (container) (container_processes{namespace=\"$namespace\", pod=\"$pod\", container!=\"\"})",
              "legendFormat": "{{ "{{" }}container}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        }
      ]
    }
  kubernetes-volumes.json: |
    {
      "uid": "kubernetes-volumes",
      "title": "Kubernetes / Volumes",
      "tags": ["kubernetes"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-24h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["kubernetes"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          },
          {
            "name": "namespace",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(kubelet_volume_stats_capacity_bytes, namespace)",
            "refresh": 2,
            "sort": 1,
            "label": "Namespace",
            "multi": true,
            "includeAll": true,
            "allValue": ".*",
            "current": {"text": "All", "value": "$__all"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "Space usage",
          "gridPos": {"x": 0, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "1 - max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_available_bytes{namespace=~\"$namespace\"} / kubelet_volume_stats_capacity_bytes{namespace=~\"$namespace\"})",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}persistentvolumeclaim}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Inode usage",
          "gridPos": {"x": 12, "y": 0, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "1 - max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_inodes_free{namespace=~\"$namespace\"} / kubelet_volume_stats_inodes{namespace=~\"$namespace\"})",
              "legendFormat": "{{ "{{" }}namespace}}/{{ "{{" }}persistentvolumeclaim}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 3,
          "type": "table",
          "title": "Volumes",
          "description": "\"In a week\" is the space that is available if usage grows as it did during the last day",
          "gridPos": {"x": 0, "y": 8, "w": 24, "h": 10},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_capacity_bytes{namespace=~\"$namespace\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "B",
              "expr": "max by (namespace, persistentvolumeclaim) (kubelet_volume_stats_available_bytes{namespace=~\"$namespace\"})",
              "instant": true,
              "format": "table"
            },
            {
              "refId": "C",
              "expr": "max by (namespace, persistentvolumeclaim) (predict_linear(kubelet_volume_stats_available_bytes{namespace=~\"$namespace\"}[1d], 7 * 24 * 3600))",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {
            "defaults": {},
            "overrides": [
              {
                "matcher": {"id": "byName", "options": "Capacity"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "Available"},
                "properties": [{"id": "unit", "value": "bytes"}]
              },
              {
                "matcher": {"id": "byName", "options": "In a week"},
                "properties": [{"id": "unit", "value": "bytes"}]
              }
            ]
          },
          "transformations": [
            {"id": "merge", "options": {}},
            {
              "id": "organize",
              "options": {
                "excludeByName": {"Time": true},
                "renameByName": {
                  "Value #A": "Capacity",
                  "Value #B": "Available",
                  "Value #C": "In a week"
                }
              }
            }
          ]
        }
      ]
    }
kind: ConfigMap
metadata:
  annotations:
    grafana_folder: Pleiades
  labels:
    grafana_dashboard: "1"
  name: pleiades-dashboards-kubernetes
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
data:
  pleiades-ingesters.json: |
    {
      "uid": "pleiades-ingesters",
      "title": "Pleiades / Ingesters",
      "tags": ["pleiades"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["pleiades"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "Active series",
          "description": "The numbers should be about the same on all ingesters",
          "gridPos": {"x": 0, "y": 0, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "pleiades_ingester_active_series", "legendFormat": "{{ "{{" }}pod}}"}],
          "fieldConfig": {"defaults": {"unit": "short", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Targets",
          "gridPos": {"x": 8, "y": 0, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "pleiades_ingester_targets", "legendFormat": "{{ "{{" }}pod}}"}],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Rejected series by limit",
          "gridPos": {"x": 16, "y": 0, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (pod, reason) (rate(pleiades_ingester_refused_series_total[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}pod}} {{ "{{" }}reason}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Under-replicated shards",
          "description": "Shards, out of 65,536, of which the ingester lacks samples. If this is 0 on all ingesters, any one of them can stop without a gap",
          "gridPos": {"x": 0, "y": 8, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "pleiades_ingester_lacking_shards", "legendFormat": "{{ "{{" }}pod}}"}],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Samples copied by repair",
          "gridPos": {"x": 8, "y": 8, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(pleiades_ingester_imported_samples_total[$__rate_interval])",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "wps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Failed repairs",
          "gridPos": {"x": 16, "y": 8, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(pleiades_ingester_import_failures_total[$__rate_interval])",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Late scrapes",
          "gridPos": {"x": 0, "y": 16, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(pleiades_ingester_late_scrapes_total[$__rate_interval]) / rate(pleiades_ingester_scrapes_total[$__rate_interval])",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Append latency, p99",
          "gridPos": {"x": 8, "y": 16, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (pod, le) (rate(pleiades_ingester_append_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Sync latency, p99",
          "gridPos": {"x": 16, "y": 16, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (pod, le) (rate(pleiades_ingester_sync_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Database size, without the write-ahead log",
          "gridPos": {"x": 0, "y": 24, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "pleiades_ingester_file_bytes", "legendFormat": "{{ "{{" }}pod}}"}],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Volume usage",
          "gridPos": {"x": 8, "y": 24, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "1 - max by (persistentvolumeclaim) (kubelet_volume_stats_available_bytes{persistentvolumeclaim=~\"data-ingester-.+\"} / kubelet_volume_stats_capacity_bytes)",
              "legendFormat": "{{ "{{" }}persistentvolumeclaim}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "percentunit", "min": 0, "max": 1}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 12,
          "type": "timeseries",
          "title": "Storage errors",
          "gridPos": {"x": 16, "y": 24, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(pleiades_ingester_append_failures_total[$__rate_interval]) + rate(pleiades_ingester_storage_failures_total[$__rate_interval])",
              "legendFormat": "{{ "{{" }}pod}}"
            },
            {
              "refId": "B",
              "expr": "pleiades_ingester_damaged",
              "legendFormat": "{{ "{{" }}pod}} damaged entries"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        }
      ]
    }
  pleiades.json: |
    {
      "uid": "pleiades",
      "title": "Pleiades / Cluster",
      "tags": ["pleiades"],
      "schemaVersion": 39,
      "editable": true,
      "refresh": "30s",
      "time": {"from": "now-1h", "to": "now"},
      "links": [
        {
          "type": "dashboards",
          "title": "Dashboards",
          "tags": ["pleiades"],
          "asDropdown": true,
          "keepTime": true,
          "includeVars": true
        }
      ],
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus",
            "current": {"text": "Pleiades", "value": "pleiades"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "stat",
          "title": "Members down",
          "gridPos": {"x": 0, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "count(up{job=\"pleiades\"} == 0) or vector(0)", "instant": true}],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "red", "value": 1}
                ]
              }
            }
          }
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Ingesters missing",
          "description": "Unreachable ingesters that did not leave the cluster. They may have the only copy of some samples",
          "gridPos": {"x": 4, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "max(pleiades_discoverer_missing_ingesters)", "instant": true}],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "red", "value": 1}
                ]
              }
            }
          }
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Leaders",
          "description": "Leaders of the discoverers' Raft group. 0 means that targets and configuration do not change",
          "gridPos": {"x": 8, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "sum(pleiades_discoverer_leader)", "instant": true}],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "red", "value": null},
                  {"color": "green", "value": 1},
                  {"color": "red", "value": 2}
                ]
              }
            }
          }
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Under-replicated shards",
          "description": "Shards, out of 65,536, of which an ingester lacks samples",
          "gridPos": {"x": 12, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "max(pleiades_ingester_lacking_shards)", "instant": true}],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "thresholds": {
                "mode": "absolute",
                "steps": [
                  {"color": "green", "value": null},
                  {"color": "orange", "value": 1}
                ]
              }
            }
          }
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Active series",
          "description": "Including replicas",
          "gridPos": {"x": 16, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "sum(pleiades_ingester_active_series)", "instant": true}],
          "fieldConfig": {"defaults": {"unit": "short", "color": {"mode": "fixed", "fixedColor": "blue"}}}
        },
        {
          "id": 6,
          "type": "stat",
          "title": "Targets",
          "gridPos": {"x": 20, "y": 0, "w": 4, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "max(pleiades_discoverer_targets)", "instant": true}],
          "fieldConfig": {"defaults": {"unit": "short", "color": {"mode": "fixed", "fixedColor": "blue"}}}
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Ingested samples",
          "description": "Including replicas",
          "gridPos": {"x": 0, "y": 4, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(pleiades_ingester_samples_total[$__rate_interval]))",
              "legendFormat": "scraped"
            },
            {
              "refId": "B",
              "expr": "sum(rate(pleiades_ingester_pushed_samples_total[$__rate_interval]))",
              "legendFormat": "rules and remote write"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "wps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Failed scrapes by reason",
          "gridPos": {"x": 12, "y": 4, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (reason) (rate(pleiades_ingester_scrape_failures_total[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}reason}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Queries by outcome",
          "gridPos": {"x": 0, "y": 12, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (outcome) (rate(pleiades_querier_queries_total[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}outcome}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "reqps", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Query duration",
          "gridPos": {"x": 12, "y": 12, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (le) (rate(pleiades_querier_query_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "p50"
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.99, sum by (le) (rate(pleiades_querier_query_duration_seconds_bucket[$__rate_interval])))",
              "legendFormat": "p99"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Rule evaluations",
          "gridPos": {"x": 0, "y": 20, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(prometheus_rule_evaluations_total{job=\"pleiades\"}[$__rate_interval]))",
              "legendFormat": "all"
            },
            {
              "refId": "B",
              "expr": "sum(rate(prometheus_rule_evaluation_failures_total{job=\"pleiades\"}[$__rate_interval]))",
              "legendFormat": "failed"
            },
            {
              "refId": "C",
              "expr": "sum(rate(prometheus_rule_group_iterations_missed_total{job=\"pleiades\"}[$__rate_interval]))",
              "legendFormat": "groups missed"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 12,
          "type": "timeseries",
          "title": "Rule group duration, p99",
          "gridPos": {"x": 8, "y": 20, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.99, sum by (pod, le) (rate(prometheus_rule_group_duration_seconds_bucket{job=\"pleiades\"}[$__rate_interval])))",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 13,
          "type": "timeseries",
          "title": "Alerts sent",
          "gridPos": {"x": 16, "y": 20, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (alertmanager) (rate(prometheus_notifications_sent_total{job=\"pleiades\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}alertmanager}}"
            },
            {
              "refId": "B",
              "expr": "sum by (alertmanager) (rate(prometheus_notifications_errors_total{job=\"pleiades\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}alertmanager}} errors"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 14,
          "type": "timeseries",
          "title": "CPU",
          "gridPos": {"x": 0, "y": 28, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(process_cpu_seconds_total{job=\"pleiades\"}[$__rate_interval])",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        },
        {
          "id": 15,
          "type": "timeseries",
          "title": "Memory",
          "gridPos": {"x": 12, "y": 28, "w": 12, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "process_resident_memory_bytes{job=\"pleiades\"}",
              "legendFormat": "{{ "{{" }}pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}},
          "options": {"tooltip": {"mode": "multi", "sort": "desc"}}
        }
      ]
    }
kind: ConfigMap
metadata:
  annotations:
    grafana_folder: Pleiades
  labels:
    grafana_dashboard: "1"
  name: pleiades-dashboards-pleiades
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
data:
  datasource.yaml: |
    apiVersion: 1
    datasources:
      - name: Pleiades
        uid: pleiades
        type: prometheus
        access: proxy
        url: http://querier.{{ .Release.Namespace }}:9090
        jsonData:
          httpMethod: POST
          prometheusType: Prometheus
          prometheusVersion: 3.14.0
          timeInterval: 15s
kind: ConfigMap
metadata:
  labels:
    grafana_datasource: "1"
  name: pleiades-datasource
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: discoverer
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: discoverer
  namespace: {{ .Release.Namespace }}
spec:
  clusterIP: None
  ports:
  - name: http
    port: 9090
  - name: grpc
    port: 9095
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: discoverer
    app.kubernetes.io/name: pleiades
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: ingester
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: ingester
  namespace: {{ .Release.Namespace }}
spec:
  clusterIP: None
  ports:
  - name: http
    port: 9090
  - name: grpc
    port: 9095
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: ingester
    app.kubernetes.io/name: pleiades
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: querier
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: querier
  namespace: {{ .Release.Namespace }}
spec:
  ports:
  - name: http
    port: 9090
  - name: grpc
    port: 9095
  selector:
    app.kubernetes.io/component: querier
    app.kubernetes.io/name: pleiades
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: ruler
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: ruler
  namespace: {{ .Release.Namespace }}
spec:
  clusterIP: None
  ports:
  - name: http
    port: 9090
  - name: grpc
    port: 9095
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: ruler
    app.kubernetes.io/name: pleiades
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: certificates
  namespace: {{ .Release.Namespace }}
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: pleiades-certificates
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pleiades-certificates
    spec:
      containers:
      - args:
        - certificates
        - --kubernetes
        - --watch
        image: {{ .Values.image }}
        name: certificates
        resources:
          limits:
            memory: 128Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      securityContext:
{{- if .Values.fixedUsers }}
        runAsGroup: 65532
{{- end }}
        runAsNonRoot: true
{{- if .Values.fixedUsers }}
        runAsUser: 65532
{{- end }}
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: pleiades-certificates
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: querier
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: querier
  namespace: {{ .Release.Namespace }}
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: querier
      app.kubernetes.io/name: pleiades
  template:
    metadata:
      labels:
        app.kubernetes.io/component: querier
        app.kubernetes.io/name: pleiades
        app.kubernetes.io/part-of: pleiades
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: querier
                  app.kubernetes.io/name: pleiades
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - querier
        env:
        - name: PLEIADES_ID
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: PLEIADES_WEB_ADVERTISE_ADDRESS
          value: $(POD_IP):9090
        - name: PLEIADES_GRPC_ADVERTISE_ADDRESS
          value: $(POD_IP):9095
        - name: PLEIADES_DISCOVERERS
          value: discoverer-0.discoverer:9095,discoverer-1.discoverer:9095,discoverer-2.discoverer:9095
        - name: PLEIADES_INGESTERS
          value: ingester-0.ingester:9095,ingester-1.ingester:9095
        - name: PLEIADES_CLUSTER_TLS_CERT_FILE
          value: /etc/pleiades-tls/tls.crt
        - name: PLEIADES_CLUSTER_TLS_KEY_FILE
          value: /etc/pleiades-tls/tls.key
        - name: PLEIADES_CLUSTER_TLS_CA_FILE
          value: /etc/pleiades-tls/ca.crt
        image: {{ .Values.image }}
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 10
        name: querier
        ports:
        - containerPort: 9090
          name: http
        - containerPort: 9095
          name: grpc
        readinessProbe:
          httpGet:
            path: /-/ready
            port: http
          periodSeconds: 5
        resources:
          limits:
            memory: 2560Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 150
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 2
        volumeMounts:
        - mountPath: /etc/pleiades-tls
          name: tls
      securityContext:
{{- if .Values.fixedUsers }}
        fsGroup: 65532
{{- end }}
        fsGroupChangePolicy: OnRootMismatch
{{- if .Values.fixedUsers }}
        runAsGroup: 65532
{{- end }}
        runAsNonRoot: true
{{- if .Values.fixedUsers }}
        runAsUser: 65532
{{- end }}
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          secretName: pleiades-querier-tls
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: discoverer
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: discoverer
  namespace: {{ .Release.Namespace }}
spec:
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: discoverer
      app.kubernetes.io/name: pleiades
  serviceName: discoverer
  template:
    metadata:
      labels:
        app.kubernetes.io/component: discoverer
        app.kubernetes.io/name: pleiades
        app.kubernetes.io/part-of: pleiades
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: discoverer
                  app.kubernetes.io/name: pleiades
              topologyKey: kubernetes.io/hostname
            weight: 100
      containers:
      - args:
        - discoverer
        - --raft.peers=discoverer-0=discoverer-0.discoverer:9095,discoverer-1=discoverer-1.discoverer:9095,discoverer-2=discoverer-2.discoverer:9095
        - --config.file=/etc/pleiades/prometheus.yml
        - --replication-factor={{ .Values.replicationFactor }}
        - --data-dir=/data
        env:
        - name: PLEIADES_ID
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: PLEIADES_WEB_ADVERTISE_ADDRESS
          value: $(PLEIADES_ID).discoverer.$(NAMESPACE):9090
        - name: PLEIADES_GRPC_ADVERTISE_ADDRESS
          value: $(PLEIADES_ID).discoverer:9095
        - name: PLEIADES_DISCOVERERS
          value: discoverer-0.discoverer:9095,discoverer-1.discoverer:9095,discoverer-2.discoverer:9095
        - name: PLEIADES_CLUSTER_TLS_CERT_FILE
          value: /etc/pleiades-tls/tls.crt
        - name: PLEIADES_CLUSTER_TLS_KEY_FILE
          value: /etc/pleiades-tls/tls.key
        - name: PLEIADES_CLUSTER_TLS_CA_FILE
          value: /etc/pleiades-tls/ca.crt
        image: {{ .Values.image }}
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 10
        name: discoverer
        ports:
        - containerPort: 9090
          name: http
        - containerPort: 9095
          name: grpc
        readinessProbe:
          httpGet:
            path: /-/ready
            port: http
          initialDelaySeconds: 30
          periodSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 150
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 2
        volumeMounts:
        - mountPath: /etc/pleiades-tls
          name: tls
        - mountPath: /data
          name: data
        - mountPath: /etc/pleiades
          name: config
      securityContext:
{{- if .Values.fixedUsers }}
        fsGroup: 65532
{{- end }}
        fsGroupChangePolicy: OnRootMismatch
{{- if .Values.fixedUsers }}
        runAsGroup: 65532
{{- end }}
        runAsNonRoot: true
{{- if .Values.fixedUsers }}
        runAsUser: 65532
{{- end }}
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: pleiades-discoverer
      terminationGracePeriodSeconds: 60
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          secretName: pleiades-discoverer-tls
      - configMap:
          name: pleiades-config
        name: config
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  annotations:
    pleiades.io/ingesters: "{{ .Values.ingesters }}"
  labels:
    app.kubernetes.io/component: ingester
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: ingester
  namespace: {{ .Release.Namespace }}
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: {{ include "pleiades.replicas" . }}
  selector:
    matchLabels:
      app.kubernetes.io/component: ingester
      app.kubernetes.io/name: pleiades
  serviceName: ingester
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ingester
        app.kubernetes.io/name: pleiades
        app.kubernetes.io/part-of: pleiades
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: ingester
                  app.kubernetes.io/name: pleiades
              topologyKey: kubernetes.io/hostname
            weight: 100
      containers:
      - args:
        - ingester
        - --data-dir=/data
        - --storage.tsdb.retention.time={{ .Values.retention }}
        env:
        - name: PLEIADES_ID
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: PLEIADES_WEB_ADVERTISE_ADDRESS
          value: $(PLEIADES_ID).ingester.$(NAMESPACE):9090
        - name: PLEIADES_GRPC_ADVERTISE_ADDRESS
          value: $(PLEIADES_ID).ingester.$(NAMESPACE):9095
        - name: PLEIADES_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: PLEIADES_DISCOVERERS
          value: discoverer-0.discoverer:9095,discoverer-1.discoverer:9095,discoverer-2.discoverer:9095
        - name: PLEIADES_CLUSTER_TLS_CERT_FILE
          value: /etc/pleiades-tls/tls.crt
        - name: PLEIADES_CLUSTER_TLS_KEY_FILE
          value: /etc/pleiades-tls/tls.key
        - name: PLEIADES_CLUSTER_TLS_CA_FILE
          value: /etc/pleiades-tls/ca.crt
        image: {{ .Values.image }}
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 10
        name: ingester
        ports:
        - containerPort: 9090
          name: http
        - containerPort: 9095
          name: grpc
        readinessProbe:
          httpGet:
            path: /-/ready
            port: http
          initialDelaySeconds: 30
          periodSeconds: 5
        resources:
          limits:
            memory: {{ .Values.memoryLimit }}
          requests:
            cpu: {{ .Values.cpu }}
            memory: {{ .Values.memory }}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 150
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 2
        volumeMounts:
        - mountPath: /etc/pleiades-tls
          name: tls
        - mountPath: /data
          name: data
      securityContext:
{{- if .Values.fixedUsers }}
        fsGroup: 65532
{{- end }}
        fsGroupChangePolicy: OnRootMismatch
{{- if .Values.fixedUsers }}
        runAsGroup: 65532
{{- end }}
        runAsNonRoot: true
{{- if .Values.fixedUsers }}
        runAsUser: 65532
{{- end }}
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: pleiades-ingester
      terminationGracePeriodSeconds: 3600
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: ingester
            app.kubernetes.io/name: pleiades
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          secretName: pleiades-ingester-tls
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: {{ .Values.storage }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/component: ruler
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/part-of: pleiades
  name: ruler
  namespace: {{ .Release.Namespace }}
spec:
  podManagementPolicy: Parallel
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: ruler
      app.kubernetes.io/name: pleiades
  serviceName: ruler
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ruler
        app.kubernetes.io/name: pleiades
        app.kubernetes.io/part-of: pleiades
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: ruler
                  app.kubernetes.io/name: pleiades
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - ruler
        - --web.external-url=http://querier.{{ .Release.Namespace }}:9090
        env:
        - name: PLEIADES_ID
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: PLEIADES_WEB_ADVERTISE_ADDRESS
          value: $(PLEIADES_ID).ruler.$(NAMESPACE):9090
        - name: PLEIADES_GRPC_ADVERTISE_ADDRESS
          value: $(PLEIADES_ID).ruler.$(NAMESPACE):9095
        - name: PLEIADES_DISCOVERERS
          value: discoverer-0.discoverer:9095,discoverer-1.discoverer:9095,discoverer-2.discoverer:9095
        - name: PLEIADES_INGESTERS
          value: ingester-0.ingester:9095,ingester-1.ingester:9095
        - name: PLEIADES_QUERIERS
          value: querier:9095
        - name: PLEIADES_CLUSTER_TLS_CERT_FILE
          value: /etc/pleiades-tls/tls.crt
        - name: PLEIADES_CLUSTER_TLS_KEY_FILE
          value: /etc/pleiades-tls/tls.key
        - name: PLEIADES_CLUSTER_TLS_CA_FILE
          value: /etc/pleiades-tls/ca.crt
        image: {{ .Values.image }}
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 10
        name: ruler
        ports:
        - containerPort: 9090
          name: http
        - containerPort: 9095
          name: grpc
        readinessProbe:
          httpGet:
            path: /-/ready
            port: http
          periodSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 150
          httpGet:
            path: /-/healthy
            port: http
          periodSeconds: 2
        volumeMounts:
        - mountPath: /etc/pleiades-tls
          name: tls
      securityContext:
{{- if .Values.fixedUsers }}
        fsGroup: 65532
{{- end }}
        fsGroupChangePolicy: OnRootMismatch
{{- if .Values.fixedUsers }}
        runAsGroup: 65532
{{- end }}
        runAsNonRoot: true
{{- if .Values.fixedUsers }}
        runAsUser: 65532
{{- end }}
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      volumes:
      - name: tls
        secret:
          defaultMode: 288
          secretName: pleiades-ruler-tls
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: discoverer
  namespace: {{ .Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: discoverer
      app.kubernetes.io/name: pleiades
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: ingester
  namespace: {{ .Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: ingester
      app.kubernetes.io/name: pleiades
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: querier
  namespace: {{ .Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: querier
      app.kubernetes.io/name: pleiades
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: ruler
  namespace: {{ .Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: ruler
      app.kubernetes.io/name: pleiades
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-ingesters
  namespace: {{ .Release.Namespace }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - apps
      apiVersions:
      - v1
      operations:
      - UPDATE
      resourceNames:
      - ingester
      resources:
      - statefulsets
      - statefulsets/scale
  validations:
  - expression: has(object.spec.replicas) && object.spec.replicas >= {{ .Values.replicationFactor }}
    message: 'the replication factor is {{ .Values.replicationFactor }}: Pleiades needs at least {{ .Values.replicationFactor }} ingesters'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades-ingesters
  namespace: {{ .Release.Namespace }}
spec:
  matchResources:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ .Release.Namespace }}
  policyName: pleiades-ingesters
  validationActions:
  - Deny
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: pleiades
  namespace: {{ .Release.Namespace }}
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/name: pleiades
    ports:
    - port: http
    - port: grpc
  podSelector:
    matchLabels:
      app.kubernetes.io/name: pleiades
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: pleiades
  name: querier-http
  namespace: {{ .Release.Namespace }}
spec:
  ingress:
  - ports:
    - port: http
  podSelector:
    matchLabels:
      app.kubernetes.io/component: querier
      app.kubernetes.io/name: pleiades
  policyTypes:
  - Ingress
