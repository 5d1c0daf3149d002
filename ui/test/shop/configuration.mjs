// The configuration files for monitoring the shop.

/** Returns a job like the one that is generated for a PodMonitor. */
const podMonitor = (kubernetes, namespace, app) => `
  - job_name: podMonitor/${namespace}/${app}/0
    kubernetes_sd_configs: [{role: pod, api_server: "http://127.0.0.1:${kubernetes}", namespaces: {names: [${namespace}]}}]
    honor_labels: true
    convert_classic_histograms_to_nhcb: true
    always_scrape_classic_histograms: true
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_label_app, __meta_kubernetes_pod_labelpresent_app], regex: (${app});true, action: keep}
      - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: metrics, action: keep}
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
      - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}
      - {source_labels: [__meta_kubernetes_pod_label_version], target_label: version}
      - {source_labels: [__meta_kubernetes_pod_label_app], target_label: job}`;

/** Returns the files by name. */
export function configuration({ pods, kubernetes, alertmanager, interval }) {
  const monitors = new Set(pods.map(({ namespace, app, monitor = app }) => podMonitor(kubernetes, namespace, monitor)));
  return {
    "prometheus.yml": `
global: {scrape_interval: ${interval}, evaluation_interval: ${interval}, external_labels: {cluster: shop}}
rule_files: [rules.yml]
alerting:
  alert_relabel_configs: [{source_labels: [namespace], target_label: team}]
  alertmanagers: [{static_configs: [{targets: ["127.0.0.1:${alertmanager}"]}]}]
scrape_configs:${[...monitors].join("")}
  - job_name: annotated-pods
    kubernetes_sd_configs: [{role: pod, api_server: "http://127.0.0.1:${kubernetes}", namespaces: {names: [search]}}]
    relabel_configs: [{source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: "true", action: keep}]
  - job_name: pleiades
    file_sd_configs: [{files: [data/members.json]}]
`,
    "rules.yml": `
groups:
  - name: shop
    rules:
      - alert: HighErrorRate
        expr: 100 * sum by (namespace, job) (rate(http_requests_total{code=~"5.."}[5m])) / sum by (namespace, job) (rate(http_requests_total[5m])) > 1.4
        labels: {severity: critical}
        annotations: {summary: '{{ $labels.job }} answers {{ printf "%.1f" $value }} % of requests with an error'}
      - alert: SlowRequests
        expr: histogram_quantile(0.99, sum by (job, le) (rate(http_request_duration_seconds_bucket[5m]))) > 1
        for: 1h
        labels: {severity: warning}
        annotations: {summary: "The slowest requests to {{ $labels.job }} take more than a second"}
      - {record: "job:http_requests:rate5m", expr: "sum by (job) (rate(http_requests_total[5m]))"}
  - name: platform
    rules:
      - alert: TargetDown
        expr: 100 * (1 - avg by (namespace, job) (up{namespace!=""})) > 10
        labels: {severity: critical}
        annotations: {summary: "Some pods of {{ $labels.job }} cannot be scraped"}
      - {alert: CacheUnused, expr: "rate(cache_hit_total[5m]) == 0"}
      - alert: NodeNotReady
        expr: max by (node) (kube_node_status_condition{condition="Ready", status="true"}) == 0
        labels: {severity: warning}
`,
    "alertmanager.yml": `
route: {receiver: platform, routes: [{matchers: [team=checkout], receiver: shop-oncall}]}
receivers: [{name: platform}, {name: shop-oncall}]
`,
  };
}
