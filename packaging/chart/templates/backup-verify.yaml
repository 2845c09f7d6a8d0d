{{- define "gatehouse.backup-verify.pod" -}}
spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: verify
      {{- include "gatehouse.container" . | nindent 6 }}
      {{- include "gatehouse.resources" . | nindent 6 }}
      {{- include "gatehouse.backupCredentials" . | nindent 6 }}
      env: {{- include "gatehouse.extraEnv" .Values.member.env | nindent 8 }}
      command: [gatehousectl, backup, verify, {{ quote .Values.backup.to }}, --work-dir=/scratch, --max-age=1h]
      volumeMounts:
        - {name: scratch, mountPath: /scratch}
  volumes:
    - {name: scratch, emptyDir: {}}  # for two databases
{{- end }}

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
      template: {{- include "gatehouse.podTemplate" (list . "backup-verify") | nindent 8 }}
{{- end }}
