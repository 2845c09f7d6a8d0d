{{- define "gatehouse.restore.pod" -}}
{{- $name := include "gatehouse.name" . }}
{{- $pod := print $name "-member-0" }}
{{- $url := include "gatehouse.peerURL" (list . $pod) -}}
spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: restore
      {{- include "gatehouse.container" . | nindent 6 }}
      {{- include "gatehouse.resources" . | nindent 6 }}
      {{- include "gatehouse.backupCredentials" . | nindent 6 }}
      env: {{- include "gatehouse.extraEnv" .Values.member.env | nindent 8 }}
      {{- if eq (toString .Values.restore.snapshot) "-" }}
      stdin: true
      stdinOnce: true  # the input ends when kubectl detaches
      {{- end }}
      command:
        - gatehousectl
        {{- with .Values.restore.snapshot }}
        - snapshot
        - restore
        - {{ quote . }}
        - --bump-revision=1000000000
        - --mark-compacted
        {{- else }}
        - backup
        - restore
        - {{ .Values.restore.from | default .Values.backup.to | required "restore.enabled requires restore.from, restore.snapshot or backup.to" | quote }}
        {{- end }}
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
{{- end }}

{{- define "gatehouse.no-rollback.pod" -}}
spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: refuse
      {{- include "gatehouse.container" . | nindent 6 }}
      command: [gatehousectl, --cannot-roll-back-to-a-restore]  # fails; the image has no shell
{{- end }}

{{- /* Restores the first pod's volume as a cluster of one, which the other pods then join. */}}
{{- if .Values.restore.enabled }}
{{- $name := include "gatehouse.name" . }}
{{- $pod := print $name "-member-0" }}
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
  template: {{- include "gatehouse.podTemplate" (list . "restore") | nindent 4 }}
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
  template: {{- include "gatehouse.podTemplate" (list . "no-rollback") | nindent 4 }}
{{- end }}
