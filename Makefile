.DEFAULT_GOAL := help
.PHONY: help start_with_logs stop clean logs sample balance package check test test-more test-matrix test-all test-docker servers servers-stop lint format bench bench-scale bench-pages bench-peers bench-groups bench-intake bench-copy bench-triggers bench-sizing bench-retention soak faults screenshots
LOCAL := @node local/bootstrap.js

help: ## lists all commands
	@awk -F ":.*## " "/^[a-z_-]+:.*## /{ printf \"  make %-16s %s\\n\", \$$1, \$$2 }" Makefile

start_with_logs: ## runs everything, in Docker if available, and shows all logs; Ctrl-C stops it and keeps the data
	$(LOCAL) start

stop: ## stops start_with_logs from another terminal; keeps the data
	$(LOCAL) stop

clean: ## stops everything and deletes data and logs, including Docker volumes
	$(LOCAL) clean

logs: ## follows the logs of the running system
	$(LOCAL) logs

sample: ## inserts 200 orders into each source and publishes them
	$(LOCAL) sample

balance: ## checks that every row is accounted for; exit code 0: yes, 1: no, 2: orders are still in progress, 3: unknown
	@npm run --silent balance

package: ## builds order-ingestion-VERSION.tgz, which your own project installs
	@npm run --silent package

check: ## checks the format, style and types of what has changed, and runs the unit tests
	@npm run --silent check

test: ## installs missing requirements, then runs the unit tests, the integration tests and the main job
	@npm run --silent test

test-more: ## runs the slower tests: processes, the installed package, old releases, every page, random faults
	@npm run --silent test-more

test-matrix: ## runs the fault matrix, and repeats tests on other brokers and another Node
	@npm run --silent test-matrix

test-all: ## runs test, test-more and test-matrix; use it after a change of the protocol
	@npm run --silent test-all

test-docker: ## builds and runs the demonstration and a new project in Docker; needs an engine
	@npm run --silent test-docker

servers: ## starts test servers that stay up, so that single test files start at once
	@npm run --silent servers

servers-stop: ## stops the test servers and deletes their data
	@npm run --silent servers-stop

lint: ## checks the format, style and types of all files
	@npm run --silent lint

format: ## formats every file
	@npm run --silent format

bench: ## measures throughput and latency, about 12 minutes; results in docs/orders/benchmarks.md
	@npm run --silent bench && npm run --silent bench-figures

bench-scale: ## measures 10,000 to 1,000,000 orders, the memory use of a long queue, and slow handlers
	@npm run --silent bench-scale && npm run --silent bench-figures

bench-pages: ## measures the storefront's pages, feed and API with 10,000,000 orders; results in docs/orders/benchmarks.md
	@npm run --silent bench-pages && npm run --silent bench-figures

bench-peers: ## compares this system with job queues, Debezium and logical replication, about 18 minutes; results in docs/performance.md
	@npm run --silent bench-peers && npm run --silent bench-figures

bench-groups: ## measures fairness, a shared rate, a million scheduled messages and a growing backlog
	@npm run --silent bench-groups && npm run --silent bench-figures

bench-intake: ## runs only the rows of bench-peers for webhooks and an existing queue
	@npm run --silent bench-intake

bench-copy: ## runs only the rows of bench-peers for copying a table; needs Java 17, Maven and pgbench
	@npm run --silent bench-copy

bench-triggers: ## measures the CPU time and WAL that our triggers add to bulk writes; results in docs/performance.md
	@npm run --silent bench-triggers && npm run --silent bench-figures

bench-sizing: ## measures what a message costs in each store, and sends 10,000,000 to one destination; about 30 minutes and 10 GB
	@npm run --silent bench-sizing && npm run --silent bench-figures

bench-retention: ## checks for 20 minutes that every store levels off under a short retention, and that the books balance
	@npm run --silent bench-retention

faults: ## injects every fault while processing 20,000 orders, takes hours; results in docs/orders/benchmarks.md
	@npm run --silent faults && npm run --silent reliability-table

soak: ## processes orders at a steady rate for 20 minutes, with failures, to detect slowdowns and memory leaks
	@npm run --silent soak && npm run --silent bench-figures

screenshots: ## takes screenshots of the storefront for docs/screenshots; the system must be running with a sample
	@npm run --silent screenshots
