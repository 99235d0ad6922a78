# Values of the order-ingestion chart. docs/kubernetes.md describes the installation step by step, with a complete example.
# Only `image` and the settings marked as required have to be set. Typos and wrong types are refused.

# The image of your project, which contains its ingestion.config.ts and its kinds.
image:
  repository: '' # required, for example registry.example/team/ingestion
  tag: '' # required
  pullPolicy: IfNotPresent

# Set this to false if your config has `broker: false`. RABBITMQ_URL is then not required, and KEDA watches only the destination.
broker: true

# The flags of the command desk, such as [--take, '*', --retry, '10s,1m,10m']. The web pods then run that command, so the base image is
# enough, and there are no consumer pods and no migration Job. ATTEMPT_LOG_URL is not required.
desk: []

# The settings in docs/settings.env, by the same names. Each process gets only those that it reads. A value is either written here or
# taken from an existing Secret:
#
#   settings:
#     MAX_ATTEMPTS: 8
#     RABBITMQ_URL: { secret: rabbitmq-default-user, key: connection_string }
#
# Passwords, and URLs that contain them, belong in Secrets. These settings are required:
#
#   every process              RABBITMQ_URL
#   consumer and web           DESTINATION_DATABASE_URL, ATTEMPT_LOG_URL
#   web                        DESK_SIGNING_SECRET, DESK_OPERATOR_PASSWORD
#   each source of orders      SOURCE_DATABASE_URL, REDIS_URL
#   Kafka relay                KAFKA_URL
#
# The chart sets the ports, STOP_TIMEOUT and MIGRATE, and adds its own addresses to ALLOWED_ORIGINS and SOURCE_API_URLS.
settings: {}

# Other environment variables, such as those that your kinds read, written in the same way. If a Secret only has the parts of a URL,
# put the URL together here:
#
#   env:
#     DB_PASSWORD: { secret: database, key: password }
#   settings:
#     DESTINATION_DATABASE_URL: postgres://app:$(DB_PASSWORD)@db.example/app?sslmode=verify-full
env: {}

# Each process below can also have its own `settings`, `env`, `resources` and `pod`. They are added to the common ones above and below,
# and win if both contain the same name. Only `resources` are replaced as a whole.

# Processes messages.
consumer:
  enabled: true
  resources:
    requests: { cpu: 500m, memory: 256Mi }
    limits: { memory: 1Gi }
  autoscaling:
    enabled: true # With false, `replicas` consumers run.
    minReplicas: 1
    maxReplicas: 5
    # `queue` scales by the backlog of the busiest lane and requires KEDA. `cpu` uses the autoscaler of Kubernetes. `auto` selects `queue`
    # if KEDA is installed and `cpu` otherwise. `helm template` cannot see this, so select one of them if you use it.
    # Each `helm upgrade` checks for KEDA again. `cpu` needs the metrics server.
    by: auto
    # For `queue`: waiting deliveries per consumer. A delivery contains up to 50 messages. Each message that is ready to run in the
    # scheduler counts as one delivery.
    queueLength: 100
    # For `queue`: the lanes that count, such as [primary, payments]. An empty list means all. If the consumers only process some lanes
    # (setting LANES), name the same ones.
    # Without the web process or the trigger `postgresql`, KEDA sees only the lane primary unless you list the others here.
    lanes: []
    cpu: 80 # For `cpu`: average use, in percent of the CPU request.
    # KEDA's triggers. They connect from KEDA's own pod, by default with the consumer's RABBITMQ_URL and DESTINATION_DATABASE_URL. If KEDA
    # cannot use one of these, turn that trigger off or give it its own connection, because a failing trigger can stop all scaling:
    #   urlFromEnv: KEDA_DATABASE_URL          a variable in `env` of the consumer
    #   authenticationRef: { name: database }  your TriggerAuthentication. Without `urlFromEnv`, it must also provide the address
    # KEDA needs a single RABBITMQ_URL, not a list of nodes. With sslmode=require, it does not verify the server's certificate. To have it
    # verified, mount your certificate authority in KEDA's operator.
    rabbitmq: { enabled: true }
    postgresql: { enabled: true }
    trigger: {} # More metadata for the RabbitMQ trigger.
  replicas: 1

