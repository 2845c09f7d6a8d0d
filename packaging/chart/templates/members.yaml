{{- define "gatehouse.member.env" -}}
{{- $name := include "gatehouse.name" . }}
{{- $scheme := include "gatehouse.scheme" . }}
{{- /* The first three pods create the cluster and all others join it, so scaling beyond three restarts no pod. */}}
{{- $urls := list }}
{{- $founders := list }}
{{- range until (min 3 .Values.member.replicas | int) }}
  {{- $pod := printf "%s-member-%d" $name . }}
  {{- $urls = append $urls (include "gatehouse.peerURL" (list $ $pod)) }}
  {{- $founders = append $founders (print $pod "=" (last $urls)) }}
{{- end -}}
- {name: ETCD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: ETCD_DATA_DIR, value: /var/lib/etcd/data}
- {name: ETCD_LISTEN_CLIENT_URLS, value: "{{ $scheme }}://[::]:2379"}
- {name: ETCD_LISTEN_PEER_URLS, value: "{{ $scheme }}://[::]:2380"}
- {name: ETCD_LISTEN_METRICS_URLS, value: "http://[::]:2381"}  # probes have no client certificate
- {name: ETCD_ADVERTISE_CLIENT_URLS, value: {{ include "gatehouse.clientURL" (list . "$(ETCD_NAME)") | quote }}}
- {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: {{ include "gatehouse.peerURL" (list . "$(ETCD_NAME)") | quote }}}
- {name: ETCD_AUTOPILOT, value: "true"}
- {name: ETCD_JOIN, value: {{ join "," $urls | quote }}}
- {name: ETCD_INITIAL_CLUSTER, value: {{ join "," $founders | quote }}}
- {name: ETCD_INITIAL_CLUSTER_TOKEN, value: {{ $name }}.{{ .Release.Namespace }}}
{{- if eq .Values.member.initialClusterState "new" }}
# Unset, which means "new", until the cluster has run. See started.yaml.
- {name: ETCD_INITIAL_CLUSTER_STATE, valueFrom: {secretKeyRef: {name: {{ $name }}-started, key: state, optional: true}}}
{{- else }}
- {name: ETCD_INITIAL_CLUSTER_STATE, value: existing}
{{- end }}
- {name: ETCD_QUOTA_BACKEND_BYTES, value: {{ include "gatehouse.mebibytes" .Values.member.quota | mul 1048576 | quote }}}
- {name: ETCD_AUTO_COMPACTION_MODE, value: periodic}
- {name: ETCD_AUTO_COMPACTION_RETENTION, value: {{ .Values.member.compactionRetention }}}
{{- if .Values.backup.to }}
- {name: ETCD_BACKUP_TO, value: {{ quote .Values.backup.to }}}
- {name: ETCD_BACKUP_RETENTION, value: {{ .Values.backup.retention }}}
{{- end }}
{{- if .Values.tls.enabled }}
{{- range $prefix, $certificate := dict "ETCD" "member" "ETCD_PEER" "peer" }}
- {name: {{ $prefix }}_CERT_FILE, value: /etc/gatehouse/{{ $certificate }}/tls.crt}
- {name: {{ $prefix }}_KEY_FILE, value: /etc/gatehouse/{{ $certificate }}/tls.key}
- {name: {{ $prefix }}_TRUSTED_CA_FILE, value: /etc/gatehouse/{{ $certificate }}/ca.crt}
- {name: {{ $prefix }}_CLIENT_CERT_AUTH, value: "true"}
{{- end }}
# For `kubectl exec POD -- gatehousectl`.
{{ include "gatehouse.rootEnv" . }}
{{- end }}
{{- end }}

{{- define "gatehouse.member.pod" -}}
{{- $labels := include "gatehouse.labels" (list . "member") }}
{{- $certificates := ternary (list "member" "peer" "root") list .Values.tls.enabled -}}
metadata: {annotations: {{ .Values.member.podAnnotations | default dict | toJson }}}
spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 2 }}
  topologySpreadConstraints:
    {{- range $value, $key := dict "nodes" "kubernetes.io/hostname" "zones" "topology.kubernetes.io/zone" }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      {{- if and (eq $value "nodes") (eq $.Values.member.spread.nodes "DoNotSchedule") }}
      minDomains: 9  # the most replicas. Without it, two members share a node when there are too few
      {{- end }}
      whenUnsatisfiable: {{ get $.Values.member.spread $value }}
      labelSelector: {matchLabels: {{ $labels }}}
    {{- end }}
  containers:
    - name: member
      {{- include "gatehouse.container" . | nindent 6 }}
      {{- include "gatehouse.resources" . | nindent 6 }}
      {{- include "gatehouse.backupCredentials" . | nindent 6 }}
      command: [gatehouse-member]
      env: {{- include "gatehouse.env" (list . "member") | nindent 8 }}
      ports:
        - {name: client, containerPort: 2379}
        - {name: peer, containerPort: 2380}
        - {name: metrics, containerPort: 2381}
      # 30 minutes to find the other members and to load the data.
      startupProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 5, failureThreshold: 360}
      livenessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
      # DNS may give some peers the pod's old address for 30 s, so the next member must not stop sooner.
      readinessProbe: {httpGet: {path: /readyz, port: metrics}, initialDelaySeconds: 30, periodSeconds: 5, timeoutSeconds: 5}
      volumeMounts:
        - {name: data, mountPath: /var/lib/etcd}
        - {name: scratch, mountPath: /var/tmp}  # for gatehousectl
        {{- range $certificates }}
        - {name: {{ . }}-tls, mountPath: /etc/gatehouse/{{ . }}, readOnly: true}
        {{- end }}
  volumes:
    - {name: scratch, emptyDir: {}}
    {{- range $certificates }}
    - {{ include "gatehouse.tlsVolume" (list $ .) }}
    {{- end }}
{{- end }}

{{- $name := include "gatehouse.name" . }}
{{- $labels := include "gatehouse.labels" (list . "member") -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "gatehouse.labels" (list . "client") }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2379}
---
apiVersion: v1
kind: Service
metadata: {{- include "gatehouse.metadata" (list . "member") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # members must find each other before they can be ready
  selector: {{ $labels }}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
{{- if .Values.disruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "gatehouse.metadata" (list . "member") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ $labels }}}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "gatehouse.metadata" (list . "member") | nindent 2 }}
  annotations:  # read by the checks of the next upgrade
    gatehouse/scheme: {{ include "gatehouse.scheme" . }}
    gatehouse/auth: {{ quote .Values.auth.enabled }}
    gatehouse/chart: {{ dir .Template.BasePath | quote }}
    gatehouse/pod: {{ include "gatehouse.podTemplate" (list . "member") | sha256sum | quote }}
    gatehouse/settings: {{ include "gatehouse.settingsHash" . | quote }}
spec:
  serviceName: {{ $name }}-member
  replicas: {{ ternary 0 .Values.member.replicas .Values.restore.enabled }}
  podManagementPolicy: Parallel  # no pod is ready without a quorum
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {matchLabels: {{ $labels }}}
  template: {{- include "gatehouse.podTemplate" (list . "member") | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "gatehouse.claim" . | nindent 8 }}
