# Generated from the kustomize manifests by `make chart`.
{{- if .Values.grafana }}
---
apiVersion: v1
data:
  dashboards.yaml: |
    apiVersion: 1
    providers:
      - name: pleiades
        folder: Pleiades
        type: file
        options:
          path: /dashboards
  grafana.ini: |
    [analytics]
    reporting_enabled = false
    check_for_updates = false
    check_for_plugin_updates = false

    [auth]
    disable_login_form = true

    [auth.anonymous]
    enabled = true
    org_role = Viewer

    [dashboards]
    default_home_dashboard_path = /dashboards/kubernetes-cluster.json

    [plugins]
    preinstall_disabled = true

    [security]
    # An administrator with the password "admin" would exist otherwise.
    disable_initial_admin_creation = true
kind: ConfigMap
metadata:
  name: grafana-m572964fg8
  namespace: {{ .Release.Namespace }}
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: grafana
  name: grafana
  namespace: {{ .Release.Namespace }}
spec:
  ports:
  - name: http
    port: 3000
  selector:
    app.kubernetes.io/name: grafana
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: grafana
  name: grafana
  namespace: {{ .Release.Namespace }}
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: grafana
  template:
    metadata:
      annotations:
        prometheus.io/port: "3000"
        prometheus.io/scrape: "true"
      labels:
        app.kubernetes.io/name: grafana
    spec:
      automountServiceAccountToken: false
      containers:
      - image: grafana/grafana:13.1.3
        name: grafana
        ports:
        - containerPort: 3000
          name: http
        readinessProbe:
          httpGet:
            path: /api/health
            port: http
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/grafana/grafana.ini
          name: config
          subPath: grafana.ini
        - mountPath: /etc/grafana/provisioning/dashboards/dashboards.yaml
          name: config
          subPath: dashboards.yaml
        - mountPath: /etc/grafana/provisioning/datasources
          name: datasource
        - mountPath: /dashboards
          name: dashboards
        - mountPath: /var/lib/grafana
          name: data
        - mountPath: /tmp
          name: tmp
      securityContext:
{{- if .Values.fixedUsers }}
        fsGroup: 472
{{- end }}
{{- if .Values.fixedUsers }}
        runAsGroup: 472
{{- end }}
        runAsNonRoot: true
{{- if .Values.fixedUsers }}
        runAsUser: 472
{{- end }}
        seccompProfile:
          type: RuntimeDefault
      volumes:
      - configMap:
          name: grafana-m572964fg8
        name: config
      - configMap:
          name: pleiades-datasource
        name: datasource
      - name: dashboards
        projected:
          sources:
          - configMap:
              name: pleiades-dashboards-kubernetes
          - configMap:
              name: pleiades-dashboards-pleiades
      - emptyDir: {}
        name: data
      - emptyDir: {}
        name: tmp
{{- end }}