# The web process, which serves the page, the feed, the desk and the API that accepts messages. Its Kubernetes objects are named
# `storefront`, as is its job in Prometheus.
web:
  enabled: true
  replicas: 2
  # Any Ingress controller works, but ingress-nginx no longer gets security fixes. The chart adds this host to ALLOWED_ORIGINS. With a
  # Gateway or a load balancer, add its host yourself, and find the Service by its label order-ingestion/serves=web.
  ingress:
    host: '' # for example ingestion.example. Without a host, there is no Ingress.
    className: ''
    annotations: {}
    tlsSecret: '' # The Secret with the certificate. The desk should not be used without TLS.
  # A second port that serves only webhooks, with an Ingress of its own. See docs/webhooks.md.
  intake:
    enabled: false
    ingress: { host: '', className: '', annotations: {}, tlsSecret: '' } # as above, for example with the host hooks.example

# Source APIs, by their names in ingestion.config.ts. A second replica (`replicas: 2`) only takes over if the first one fails.
# They need SOURCE_API_TOKEN in the common `settings`, from which the web process gets it, too.
#
#   sources:
#     system_1:
#       settings:
#         SOURCE_DATABASE_URL: { secret: shop-database, key: uri }
#         PUBLISH: continuously
#     billing:
#       attached: true # It publishes attached tables, so it needs only the variable from which the config reads the URL of their database.
#       env:
#         BILLING_DATABASE_URL: { secret: billing-database, key: uri }
sources: {}

# Publishes every attempt to Kafka.
kafkaRelay:
  enabled: false
  replicas: 1

# Migrates the databases in a Job before each installation and upgrade. With its own DESTINATION_DATABASE_URL in `settings`, the other
# processes can use a role that must not change tables. With `enabled: false`, each process migrates when it starts.
migrate:
  enabled: true

# Stops all processes, for example to restore a backup, or before an upgrade to a new format of the data.
stopped: false

# For each process without `resources` of its own.
resources:
  requests: { cpu: 100m, memory: 256Mi }
  limits: { memory: 512Mi }

# How many seconds a pod has to stop. Attempts in flight get 10 s less, which should be more than HANDLER_TIMEOUT.
terminationGracePeriodSeconds: 45

# Volumes by the folder in which all processes see them, as in `volumes` of a pod but without a name. All other folders are read-only.
# Source APIs keep uploaded files in /tmp until they are imported. Its `sizeLimit` is the default of their setting UPLOAD_SPACE.
# To trust a private certificate authority, mount its file here, and name that file in NODE_EXTRA_CA_CERTS under `env`.
mounts:
  /tmp: { emptyDir: { sizeLimit: 1Gi } }

# Any other field of the pod templates, for example:
#
#   pod:
#     metadata: { annotations: { example/team: billing } }
#     spec: { imagePullSecrets: [{ name: registry }], nodeSelector: { disk: ssd } }
pod: {}

serviceAccount:
  name: '' # An existing account. If it is empty, the chart creates one. The processes never get its token.
  annotations: {}

networkPolicy:
  enabled: true
  # Who may connect to the HTTP ports, as in `from` of a NetworkPolicy. If it is empty, everyone may. Otherwise, include your Ingress
  # controller and Prometheus. The processes of this release can always connect to each other.
  from: []
  # Where the processes may connect, as in `egress` of a NetworkPolicy. The default allows everything, because the addresses of your
  # servers are in Secrets. DNS is always allowed.
  egress: [{}]

# Adds a PodMonitor for all processes, and the alerts. Requires the Prometheus Operator.
monitoring:
  enabled: false
  labels: {} # The labels by which your Prometheus selects monitors and rules, such as { release: kube-prometheus-stack }

# Prefix of all names, instead of the name of the release.
fullnameOverride: ''
