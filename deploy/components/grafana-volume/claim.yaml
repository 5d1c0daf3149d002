apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: grafana
  namespace: pleiades
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 1Gi
