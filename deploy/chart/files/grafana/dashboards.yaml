apiVersion: 1
providers:
  - name: pleiades
    folder: Pleiades
    type: file
    options:
      path: /dashboards
