# Turns TLS off, so any pod can read and write all data, and join the cluster. It is for a cluster that was created without TLS,
# whose stored peer URLs cannot change.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: members.yaml
  - path: proxies.yaml
