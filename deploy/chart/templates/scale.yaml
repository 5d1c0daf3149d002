{{- with include "pleiades.changes" . | fromJson }}
# Applies new values of `ingesters` and `replicationFactor` to a running cluster. If one change needs the other, it is repeated until that is done.
apiVersion: batch/v1
kind: Job
metadata:
  name: pleiades-scale
  namespace: {{ $.Release.Namespace }}
  labels:
    app.kubernetes.io/part-of: pleiades
  annotations:
    helm.sh/hook: post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 10
  template:
    metadata:
      labels:
        app.kubernetes.io/name: pleiades
        app.kubernetes.io/component: scale
    spec:
      serviceAccountName: pleiades-discoverer
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        {{- if $.Values.fixedUsers }}
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
        {{- range $name, $argument := . }}
        - name: {{ $name }}
          image: {{ $.Values.image }}
          args: [scale, {{ quote $argument }}]
          env:
            - name: PLEIADES_DISCOVERERS
              value: discoverer-0.discoverer:9095,discoverer-1.discoverer:9095,discoverer-2.discoverer:9095
            - name: PLEIADES_CLUSTER_TLS_CERT_FILE
              value: /etc/pleiades-tls/tls.crt
            - name: PLEIADES_CLUSTER_TLS_KEY_FILE
              value: /etc/pleiades-tls/tls.key
            - name: PLEIADES_CLUSTER_TLS_CA_FILE
              value: /etc/pleiades-tls/ca.crt
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: tls
              mountPath: /etc/pleiades-tls
        {{- end }}
      volumes:
        - name: tls
          secret:
            secretName: pleiades-discoverer-tls
            defaultMode: 0440
{{- end }}
