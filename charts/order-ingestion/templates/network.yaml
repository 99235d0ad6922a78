{{- /* This check is here because Helm renders templates in reverse order of their names, and this one is the first to read `web`. */}}
{{- if hasKey .Values "storefront" }}
{{- fail "storefront is not a value of this chart: rename it to web. If it comes from --reuse-values, use --reset-then-reuse-values instead" }}
{{- end }}
{{- $web := .Values.web }}
{{- if .Values.networkPolicy.enabled }}
{{- $ours := dict "podSelector" (dict "matchLabels" (include "ingestion.selector" (dict "root" .) | fromYaml)) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ingestion.name" . }}
  labels:
    {{- include "ingestion.labels" (dict "root" .) | nindent 4 }}
spec:
  {{- toYaml $ours | nindent 2 }}
  policyTypes: [Ingress, Egress]
  ingress:
    # Nothing but the HTTP ports.
    - ports: [{ port: http }, { port: metrics }{{ if $web.intake.enabled }}, { port: intake }{{ end }}]
      {{- with .Values.networkPolicy.from }}
      from: {{ append . $ours | toJson }}
      {{- end }}
  egress:
    - to: [{{ toJson $ours }}]
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
    {{- toYaml .Values.networkPolicy.egress | nindent 4 }}
{{- end }}
{{- range $port, $ingress := dict "http" $web.ingress "intake" $web.intake.ingress }}
{{- with $ingress }}{{ if and .host $web.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "ingestion.name" $ }}-{{ eq $port "http" | ternary "storefront" "intake" }}
  labels:
    {{- include "ingestion.labels" (dict "root" $ "component" "storefront") | nindent 4 }}
  annotations: {{ toJson .annotations }}
spec:
  {{- with .className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .tlsSecret }}
  tls: [{ hosts: [{{ $ingress.host }}], secretName: {{ . }} }]
  {{- end }}
  rules:
    - host: {{ .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: {{ include "ingestion.name" $ }}-storefront, port: { name: {{ $port }} } } }
{{- end }}{{ end }}
{{- end }}
