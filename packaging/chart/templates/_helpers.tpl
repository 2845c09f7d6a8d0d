{{/* With --reuse-values, Helm takes the defaults of the installed chart, so values that 0.3.0 lacks can be missing. */}}

{{/* The prefix of all object names. It leaves room for the CronJob's suffix. An alias has no effect: it would rename installed volumes. */}}
{{- define "gatehouse.name" -}}
{{- $chart := .Values.nameOverride | default "gatehouse" }}
{{- $name := .Values.fullnameOverride | default (contains $chart .Release.Name | ternary .Release.Name (print .Release.Name "-" $chart)) }}
{{- if gt (len $name) 38 }}{{ trunc 29 $name | trimSuffix "-" }}-{{ sha256sum $name | trunc 8 }}{{ else }}{{ $name }}{{ end }}
{{- end }}

{{/* The name if an override changes it, and otherwise nothing. */}}
{{- define "gatehouse.overriddenName" -}}
{{- $name := include "gatehouse.name" . }}
{{- if ne $name (include "gatehouse.name" (dict "Release" .Release "Values" dict)) }}{{ $name }}{{ end }}
{{- end }}

{{/* (list $ COMPONENT): labels that also serve as the selector. */}}
{{- define "gatehouse.labels" -}}
{{- $prefix := include "gatehouse.overriddenName" (first .) | default "gatehouse" -}}
{{ dict "app.kubernetes.io/name" (print $prefix "-" (last .)) "app.kubernetes.io/instance" (first .).Release.Name | toJson }}
{{- end }}

