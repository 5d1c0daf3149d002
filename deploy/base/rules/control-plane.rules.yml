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
        expr: sum by (code, resource) (rate(apiserver_request_total{job="apiserver", verb=~"POST|PUT|PATCH|APPLY|DELETE"}[5m]))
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
            rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"POST|PUT|PATCH|APPLY|DELETE"}[5m])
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
        expr: sum(rate(apiserver_request_sli_duration_seconds_count{job="apiserver", verb=~"POST|PUT|PATCH|APPLY|DELETE"}[5m]))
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
          sum(rate(apiserver_request_sli_duration_seconds_count{job="apiserver", verb=~"POST|PUT|PATCH|APPLY|DELETE"}[5m]))
            - sum(rate(apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb=~"POST|PUT|PATCH|APPLY|DELETE", le=~"1(\\.0)?"}[5m]))
            + (sum(rate(apiserver_request_total{job="apiserver", verb=~"POST|PUT|PATCH|APPLY|DELETE", code=~"5.."}[5m])) or vector(0))
      # The error budget is 1 % of the requests in 30 days. These alerts fire when it is used up much faster.
      - alert: KubeAPIErrorBudgetBurn
        expr: |
          sum(avg_over_time(verb:apiserver_requests_bad:rate5m[1h])) / sum(avg_over_time(verb:apiserver_requests:rate5m[1h])) > 14.4 * 0.01
            and sum(verb:apiserver_requests_bad:rate5m) / sum(verb:apiserver_requests:rate5m) > 14.4 * 0.01
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the API server's requests of the last hour failed or were slow"
          description: >-
            Deployments, controllers and kubectl are delayed or fail.
            The dashboard "Kubernetes / Control plane" shows which requests are affected, and whether etcd is slow.
          runbook_url: "{{ $externalURL }}/runbooks/kubeapierrorbudgetburn"
      - alert: KubeAPIErrorBudgetBurn
        expr: |
          sum(avg_over_time(verb:apiserver_requests_bad:rate5m[6h])) / sum(avg_over_time(verb:apiserver_requests:rate5m[6h])) > 6 * 0.01
            and sum(avg_over_time(verb:apiserver_requests_bad:rate5m[30m])) / sum(avg_over_time(verb:apiserver_requests:rate5m[30m])) > 6 * 0.01
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the API server's requests of the last 6 hours failed or were slow"
          description: >-
            Deployments, controllers and kubectl are delayed or fail.
            The dashboard "Kubernetes / Control plane" shows which requests are affected, and whether etcd is slow.
          runbook_url: "{{ $externalURL }}/runbooks/kubeapierrorbudgetburn"
  - name: apiserver-availability-30d
    interval: 5m
    rules:
      - record: apiserver_request:availability30d
        expr: 1 - avg_over_time(verb:apiserver_requests_bad:rate5m[30d]) / avg_over_time(verb:apiserver_requests:rate5m[30d])
      - record: apiserver_request:availability30d
        labels: {verb: all}
        expr: 1 - sum(avg_over_time(verb:apiserver_requests_bad:rate5m[30d])) / sum(avg_over_time(verb:apiserver_requests:rate5m[30d]))
      - alert: KubeAPIErrorBudgetBurn
        expr: |
          sum(avg_over_time(verb:apiserver_requests_bad:rate5m[3d])) / sum(avg_over_time(verb:apiserver_requests:rate5m[3d])) > 0.01
            and sum(avg_over_time(verb:apiserver_requests_bad:rate5m[6h])) / sum(avg_over_time(verb:apiserver_requests:rate5m[6h])) > 0.01
        for: 3h
        labels: {severity: info}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the API server's requests of the last 3 days failed or were slow"
          description: >-
            Deployments, controllers and kubectl are delayed or fail.
            The dashboard "Kubernetes / Control plane" shows which requests are affected, and whether etcd is slow.
          runbook_url: "{{ $externalURL }}/runbooks/kubeapierrorbudgetburn"

  - name: control-plane
    interval: 1m
    rules:
      # Ignores components that have not been up within the last week.
      - alert: KubeComponentDown
        expr: |
          max by (job) (max_over_time(up{job=~"apiserver|kube-scheduler|kube-controller-manager|etcd|coredns"}[7d])) == 1
            unless max by (job) (up) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "All instances of {{ $labels.job }} are down"
          description: >-
            Pods may not be placed, replaced or found until {{ $labels.job }} is back.
            Check its pods in kube-system, or run `crictl ps -a` on their nodes.
          runbook_url: "{{ $externalURL }}/runbooks/kubecomponentdown"
      - alert: KubeComponentInstanceDown
        expr: |
          max by (job, instance, node) (up{job=~"apiserver|kube-scheduler|kube-controller-manager|etcd|kubelet"} == 0)
            and on (job) up == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} on {{ $labels.instance }} does not answer scrapes"
          description: "Other instances of {{ $labels.job }} still answer. Check {{ or $labels.node $labels.instance }} before you stop another one."
          runbook_url: "{{ $externalURL }}/runbooks/kubecomponentinstancedown"
      - alert: KubeMetricsUnreachable
        expr: |
          max by (job) (max_over_time(up{job=~"kube-scheduler|kube-controller-manager|etcd"}[7d])) == 0
            and on (job) up
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "The metrics of {{ $labels.job }} cannot be reached"
          description: "Alerts about {{ $labels.job }} cannot fire. kubeadm binds its metrics to loopback by default: change that address, or silence this alert."
          runbook_url: "{{ $externalURL }}/runbooks/kubemetricsunreachable"
      - alert: KubeVersionMismatch
        expr: |
          count(count by (release) (
            label_replace(
              kubernetes_build_info{job=~"apiserver|kube-scheduler|kube-controller-manager|kubelet"},
              "release", "$1", "git_version", "v([0-9]+[.][0-9]+).*"
            )
          )) > 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "The control plane and the kubelets run {{ $value }} minor versions of Kubernetes"
          description: "An upgrade is unfinished, and may block the next one. `count by (job, git_version) (kubernetes_build_info)` shows what is left."
          runbook_url: "{{ $externalURL }}/runbooks/kubeversionmismatch"
      - alert: KubeAPITerminatedRequests
        expr: |
          sum(rate(apiserver_request_terminations_total{job="apiserver"}[5m]))
            / sum(rate(apiserver_request_total{job="apiserver"}[5m]))
            > 0.2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The API server rejects or aborts {{ $value | humanizePercentage }} of its requests to protect itself"
          description: "Controllers and kubectl must retry. apiserver_flowcontrol_rejected_requests_total shows which clients send too much."
          runbook_url: "{{ $externalURL }}/runbooks/kubeapiterminatedrequests"
      - alert: KubeClientErrors
        expr: |
          sum by (job, instance) (rate(rest_client_requests_total{code=~"5.."}[5m]))
            / sum by (job, instance) (rate(rest_client_requests_total[5m]))
            > 0.01
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests of {{ $labels.job }} {{ $labels.instance }} to the API server fail"
          description: >-
            The component does its work late or not at all.
            Read the log of {{ $labels.job }} on {{ $labels.instance }}, or that of the API server if other clients fail, too.
          runbook_url: "{{ $externalURL }}/runbooks/kubeclienterrors"
      - alert: KubeClientCertificateExpiration
        expr: |
          histogram_quantile(0.01, sum by (job, le) (rate(apiserver_client_certificate_expiration_seconds_bucket{job="apiserver"}[5m])))
            < 7 * 24 * 3600
            and on (job) sum by (job) (rate(apiserver_client_certificate_expiration_seconds_count{job="apiserver"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A client of the API server uses a certificate that expires in {{ $value | humanizeDuration }}"
          description: "That client then loses its access. On kubeadm clusters, start with `kubeadm certs check-expiration`."
          runbook_url: "{{ $externalURL }}/runbooks/kubeclientcertificateexpiration"
      - alert: KubeAggregatedAPIDown
        expr: max by (name) (aggregator_unavailable_apiservice) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The API {{ $labels.name }}, which an extension server provides, is not available"
          description: "Its clients fail, and deleting a namespace may hang. `kubectl describe apiservice {{ $labels.name }}` shows the reason."
          runbook_url: "{{ $externalURL }}/runbooks/kubeaggregatedapidown"
      - alert: KubeAggregatedAPIErrors
        expr: max by (name) (changes(aggregator_unavailable_apiservice[30m])) > 4
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The API {{ $labels.name }}, which an extension server provides, keeps failing and returning"
          description: "Its clients fail at times. `kubectl get apiservice {{ $labels.name }}` names its Service: look for restarts of the pods behind it."
          runbook_url: "{{ $externalURL }}/runbooks/kubeaggregatedapierrors"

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
          summary: "etcd on {{ $labels.instance }} has no leader"
          description: >-
            This member cannot write, and without a majority nothing in the cluster can change.
            Check that {{ $labels.instance }} reaches the other members.
          runbook_url: "{{ $externalURL }}/runbooks/etcdnoleader"
      - alert: EtcdSlowDisk
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Disk syncs of etcd on {{ $labels.instance }} take {{ $value | humanizeDuration }}"
          description: "Writes to the API server are slow, and etcd may lose its leader. Check what else uses the disk of {{ $labels.instance }}."
          runbook_url: "{{ $externalURL }}/runbooks/etcdslowdisk"
      - alert: EtcdDatabaseAlmostFull
        expr: etcd_mvcc_db_total_size_in_bytes{job="etcd"} / etcd_server_quota_backend_bytes > 0.8
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The database of etcd on {{ $labels.instance }} has reached {{ $value | humanizePercentage }} of its quota"
          description: "At the quota, etcd refuses all writes. Delete unused objects, then compact and defragment {{ $labels.instance }}."
          runbook_url: "{{ $externalURL }}/runbooks/etcddatabasealmostfull"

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
          summary: "CoreDNS fails to answer {{ $value | humanizePercentage }} of all requests"
          description: "Pods cannot resolve some names. Read the log of CoreDNS, and check that its upstream servers answer."
          runbook_url: "{{ $externalURL }}/runbooks/corednserrors"
