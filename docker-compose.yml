# The whole system: docker compose up --build, or make start_with_logs, which also finds free ports
# With monitoring:     docker compose --profile monitoring up --build
# RabbitMQ 4.3:        docker compose -f docker-compose.yml -f docker-compose.rabbitmq-4.3.yml up --build
# RabbitMQ cluster:    docker compose -f docker-compose.yml -f docker-compose.cluster.yml up --build
# More storefronts:    docker compose -f docker-compose.yml -f docker-compose.storefronts.yml up --build
#
# The default broker is RabbitMQ 4.2, the last series with the delayed-message plugin. It is no longer maintained: use 4.3 in production.
# All ports are published on 127.0.0.1 only, and can be changed (DB1_PORT=15432 docker compose up).
# Settings go into .env or before the command; .env.example lists them. An empty setting means its default. Only
# SERVERS_PASSWORD is required: make start_with_logs generates one and adds it to .env.

name: order-ingestion

x-logging: &logging
  driver: json-file
  options: { max-size: 10m, max-file: '3' }

x-server: &server
  restart: unless-stopped
  stop_grace_period: 30s
  logging: *logging

x-postgres: &postgres
  <<: *server
  image: postgres:18.6
  # Enough for 50 consumers and 2 storefronts.
  command: [postgres, -c, max_connections=1100]
  # Parallel queries and vacuums use shared memory. Docker's default is 64 MB.
  shm_size: 256mb
  configs: [{ source: postgres-user, target: /postgres-user.sql }]
  healthcheck:
    # Checks over TCP, because during initialization the server already answers on its Unix socket.
    # The first successful check also creates the user of our processes and sets its password. The image's own initialization
    # scripts run on an empty volume only, so a changed SERVERS_PASSWORD would have no effect.
    test:
      - CMD-SHELL
      - >-
        pg_isready -q -h 127.0.0.1 -U postgres || exit 1;
        [ -e /tmp/has-user ] && exit;
        psql -qX -v ON_ERROR_STOP=1 -U postgres -d "$$POSTGRES_DB" -f /postgres-user.sql && touch /tmp/has-user
    interval: 15s
    timeout: 5s
    retries: 3
    start_period: 120s
    start_interval: 1s

x-postgres-environment: &postgres-environment
  POSTGRES_USER: postgres
  # Required by the image at its first start. `postgres-user` removes this password.
  POSTGRES_PASSWORD: ${SERVERS_PASSWORD}
  # PostgreSQL's built-in collation, as without Docker. A collation of the operating system could change with a newer image
  # and corrupt indexes.
  POSTGRES_INITDB_ARGS: --encoding=UTF8 --locale=C --locale-provider=builtin --builtin-locale=C.UTF-8

x-process: &process
  build: { context: ., target: demonstration }
  restart: unless-stopped
  # A process exits after STOP_TIMEOUT at the latest. Docker kills it only if it hangs.
  stop_grace_period: 2m
  # Adds an init process that forwards signals and reaps children.
  init: true
  # The processes need no privileges. They write files only to volumes.
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  logging: *logging

