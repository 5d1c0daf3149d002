# Each alert waits for its time, fires, and is quiet once the values are back within its limit.
rule_files: [../base/rules/control-plane.rules.yml]
group_eval_order: [apiserver, apiserver-availability, apiserver-availability-30d, control-plane, scheduler, etcd, coredns]
tests:
  - name: KubeAPIErrorBudgetBurn
    input_series:
      - {series: 'apiserver_request_sli_duration_seconds_count{job="apiserver", verb="POST"}', values: 0+600x60}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="POST", le="1.0"}', values: 0+480x25 12600+600x34}
    alert_rule_test:
      - {alertname: KubeAPIErrorBudgetBurn, eval_time: 1m}
      - alertname: KubeAPIErrorBudgetBurn
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "20% of the API server's requests of the last hour failed or were slow"
              description: "Deployments, controllers and kubectl are delayed or fail. The dashboard \"Kubernetes / Control plane\" shows which requests are affected, and whether etcd is slow."
              runbook_url: /runbooks/kubeapierrorbudgetburn
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "20% of the API server's requests of the last 6 hours failed or were slow"
              description: "Deployments, controllers and kubectl are delayed or fail. The dashboard \"Kubernetes / Control plane\" shows which requests are affected, and whether etcd is slow."
              runbook_url: /runbooks/kubeapierrorbudgetburn
      - {alertname: KubeAPIErrorBudgetBurn, eval_time: 60m}
  - name: KubeComponentDown
    input_series:
      - {series: 'up{job="etcd", instance="etcd-1"}', values: 1 0x14 1x9}
    alert_rule_test:
      - {alertname: KubeComponentDown, eval_time: 4m}
      - alertname: KubeComponentDown
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: etcd, severity: critical}
            exp_annotations:
              summary: "All instances of etcd are down"
              description: "Pods may not be placed, replaced or found until etcd is back. Check its pods in kube-system, or run `crictl ps -a` on their nodes."
              runbook_url: /runbooks/kubecomponentdown
      - {alertname: KubeComponentDown, eval_time: 25m}
  - name: KubeComponentInstanceDown
    input_series:
      - {series: 'up{job="etcd", instance="10.0.0.1:2381", node="node-1"}', values: 0x25 1x9}
      - {series: 'up{job="etcd", instance="10.0.0.2:2381", node="node-2"}', values: 1x35}
      - {series: 'up{job="kube-scheduler", instance="10.0.0.1:10259", node="node-1"}', values: 0x35}
    alert_rule_test:
      - {alertname: KubeComponentInstanceDown, eval_time: 14m}
      - alertname: KubeComponentInstanceDown
        eval_time: 25m
        exp_alerts:
          - exp_labels: {instance: "10.0.0.1:2381", job: etcd, node: node-1, severity: warning}
            exp_annotations:
              summary: "etcd on 10.0.0.1:2381 does not answer scrapes"
              description: "Other instances of etcd still answer. Check node-1 before you stop another one."
              runbook_url: /runbooks/kubecomponentinstancedown
      - {alertname: KubeComponentInstanceDown, eval_time: 35m}
  - name: KubeMetricsUnreachable
    input_series:
      - {series: 'up{job="etcd", instance="etcd-1"}', values: 0x25 1x9}
    alert_rule_test:
      - {alertname: KubeMetricsUnreachable, eval_time: 14m}
      - alertname: KubeMetricsUnreachable
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: etcd, severity: info}
            exp_annotations:
              summary: "The metrics of etcd cannot be reached"
              description: "Alerts about etcd cannot fire. kubeadm binds its metrics to loopback by default: change that address, or silence this alert."
              runbook_url: /runbooks/kubemetricsunreachable
      - {alertname: KubeMetricsUnreachable, eval_time: 35m}
  - name: KubeVersionMismatch
    input_series:
      - {series: 'kubernetes_build_info{git_version="v1.34.3", major="1", minor="34", job="apiserver", instance="10.0.0.1:6443"}', values: 1x80}
      - {series: 'kubernetes_build_info{git_version="v1.33.5", major="1", minor="33", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: 1x70 stale}
      - {series: 'kubernetes_build_info{git_version="v1.34.1", major="1", minor="34", job="kubelet", metrics_path="/metrics", instance="node-1", node="node-1"}', values: _x71 1x9}
    alert_rule_test:
      - {alertname: KubeVersionMismatch, eval_time: 59m}
      - alertname: KubeVersionMismatch
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: "The control plane and the kubelets run 2 minor versions of Kubernetes"
              description: "An upgrade is unfinished, and may block the next one. `count by (job, git_version) (kubernetes_build_info)` shows what is left."
              runbook_url: /runbooks/kubeversionmismatch
      - {alertname: KubeVersionMismatch, eval_time: 80m}
  - name: KubeAPITerminatedRequests
    input_series:
      - {series: 'apiserver_request_terminations_total{code="429", resource="pods", verb="LIST", job="apiserver", instance="10.0.0.1:6443"}', values: 0+25x20 519+19x9}
      - {series: 'apiserver_request_total{code="429", resource="pods", verb="LIST", job="apiserver", instance="10.0.0.1:6443"}', values: 0+25x20 519+19x9}
      - {series: 'apiserver_request_total{code="200", resource="pods", verb="LIST", job="apiserver", instance="10.0.0.1:6443"}', values: 0+75x20 1581+81x9}
    alert_rule_test:
      - {alertname: KubeAPITerminatedRequests, eval_time: 9m}
      - alertname: KubeAPITerminatedRequests
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The API server rejects or aborts 25% of its requests to protect itself"
              description: "Controllers and kubectl must retry. apiserver_flowcontrol_rejected_requests_total shows which clients send too much."
              runbook_url: /runbooks/kubeapiterminatedrequests
      - {alertname: KubeAPITerminatedRequests, eval_time: 30m}
  - name: KubeClientErrors
    input_series:
      - {series: 'rest_client_requests_total{job="kubelet", instance="node-1", code="503"}', values: 0+20x25 509+9x9}
      - {series: 'rest_client_requests_total{job="kubelet", instance="node-1", code="200"}', values: 0+980x35}
    alert_rule_test:
      - {alertname: KubeClientErrors, eval_time: 14m}
      - alertname: KubeClientErrors
        eval_time: 25m
        exp_alerts:
          - exp_labels: {instance: node-1, job: kubelet, severity: warning}
            exp_annotations:
              summary: "2% of the requests of kubelet node-1 to the API server fail"
              description: "The component does its work late or not at all. Read the log of kubelet on node-1, or that of the API server if other clients fail, too."
              runbook_url: /runbooks/kubeclienterrors
      - {alertname: KubeClientErrors, eval_time: 35m}
  - name: KubeClientCertificateExpiration
    input_series:
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="604800.0"}', values: 0+60x15 900+0x9}
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="2.592e+06"}', values: 0+60x25}
      - {series: 'apiserver_client_certificate_expiration_seconds_bucket{job="apiserver", le="+Inf"}', values: 0+60x25}
      - {series: 'apiserver_client_certificate_expiration_seconds_count{job="apiserver"}', values: 0+60x25}
    alert_rule_test:
      - {alertname: KubeClientCertificateExpiration, eval_time: 4m}
      - alertname: KubeClientCertificateExpiration
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: apiserver, severity: warning}
            exp_annotations:
              summary: "A client of the API server uses a certificate that expires in 1h 40m 48s"
              description: "That client then loses its access. On kubeadm clusters, start with `kubeadm certs check-expiration`."
              runbook_url: /runbooks/kubeclientcertificateexpiration
      - {alertname: KubeClientCertificateExpiration, eval_time: 25m}
  - name: KubeAggregatedAPIDown
    input_series:
      - {series: 'aggregator_unavailable_apiservice{name="v1beta1.metrics.k8s.io"}', values: 1x20 0x9}
    alert_rule_test:
      - {alertname: KubeAggregatedAPIDown, eval_time: 9m}
      - alertname: KubeAggregatedAPIDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {name: "v1beta1.metrics.k8s.io", severity: warning}
            exp_annotations:
              summary: "The API v1beta1.metrics.k8s.io, which an extension server provides, is not available"
              description: "Its clients fail, and deleting a namespace may hang. `kubectl describe apiservice v1beta1.metrics.k8s.io` shows the reason."
              runbook_url: /runbooks/kubeaggregatedapidown
      - {alertname: KubeAggregatedAPIDown, eval_time: 30m}
  - name: KubeAggregatedAPIErrors
    input_series:
      - {series: 'aggregator_unavailable_apiservice{name="v1beta1.metrics.k8s.io", job="apiserver", instance="10.0.0.1:6443"}', values: 0x1 1x1 0x1 1x1 0x1 1x1 0x1 1x1 0x1 1x1 0x30}
    alert_rule_test:
      - {alertname: KubeAggregatedAPIErrors, eval_time: 19m}
      - alertname: KubeAggregatedAPIErrors
        eval_time: 30m
        exp_alerts:
          - exp_labels: {name: "v1beta1.metrics.k8s.io", severity: warning}
            exp_annotations:
              summary: "The API v1beta1.metrics.k8s.io, which an extension server provides, keeps failing and returning"
              description: "Its clients fail at times. `kubectl get apiservice v1beta1.metrics.k8s.io` names its Service: look for restarts of the pods behind it."
              runbook_url: /runbooks/kubeaggregatedapierrors
      - {alertname: KubeAggregatedAPIErrors, eval_time: 50m}
  - name: EtcdNoLeader
    input_series:
      - {series: 'etcd_server_has_leader{job="etcd", instance="etcd-1"}', values: 0x11 1x9}
    alert_rule_test:
      - {alertname: EtcdNoLeader, eval_time: 0m}
      - alertname: EtcdNoLeader
        eval_time: 11m
        exp_alerts:
          - exp_labels: {instance: etcd-1, job: etcd, severity: critical}
            exp_annotations:
              summary: "etcd on etcd-1 has no leader"
              description: "This member cannot write, and without a majority nothing in the cluster can change. Check that etcd-1 reaches the other members."
              runbook_url: /runbooks/etcdnoleader
      - {alertname: EtcdNoLeader, eval_time: 21m}
  - name: EtcdSlowDisk
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="etcd-1", le="0.256"}', values: 0+0x20 60+60x9}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="etcd-1", le="0.512"}', values: 0+60x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="etcd-1", le="+Inf"}', values: 0+60x30}
    alert_rule_test:
      - {alertname: EtcdSlowDisk, eval_time: 9m}
      - alertname: EtcdSlowDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: etcd-1, severity: warning}
            exp_annotations:
              summary: "Disk syncs of etcd on etcd-1 take 509.4ms"
              description: "Writes to the API server are slow, and etcd may lose its leader. Check what else uses the disk of etcd-1."
              runbook_url: /runbooks/etcdslowdisk
      - {alertname: EtcdSlowDisk, eval_time: 30m}
  - name: EtcdDatabaseAlmostFull
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="etcd", instance="etcd-1"}', values: 81x20 80x9}
      - {series: 'etcd_server_quota_backend_bytes{job="etcd", instance="etcd-1"}', values: 100x30}
    alert_rule_test:
      - {alertname: EtcdDatabaseAlmostFull, eval_time: 9m}
      - alertname: EtcdDatabaseAlmostFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: etcd-1, job: etcd, severity: critical}
            exp_annotations:
              summary: "The database of etcd on etcd-1 has reached 81% of its quota"
              description: "At the quota, etcd refuses all writes. Delete unused objects, then compact and defragment etcd-1."
              runbook_url: /runbooks/etcddatabasealmostfull
      - {alertname: EtcdDatabaseAlmostFull, eval_time: 30m}
  - name: CoreDNSErrors
    input_series:
      - {series: 'coredns_dns_responses_total{job="coredns", rcode="SERVFAIL"}', values: 0+40x20 829+29x9}
      - {series: 'coredns_dns_responses_total{job="coredns", rcode="NOERROR"}', values: 0+960x30}
    alert_rule_test:
      - {alertname: CoreDNSErrors, eval_time: 9m}
      - alertname: CoreDNSErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "CoreDNS fails to answer 4% of all requests"
              description: "Pods cannot resolve some names. Read the log of CoreDNS, and check that its upstream servers answer."
              runbook_url: /runbooks/corednserrors
      - {alertname: CoreDNSErrors, eval_time: 30m}
