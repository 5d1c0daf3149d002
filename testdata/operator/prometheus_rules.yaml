apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: sales, namespace: shop, uid: 5e1d2f60-0001}
spec:
  groups:
  - name: sales
    interval: 1m
    rules:
    - record: shop:sales:rate5m
      expr: sum by (shop) (rate(sales_total[5m]))
    - alert: NoSales
      expr: shop:sales:rate5m == 0
      for: 30m
      labels: {severity: ticket}
      annotations: {summary: "{{ $labels.shop }} sells nothing"}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: ovens, namespace: bakery, uid: 5e1d2f60-0002}
spec:
  groups:
  - name: ovens
    rules:
    - {alert: OvenCold, expr: oven_celsius < 180, for: 5m}
---
# rejected: group "orders", rule 1, "OrdersWait": could not parse expression: 1:17: parse error: unexpected end of input
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: orders, namespace: shop, uid: 5e1d2f60-0003}
spec:
  groups:
  - name: orders
    rules:
    - {alert: OrdersWait, expr: orders_waiting >}
