{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "ingestion.name" . }}
  labels:
    {{- merge (include "ingestion.labels" (dict "root" .) | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "ingestion.selector" (dict "root" .) | nindent 6 }}
  # The alerts know each component as a job of this name.
  jobLabel: app.kubernetes.io/component
  podMetricsEndpoints:
    - port: http
      # Keeps the label `system` of the metrics.
      honorLabels: true
      relabelings:
        - { sourceLabels: [__meta_kubernetes_pod_label_order_ingestion_system], targetLabel: system }
        - { sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], regex: storefront, action: drop }
    # The dashboard's port needs a login, so the web process has another one, which no Service or Ingress leads to.
    - port: metrics
      honorLabels: true
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ingestion.name" . }}
  labels:
    {{- merge (include "ingestion.labels" (dict "root" .) | fromYaml) .Values.monitoring.labels | toYaml | nindent 4 }}
spec:
  {{- $prefixed := printf "${1}%s${2}" (include "ingestion.prefix" .) }}
  {{- $alerts := .Files.Get "alerts.yml" }}
  {{- if .Values.desk }}{{ $alerts = replace `job="consumer"` `job="storefront"` $alerts }}{{ end }}
  {{- regexReplaceAll `(["|])(primary_queue|lane_|intake_|attempt_log")` $alerts $prefixed | nindent 2 }}
{{- end }}
