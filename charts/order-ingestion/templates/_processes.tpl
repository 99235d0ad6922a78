{{/* The prefix of all names. */}}
{{- define "ingestion.name" -}}
{{ default .Release.Name .Values.fullnameOverride }}
{{- end -}}

{{- define "ingestion.serviceAccount" -}}
{{ default (include "ingestion.name" .) .Values.serviceAccount.name }}
{{- end -}}

{{/* Empty without a broker. */}}
{{- define "ingestion.hasBroker" -}}
{{- if .Values.broker }}true{{ end -}}
{{- end -}}

{{/* Empty if a Job does not migrate. The command desk migrates when it starts. */}}
{{- define "ingestion.migrates" -}}
{{- if and .Values.migrate.enabled (not .Values.desk) }}true{{ end -}}
{{- end -}}

{{/*
The processes of this release by name, as a JSON object. `needs` lists settings whose defaults only work on a developer's machine,
and `isServed` says whether other pods and browsers send requests to the process.
*/}}
{{- define "ingestion.processes" -}}
{{- $processes := dict -}}
{{- $stores := list "DESTINATION_DATABASE_URL" "ATTEMPT_LOG_URL" -}}
{{- if include "ingestion.hasBroker" . }}{{ $stores = prepend $stores "RABBITMQ_URL" }}{{ end -}}
{{- if .Values.desk }}{{ $stores = without $stores "ATTEMPT_LOG_URL" }}{{ end -}}
{{- if and .Values.consumer.enabled (not .Values.desk) -}}
  {{- $_ := set $processes "consumer" (dict "component" "consumer" "args" (list "consumer") "values" .Values.consumer
    "port" 8003 "portSetting" "CONSUMER_HTTP_PORT" "needs" $stores) -}}
{{- end -}}
{{- $web := .Values.web -}}
{{- /* The objects of the web process are named `storefront`, because `helm upgrade` cannot change a selector. */ -}}
{{- if $web.enabled -}}
  {{- $_ := set $processes "storefront" (dict "component" "storefront" "values" $web
    "args" (.Values.desk | empty | ternary (list "web") (prepend .Values.desk "desk"))
    "port" 8000 "portSetting" "WEB_HTTP_PORT" "isServed" true "metricsPort" 8004 "intakePort" ($web.intake.enabled | ternary 8010 0)
    "needs" (concat $stores (list "DESK_SIGNING_SECRET" "DESK_OPERATOR_PASSWORD"))) -}}
{{- end -}}
{{- range $system, $values := .Values.sources -}}
  {{- $isAttached := $values.attached | default false -}}
  {{- $_ := set $processes (printf "source-%s" (replace "_" "-" $system)) (dict "component" "source-api" "system" $system
    "args" (list "source" $system) "values" $values "port" 8001 "portSetting" "HTTP_PORT" "isServed" true
    "isAttached" $isAttached
    "needs" ($isAttached | ternary (list "RABBITMQ_URL") (list "RABBITMQ_URL" "SOURCE_DATABASE_URL" "REDIS_URL"))) -}}
{{- end -}}
{{- if .Values.kafkaRelay.enabled -}}
  {{- $_ := set $processes "kafka-relay" (dict "component" "kafka-relay" "args" (list "kafka-relay") "values" .Values.kafkaRelay
    "port" 8005 "portSetting" "KAFKA_RELAY_HTTP_PORT" "needs" (list "RABBITMQ_URL" "KAFKA_URL")) -}}
{{- end -}}
{{- toJson $processes -}}
{{- end -}}

{{/* Labels that never change. Arguments: root, component if the object belongs to one, and system for a source. */}}
{{- define "ingestion.selector" -}}
app.kubernetes.io/name: order-ingestion
app.kubernetes.io/instance: {{ .root.Release.Name }}
{{- with .component }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- with .system }}
order-ingestion/system: {{ . }}
{{- end }}
{{- end -}}

{{- define "ingestion.labels" -}}
{{ include "ingestion.selector" . }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" }}
{{- end -}}
