# Only the paths for pushing, in the spelling of Prometheus and of Mimir.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: push
  namespace: pleiades
spec:
  tls:
    - hosts: [metrics.example.com]
      secretName: pleiades-ingress-tls
  rules:
    - host: metrics.example.com
      http:
        paths:
          - path: /api/v1/write
            pathType: Prefix
            backend: {service: {name: querier, port: {name: http}}}
          - path: /api/v1/otlp
            pathType: Prefix
            backend: {service: {name: querier, port: {name: http}}}
          - path: /api/v1/push
            pathType: Prefix
            backend: {service: {name: querier, port: {name: http}}}
          - path: /otlp
            pathType: Prefix
            backend: {service: {name: querier, port: {name: http}}}
