{{- if and .Values.backup.to .Values.backup.verifySchedule (not .Values.restore.enabled) -}}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "gatehouse.metadata" (list . "backup-verify") | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.verifySchedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: 43200
      template:
        metadata:
          labels: {{ include "gatehouse.labels" (list . "backup-verify") }}
        spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: verify
              {{- include "gatehouse.container" . | nindent 14 }}
              {{- include "gatehouse.resources" . | nindent 14 }}
              {{- include "gatehouse.backupCredentials" . | nindent 14 }}
              env: {{- include "gatehouse.extraEnv" .Values.member.env | nindent 16 }}
              command: [gatehousectl, backup, verify, {{ quote .Values.backup.to }}, --work-dir=/scratch, --max-age=1h]
              volumeMounts:
                - {name: scratch, mountPath: /scratch}
          volumes:
            - {name: scratch, emptyDir: {}}  # for two databases
{{- end }}
