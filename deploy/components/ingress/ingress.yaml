apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: querier
  namespace: pleiades
spec:
  rules:
    - host: metrics.example.com
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: querier
                port:
                  name: http
