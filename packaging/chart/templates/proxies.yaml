{{- define "gatehouse.proxy.env" -}}
- {name: GATEHOUSE_PROXY_ENDPOINTS, value: {{ include "gatehouse.endpoints" . | quote }}}
- {name: GATEHOUSE_PROXY_ENDPOINTS_AUTO_SYNC_INTERVAL, value: 15s}  # finds added members
- {name: GATEHOUSE_PROXY_LISTEN_ADDR, value: "[::]:23790"}
- {name: GATEHOUSE_PROXY_METRICS_ADDR, value: "http://[::]:23791"}  # probes have no client certificate
- {name: GATEHOUSE_PROXY_ADVERTISE_CLIENT_URL, value: "{{ if .Values.tls.enabled }}https://{{ end }}{{ include "gatehouse.name" . }}-proxy.{{ .Release.Namespace }}.svc:23790"}
- {name: GATEHOUSE_PROXY_MIRROR_MAX_BYTES, value: {{ div (include "gatehouse.mebibytes" .Values.proxy.memory) 4 }}MiB}
- {name: GATEHOUSE_PROXY_DATA_DIR, value: /var/lib/gatehouse-proxy}
{{- if .Values.tls.enabled }}
- {name: GATEHOUSE_PROXY_CERT, value: /etc/gatehouse/proxy/tls.crt}
- {name: GATEHOUSE_PROXY_KEY, value: /etc/gatehouse/proxy/tls.key}
- {name: GATEHOUSE_PROXY_CACERT, value: /etc/gatehouse/proxy/ca.crt}
- {name: GATEHOUSE_PROXY_CERT_FILE, value: /etc/gatehouse/proxy/tls.crt}
- {name: GATEHOUSE_PROXY_KEY_FILE, value: /etc/gatehouse/proxy/tls.key}
- {name: GATEHOUSE_PROXY_TRUSTED_CA_FILE, value: /etc/gatehouse/proxy/ca.crt}
{{- end }}
{{- if .Values.auth.enabled }}
- {name: GATEHOUSE_PROXY_USER, value: proxy}
- {name: GATEHOUSE_PROXY_PASSWORD, {{ include "gatehouse.proxyPassword" . }}}
{{- end }}
{{- end }}

{{- define "gatehouse.proxy.pod" -}}
metadata: {annotations: {{ .Values.proxy.podAnnotations | default dict | toJson }}}
spec: {{- include "gatehouse.pod" (list . .Values.proxy) | nindent 2 }}
  containers:
    - name: proxy
      {{- include "gatehouse.container" . | nindent 6 }}
      command: [gatehouse-proxy]
      env: {{- include "gatehouse.env" (list . "proxy") | nindent 8 }}
      ports:
        - {name: client, containerPort: 23790}
        - {name: metrics, containerPort: 23791}
      livenessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
      # A new pod gets clients, and replaces the old one, only once it has reached the members. It then keeps them through an
      # outage: there is no other proxy to use, and mirrors can serve reads without the members.
      startupProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 1800}
      readinessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 5, timeoutSeconds: 5}
      resources:
        requests: {cpu: {{ quote .Values.proxy.cpu }}, memory: 64Mi}
        limits: {memory: {{ .Values.proxy.memory }}}
      volumeMounts:
        - {name: state, mountPath: /var/lib/gatehouse-proxy}
        {{- if .Values.tls.enabled }}
        - {name: proxy-tls, mountPath: /etc/gatehouse/proxy, readOnly: true}
        {{- end }}
  volumes:
    - {name: state, emptyDir: {}}
    {{- if .Values.tls.enabled }}
    - {{ include "gatehouse.tlsVolume" (list . "proxy") }}
    {{- end }}
{{- end }}

{{- /* During a restore, proxies would never be ready, and `helm --wait` would time out. */}}
{{- if and .Values.proxy.enabled (not .Values.restore.enabled) }}
{{- $labels := include "gatehouse.labels" (list . "proxy") -}}
apiVersion: v1
kind: Service
metadata: {{- include "gatehouse.metadata" (list . "proxy") | nindent 2 }}
spec:
  internalTrafficPolicy: Local
  selector: {{ $labels }}
  ports:
    - {name: client, port: 23790}
    - {name: metrics, port: 23791}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {{- include "gatehouse.metadata" (list . "proxy") | nindent 2 }}
spec:
  selector: {matchLabels: {{ $labels }}}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 10%}  # a node keeps its proxy until the new one is ready
  template: {{- include "gatehouse.podTemplate" (list . "proxy") | nindent 4 }}
{{- end }}
