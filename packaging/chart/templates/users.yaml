{{- /* Not a hook: if `helm --wait` timed out, a hook would never run, and the cluster would start without authentication. */}}
{{- if and .Values.auth.enabled (not .Values.restore.enabled) }}
{{- $labels := include "gatehouse.labels" (list . "users") -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "gatehouse.name" . }}-users-{{ include "gatehouse.jobSuffix" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  backoffLimit: 20
  template:
    metadata:
      labels: {{ $labels }}
    spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 6 }}
      restartPolicy: Never
      initContainers:
        - name: shell  # the Gatehouse image has none
          image: {{ quote .Values.auth.shellImage }}
          {{- include "gatehouse.restricted" . | nindent 10 }}
          command: [/bin/busybox, cp, /bin/busybox, /shell/busybox]
          resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
          volumeMounts:
            - {name: shell, mountPath: /shell}
      containers:
        - name: users
          {{- include "gatehouse.container" . | nindent 10 }}
          command:
            - /shell/busybox
            - sh
            - -c
            - | {{- .Files.Get "files/users.sh" | nindent 14 }}
          env: {{- include "gatehouse.rootEnv" . | nindent 12 }}
            - {name: ETCDCTL_ENDPOINTS, value: {{ include "gatehouse.endpoints" . | quote }}}
            - {name: PROXY_PASSWORD, {{ include "gatehouse.proxyPassword" . }}}
          resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
          volumeMounts:
            - {name: shell, mountPath: /shell, readOnly: true}
            - {name: root-tls, mountPath: /etc/gatehouse/root, readOnly: true}
      volumes:
        - {name: shell, emptyDir: {}}
        - {{ include "gatehouse.tlsVolume" (list . "root") }}
{{- end }}
