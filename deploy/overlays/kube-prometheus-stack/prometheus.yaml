# The names are those of a release `kube-prometheus-stack` in the namespace `monitoring`.
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata:
  name: kube-prometheus-stack-prometheus
  namespace: monitoring
spec:
  scrapeInterval: 30s
  serviceDiscoveryRole: Endpoints
  alerting:
    alertmanagers:
      - {namespace: monitoring, name: alertmanager-operated, port: http-web}
  # The series of kubelets keep the name of the stack's Service, so that they continue the imported ones.
  scrapeClasses:
    - name: default
      default: true
      relabelings:
        - {sourceLabels: [namespace, service], regex: kube-system;kubelet, targetLabel: service, replacement: kube-prometheus-stack-kubelet}
  serviceMonitorSelector: &release
    matchLabels: {release: kube-prometheus-stack}
  podMonitorSelector: *release
  probeSelector: *release
  scrapeConfigSelector: *release
  ruleSelector: *release
  serviceMonitorNamespaceSelector: {}
  podMonitorNamespaceSelector: {}
  probeNamespaceSelector: {}
  scrapeConfigNamespaceSelector: {}
  ruleNamespaceSelector: {}
