apiVersion: v2
name: order-ingestion
description: Runs the background jobs, RabbitMQ consumers and table copies of an order-ingestion project, with consumers that scale with their backlog.
type: application
# Both are the version of the package.
version: 2.0.0
appVersion: 2.0.0
kubeVersion: '>=1.27.0-0'
annotations:
  # The format of the package, as in runtime/format.ts.
  order-ingestion/format: '11'
