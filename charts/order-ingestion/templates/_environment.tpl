{{/*
The settings of a process as a JSON object: those from the values that it reads, where its own replace the common ones, and those
that the chart determines. Arguments: root, name, process.
*/}}
{{- define "ingestion.settings" -}}
{{- $root := .root -}}
{{- $process := .process -}}
{{- $table := $root.Files.Get "settings.json" | fromJson -}}
{{- $known := index $table $process.component -}}
{{- $isDesk := and $root.Values.desk (eq $process.component "storefront") -}}
{{- if $isDesk }}{{ $known = concat $known $table.consumer }}{{ end -}}
{{- $settings := dict -}}
{{- range $given := list $root.Values.settings $process.values.settings -}}
  {{- range $name, $value := $given -}}
    {{- if has $name $known }}{{ $_ := set $settings $name $value }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- with $process.portSetting -}}
  {{- $_ := set $settings . (int $process.port) -}}
  {{- /* Kubernetes counts from the start of the `preStop` hook, and the exit needs a moment, too. A desk stops in two parts. */ -}}
  {{- $seconds := div (sub $root.Values.terminationGracePeriodSeconds 10) (empty $isDesk | ternary 1 2) -}}
  {{- $_ := set $settings "STOP_TIMEOUT" (printf "%ds" (max 3 $seconds)) -}}
  {{- if and (include "ingestion.migrates" $root) (ne $process.component "kafka-relay") }}{{ $_ := set $settings "MIGRATE" "off" }}{{ end -}}
{{- end -}}
{{- with $process.metricsPort }}{{ $_ := set $settings "WEB_METRICS_PORT" (int .) }}{{ end -}}
{{- with $process.intakePort }}{{ $_ := set $settings "INTAKE_PORT" (int .) }}{{ end -}}
{{- if $process.isServed -}}
  {{- $origins := list -}}
  {{- $service := printf "%s-%s" (include "ingestion.name" $root) .name -}}
  {{- range $domain := list "" ".%s" ".%s.svc" ".%s.svc.cluster.local" -}}
    {{- $host := print $service (replace "%s" $root.Release.Namespace $domain) -}}
    {{- $origins = append $origins (printf "http://%s:%d" $host (int $process.port)) -}}
  {{- end -}}
  {{- with $process.values.ingress }}{{ if .host -}}
    {{- $origins = append $origins (printf "%s://%s" (.tlsSecret | empty | ternary "http" "https") .host) -}}
  {{- end }}{{ end -}}
  {{- $_ := set $settings "ALLOWED_ORIGINS" (append $origins $settings.ALLOWED_ORIGINS | compact | join ",") -}}
{{- end -}}
{{- if and $process.system (not $process.isAttached) (not (hasKey $settings "UPLOAD_SPACE")) -}}
  {{- /* Kubernetes does not enforce `sizeLimit` for uploads, because their files have no names. */ -}}
  {{- $folder := merge dict ($process.values.env | default dict) $root.Values.env | dig "TMPDIR" "/tmp" | toString -}}
  {{- with $root.Values.mounts | default dict | dig $folder "emptyDir" "sizeLimit" "" -}}
    {{- $_ := set $settings "UPLOAD_SPACE" (kindIs "string" . | ternary . (toJson .)) -}}
  {{- end -}}
{{- end -}}
{{- if eq $process.component "storefront" -}}
  {{- $urls := list -}}
  {{- range $name, $source := include "ingestion.processes" $root | fromJson }}{{ if $source.system -}}
    {{- $service := printf "%s-%s" (include "ingestion.name" $root) $name -}}
    {{- $urls = append $urls (printf "%s=http://%s:%d" $source.system $service (int $source.port)) -}}
  {{- end }}{{ end -}}
  {{- with append $urls $settings.SOURCE_API_URLS | compact }}{{ $_ := set $settings "SOURCE_API_URLS" (join "," .) }}{{ end -}}
{{- end -}}
{{- toJson $settings -}}
{{- end -}}

{{/* The prefix of our queues, for the autoscaler and the alerts. */}}
{{- define "ingestion.prefix" -}}
{{- .Values.settings | default dict | dig "RABBITMQ_PREFIX" (.Values.desk | empty | ternary "" "ingestion.") -}}
{{- end -}}

