# Replays the backup once a day. The Job fails if any part of it cannot be restored, or if it is no longer written.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: gatehouse-backup-verify
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: 43200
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
            - name: verify
              image: gatehouse:0.7.0-nonroot
              envFrom:
                - secretRef: {name: gatehouse-backup}
              command: [gatehousectl, backup, verify, $(ETCD_BACKUP_TO), --work-dir=/scratch, --max-age=1h]
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: scratch, mountPath: /scratch}
          volumes:
            - name: scratch  # for two databases
              emptyDir: {}
