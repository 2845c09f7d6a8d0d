{{- if and .Values.tls.enabled (eq .Values.tls.source "cert-manager") }}
{{- $name := include "gatehouse.name" . }}
{{- range $kind, $certificates := include "gatehouse.certificates" . | fromYaml }}
{{- $issuer := get $.Values.tls.issuers $kind }}
{{- if not $issuer }}
{{- $ca := printf "%s-%s-ca" $name $kind }}
{{- $issuer = dict "name" $ca }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{- include "gatehouse.metadata" (list $ (print $kind "-ca-signer")) | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "gatehouse.metadata" (list $ (print $kind "-ca")) | nindent 2 }}
spec:
  isCA: true
  commonName: {{ $ca }}
  secretName: {{ $ca }}
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}  # a new key would invalidate the issued certificates
  issuerRef: {name: {{ $ca }}-signer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{- include "gatehouse.metadata" (list $ (print $kind "-ca")) | nindent 2 }}
spec:
  ca: {secretName: {{ $ca }}}
{{- end }}
{{- range $certificate, $names := $certificates }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $certificate }}-tls
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "gatehouse.labels" (list $ "certificate") }}
spec: {{- toYaml $names | nindent 2 }}
  subject: {organizations: [gatehouse]}
  secretName: {{ $name }}-{{ $certificate }}-tls
  duration: {{ mul 24 $.Values.tls.days }}h
  usages: [digital signature, client auth{{ if has $certificate (list "peer" "member" "proxy") }}, server auth{{ end }}]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef: {{ toJson $issuer }}
{{- end }}
{{- end }}
{{- end }}
