# Restores the backup to a new volume for the first pod, as a cluster of one that the other pods then join. This file is not
# part of the overlay; see docs/kubernetes.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-gatehouse-member-0
  labels: {app.kubernetes.io/name: gatehouse-member}
spec:  # as in the StatefulSet
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 8Gi}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: gatehouse-restore
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 2379
        runAsGroup: 2379
        fsGroup: 2379
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: restore
          image: gatehouse:0.7.0-nonroot  # use the repository in your registry
          envFrom:
            - secretRef: {name: gatehouse-backup}
          env:
            - {name: PEER_URL, value: "https://gatehouse-member-0.gatehouse-member:2380"}  # http with the plaintext overlay
          command:  # add --to-time or --to-revision for an earlier state
            - gatehousectl
            - backup
            - restore
            - $(ETCD_BACKUP_TO)
            - --data-dir=/var/lib/etcd/data
            - --name=gatehouse-member-0
            - --initial-cluster=gatehouse-member-0=$(PEER_URL)
            - --initial-advertise-peer-urls=$(PEER_URL)
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-gatehouse-member-0}
