{{- /* Refuses what the schema cannot: values that contradict each other or the installed cluster. */}}
{{- $name := include "gatehouse.name" . }}
{{- $member := .Values.member }}
{{- $tls := .Values.tls }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,37}$" $name) }}
  {{- fail (printf "release name: %s must start with a letter, and have no dot and at most 38 characters" $name) }}
{{- end }}

{{- $quota := include "gatehouse.mebibytes" $member.quota }}
{{- $storage := include "gatehouse.mebibytes" $member.storage }}
{{- $needed := mul 2 $quota | max 256 }}
{{- if and $member.memory (lt (include "gatehouse.mebibytes" $member.memory | int64) $needed) }}
  {{- fail (printf "member.memory must be at least %dMi for a member.quota of %s" $needed $member.quota) }}
{{- end }}
{{- $needed = mul 3 $quota | add 2048 }}
{{- if lt (int64 $storage) $needed }}
  {{- fail (printf "member.storage must be at least %dMi for a member.quota of %s" $needed $member.quota) }}
{{- end }}

{{- if and .Values.auth.enabled (not $tls.enabled) }}
  {{- fail "auth.enabled requires tls.enabled, because root authenticates with a certificate" }}
{{- end }}
{{- range $value, $sources := dict "secrets" (list "secrets") "issuers" (list "cert-manager") "clients" (list "helm" "cert-manager") }}
  {{- if and (get $tls $value) (not (has $tls.source $sources)) }}
    {{- fail (printf "tls.%s requires tls.source=%s" $value (join " or " $sources)) }}
  {{- end }}
{{- end }}
{{- if and $tls.issuers.peer $tls.issuers.client (eq $tls.issuers.peer.name $tls.issuers.client.name) }}
  {{- fail "tls.issuers.peer must differ from tls.issuers.client, or any client could join the cluster" }}
{{- end }}
{{- if and $tls.secrets.peer (eq $tls.secrets.peer $tls.secrets.member) }}
  {{- fail "tls.secrets.peer must differ from tls.secrets.member, or any client could join the cluster" }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-member") }}
  {{- if ne (dig "annotations" "gatehouse/scheme" "" .metadata) (include "gatehouse.scheme" $) }}
    {{- fail "tls.enabled cannot be changed, because the members store their peer URLs. Restore a backup into a new release" }}
  {{- end }}
  {{- if and (dig "annotations" "gatehouse/auth" "" .metadata | eq "true") (not $.Values.auth.enabled) }}
    {{- fail "auth.enabled cannot be turned off: authentication would stay enabled, and the proxies would lose their password" }}
  {{- end }}
  {{- if gt (sub .spec.replicas $member.replicas) 1 }}
    {{- fail (printf "member.replicas is now %v. Lower it by one at a time, and run `gatehousectl member remove` after each step" .spec.replicas) }}
  {{- end }}
  {{- if and (gt (sub .spec.replicas $member.replicas) 0) (ne (dig "annotations" "gatehouse/settings" "" .metadata) (include "gatehouse.settingsHash" $)) }}
    {{- fail "member.replicas: lower it in an upgrade that changes nothing else, or two members would stop at once" }}
  {{- end }}
  {{- if ge (sub .spec.replicas $member.replicas) 0 }}
    {{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-member-%v" $name .spec.replicas) }}
      {{- fail (printf "member.replicas was lowered, and the stopped member may still count for the quorum. Run `gatehousectl member remove` for it, and delete the claim %s" .metadata.name) }}
    {{- end }}
  {{- end }}
  {{- if ne $storage (include "gatehouse.mebibytes" (first .spec.volumeClaimTemplates).spec.resources.requests.storage) }}
    {{- fail (printf "member.storage: first expand the claims, and run `kubectl delete statefulset %s-member --cascade=orphan`" $name) }}
  {{- end }}
  {{- if and $.Values.restore.enabled .spec.replicas }}
    {{- fail "restore.enabled would stop the running members. Restore into a new release, or uninstall this one first" }}
  {{- end }}
{{- end }}

{{- if .Values.restore.enabled }}
  {{- range untilStep 1 9 1 }}
    {{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-member-%d" $name .) }}
      {{- fail (printf "restore.enabled: the claim %s exists. Restore into a new release, or delete the old claims" .metadata.name) }}
    {{- end }}
  {{- end }}
{{- else if or .Values.restore.from .Values.restore.flags }}
  {{- fail `restore.from and restore.flags would silently apply to the next restore. Clear them: --set-json 'restore={"enabled":false,"from":"","flags":[]}'` }}
{{- else }}
  {{- /* Members that started on an unfinished restore would form an empty cluster. */}}
  {{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
    {{- if and (regexMatch (printf "^%s-restore-[0-9a-f]{8}$" $name) .metadata.name) (not .status.succeeded) }}
      {{- fail (printf "restore.enabled: the Job %s has not succeeded. Read its log, or delete it to start the members anyway" .metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}
