apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
labels:
  - pairs:
      app.kubernetes.io/part-of: pleiades
    includeSelectors: false
resources:
  - certificates.yaml
  - network.yaml
  - rbac.yaml
  - scaling.yaml
  - discoverer.yaml
  - ingester.yaml
  - querier.yaml
  - ruler.yaml
configMapGenerator:
  - name: pleiades-config
    files:
      - prometheus.yml
      - rules.yml
      - rules/control-plane.rules.yml
      - rules/kubernetes.rules.yml
      - rules/node.rules.yml
      - rules/pleiades.rules.yml
      - rules/targets.rules.yml
generatorOptions:
  # Discoverers watch the mounted volume and reload the configuration when it changes.
  disableNameSuffixHash: true
