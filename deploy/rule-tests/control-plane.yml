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
            exp_annotations: {summary: "20% of the API server's requests of the last hour failed or were slow"}
          - exp_labels: {severity: warning}
            exp_annotations: {summary: "20% of the API server's requests of the last 6 hours failed or were slow"}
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
            exp_annotations: {summary: "All instances of etcd are down"}
      - {alertname: KubeComponentDown, eval_time: 25m}
  - name: KubeMetricsUnreachable
    input_series:
      - {series: 'up{job="etcd", instance="etcd-1"}', values: 0x25 1x9}
    alert_rule_test:
      - {alertname: KubeMetricsUnreachable, eval_time: 14m}
      - alertname: KubeMetricsUnreachable
        eval_time: 25m
        exp_alerts:
          - exp_labels: {job: etcd, severity: info}
            exp_annotations: {summary: "The metrics of etcd cannot be reached. kubeadm binds them to loopback by default"}
      - {alertname: KubeMetricsUnreachable, eval_time: 35m}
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
            exp_annotations: {summary: "2% of the requests of kubelet node-1 to the API server fail"}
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
            exp_annotations: {summary: "A client of the API server uses a certificate that expires in 1h 40m 48s"}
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
            exp_annotations: {summary: "The API v1beta1.metrics.k8s.io, which an extension server provides, is not available"}
      - {alertname: KubeAggregatedAPIDown, eval_time: 30m}
  - name: EtcdNoLeader
    input_series:
      - {series: 'etcd_server_has_leader{job="etcd", instance="etcd-1"}', values: 0x11 1x9}
    alert_rule_test:
      - {alertname: EtcdNoLeader, eval_time: 0m}
      - alertname: EtcdNoLeader
        eval_time: 11m
        exp_alerts:
          - exp_labels: {instance: etcd-1, job: etcd, severity: critical}
            exp_annotations: {summary: "etcd on etcd-1 has no leader"}
      - {alertname: EtcdNoLeader, eval_time: 21m}
  - name: EtcdSlowDisk
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="etcd-1", le="0.5"}', values: 0+0x20 60+60x9}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="etcd-1", le="1.0"}', values: 0+60x30}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd", instance="etcd-1", le="+Inf"}', values: 0+60x30}
    alert_rule_test:
      - {alertname: EtcdSlowDisk, eval_time: 9m}
      - alertname: EtcdSlowDisk
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: etcd-1, severity: warning}
            exp_annotations: {summary: "Disk syncs of etcd on etcd-1 take 995ms"}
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
            exp_annotations: {summary: "The database of etcd on etcd-1 has reached 81% of its quota"}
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
            exp_annotations: {summary: "CoreDNS fails to answer 4% of all requests"}
      - {alertname: CoreDNSErrors, eval_time: 30m}
