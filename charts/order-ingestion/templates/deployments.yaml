{{- include "ingestion.check" . }}
{{- include "ingestion.requireStop" . }}
{{- define "ingestion.template" -}}
metadata:
  labels:
    {{- include "ingestion.selector" . | nindent 4 }}
spec:
  {{- include "ingestion.pod" .root | nindent 2 }}
  serviceAccountName: {{ include "ingestion.serviceAccount" .root }}
  terminationGracePeriodSeconds: {{ int .root.Values.terminationGracePeriodSeconds }}
  containers:
    - {{- include "ingestion.container" . | nindent 6 }}
      ports:
        - { name: http, containerPort: {{ .process.port }} }
        {{- with .process.metricsPort }}
        - { name: metrics, containerPort: {{ . }} }
        {{- end }}
        {{- with .process.intakePort }}
        - { name: intake, containerPort: {{ . }} }
        {{- end }}
      {{- if .process.isServed }}
      # Until the Service has noticed that the pod is stopping, new requests still arrive.
      lifecycle: { preStop: { exec: { command: [sleep, '5'] } } }
      {{- end }}
      startupProbe:
        httpGet: { path: /health/live, port: http }
        periodSeconds: 2
        failureThreshold: 90
      livenessProbe:
        httpGet: { path: /health/live, port: http }
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        {{- if .process.system }}
        # A source with a stopped table has to stay in its Service, where the web process asks it what is wrong.
        httpGet: { path: '/health/ready?partly=true', port: http }
        {{- else }}
        httpGet: { path: /health/ready, port: http }
        {{- end }}
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 2
{{- end -}}

{{- range $name, $process := include "ingestion.processes" . | fromJson }}
{{- $values := $process.values }}
{{- $arguments := dict "root" $ "name" $name "process" $process "component" $process.component "system" $process.system }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "ingestion.name" $ }}-{{ $name }}
  labels:
    {{- include "ingestion.labels" $arguments | nindent 4 }}
  annotations:
    order-ingestion/format: {{ include "ingestion.format" $ | quote }}
spec:
  {{- if $.Values.stopped }}
  replicas: 0
  {{- else if not (and $values.autoscaling $values.autoscaling.enabled) }}
  replicas: {{ $values.replicas | default 1 }}
  {{- end }}
  {{- if $process.isAttached }}
  {{- $live := lookup "apps/v1" "Deployment" $.Release.Namespace (printf "%s-%s" (include "ingestion.name" $) $name) }}
  {{- if ne ($live | dig "spec" "strategy" "rollingUpdate" "maxSurge" 0 | toString) "0" }}
  # Server-side apply refuses Recreate while rollingUpdate has Kubernetes' defaults. Setting them lets the next upgrade remove them.
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 0, maxUnavailable: 100% } }
  {{- else }}
  # Next to a pod with a new mask, an old pod would publish all rows again without it.
  strategy: { type: Recreate }
  {{- end }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "ingestion.selector" $arguments | nindent 6 }}
  template:
    {{- $template := include "ingestion.template" $arguments | fromYaml }}
    {{- mergeOverwrite $template (deepCopy $.Values.pod) ($values.pod | default dict) | toYaml | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ingestion.name" $ }}-{{ $name }}
  labels:
    {{- include "ingestion.labels" $arguments | nindent 4 }}
spec:
  maxUnavailable: 1
  # An outage makes all pods unready, and must not prevent anyone from draining a node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "ingestion.selector" $arguments | nindent 6 }}
{{- if $process.isServed }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ingestion.name" $ }}-{{ $name }}
  labels:
    {{- include "ingestion.labels" $arguments | nindent 4 }}
    order-ingestion/serves: {{ $process.system | empty | ternary "web" "source" }}
spec:
  selector:
    {{- include "ingestion.selector" $arguments | nindent 4 }}
  ports:
    - { name: http, port: {{ $process.port }}, targetPort: http }
    {{- with $process.intakePort }}
    - { name: intake, port: {{ . }}, targetPort: intake }
    {{- end }}
{{- end }}
{{- end }}
