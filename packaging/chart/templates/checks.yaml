{{- /* Refuses what the schema cannot: values that contradict each other or the installed cluster. */}}
{{- $name := include "gatehouse.name" . }}
{{- $member := .Values.member }}
{{- $tls := .Values.tls }}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" $name) }}
  {{- fail (printf "release name: %s must start with a letter, and have no dot. Set fullnameOverride" $name) }}
{{- end }}
{{- /* .Release is the only object that the subcharts of a release share. */}}
{{- range list (print "gatehouse/" $name) (include "gatehouse.labels" (list . "member")) }}
  {{- if hasKey $.Release . }}
    {{- fail (printf "%s and %s would have the same names or labels. Set nameOverride for the one that you are adding" (get $.Release .) $.Chart.Name) }}
  {{- end }}
  {{- $_ := set $.Release . $.Chart.Name }}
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
{{- range $tls.passwordClients }}
  {{- if has . $tls.clients }}{{ fail (printf "tls.passwordClients: %s is also in tls.clients" .) }}{{ end }}
{{- end }}
{{- $issuing := list "helm" "cert-manager" }}
{{- range $value, $sources := dict "secrets" (list "secrets") "issuers" (list "cert-manager") "clients" $issuing "passwordClients" $issuing }}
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

{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-member") }}
{{- if and .Release.IsUpgrade (not $installed) }}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- $notes := .metadata.annotations | default dict }}
    {{- $sameChart := get $notes "gatehouse/chart" | default "gatehouse" | eq (dir $.Template.BasePath) }}
    {{- if and (hasKey $notes "gatehouse/scheme") $sameChart (get $notes "meta.helm.sh/release-name" | eq $.Release.Name) }}
      {{- fail (printf "nameOverride and fullnameOverride cannot be changed: an empty cluster would replace %s" .metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* The members would wait for data that no longer exists. */}}
{{- if and (not $installed) (not .Values.restore.enabled) (lookup "v1" "Secret" .Release.Namespace (print $name "-started")) }}
  {{- $hasVolume := false }}
  {{- range until 9 }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-member-%d" $name .) }}{{ $hasVolume = true }}{{ end }}
  {{- end }}
  {{- if not $hasVolume }}
    {{- fail (printf "this cluster has run before, and its volumes are gone. Restore it with restore.enabled, as in docs/kubernetes.md#restore. To start again with an empty cluster, run `kubectl -n %s delete secret %s-started`, and choose another backup.to if it had one" .Release.Namespace $name) }}
  {{- end }}
{{- end }}

{{- with $installed }}
  {{- if ne (dig "annotations" "gatehouse/scheme" "" .metadata) (include "gatehouse.scheme" $) }}
    {{- fail "tls.enabled cannot be changed, because the members store their peer URLs. If the volumes were made with the value that you are now setting, uninstall, which keeps them, and install again. Otherwise move the data with a snapshot" }}
  {{- end }}
  {{- if and (dig "annotations" "gatehouse/auth" "" .metadata | eq "true") (not $.Values.auth.enabled) }}
    {{- fail "auth.enabled cannot be turned off: authentication would stay enabled, and the proxies would lose their password" }}
  {{- end }}
  {{- if and (gt (int .spec.replicas) 1) (eq (int $member.replicas) 1) }}
    {{- fail "member.replicas cannot be lowered to 1. Restore a snapshot instead" }}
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

  {{- /* Pods stop from the highest ordinal down. That is safe if it begins with those that are down, as after a bad upgrade. */}}
  {{- $changed := include "gatehouse.podTemplate" (list $ "member") | sha256sum | ne (dig "annotations" "gatehouse/pod" "" .metadata) }}
  {{- $stops := or (and $changed (ne .spec.updateStrategy.type "OnDelete")) (gt (sub .spec.replicas $member.replicas) 0) }}
  {{- $quorum := div .spec.replicas 2 | add1 | int }}
  {{- if and $stops (lt $quorum (int .spec.replicas)) (eq $quorum (dig "status" "readyReplicas" 0 . | int)) }}
    {{- range until $quorum }}
      {{- $pod := printf "%s-member-%d" $name . }}
      {{- $ready := false }}
      {{- range lookup "v1" "Pod" $.Release.Namespace $pod | dig "status" "conditions" list }}
        {{- if eq .type "Ready" }}{{ $ready = eq .status "True" }}{{ end }}
      {{- end }}
      {{- if not $ready }}
        {{- fail (printf "%s is not ready, and this upgrade would stop another member and lose the quorum. Repair it first, or see docs/kubernetes.md#upgrade-and-uninstall" $pod) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if .Values.restore.enabled }}
  {{- if and .Values.restore.from .Values.restore.snapshot }}{{ fail "restore.snapshot and restore.from exclude each other" }}{{ end }}
  {{- range untilStep 1 9 1 }}
    {{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-member-%d" $name .) }}
      {{- fail (printf "restore.enabled: the claim %s exists. Restore into a new release, or delete the old claims" .metadata.name) }}
    {{- end }}
  {{- end }}
{{- else if .Values.restore.snapshot }}
  {{- fail "restore.snapshot requires restore.enabled. After a restore, clear it: --set restore.snapshot=" }}
{{- else if or .Values.restore.from .Values.restore.flags }}
  {{- fail `restore.from and restore.flags would silently apply to the next restore. Clear them: --set-json 'restore={"enabled":false,"from":"","flags":[]}'` }}
{{- else }}
  {{- /* Members cannot start on an unfinished restore. */}}
  {{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
    {{- if and (regexMatch (printf "^%s-restore-[0-9a-f]{8}$" $name) .metadata.name) (not .status.succeeded) }}
      {{- fail (printf "restore.enabled: the Job %s has not succeeded. Read its log, or delete it to start the members anyway" .metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}
