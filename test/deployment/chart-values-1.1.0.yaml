# The defaults of the chart in release 1.1.0. A value that is added later needs a fallback in the templates.
image:
  repository: ''
  tag: ''
  pullPolicy: IfNotPresent
settings: {}
env: {}
consumer:
  enabled: true
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    limits: { memory: 512Mi }
  autoscaling:
    enabled: true
    minReplicas: 1
    maxReplicas: 5
    by: auto
    queueLength: 100
    cpu: 80
    trigger: {}
  replicas: 1
storefront:
  enabled: true
  replicas: 2
  ingress:
    host: ''
    className: ''
    annotations: {}
    tlsSecret: ''
sources: {}
kafkaRelay:
  enabled: false
  replicas: 1
migrate:
  enabled: true
stopped: false
resources:
  requests: { cpu: 100m, memory: 256Mi }
  limits: { memory: 512Mi }
terminationGracePeriodSeconds: 45
mounts:
  /tmp: { emptyDir: { sizeLimit: 1Gi } }
pod: {}
serviceAccount:
  name: ''
  annotations: {}
networkPolicy:
  enabled: true
  from: []
  egress: [{}]
monitoring:
  enabled: false
  labels: {}
fullnameOverride: ''
