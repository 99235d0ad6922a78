{{- if and (include "ingestion.migrates" .) (not .Values.stopped) }}
{{- $containers := dict }}
{{- if or .Values.consumer.enabled .Values.web.enabled }}
  {{- $_ := set $containers "destination" (dict "component" "migrate" "args" (list "migrate") "values" .Values.migrate) }}
{{- end }}
{{- range $name, $process := include "ingestion.processes" . | fromJson }}{{ if and $process.system (not $process.isAttached) }}
  {{- $_ := set $containers $name (dict "component" "migrate-source" "args" (list "migrate") "values" $process.values) }}
{{- end }}{{ end }}
{{- if $containers }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "ingestion.name" . }}-migrate
  labels:
    {{- include "ingestion.labels" (dict "root" . "component" "migrate") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    # A failed Job stays, so that its log can be read.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    {{- $labels := dict "labels" (include "ingestion.selector" (dict "root" . "component" "migrate") | fromYaml) }}
    {{- $spec := include "ingestion.pod" . | fromYaml }}
    {{- $_ := set $spec "restartPolicy" "Never" }}
    {{- $list := list }}
    {{- range $name, $process := $containers }}
      {{- $list = append $list (include "ingestion.container" (dict "root" $ "name" $name "process" $process) | fromYaml) }}
    {{- end }}
    {{- $_ := set $spec "containers" $list }}
    {{- mergeOverwrite (dict "metadata" $labels "spec" $spec) (deepCopy .Values.pod) (.Values.migrate.pod | default dict) | toYaml | nindent 4 }}
{{- end }}
{{- end }}
