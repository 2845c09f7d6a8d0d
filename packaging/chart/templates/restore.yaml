{{- /* Restores the first pod's volume as a cluster of one, which the other pods then join. */}}
{{- if .Values.restore.enabled }}
{{- $name := include "gatehouse.name" . }}
{{- $pod := print $name "-member-0" }}
{{- $url := include "gatehouse.peerURL" (list . $pod) }}
{{- $labels := include "gatehouse.labels" (list . "restore") -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $pod }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "gatehouse.labels" (list . "member") }}
  annotations: {{- include "gatehouse.keep" . | nindent 4 }}
spec: {{- include "gatehouse.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore-{{ include "gatehouse.jobSuffix" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ $labels }}
    spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "gatehouse.container" . | nindent 10 }}
          {{- include "gatehouse.resources" . | nindent 10 }}
          {{- include "gatehouse.backupCredentials" . | nindent 10 }}
          env: {{- include "gatehouse.extraEnv" .Values.member.env | nindent 12 }}
          command:
            - gatehousectl
            - backup
            - restore
            - {{ .Values.restore.from | default .Values.backup.to | required "restore.enabled requires restore.from or backup.to" | quote }}
            - --data-dir=/var/lib/etcd/data
            - --name={{ $pod }}
            - --initial-cluster={{ $pod }}={{ $url }}
            - --initial-cluster-token={{ $name }}.{{ .Release.Namespace }}
            - --initial-advertise-peer-urls={{ $url }}
            {{- range .Values.restore.flags }}
            - {{ quote . }}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/etcd}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $pod }}}}
---
# A rollback skips the chart's checks, and one to this revision would stop all members.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-no-rollback-to-restore
  namespace: {{ quote .Release.Namespace }}
  annotations: {helm.sh/hook: pre-rollback, helm.sh/hook-delete-policy: "before-hook-creation,hook-failed"}
spec:
  backoffLimit: 0
  template:
    spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: refuse
          {{- include "gatehouse.container" . | nindent 10 }}
          command: [gatehousectl, --cannot-roll-back-to-a-restore]  # fails; the image has no shell
{{- end }}
