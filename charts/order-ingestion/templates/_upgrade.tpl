{{/* The format of the data that this version stores. */}}
{{- define "ingestion.format" -}}
{{ index .Chart.Annotations "order-ingestion/format" }}
{{- end -}}

{{/*
Stops an upgrade while pods of an older format are running. The migration would wait for them, and they would only be replaced after it.
`helm template` cannot see the cluster, so there the log of the migration has to explain this.
*/}}
{{- define "ingestion.requireStop" -}}
{{- if not .Values.stopped -}}
  {{- $older := list -}}
  {{- range $name, $_ := include "ingestion.processes" . | fromJson -}}
    {{- $live := lookup "apps/v1" "Deployment" $.Release.Namespace (printf "%s-%s" (include "ingestion.name" $) $name) -}}
    {{- $format := $live | dig "metadata" "annotations" "order-ingestion/format" 0 | int -}}
    {{- if and (gt ($live | dig "spec" "replicas" 0 | int) 0) (lt $format (include "ingestion.format" $ | int)) -}}
      {{- $older = append $older $live.metadata.name -}}
    {{- end -}}
  {{- end -}}
  {{- with $older -}}
    {{- fail (printf "version %s changes the format of the data, so it cannot run beside the older pods of %s. Nothing was changed. Back up your database, run this command with --set stopped=true, and then again with --set stopped=false" $.Chart.AppVersion (join ", " .)) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
