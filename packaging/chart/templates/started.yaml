{{- /*
The Secret NAME-started records that the cluster has run. Members read ETCD_INITIAL_CLUSTER_STATE=existing from it, so they never found
a second cluster, even if all of them lose their volumes. It is a hook, so that Helm creates it after the Job below has succeeded, and
keeps it as long as the volumes.
*/}}
{{- define "gatehouse.started.pod" -}}
spec: {{- include "gatehouse.pod" (list . .Values.member) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: wait
      {{- include "gatehouse.container" . | nindent 6 }}
      command: [gatehousectl, member, list, --command-timeout=5m]  # needs a quorum
      env:
        - {name: ETCDCTL_ENDPOINTS, value: {{ include "gatehouse.endpoints" . | quote }}}
        {{- if .Values.tls.enabled }}
        {{- include "gatehouse.rootEnv" . | nindent 8 }}
        {{- end }}
      resources: {requests: {cpu: 10m}, limits: {memory: 128Mi}}
  {{- if .Values.tls.enabled }}
      volumeMounts:
        - {name: root-tls, mountPath: /etc/gatehouse/root, readOnly: true}
  volumes:
    - {{ include "gatehouse.tlsVolume" (list . "root") }}
  {{- end }}
{{- end }}

{{- $name := include "gatehouse.name" . }}
{{- $recorded := lookup "v1" "Secret" .Release.Namespace (print $name "-started") }}
{{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-member") | dig "status" "readyReplicas" 0 }}
{{- $exists := or .Values.restore.enabled $ready }}
{{- /* `helm template` knows no kinds. Its output is applied at once, hooks too, which would keep the first cluster from starting. */}}
{{- $runsHooks := .Capabilities.APIVersions.Has "apps/v1/StatefulSet" }}
{{- if and (eq .Values.member.initialClusterState "new") (not $recorded) (or $exists $runsHooks) }}
{{- if not $exists }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "gatehouse.metadata" (list . "started") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 20
  ttlSecondsAfterFinished: 3600
  template: {{- include "gatehouse.podTemplate" (list . "started") | nindent 4 }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-started
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "gatehouse.labels" (list . "secret") }}
  annotations:
    {{- include "gatehouse.keep" . | nindent 4 }}
    helm.sh/hook: {{ if $exists }}pre-install,pre-upgrade{{ else }}post-install,post-upgrade{{ end }}
    helm.sh/hook-weight: "1"
data: {state: {{ b64enc "existing" }}}
{{- end }}
