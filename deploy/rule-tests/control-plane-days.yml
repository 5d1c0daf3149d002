# Cases that span hours or days, with fewer evaluations.
rule_files: [../base/rules/control-plane.rules.yml]
group_eval_order: [apiserver, apiserver-availability, apiserver-availability-30d, control-plane, scheduler, etcd, coredns]
evaluation_interval: 20m
tests:
  - name: server-side applies use up the error budget slowly
    interval: 1m
    input_series:
      - {series: 'apiserver_request_sli_duration_seconds_count{component="apiserver", group="apps", resource="deployments", scope="resource", subresource="", verb="APPLY", version="v1", job="apiserver", instance="10.0.0.1:6443"}', values: 0+600x600}
      - {series: 'apiserver_request_sli_duration_seconds_bucket{component="apiserver", group="apps", resource="deployments", scope="resource", subresource="", verb="APPLY", version="v1", le="1.0", job="apiserver", instance="10.0.0.1:6443"}', values: 0+588x200 118200+600x399}
    alert_rule_test:
      - {alertname: KubeAPIErrorBudgetBurn, eval_time: 3h}
      - alertname: KubeAPIErrorBudgetBurn
        eval_time: 200m
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: "2% of the API server's requests of the last 3 days failed or were slow"
              description: "Deployments, controllers and kubectl are delayed or fail. The dashboard \"Kubernetes / Control plane\" shows which requests are affected, and whether etcd is slow."
              runbook_url: /runbooks/kubeapierrorbudgetburn
      - {alertname: KubeAPIErrorBudgetBurn, eval_time: 10h}
  - name: a component that is gone is missed for days
    interval: 1m
    input_series:
      - {series: 'up{job="coredns", instance="10.0.0.5:9153", pod="coredns-1"}', values: 1 stale}
    alert_rule_test:
      - alertname: KubeComponentDown
        eval_time: 25h
        exp_alerts:
          - exp_labels: {job: coredns, severity: critical}
            exp_annotations:
              summary: "All instances of coredns are down"
              description: "Pods may not be placed, replaced or found until coredns is back. Check its pods in kube-system, or run `crictl ps -a` on their nodes."
              runbook_url: /runbooks/kubecomponentdown