x-process-environment: &process-environment
  RABBITMQ_URL: amqp://ingestion:${SERVERS_PASSWORD}@rabbitmq:5672
  RABBITMQ_MANAGEMENT_URL: http://rabbitmq:15672
  QUEUE_MEMBERS: '1'
  RABBITMQ_PREFIX: ${RABBITMQ_PREFIX:-}
  RABBITMQ_HEARTBEAT: ${RABBITMQ_HEARTBEAT:-}
  MAX_ATTEMPTS: ${MAX_ATTEMPTS:-}
  LOG_LEVEL: ${LOG_LEVEL:-}
  LOG_FORMAT: ${LOG_FORMAT:-}
  STOP_TIMEOUT: ${STOP_TIMEOUT:-}
  BREAKPOINTS: ${BREAKPOINTS:-}
  OTEL_EXPORTER_OTLP_ENDPOINT: ${OTEL_EXPORTER_OTLP_ENDPOINT:-}
  OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: ${OTEL_EXPORTER_OTLP_TRACES_ENDPOINT:-}
  OTEL_TRACES_EXPORTER: ${OTEL_TRACES_EXPORTER:-}
  OTEL_SDK_DISABLED: ${OTEL_SDK_DISABLED:-}
  OTEL_EXPORTER_OTLP_HEADERS: ${OTEL_EXPORTER_OTLP_HEADERS:-}
  OTEL_TRACES_SAMPLER: ${OTEL_TRACES_SAMPLER:-}
  OTEL_TRACES_SAMPLER_ARG: ${OTEL_TRACES_SAMPLER_ARG:-}
  # The host names that storefront and Prometheus use, followed by the user's own.
  ALLOWED_ORIGINS: http://api-system-1:8001,http://api-system-2:8002,http://storefront:8000${ALLOWED_ORIGINS:+,}${ALLOWED_ORIGINS:-}

x-source-api: &source-api
  <<: *process
  # Uploaded files are stored here until they are imported. The rest of the container is read-only.
  volumes: ['uploads:/tmp']

x-source-environment: &source-environment
  <<: *process-environment
  MIGRATE: ${MIGRATE:-}
  REDIS_URL: redis://:${SERVERS_PASSWORD}@redis:6379
  SIMULATED_FAILURES: ${SIMULATED_FAILURES:-}
  SOURCE_API_TOKEN: ${SOURCE_API_TOKEN:-}
  SOURCE_API_OPEN: ${SOURCE_API_OPEN:-}
  PUBLISH: ${PUBLISH:-}
  PUBLISH_PAGE_SIZE: ${PUBLISH_PAGE_SIZE:-}
  PUBLISH_OUTAGE_LIMIT: ${PUBLISH_OUTAGE_LIMIT:-}
  IMPORT_KEY_TTL: ${IMPORT_KEY_TTL:-}
  UPLOAD_SPACE: ${UPLOAD_SPACE:-}
  RUN_LEASE: ${RUN_LEASE:-}