{{/* (list $ COMPONENT) */}}
{{- define "gatehouse.metadata" -}}
name: {{ include "gatehouse.name" (first .) }}-{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels: {{ include "gatehouse.labels" . }}
{{- end }}

{{/* Annotations of an object that must outlive its manifest. */}}
{{- define "gatehouse.keep" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false,Delete=false
argocd.argoproj.io/compare-options: IgnoreExtraneous
{{- end }}

{{/* A Job cannot be changed, so each revision has its own. `helm template` always renders revision 1. */}}
{{- define "gatehouse.jobSuffix" -}}
{{ list .Release.Revision .Chart.Version .Values | toJson | sha256sum | trunc 8 }}
{{- end }}

{{- define "gatehouse.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{/* (list $ POD) */}}
{{- define "gatehouse.peerURL" -}}
{{ include "gatehouse.scheme" (first .) }}://{{ last . }}.{{ include "gatehouse.name" (first .) }}-member:2380
{{- end }}

{{/* (list $ POD) */}}
{{- define "gatehouse.clientURL" -}}
{{- $ := first . -}}
{{ include "gatehouse.scheme" $ }}://{{ last . }}.{{ include "gatehouse.name" $ }}-member.{{ $.Release.Namespace }}.svc:2379
{{- end }}

{{- define "gatehouse.endpoints" -}}
{{- range until (min 3 .Values.member.replicas | int) -}}
{{ if . }},{{ end }}{{ include "gatehouse.clientURL" (list $ (printf "%s-member-%d" (include "gatehouse.name" $) .)) }}
{{- end }}
{{- end }}

{{/* Converts a size to MiB. The API server rewrites multiples of 1024Gi with Ti. */}}
{{- define "gatehouse.mebibytes" -}}
{{ mul (regexFind "[0-9]+" .) (get (dict "Mi" 1 "Gi" 1024 "Ti" 1048576) (trunc -2 .)) }}
{{- end }}

{{/* For a container that holds the database: a member, or a Job that replays the backup. */}}
{{- define "gatehouse.resources" -}}
{{- $fitting := printf "%dMi" (include "gatehouse.mebibytes" .Values.member.quota | mul 4 | max 512) }}
{{- $limit := include "gatehouse.mebibytes" (.Values.member.memory | default $fitting) -}}
resources:
  requests: {cpu: {{ quote .Values.member.cpu }}, memory: {{ div $limit 2 }}Mi}
  limits: {memory: {{ $limit }}Mi}
{{- end }}

{{- define "gatehouse.claim" -}}
accessModes: [ReadWriteOnce]
resources:
  requests: {storage: {{ .Values.member.storage }}}
{{- with .Values.member.storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* (list $ VALUES), with the values of member or proxy: the fields that all pods have. */}}
{{- define "gatehouse.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false  # Services would add ETCD_* and GATEHOUSE_PROXY_* variables
securityContext:
  runAsNonRoot: true
  runAsUser: 2379
  runAsGroup: 2379
  fsGroup: 2379
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick (last .) "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* (list $ COMPONENT): the template gatehouse.COMPONENT.pod with the value podOverlay applied. */}}
{{- define "gatehouse.podTemplate" -}}
{{- $pod := include (printf "gatehouse.%s.pod" (last .)) (first .) | fromYaml }}
{{- with $pod.Error }}{{ fail . }}{{ end }}
{{- $overlay := (first .).Values.podOverlay | default dict | deepCopy }}
{{- $labels := include "gatehouse.labels" . | fromJson }}
{{- /* The chart's labels win, because selectors use them. */}}
{{- $_ := set $pod "metadata" (merge (dict "labels" $labels) ($pod.metadata | default dict) (pick $overlay "labels" "annotations")) }}
{{- range $part, $target := dict "container" (first $pod.spec.containers) "spec" $pod.spec }}
  {{- range $field, $value := get $overlay $part | default dict }}
    {{- if kindIs "slice" $value }}{{ $value = concat (get $target $field | default list) $value }}{{ end }}
    {{- $_ := set $target $field $value }}
  {{- end }}
{{- end }}
{{- if not $pod.metadata.annotations }}{{ $_ := unset $pod.metadata "annotations" }}{{ end }}
{{- toYaml $pod }}
{{- end }}

{{- define "gatehouse.restricted" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{- define "gatehouse.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default (print .Chart.AppVersion "-nonroot")) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "gatehouse.restricted" . }}
{{- end }}

{{/* (list $ COMPONENT): the variables of the template gatehouse.COMPONENT.env, then those of the value COMPONENT.env. */}}
{{- define "gatehouse.env" -}}
{{- $component := last . }}
{{- $own := include (printf "gatehouse.%s.env" $component) (first .) }}
{{- $own }}
{{- $extra := (get (first .).Values $component).env }}
{{- range $name, $_ := $extra }}
{{- if contains (printf "{name: %s," $name) $own }}
{{- fail (printf "%s.env.%s: the chart sets this variable from its other values" $component $name) }}
{{- end }}
{{- end }}
{{- include "gatehouse.extraEnv" $extra }}
{{- end }}

{{/* Converts a map to a list of variables. toJson keeps large numbers out of exponent notation. */}}
{{- define "gatehouse.extraEnv" -}}
{{- range $name, $value := . }}
- {name: {{ quote $name }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}}
{{- end }}
{{- end }}

{{- define "gatehouse.rootEnv" -}}
- {name: ETCDCTL_CERT, value: /etc/gatehouse/root/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/gatehouse/root/tls.key}
- {name: ETCDCTL_CACERT, value: /etc/gatehouse/root/ca.crt}
{{- end }}

{{- define "gatehouse.backupCredentials" -}}
{{ with .Values.backup.secret }}envFrom: [{secretRef: {name: {{ quote . }}}}]{{ end }}
{{- end }}

{{- define "gatehouse.proxyPassword" -}}
{{- $secret := .Values.auth.proxyPasswordSecret | default (print (include "gatehouse.name" .) "-proxy-password") -}}
valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: password}}
{{- end }}

{{/* (list $ CERTIFICATE) */}}
{{- define "gatehouse.tlsVolume" -}}
{{- $ := first . }}
{{- $secret := printf "%s-%s-tls" (include "gatehouse.name" $) (last .) }}
{{- if eq $.Values.tls.source "secrets" }}
{{- $secret = get $.Values.tls.secrets (last .) | required (printf "tls.secrets.%s is required with tls.source=secrets" (last .)) }}
{{- end -}}
{name: {{ last . }}-tls, secret: {secretName: {{ quote $secret }}}}
{{- end }}

{{/*
The certificates to issue, by CA. Peers have their own CA, so that a client cannot join the cluster. Servers have no common name,
because members would take it for a user. A member checks a peer's address against the headless Service, which resolves to every pod.
*/}}
{{- define "gatehouse.certificates" -}}
{{- $name := include "gatehouse.name" . -}}
peer:
  peer: {dnsNames: [{{ $name }}-member, "*.{{ $name }}-member"]}
client:
  root: {commonName: root}
  {{- range .Values.tls.clients }}
  client-{{ . }}: {commonName: {{ quote . }}}
  {{- end }}
  {{- range .Values.tls.passwordClients }}
  client-{{ . }}: {dnsNames: [client.invalid]}  # a certificate needs some name, and no server has this one
  {{- end }}
  {{- range $server, $hosts := dict "member" (list "%s" "%s-member" "*.%s-member") "proxy" (list "%s-proxy") }}
  {{ $server }}:
    ipAddresses: [127.0.0.1]
    dnsNames:
      {{- prepend $.Values.tls.extraNames "localhost" | toYaml | nindent 6 }}
      {{- range $hosts }}
      - "{{ printf . $name }}"
      - "{{ printf . $name }}.{{ $.Release.Namespace }}"
      - "{{ printf . $name }}.{{ $.Release.Namespace }}.svc"
      - "{{ printf . $name }}.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}"
      {{- end }}
  {{- end }}
{{- end }}

{{- /* Changes with everything that can restart the members. */}}
{{- define "gatehouse.settingsHash" -}}
{{ list .Chart.Version (omit .Values "member") (omit .Values.member "replicas") | toJson | sha256sum }}
{{- end }}
