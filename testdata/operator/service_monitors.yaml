apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: till
  namespace: shop
  labels: {team: sales}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {app.kubernetes.io/name: till}
  endpoints:
  - port: metrics
    interval: 10s
    metricRelabelings:
    - {sourceLabels: [__name__], regex: go_.+, action: drop}
  - port: stock
    path: /internal/metrics
    scheme: https
    basicAuth:
      username: {name: till-metrics, key: user}
      password: {name: till-metrics, key: password}
    tlsConfig:
      ca: {configMap: {name: shop-ca, key: ca.crt}}
      serverName: till.shop.svc
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: oven, namespace: bakery}
spec:
  selector:
    matchExpressions: [{key: heat, operator: In, values: [gas, wood]}]
  namespaceSelector: {matchNames: [bakery, cellar]}
  targetLabels: [heat]
  endpoints:
  - targetPort: 9100
    relabelings:
    - {sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}
---
# rejected: spec.endpoints[0].interval: not a valid duration string: "often"
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: scales, namespace: shop}
spec:
  selector: {matchLabels: {app: scales}}
  endpoints: [{port: metrics, interval: often}]
---
# rejected: spec.endpoints[0]: it accesses file system via bearer token file which Prometheus specification prohibits
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: safe, namespace: shop}
spec:
  selector: {matchLabels: {app: safe}}
  endpoints: [{port: metrics, bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token}]
---
# rejected: spec.endpoints[0].authorization.credentials: key "token" in secret "shop/forgotten" not found, or not readable
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: website, namespace: shop}
spec:
  selector: {matchLabels: {app: website}}
  endpoints: [{port: metrics, authorization: {credentials: {name: forgotten, key: token}}}]
