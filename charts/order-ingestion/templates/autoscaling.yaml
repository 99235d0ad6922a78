{{- $scaling := .Values.consumer.autoscaling }}
{{- if and .Values.consumer.enabled $scaling.enabled (not .Values.stopped) (not .Values.desk) }}
{{- $name := printf "%s-consumer" (include "ingestion.name" .) }}
{{- $hasKeda := .Capabilities.APIVersions.Has "keda.sh/v1alpha1/ScaledObject" }}
{{- if eq $scaling.by "queue" | or (and (eq $scaling.by "auto") $hasKeda) }}
{{- $rabbitmq := $scaling.rabbitmq }}
{{- if not (include "ingestion.hasBroker" .) }}{{ $rabbitmq = dict "enabled" false }}{{ end }}
{{- $postgresql := $scaling.postgresql }}
{{- if not (or $rabbitmq.enabled $postgresql.enabled) }}
{{- fail "consumer.autoscaling has no trigger: enable rabbitmq or postgresql, or set `by` to cpu" }}
{{- end }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $name }}
  labels:
    {{- include "ingestion.labels" (dict "root" . "component" "consumer") | nindent 4 }}
  annotations:
    # Allows KEDA to take over the autoscaler below if it is installed later.
    scaledobject.keda.sh/transfer-hpa-ownership: 'true'
spec:
  scaleTargetRef: { name: {{ $name }} }
  minReplicaCount: {{ int $scaling.minReplicas }}
  maxReplicaCount: {{ int $scaling.maxReplicas }}
  pollingInterval: 15
  advanced:
    horizontalPodAutoscalerConfig: { name: {{ $name }} }
  triggers:
    {{- if $rabbitmq.enabled }}
    {{- range $lane := $scaling.lanes | default (list "primary") }}
    {{- $queue := eq $lane "primary" | ternary "primary_queue" (printf "lane_%s" $lane) | print (include "ingestion.prefix" $) }}
    - type: rabbitmq
      {{- with $rabbitmq.authenticationRef }}
      authenticationRef: {{ toJson . }}
      {{- end }}
      metadata:
        {{- $metadata := dict "queueName" $queue "mode" "QueueLength" "value" (toString (int $scaling.queueLength)) }}
        {{- if or $rabbitmq.urlFromEnv (not $rabbitmq.authenticationRef) }}
        {{- $_ := set $metadata "hostFromEnv" ($rabbitmq.urlFromEnv | default "RABBITMQ_URL") }}
        {{- end }}
        {{- mergeOverwrite $metadata $scaling.trigger | toYaml | nindent 8 }}
    {{- end }}
    {{- end }}
    {{- if $postgresql.enabled }}
    {{- /* Messages with groups, shared limits or a send time wait in the destination. */}}
    {{- $consumer := (include "ingestion.processes" . | fromJson).consumer }}
    {{- $settings := include "ingestion.settings" (dict "root" . "name" "consumer" "process" $consumer) | fromJson }}
    - type: postgresql
      {{- with $postgresql.authenticationRef }}
      authenticationRef: {{ toJson . }}
      {{- end }}
      metadata:
        {{- if or $postgresql.urlFromEnv (not $postgresql.authenticationRef) }}
        connectionFromEnv: {{ $postgresql.urlFromEnv | default "DESTINATION_DATABASE_URL" | quote }}
        {{- end }}
        {{- /* `*` stands for all lanes, including their queues in the broker. Consumers with LANES could not help the others. */}}
        query: {{ $scaling.lanes | default (list (empty $settings.LANES | ternary "*" "primary")) | join "', '" | printf "select max(ingestion.runnable_messages(lane)) from unnest(array['%s']) lane" | quote }}
        targetQueryValue: {{ int $scaling.queueLength | quote }}
    {{- end }}
{{- else }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  labels:
    {{- include "ingestion.labels" (dict "root" . "component" "consumer") | nindent 4 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: {{ $name }} }
  minReplicas: {{ int $scaling.minReplicas }}
  maxReplicas: {{ int $scaling.maxReplicas }}
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: {{ int $scaling.cpu }} } }
{{- end }}
{{- end }}
