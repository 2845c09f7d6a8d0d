{{- define "gatehouse.users.pod" -}}
{{- /* Any other tag may stand for a release without `auth init`. The script works with all releases. */}}
{{- $current := .Values.image.tag | default .Chart.AppVersion | contains .Chart.AppVersion }}
{{- $script := and .Values.auth.shellImage (not $current) -}}
spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 2 }}
  restartPolicy: Never
  {{- if $script }}
  initContainers:
    - name: shell  # the Gatehouse image has none
      image: {{ quote .Values.auth.shellImage }}
      {{- include "gatehouse.restricted" . | nindent 6 }}
      command: [/bin/busybox, cp, /bin/busybox, /shell/busybox]
      resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
      volumeMounts:
        - {name: shell, mountPath: /shell}
  {{- end }}
  containers:
    - name: users
      {{- include "gatehouse.container" . | nindent 6 }}
      {{- if $script }}
      command: [/shell/busybox, sh, -c, {{ .Files.Get "files/users.sh" | quote }}]
      {{- else }}
      command: [gatehousectl, auth, init, proxy, --command-timeout=30s]
      {{- end }}
      env: {{- include "gatehouse.rootEnv" . | nindent 8 }}
        - {name: ETCDCTL_ENDPOINTS, value: {{ include "gatehouse.endpoints" . | quote }}}
        - {name: {{ if not $script }}GATEHOUSE_{{ end }}PROXY_PASSWORD, {{ include "gatehouse.proxyPassword" . }}}
      resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
      volumeMounts:
        {{- if $script }}
        - {name: shell, mountPath: /shell, readOnly: true}
        {{- end }}
        - {name: root-tls, mountPath: /etc/gatehouse/root, readOnly: true}
  volumes:
    {{- if $script }}
    - {name: shell, emptyDir: {}}
    {{- end }}
    - {{ include "gatehouse.tlsVolume" (list . "root") }}
{{- end }}

{{- /* Not a hook: if `helm --wait` timed out, a hook would never run, and the cluster would start without authentication. */}}
{{- if and .Values.auth.enabled (not .Values.restore.enabled) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "gatehouse.name" . }}-users-{{ include "gatehouse.jobSuffix" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "gatehouse.labels" (list . "users") }}
spec:
  backoffLimit: 20
  template: {{- include "gatehouse.podTemplate" (list . "users") | nindent 4 }}
{{- end }}
