# Runs a cluster of three RabbitMQ 4.3 nodes instead of a single 4.2 node. The delayed-message plugin does not support 4.3.
#   docker compose -f docker-compose.yml -f docker-compose.cluster.yml up --build
#   COMPOSE_FILE=docker-compose.yml:docker-compose.cluster.yml make start_with_logs
#
# The system survives the loss of any one node: every queue has a member on all three, and the processes reconnect to another
# node. Only the ports of the first node, `rabbitmq`, are published.

x-node: &node
  build: { context: rabbitmq, target: rabbitmq-4.3-cluster }
  user: rabbitmq
  restart: unless-stopped
  stop_grace_period: 30s
  logging: { driver: json-file, options: { max-size: 10m, max-file: '3' } }
  environment: { RABBITMQ_DEFAULT_PASS: '${SERVERS_PASSWORD}' }
  configs: [{ source: rabbitmq-users, target: /etc/rabbitmq/users.json, mode: 0444 }]
  healthcheck:
    test: [CMD, bash, -c, '</dev/tcp/127.0.0.1/5672']
    interval: 30s
    timeout: 20s
    retries: 3
    start_period: 120s
    start_interval: 1s

# A process can start while one node is down, so it waits only for the first node to become healthy.
x-process: &process
  environment:
    RABBITMQ_URL: amqp://ingestion:${SERVERS_PASSWORD}@rabbitmq:5672,amqp://ingestion:${SERVERS_PASSWORD}@rabbitmq-2:5672,amqp://ingestion:${SERVERS_PASSWORD}@rabbitmq-3:5672
    RABBITMQ_MANAGEMENT_URL: http://rabbitmq:15672,http://rabbitmq-2:15672,http://rabbitmq-3:15672
    QUEUE_MEMBERS: '3'
  depends_on:
    rabbitmq-2: { condition: service_started }
    rabbitmq-3: { condition: service_started }

services:
  # Separate volumes: an older version cannot read the data of a newer one, and a single node cannot become part of this
  # cluster.
  rabbitmq:
    build: { target: rabbitmq-4.3-cluster }
    hostname: rabbitmq
    volumes: ['rabbitmq-cluster-1-data:/var/lib/rabbitmq', 'rabbitmq-cluster-cookie:/var/lib/rabbitmq-cookie']

  rabbitmq-2:
    <<: *node
    hostname: rabbitmq-2
    volumes: ['rabbitmq-cluster-2-data:/var/lib/rabbitmq', 'rabbitmq-cluster-cookie:/var/lib/rabbitmq-cookie']

  rabbitmq-3:
    <<: *node
    hostname: rabbitmq-3
    volumes: ['rabbitmq-cluster-3-data:/var/lib/rabbitmq', 'rabbitmq-cluster-cookie:/var/lib/rabbitmq-cookie']

  api-system-1: *process
  api-system-2: *process
  storefront: *process
  consumer: *process
  kafka-relay: *process
  teams-desk: *process

  # In the profile monitoring. Scrapes every node.
  prometheus:
    build: { target: prometheus-cluster }

volumes:
  rabbitmq-cluster-1-data:
  rabbitmq-cluster-2-data:
  rabbitmq-cluster-3-data:
  rabbitmq-cluster-cookie:
