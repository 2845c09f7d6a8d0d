{{- if .Values.networkPolicy.enabled }}
{{- range ternary (list "member" "proxy") (list "member") .Values.proxy.enabled }}
{{- $member := eq . "member" }}
{{- $labels := include "gatehouse.labels" (list $ .) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "gatehouse.metadata" (list $ .) | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ $labels }}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: {{ ternary 2379 23790 $member }}}]
      from:
        - podSelector: {matchLabels: { {{- include "gatehouse.name" $ }}-client: "true"}}
        {{- range list "member" "proxy" "users" "started" }}
        - podSelector: {matchLabels: {{ include "gatehouse.labels" (list $ .) }}}
        {{- end }}
        {{- range $.Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
    {{- if $member }}
    - ports: [{port: 2380}]
      from:
        - podSelector: {matchLabels: {{ $labels }}}
    {{- end }}
    {{- /* A rule with an empty list would admit everyone. */}}
    {{- with $.Values.networkPolicy.monitoring }}
    - ports: [{port: {{ ternary 2381 23791 $member }}}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}
