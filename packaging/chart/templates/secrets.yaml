{{- /* Generated Secrets. Existing ones are reused, and all outlive the release, as the volumes do. */}}

{{- /* (list $ NAME DATA [REQUEST]). REQUEST is a digest of the values that a certificate was issued for. */}}
{{- define "gatehouse.secret" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ index . 1 }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels: {{ include "gatehouse.labels" (list (first .) "secret") }}
  annotations:
    {{- include "gatehouse.keep" . | nindent 4 }}
    {{- range slice . 3 }}
    gatehouse/request: {{ quote . }}
    {{- end }}
data: {{ index . 2 | toJson }}
{{- end }}

{{- $name := include "gatehouse.name" . }}
{{- $tls := .Values.tls }}
{{- if and .Values.auth.enabled (not .Values.auth.proxyPasswordSecret) }}
  {{- $secret := print $name "-proxy-password" }}
  {{- $data := (lookup "v1" "Secret" .Release.Namespace $secret).data | default (dict "password" (randAlphaNum 40 | b64enc)) }}
  {{- include "gatehouse.secret" (list . $secret $data) }}
{{- end }}

{{- if and $tls.enabled (eq $tls.source "helm") }}
{{- range $kind, $certificates := include "gatehouse.certificates" . | fromYaml }}
  {{- $caSecret := printf "%s-%s-ca" $name $kind }}
  {{- $stored := (lookup "v1" "Secret" $.Release.Namespace $caSecret).data }}
  {{- $ca := genCAWithKey $caSecret 3650 (genPrivateKey "ecdsa") }}
  {{- with $stored }}
    {{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
  {{- end }}
  {{- include "gatehouse.secret" (list $ $caSecret (dict "tls.crt" (b64enc $ca.Cert) "tls.key" (b64enc $ca.Key))) }}

  {{- range $certificate, $names := $certificates }}
    {{- $secret := printf "%s-%s-tls" $name $certificate }}
    {{- $old := lookup "v1" "Secret" $.Release.Namespace $secret }}
    {{- if and $old (not $stored) }}
      {{- fail (printf "the Secret %s exists, but its CA %s does not. Restore the CA, or set tls.source=secrets" $secret $caSecret) }}
    {{- end }}
    {{- $request := list $names $ca.Cert $tls.days $tls.renewal | toJson | sha256sum }}
    {{- $data := $old.data }}
    {{- if ne $request (dig "metadata" "annotations" "gatehouse/request" "" $old) }}
      {{- $addresses := $names.ipAddresses | default list }}
      {{- $hosts := $names.dnsNames | default list }}
      {{- $new := genSignedCertWithKey (get $names "commonName") $addresses $hosts (int $tls.days) $ca (genPrivateKey "ecdsa") }}
      {{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (b64enc $ca.Cert) }}
    {{- end }}
    {{- include "gatehouse.secret" (list $ $secret $data $request) }}
  {{- end }}
{{- end }}
{{- end }}
