apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: querier
  namespace: pleiades
spec:
  parentRefs:
    - name: gateway
  hostnames: [metrics.example.com]
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      backendRefs:
        - name: querier
          port: 9090
