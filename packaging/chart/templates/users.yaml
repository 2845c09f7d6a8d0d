{{- define "gatehouse.users.pod" -}}
spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: users
      {{- include "gatehouse.container" . | nindent 6 }}
      command: [gatehousectl, auth, init, proxy, --command-timeout=30s]
      env: {{- include "gatehouse.rootEnv" . | nindent 8 }}
        - {name: ETCDCTL_ENDPOINTS, value: {{ include "gatehouse.endpoints" . | quote }}}
        - {name: GATEHOUSE_PROXY_PASSWORD, {{ include "gatehouse.proxyPassword" . }}}
      resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
      volumeMounts:
        - {name: root-tls, mountPath: /etc/gatehouse/root, readOnly: true}
  volumes:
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