{{/* The environment of a process. Arguments: root, name, process. */}}
{{- define "ingestion.environment" -}}
{{- $own := dict -}}
{{- range $given := list .root.Values.env .process.values.env -}}
  {{- range $name, $value := $given }}{{ $_ := set $own $name $value }}{{ end -}}
{{- end -}}
{{- /* The user's variables come first, because Kubernetes replaces $(NAME) only if NAME is already defined. */ -}}
{{- range $variables := list $own (include "ingestion.settings" . | fromJson) }}
{{- range $name, $value := $variables }}
- name: {{ $name }}
  {{- if kindIs "map" $value }}
  valueFrom: { secretKeyRef: { name: {{ $value.secret | quote }}, key: {{ $value.key | quote }} } }
  {{- else if kindIs "bool" $value }}
  value: {{ ternary "on" "off" $value | quote }}
  {{- else }}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Stops with a list of everything that is missing or in the wrong place. */}}
{{- define "ingestion.check" -}}
{{- $root := . -}}
{{- $faults := list -}}
{{- range $field := list "repository" "tag" }}{{ if not (index $root.Values.image $field) -}}
  {{- $faults = append $faults (printf "image.%s is missing: name the image of your project" $field) -}}
{{- end }}{{ end -}}
{{- $processes := include "ingestion.processes" . | fromJson -}}
{{- if not $processes -}}
  {{- $faults = append $faults "nothing is enabled: enable the consumer or web, or add a source" -}}
{{- end -}}
{{- $web := .Values.web -}}
{{- if and $web.intake.ingress.host (not $web.intake.enabled) -}}
  {{- $faults = append $faults "web.intake has an Ingress, but is not enabled: set web.intake.enabled to true" -}}
{{- end -}}
{{- if and .Values.desk (not (and $web.enabled (regexMatch "(^| )--take[ =]" (join " " .Values.desk)))) -}}
  {{- $faults = append $faults "desk needs the web process and --take, as in desk: [--take, '*']" -}}
{{- end -}}
{{- $known := .Files.Get "settings.json" | fromJson -}}
{{- if include "ingestion.migrates" . -}}
  {{- $_ := set $processes "migrate" (dict "component" "migrate" "values" .Values.migrate) -}}
{{- end -}}
{{- range $name, $process := $processes -}}
  {{- $settings := include "ingestion.settings" (dict "root" $root "name" $name "process" $process) | fromJson -}}
  {{- if and (has "RABBITMQ_URL" ($process.needs | default list)) (not (include "ingestion.hasBroker" $root)) -}}
    {{- $faults = append $faults (printf "%s needs RabbitMQ: remove it, or `broker: false`" $name) -}}
  {{- end -}}
  {{- $variables := merge dict ($process.values.settings | default dict) ($process.values.env | default dict) $root.Values.settings $root.Values.env -}}
  {{- if or (hasKey $variables "ENDPUT_DATABASE_URL") (hasKey $variables "INGESTION_ENDPUT_DATABASE_URL") -}}
    {{- $faults = append $faults (printf "%s does not read ENDPUT_DATABASE_URL: rename it to DESTINATION_DATABASE_URL" $name) -}}
  {{- end -}}
  {{- $missing := list -}}
  {{- range $process.needs }}{{ if not (hasKey $settings .) }}{{ $missing = append $missing . }}{{ end }}{{ end -}}
  {{- with $missing }}{{ $faults = append $faults (printf "%s has no %s in its settings" $name (join ", " .)) }}{{ end -}}
  {{- if $process.system -}}
    {{- $given := merge dict $settings ($process.values.env | default dict) $root.Values.env -}}
    {{- if not (or $given.SOURCE_API_TOKEN $given.INGESTION_SOURCE_API_TOKEN (has (toString $given.SOURCE_API_OPEN) (list "on" "true"))) -}}
      {{- $faults = append $faults (printf "%s has no SOURCE_API_TOKEN: add it to the top-level `settings`, or add SOURCE_API_OPEN: true to let every pod use its API" $name) -}}
    {{- end -}}
  {{- end -}}
  {{- range $setting, $_ := $process.values.settings }}{{ if not (has $setting (index $known $process.component)) -}}
    {{- $faults = append $faults (printf "%s does not read %s: remove it from its settings" $name $setting) -}}
  {{- end }}{{ end -}}
  {{- if hasKey (merge dict ($process.values.settings | default dict) ($process.values.env | default dict) $root.Values.env) "RABBITMQ_PREFIX" -}}
    {{- $faults = append $faults (printf "%s must have the same RABBITMQ_PREFIX as all others: move it to the top-level `settings`" $name) -}}
  {{- end -}}
  {{- $repeated := list -}}
  {{- range $variable, $_ := merge dict ($process.values.env | default dict) $root.Values.env -}}
    {{- if or (hasKey $settings $variable) (hasKey $settings (trimPrefix "INGESTION_" $variable)) }}{{ $repeated = append $repeated $variable }}{{ end -}}
  {{- end -}}
  {{- with $repeated }}{{ $faults = append $faults (printf "%s already gets %s as a setting: remove it from `env`" $name (join ", " .)) }}{{ end -}}
{{- end -}}
{{- if $faults -}}
  {{- printf "\n\n* %s\n\nA setting is a value, or the name of a Secret and a key in it, such as\n  settings: { RABBITMQ_URL: { secret: rabbitmq-default-user, key: connection_string } }\nIf your config has `broker: false`, set that value here, too. See the comments in values.yaml.\n" (join "\n* " $faults) | fail -}}
{{- end -}}
{{- end -}}
