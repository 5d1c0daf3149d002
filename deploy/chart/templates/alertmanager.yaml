# Generated from the kustomize manifests by `make chart`.
{{- if .Values.alertmanager }}
---
apiVersion: v1
stringData:
  alertmanager.yml: {{ printf "%q" .Values.alertmanagerConfig }}
kind: Secret
metadata:
  name: alertmanager
  namespace: {{ .Release.Namespace }}
type: Opaque
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: alertmanager
  name: alertmanager
  namespace: {{ .Release.Namespace }}
spec:
  clusterIP: None
  ports:
  - name: http
    port: 9093
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: alertmanager
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/name: alertmanager
  name: alertmanager
  namespace: {{ .Release.Namespace }}
spec:
  podManagementPolicy: Parallel
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: alertmanager
  serviceName: alertmanager
  template:
    metadata:
      annotations:
        prometheus.io/port: "9093"
        prometheus.io/scrape: "true"
        checksum/config: {{ .Values.alertmanagerConfig | sha256sum }}
      labels:
        app.kubernetes.io/name: alertmanager
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: alertmanager
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - --config.file=/etc/alertmanager/alertmanager.yml
        - --storage.path=/alertmanager
        - --cluster.listen-address=[$(POD_IP)]:9094
        - --cluster.peer=alertmanager-0.alertmanager:9094
        - --cluster.peer=alertmanager-1.alertmanager:9094
        env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        image: quay.io/prometheus/alertmanager:v0.33.1
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /-/healthy
            port: http
        name: alertmanager
        ports:
        - containerPort: 9093
          name: http
        - containerPort: 9094
          name: cluster-tcp
        - containerPort: 9094
          name: cluster-udp
          protocol: UDP
        readinessProbe:
          httpGet:
            path: /-/ready
            port: http
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /etc/alertmanager
          name: config
        - mountPath: /alertmanager
          name: data
      securityContext:
{{- if .Values.fixedUsers }}
        fsGroup: 65534
{{- end }}
{{- if .Values.fixedUsers }}
        runAsGroup: 65534
{{- end }}
        runAsNonRoot: true
{{- if .Values.fixedUsers }}
        runAsUser: 65534
{{- end }}
        seccompProfile:
          type: RuntimeDefault
      volumes:
      - name: config
        secret:
          defaultMode: 288
          secretName: alertmanager
      - emptyDir: {}
        name: data
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: alertmanager
  namespace: {{ .Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: alertmanager
{{- end }}
