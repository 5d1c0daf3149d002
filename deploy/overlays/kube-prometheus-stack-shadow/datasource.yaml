apiVersion: 1
datasources:
  - name: Pleiades
    uid: pleiades
    type: prometheus
    access: proxy
    url: http://querier.pleiades:9090
    jsonData:
      httpMethod: POST
      prometheusType: Prometheus
      prometheusVersion: 3.14.0
      timeInterval: 30s
