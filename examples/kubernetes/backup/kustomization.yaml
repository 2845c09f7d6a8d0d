# Continuous backup to S3. The Secret gatehouse-backup holds ETCD_BACKUP_TO and the AWS_* variables.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: members.yaml
resources:
  - verify.yaml