services:
  # ---- Servers

  db1:
    <<: *postgres
    environment: { <<: *postgres-environment, POSTGRES_DB: db_postgres_1 }
    ports: ['127.0.0.1:${DB1_PORT:-5432}:5432']
    # The image keeps its data in a folder below, named after the major version.
    volumes: ['db1-data:/var/lib/postgresql']

  db2:
    <<: *postgres
    environment: { <<: *postgres-environment, POSTGRES_DB: db_postgres_2 }
    ports: ['127.0.0.1:${DB2_PORT:-5433}:5432']
    volumes: ['db2-data:/var/lib/postgresql']

  endput:
    <<: *postgres
    environment: { <<: *postgres-environment, POSTGRES_DB: db_postgres_endput }
    ports: ['127.0.0.1:${DESTINATION_PORT:-5434}:5432']
    volumes: ['endput-data:/var/lib/postgresql']

  redis:
    <<: *server
    image: redis:8.8.3
    # The append-only file already contains every write, so snapshots are turned off.
    command: [redis-server, /password.conf, --appendonly, 'yes', --save, '']
    configs: [{ source: redis-password, target: /password.conf, mode: 0444 }]
    # For the health check.
    environment: { REDISCLI_AUTH: '${SERVERS_PASSWORD}' }
    ports: ['127.0.0.1:${REDIS_PORT:-6379}:6379']
    volumes: ['redis-data:/data']
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 15s
      timeout: 5s
      retries: 3
      start_period: 60s
      start_interval: 1s

  rabbitmq:
    <<: *server
    build: { context: rabbitmq, target: with-delayed-message-plugin }
    # Applies to `docker compose exec` too. As root, rabbitmqctl could create the Erlang cookie first, and the server could not read it.
    user: rabbitmq
    # The data directory is named after the node, which is rabbit@<host name>.
    hostname: rabbitmq
    # The users are defined in `rabbitmq-users`. This variable makes Compose recreate the container when the password changes.
    environment: { RABBITMQ_DEFAULT_PASS: '${SERVERS_PASSWORD}' }
    # Without a mode, Compose 2.34.0 makes the file readable by root only.
    configs: [{ source: rabbitmq-users, target: /etc/rabbitmq/users.json, mode: 0444 }]
    ports:
      - '127.0.0.1:${RABBITMQ_PORT:-5672}:5672'
      - '127.0.0.1:${RABBITMQ_MANAGEMENT_PORT:-15672}:15672'
    volumes: ['rabbitmq-data:/var/lib/rabbitmq']
    # RabbitMQ opens this port after its plugins and users are loaded. rabbitmq-diagnostics would take a second of CPU for each check,
    # and time out on a busy machine.
    healthcheck:
      test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/5672']
      interval: 30s
      timeout: 20s
      retries: 3
      start_period: 120s
      start_interval: 1s

  mongo:
    <<: *server
    image: mongo:8.0.38
    # By default, the cache uses half of the machine's memory, and every connection is logged.
    command: [mongod, --wiredTigerCacheSizeGB, '0.5', --quiet]
    # Required on Linux 6.19 to 7.0.13, where MongoDB otherwise refuses to start.
    environment: &mongo-environment { GLIBC_TUNABLES: glibc.pthread.rseq=1 }
    ports: ['127.0.0.1:${MONGO_PORT:-27017}:27017']
    volumes: ['mongo-8.0-data:/data/db', 'mongo-config:/data/configdb']
    # mongosh would take a second of CPU for each check, and time out on a busy machine.
    healthcheck:
      test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/27017']
      interval: 30s
      timeout: 15s
      retries: 3
      start_period: 120s
      start_interval: 1s

  # Copies the attempt log of MongoDB 8.2 if its volume exists. 8.2 is no longer maintained, and 8.0 cannot open its files.
  # make start_with_logs does this once if the old volume exists. With Compose alone: docker compose run --rm mongo-upgrade
  mongo-upgrade:
    profiles: [mongo-upgrade]
    image: mongo:8.2.12
    user: mongodb
    environment: *mongo-environment
    volumes: ['mongo-data:/data/db']
    depends_on: { mongo: { condition: service_healthy } }
    command:
      - bash
      - -ec
      - |
        mongod --quiet --wiredTigerCacheSizeGB 0.5 >/tmp/mongod.log & trap 'kill $$! && wait' EXIT
        mongosh --quiet --norc 'mongodb://127.0.0.1/attempt_log?serverSelectionTimeoutMS=60000' --eval '
          const copy = connect("mongodb://mongo/attempt_log").message;
          let batch = [], count = 0;
          const write = () => {
            if (batch.length > 0) copy.bulkWrite(batch, { ordered: false });
            count += batch.length;
            batch = [];
          };
          db.message.find().forEach((entry) => {
            batch.push({ replaceOne: { filter: { _id: entry._id }, replacement: entry, upsert: true } });
            if (batch.length === 1000) write();
          });
          write();
          print(count + " attempts copied");'

  # Mongo Express has not been maintained since 2025. Keep it on this machine: do not publish its port to a network.
  mongo-express:
    <<: *server
    image: mongo-express:1.0.2
    # The user `node` of the image, which runs as root by default.
    user: '1000:1000'
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']
    # Without SERVERS_PASSWORD, Mongo Express would use a well-known default. Redis refuses to start without a password, so
    # waiting for Redis prevents that.
    depends_on: { mongo: { condition: service_healthy }, redis: { condition: service_healthy } }
    environment:
      ME_CONFIG_MONGODB_URL: mongodb://mongo:27017/
      # Without a login, any web page in the user's browser could read the attempt log.
      ME_CONFIG_BASICAUTH: 'true'
      ME_CONFIG_BASICAUTH_USERNAME: ingestion
      ME_CONFIG_BASICAUTH_PASSWORD: ${SERVERS_PASSWORD}
      # Hides the buttons that change data. It does not enforce this.
      ME_CONFIG_OPTIONS_READONLY: 'true'
    ports: ['127.0.0.1:${MONGO_EXPRESS_PORT:-8081}:8081']
    healthcheck:
      test:
        [
          CMD,
          node,
          -e,
          'fetch("http://127.0.0.1:8081/status").then((r) => process.exit(r.ok ? 0 : 1), () => process.exit(1))',
        ]
      interval: 30s
      timeout: 10s
      retries: 3
      start_period: 60s
      start_interval: 2s

  # ---- Our processes

  api-system-1:
    <<: *source-api
    command: [source, system_1]
    environment:
      <<: *source-environment
      SYSTEM: system_1
      HTTP_PORT: '8001'
      SOURCE_DATABASE_URL: postgres://ingestion:${SERVERS_PASSWORD}@db1:5432/db_postgres_1
    ports: ['127.0.0.1:${API_SYSTEM_1_PORT:-8001}:8001']
    depends_on:
      redis: { condition: service_healthy }
      rabbitmq: { condition: service_healthy }
      db1: { condition: service_healthy }

  api-system-2:
    <<: *source-api
    command: [source, system_2]
    environment:
      <<: *source-environment
      SYSTEM: system_2
      HTTP_PORT: '8002'
      SOURCE_DATABASE_URL: postgres://ingestion:${SERVERS_PASSWORD}@db2:5432/db_postgres_2
    ports: ['127.0.0.1:${API_SYSTEM_2_PORT:-8002}:8002']
    depends_on:
      redis: { condition: service_healthy }
      rabbitmq: { condition: service_healthy }
      db2: { condition: service_healthy }

  # For several copies, see docker-compose.storefronts.yml.
  storefront:
    <<: *process
    command: [web]
    environment:
      <<: *process-environment
      DESTINATION_DATABASE_URL: postgres://ingestion:${SERVERS_PASSWORD}@endput:5432/db_postgres_endput
      DESTINATION_CONNECTIONS: ${DESTINATION_CONNECTIONS:-}
      RABBITMQ_PREVIOUS_PREFIX: ${RABBITMQ_PREVIOUS_PREFIX:-}
      MIGRATE: ${MIGRATE:-}
      ATTEMPT_LOG_URL: mongodb://mongo:27017/attempt_log
      ATTEMPT_LOG_TTL: ${ATTEMPT_LOG_TTL:-}
      # Followed by the user's own. If two entries have the same name, the first one wins.
      SOURCE_API_URLS: system_1=http://api-system-1:8001,system_2=http://api-system-2:8002${SOURCE_API_URLS:+,}${SOURCE_API_URLS:-}
      SOURCE_API_TOKEN: ${SOURCE_API_TOKEN:-}
      VERIFY_INTERVAL: ${VERIFY_INTERVAL:-}
      # For Prometheus, which has no login. This port is not published.
      WEB_METRICS_PORT: '8004'
      INTAKE_PORT: ${INTAKE_PORT:-}
      INTAKE_HOST: ${INTAKE_HOST:-}
      TRUSTED_PROXIES: ${TRUSTED_PROXIES:-}
      SSO_USER_HEADER: ${SSO_USER_HEADER:-}
      SSO_GROUPS_HEADER: ${SSO_GROUPS_HEADER:-}
      SSO_OPERATOR_GROUPS: ${SSO_OPERATOR_GROUPS:-}
      SSO_VIEWER_GROUPS: ${SSO_VIEWER_GROUPS:-}
      WEB_MAX_CLIENTS: ${WEB_MAX_CLIENTS:-}
      IDEMPOTENCY_KEY_TTL: ${IDEMPOTENCY_KEY_TTL:-}
      REPEATED_BODY_TTL: ${REPEATED_BODY_TTL:-}
      WEB_BASE_PATH: ${WEB_BASE_PATH:-}
      DESK_URL: ${DESK_URL:-}
      DESK_READING: ${DESK_READING:-}
      DESK_SESSION_TTL: ${DESK_SESSION_TTL:-}
      DESK_LOGINS_PER_MINUTE: ${DESK_LOGINS_PER_MINUTE:-}
      DESK_SIGNING_SECRET: ${DESK_SIGNING_SECRET:-}
      DESK_OPERATOR_NAME: ${DESK_OPERATOR_NAME:-}
      DESK_OPERATOR_PASSWORD: ${DESK_OPERATOR_PASSWORD:-}
    # Holds the signing secret and the first password, which are generated at the first start. All copies share it.
    volumes: ['desk-secrets:/var/lib/order-ingestion/desk']
    # To reach APIs of further sources that run on this machine outside Docker.
    extra_hosts: ['host.docker.internal:host-gateway']
    ports: ['127.0.0.1:${WEB_PORT:-8000}:8000']
    depends_on:
      endput: { condition: service_healthy }
      rabbitmq: { condition: service_healthy }
      # Only timelines need the attempt log, and they say so if it is unavailable.
      mongo: { condition: service_started }

  # CONSUMERS=3 or --scale consumer=3 runs several copies, so no port is published.
  consumer:
    <<: *process
    command: [consumer]
    environment:
      <<: *process-environment
      DESTINATION_DATABASE_URL: postgres://ingestion:${SERVERS_PASSWORD}@endput:5432/db_postgres_endput
      DESTINATION_CONNECTIONS: ${DESTINATION_CONNECTIONS:-}
      RABBITMQ_PREVIOUS_PREFIX: ${RABBITMQ_PREVIOUS_PREFIX:-}
      MIGRATE: ${MIGRATE:-}
      ATTEMPT_LOG_URL: mongodb://mongo:27017/attempt_log
      ATTEMPT_LOG_TTL: ${ATTEMPT_LOG_TTL:-}
      RETRY_TRANSPORT: ${RETRY_TRANSPORT:-}
      RETRY_DELAYS: ${RETRY_DELAYS:-}
      SOURCE_USERS: ${SOURCE_USERS:-}
      HANDLER_TIMEOUT: ${HANDLER_TIMEOUT:-}
      STORE_TIMEOUT: ${STORE_TIMEOUT:-}
      PAYMENT_URL: ${PAYMENT_URL:-http://payment-provider:8090/payments}
      BATCH_SIZE: ${BATCH_SIZE:-}
      LANES: ${LANES:-}
      BATCH_WAIT: ${BATCH_WAIT:-}
      OUTAGE_HOLD: ${OUTAGE_HOLD:-}
      KAFKA_OVERFLOW: ${KAFKA_OVERFLOW:-}
      LEASE_TIME: ${LEASE_TIME:-}
      SWEEP_INTERVAL: ${SWEEP_INTERVAL:-}
      SWEEP_OVERDUE: ${SWEEP_OVERDUE:-}
    deploy: { replicas: '${CONSUMERS:-1}' }
    depends_on:
      endput: { condition: service_healthy }
      rabbitmq: { condition: service_healthy }
      # Messages are processed without the attempt log too, so consumers do not wait until MongoDB is healthy.
      mongo: { condition: service_started }

  # Simulates payments, for trying out purchases. It accepts every payment unless configured otherwise.
  payment-provider:
    <<: *process
    entrypoint: [node, demo/payment-provider/main.ts]
    environment:
      PAYMENT_PORT: '8090'
      PAYMENTS_FILE: /var/lib/order-ingestion/payments/payments.ndjson
      # For the health check.
      HTTP_PORT: '8090'
    volumes: ['payments:/var/lib/order-ingestion/payments']
    ports: ['127.0.0.1:${PAYMENT_PORT:-8090}:8090']

  # ---- The services of other teams, and their desk. Both use the virtual host `teams`.

  teams-services:
    <<: *process
    entrypoint: [node, demo/teams/services/main.ts]
    environment:
      RABBITMQ_URL: amqp://ingestion:${SERVERS_PASSWORD}@rabbitmq:5672
      RABBITMQ_MANAGEMENT_URL: http://rabbitmq:15672
      TEAMS_SERVICES_PORT: '8101'
    ports: ['127.0.0.1:${TEAMS_SERVICES_PORT:-8101}:8101']
    depends_on:
      rabbitmq: { condition: service_healthy }
    # The services open this port once they consume their queues.
    healthcheck:
      test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/8101']
      interval: 30s
      timeout: 15s
      retries: 3
      start_period: 120s
      start_interval: 1s

  # Creates the database db_teams_desk beside the destination.
  teams-desk:
    <<: *process
    entrypoint: [node, demo/teams/desk.ts]
    environment:
      RABBITMQ_URL: amqp://ingestion:${SERVERS_PASSWORD}@rabbitmq:5672
      RABBITMQ_MANAGEMENT_URL: http://rabbitmq:15672
      DESTINATION_DATABASE_URL: postgres://ingestion:${SERVERS_PASSWORD}@endput:5432/db_postgres_endput
      TEAMS_DESK_PORT: '8100'
      TEAMS_DESK_FOLDER: /var/lib/order-ingestion/desk
      ALLOWED_ORIGINS: ${ALLOWED_ORIGINS:-}
      LOG_LEVEL: ${LOG_LEVEL:-}
      LOG_FORMAT: ${LOG_FORMAT:-}
      STOP_TIMEOUT: ${STOP_TIMEOUT:-}
    volumes: ['teams-desk-secrets:/var/lib/order-ingestion/desk']
    ports: ['127.0.0.1:${TEAMS_DESK_PORT:-8100}:8100']
    depends_on:
      endput: { condition: service_healthy }
      rabbitmq: { condition: service_healthy }
    # The desk opens this port after its consumer is ready.
    healthcheck:
      test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/8100']
      interval: 30s
      timeout: 15s
      retries: 3
      start_period: 180s
      start_interval: 1s

  # ---- Events on Kafka

  kafka:
    <<: *server
    profiles: [kafka]
    image: apache/kafka:4.3.2
    environment:
      KAFKA_NODE_ID: '1'
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      # Kafka tells clients which address to use, and containers need another one than programs on this machine.
      KAFKA_LISTENERS: CONTAINERS://:9092,CONTROLLER://localhost:9093,MACHINE://:9094
      KAFKA_ADVERTISED_LISTENERS: CONTAINERS://kafka:9092,MACHINE://127.0.0.1:${KAFKA_PORT:-9092}
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTAINERS:PLAINTEXT,CONTROLLER:PLAINTEXT,MACHINE:PLAINTEXT
      KAFKA_INTER_BROKER_LISTENER_NAME: CONTAINERS
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      # The defaults for these topics require three brokers.
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1'
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: '1'
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: '1'
    ports: ['127.0.0.1:${KAFKA_PORT:-9092}:9094']
    volumes: ['kafka-data:/var/lib/kafka/data']
    healthcheck:
      test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/9092']
      interval: 15s
      timeout: 5s
      retries: 3
      start_period: 60s
      start_interval: 1s

  # Does not depend on Kafka: until Kafka is available, attempts wait in a queue.
  kafka-relay:
    <<: *process
    profiles: [kafka]
    command: [kafka-relay]
    environment:
      <<: *process-environment
      KAFKA_URL: kafka://kafka:9092
    depends_on:
      rabbitmq: { condition: service_healthy }

  # ---- Monitoring

  prometheus:
    <<: *server
    profiles: [monitoring]
    build: { context: monitoring, target: prometheus }
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=15d
      - --storage.tsdb.retention.size=2GB
    ports: ['127.0.0.1:${PROMETHEUS_PORT:-9090}:9090']
    volumes: ['prometheus-data:/prometheus']
    healthcheck:
      test: [CMD, promtool, check, ready]
      interval: 30s
      timeout: 10s
      retries: 3
      start_period: 60s
      start_interval: 2s

  grafana:
    <<: *server
    profiles: [monitoring]
    build: { context: monitoring, target: grafana }
    environment:
      # Everyone who can reach Grafana may view it. Logins are disabled, because the initial password is well known.
      GF_AUTH_DISABLE_LOGIN_FORM: 'true'
      GF_AUTH_BASIC_ENABLED: 'false'
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/order-ingestion.json
      # No requests to the internet. The image already contains the Prometheus plug-in.
      GF_PLUGINS_PREINSTALL_DISABLED: 'true'
      GF_ANALYTICS_REPORTING_ENABLED: 'false'
      GF_ANALYTICS_CHECK_FOR_UPDATES: 'false'
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: 'false'
      GF_NEWS_NEWS_FEED_ENABLED: 'false'
    depends_on: { prometheus: { condition: service_healthy } }
    ports: ['127.0.0.1:${GRAFANA_PORT:-3000}:3000']
    volumes: ['grafana-data:/var/lib/grafana']
    healthcheck:
      # Uses whichever of the two programs the image has.
      test:
        [
          CMD-SHELL,
          'wget -q -O /dev/null http://127.0.0.1:3000/api/health || curl -fs -o /dev/null http://127.0.0.1:3000/api/health',
        ]
      interval: 30s
      timeout: 10s
      retries: 3
      start_period: 60s
      start_interval: 2s

# Creates the user of our processes and sets its password at each start of a server. Without Docker, the launcher reads these
# definitions from here.
configs:
  # The user owns the database and everything in it, but is not a superuser. pg_read_all_stats lets it see which transaction
  # delays publishing. The superuser has no password, so it can log in only from inside the container.
  postgres-user:
    content: |
      do $$$$
      declare
        owned text;
      begin
        -- Runs as superuser, so it must not call functions that the owner of the database could have created.
        perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
        if not exists (select from pg_roles where rolname = 'ingestion') then create role ingestion; end if;
        alter role ingestion login createdb password '${SERVERS_PASSWORD}';
        grant pg_read_all_stats to ingestion;
        alter role postgres password null;
        -- Queries find the tables of the processes, too. What users create without naming a schema goes to schema public.
        alter role ingestion set search_path to public, ingestion, ingestion_log;
        alter role postgres set search_path to public, ingestion, ingestion_log;
        execute format('alter database %I owner to ingestion', current_database());
        for owned in
          select format('table %s', oid::regclass) from pg_class
           where relnamespace = 'public'::regnamespace and relkind = 'r' and relowner <> 'ingestion'::regrole
          union all
          select format('function %s', oid::regprocedure) from pg_proc
           where pronamespace = 'public'::regnamespace and proowner <> 'ingestion'::regrole
        loop
          execute format('alter %s owner to ingestion', owned);
        end loop;
      end $$$$;
  redis-password:
    content: requirepass ${SERVERS_PASSWORD}
  # Removes the password of RabbitMQ's default user `guest`, which existing data may contain. So `guest` cannot log in.
  rabbitmq-users:
    content: |
      {
        "vhosts": [{ "name": "/" }],
        "users": [
          { "name": "ingestion", "password": "${SERVERS_PASSWORD}", "tags": "administrator" },
          { "name": "guest", "password_hash": "", "tags": "" }
        ],
        "permissions": [{ "user": "ingestion", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*" }]
      }

volumes:
  db1-data:
  db2-data:
  endput-data:
  redis-data:
  rabbitmq-data:
  mongo-8.0-data:
  # Only used by mongo-upgrade.
  mongo-data:
  mongo-config:
  desk-secrets:
  teams-desk-secrets:
  uploads:
  payments:
  kafka-data:
  prometheus-data:
  grafana-data:
