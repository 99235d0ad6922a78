apiVersion: v2
name: order-ingestion
description: Runs the background jobs, RabbitMQ consumers and table copies of an order-ingestion project, with consumers that scale with their backlog.
type: application
# Both are the version of the package.
version: 1.8.0
appVersion: 1.8.0
kubeVersion: '>=1.27.0-0'
