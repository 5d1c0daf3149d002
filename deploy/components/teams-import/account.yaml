apiVersion: v1
kind: ServiceAccount
metadata:
  name: pleiades-import
  namespace: monitoring
