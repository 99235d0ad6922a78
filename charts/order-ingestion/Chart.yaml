apiVersion: v2
name: order-ingestion
description: Runs an order-ingestion project on Kubernetes, with consumers that scale with the length of their queue.
type: application
# Both are the version of the package.
version: 1.6.0
appVersion: 1.6.0
kubeVersion: '>=1.27.0-0'
