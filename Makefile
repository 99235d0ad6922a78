.DEFAULT_GOAL := help
.PHONY: help start_with_logs stop clean logs sample-desk fix-services sample balance package light-tag check test test-more test-frameworks test-matrix test-all test-docker servers servers-stop lint format docs docs-serve bench soak faults screenshots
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

sample-desk: ## gives work to three services of other teams, whose failures reach the desk on port 8100
	$(LOCAL) sample-desk

fix-services: ## fixes the bugs of these services, so that a redrive succeeds
	$(LOCAL) fix-services

sample: ## inserts 200 orders into each source and publishes them
	$(LOCAL) sample

balance: ## checks that every row is accounted for; exit code 0: yes, 1: no, 2: orders are still in progress, 3: unknown
	@npm run --silent balance

package: ## builds order-ingestion-VERSION.tgz and order-ingestion-light-VERSION.tgz; your own project installs one of them
	@npm run --silent package

light-tag: ## commits the light tarball under the tag light-VERSION, for installations from a Git URL
	@npm run --silent light-tag

check: ## runs make lint and the unit tests
	@npm run --silent check

test: ## installs missing requirements, then runs the unit tests, the integration tests of the core and the main job
	@npm run --silent test

test-more: ## runs the other tests of CI: features, processes, the installed package, the dumps of all formats, every page, random faults
	@npm run --silent test-more

test-frameworks: ## runs the desk against real Symfony, Spring, Celery, Dramatiq and Watermill; RECORD=1 renews their recordings
	@npm run --silent test-frameworks

test-matrix: ## runs the fault matrix, NestJS, Next.js and the examples for retries, and repeats tests on other brokers and another Node
	@npm run --silent test-matrix

test-all: ## runs test, test-more, test-frameworks and test-matrix; use it after a change of the protocol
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

docs: ## generates docs/reference from the code, and builds the manual as a site in site/dist
	@npm run --silent docs

docs-serve: ## builds the site, and shows it at http://127.0.0.1:4173
	@npm run --silent docs-serve

BENCHMARKS := scale pages peers typical ordered intake copy dead-letters on-call correcting explaining planted-faults virtual-hosts teams groups triggers jobs sizing retention
CHECK_WHAT = $(if $(filter-out $(BENCHMARKS),$(WHAT))$(word 2,$(WHAT)),$(error WHAT must be empty or one of: $(BENCHMARKS)))

bench: ## measures throughput and latency, about 12 minutes; WHAT=peers selects another benchmark, see bench/README.md
	@$(CHECK_WHAT)npm run --silent bench$(WHAT:%=-%) && npm run --silent bench-figures

faults: ## injects every fault while processing 20,000 orders, takes hours; results in bench/README.md
	@npm run --silent faults && npm run --silent reliability-table

soak: ## processes orders at a steady rate for 20 minutes, with failures, to detect slowdowns and memory leaks
	@npm run --silent soak && npm run --silent bench-figures

screenshots: ## takes screenshots of the storefront for docs/screenshots; the system must be running with a sample
	@npm run --silent screenshots
