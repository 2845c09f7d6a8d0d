{{- $name := include "gatehouse.name" . }}
{{- if .Values.serviceMonitor.enabled }}
{{- /* The rules and dashboards recognize members by "etcd" or "gatehouse-member" in the job's name and proxies by "gatehouse-proxy", so no job may have both. */}}
{{- $cluster := printf "%s/%s" .Release.Namespace (include "gatehouse.overriddenName" . | default .Release.Name) | replace "etcd" "Etcd" | replace "gatehouse-proxy" "Gatehouse-proxy" | replace "gatehouse-member" "Gatehouse-member" }}
{{- range ternary (list "member" "proxy") (list "member") .Values.proxy.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}-{{ . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $.Values.serviceMonitor.labels }}
spec:
  selector: {matchLabels: {{ include "gatehouse.labels" (list $ .) }}}
  endpoints:
    - port: metrics
      path: {{ eq . "member" | ternary "/metrics" "/proxy/metrics" }}
      interval: {{ $.Values.serviceMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ eq . "member" | ternary "etcd" "gatehouse-proxy" }}/{{ $cluster }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        # The instance already names the pod, and metrics have their own "endpoint" and "service".
        - {action: labeldrop, regex: pod|endpoint|service}
{{- end }}
{{- end }}

{{- if .Values.alerts.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ toJson .Values.alerts.labels }}
spec:
  groups:
    {{- range $path, $_ := .Files.Glob "files/prometheus/*.rules.yml" }}
    {{- ($.Files.Get $path | fromYaml).groups | toYaml | nindent 4 }}
    {{- else }}
    {{- fail "alerts.enabled: files/prometheus must be a symbolic link to dashboards/prometheus" }}
    {{- end }}
{{- end }}

{{- if .Values.dashboards.enabled }}
{{- range $path, $_ := .Files.Glob "files/grafana/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard-{{ base $path | trimSuffix ".json" }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $.Values.dashboards.labels }}
data:
  gatehouse-{{ base $path }}: {{ $.Files.Get $path | toJson }}
{{- else }}
{{- fail "dashboards.enabled: files/grafana must be a symbolic link to dashboards/grafana" }}
{{- end }}
{{- end }}
