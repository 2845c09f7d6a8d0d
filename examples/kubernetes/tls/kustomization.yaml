# Mutual TLS for peers, members and proxies. It needs the Secrets that make-certificates prepares.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: members.yaml
  - path: proxies.yaml
