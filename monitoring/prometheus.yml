# The configuration of Prometheus in docker-compose.yml (profile monitoring). Host names are those of its services.
global:
  scrape_interval: 10s
  scrape_timeout: 5s
  evaluation_interval: 10s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: source-api
    # The metrics of an API already have the label `system`. The labels below are for `up`, which Prometheus adds.
    honor_labels: true
    static_configs:
      - targets: ['api-system-1:8001']
        labels: { system: system_1 }
      - targets: ['api-system-2:8002']
        labels: { system: system_2 }

  # The name of the service resolves to the addresses of all running copies.
  - job_name: storefront
    dns_sd_configs:
      - names: [storefront]
        type: A
        port: 8004
        refresh_interval: 10s

  - job_name: consumer
    dns_sd_configs:
      - names: [consumer]
        type: A
        port: 8003
        refresh_interval: 10s

  # Only resolves with the profile kafka.
  - job_name: kafka-relay
    dns_sd_configs:
      - names: [kafka-relay]
        type: A
        port: 8005
        refresh_interval: 10s

  # Alarms, connections and memory of each node.
  - job_name: rabbitmq
    file_sd_configs:
      - files: [/etc/prometheus/rabbitmq-nodes.yml]

  # Messages in each queue. Only /metrics/detailed names the queues, and only the node with the leader reports a queue.
  - job_name: rabbitmq-queues
    metrics_path: /metrics/detailed
    params:
      # For ra_metrics, each node reports the queue members that it runs.
      family: [queue_coarse_metrics, ra_metrics]
    file_sd_configs:
      - files: [/etc/prometheus/rabbitmq-nodes.yml]

  - job_name: prometheus
    static_configs:
      - targets: ['127.0.0.1:9090']
