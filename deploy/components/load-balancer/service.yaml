apiVersion: v1
kind: Service
metadata:
  name: querier-external
  namespace: pleiades
  labels:
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/component: querier
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: pleiades
    app.kubernetes.io/component: querier
  ports:
    - name: http
      port: 9090
