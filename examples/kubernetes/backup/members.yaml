apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: gatehouse-member
spec:
  template:
    spec:
      containers:
        - name: member
          envFrom:
            - secretRef: {name: gatehouse-backup}
          env:
            - name: ETCD_BACKUP_TO  # named here so that a Secret without it stops the rollout
              valueFrom:
                secretKeyRef: {name: gatehouse-backup, key: ETCD_BACKUP_TO}
