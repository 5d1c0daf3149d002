# The Job as a component. Remove it from your overlay when the import is done, since a Job cannot be applied again with another image.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - job.yaml
