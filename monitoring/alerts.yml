# docs/reference/alerts.md is generated from this file. The annotation `action` says what to do.
# Severity `critical` means that jobs are not processed, or that a bug crashes a process; `warning` means that jobs are
# processed but someone should investigate.
#
# A counter with a label appears with the value 1 at its first event, and increase() does not see that as an increase. So rules
# on such counters also match series that did not exist before (`unless ... offset`).
groups:
  - name: flow
    rules:
      - alert: SourceApiDown
        expr: up{job="source-api"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The API of {{ $labels.system }} does not answer.
          description: The source publishes nothing. Messages that it has already published are processed.
          action: Check the log of the source for invalid settings or a port that is in use.
          runbook: docs/reference/alerts.md, section SourceApiDown

      - alert: ConsumerDown
        # When the last copy stops, its address disappears and `up` is absent instead of 0. The command `desk` serves the metrics of
        # its consumer on the port of its web process.
        expr: (absent(up{job="consumer"}) unless on () consumer_outage{job="storefront"}) or (max(up{job="consumer"}) == 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No consumer is running.
          description: Jobs wait, and none of them runs.
          action: Start a consumer. If it exits, check its log for invalid settings or an unsupported RETRY_TRANSPORT.
          runbook: docs/reference/alerts.md, section ConsumerDown

      - alert: BrokerDown
        expr: max(up{job="rabbitmq"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: RabbitMQ does not answer.
          description: Sources cannot publish, and consumers are idle. The outage does not use up any attempts.
          action: Restart RabbitMQ, and processing continues. If its data is gone, follow docs/recovery.md.
          runbook: docs/reference/alerts.md, section BrokerDown

      - alert: BrokerNodeDown
        expr: up{job="rabbitmq"} == 0 and on () max(up{job="rabbitmq"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: RabbitMQ node {{ $labels.instance }} does not answer.
          description: The other nodes continue. Until it is back, queues with a member on this node have one replica less.
          action: Restart the node, which catches up automatically. Until then, losing another node would stop a cluster of three.
          runbook: docs/reference/alerts.md, section BrokerNodeDown

      - alert: QueueLacksMembers
        # This metric exists in RabbitMQ 4.3 only, which the cluster runs. BrokerNodeDown covers nodes that are down.
        expr: |
          count by (queue) (rabbitmq_detailed_raft_commit_index{queue!=""})
            < on () group_left () count(up{job="rabbitmq-queues"} == 1)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Queue {{ $labels.queue }} is not replicated to every RabbitMQ node.
          description: It has {{ $value }} members, so it tolerates fewer node failures than the cluster is meant to.
          action: Add the missing members, as in docs/rabbitmq/broker.md. If the queue is your own and should stay on one node, exclude it from this rule.
          runbook: docs/reference/alerts.md, section QueueLacksMembers

      - alert: BrokerAlarm
        expr: max(rabbitmq_alarms_memory_used_watermark) == 1 or max(rabbitmq_alarms_free_disk_space_watermark) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: RabbitMQ blocks publishers because it is low on memory or disk space.
          description: Sources and consumers are stalled until the alarm clears.
          action: Give RabbitMQ more memory or disk space. Do not purge the queue of a lane, which may hold the only copy of a message. RabbitMQ notifies only connections that publish, so an idle process does not report the alarm.
          runbook: docs/reference/alerts.md, section BrokerAlarm

      - alert: Outage
        expr: consumer_outage == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Consumer {{ $labels.instance }} is paused because the database or RabbitMQ is unavailable.
          description: Nothing is lost and no attempts are used up. The consumer resumes automatically when both are available.
          action: Ask the consumer's /health/ready which server is unavailable. A database also counts as unavailable if it is read-only, is full, or denies access to our schema. Restore the server, and leave the consumers running.
          runbook: docs/reference/alerts.md, section Outage

      - alert: PrimaryQueueStuck
        # Covers the queues of all lanes. Those that are paused or wait for a service have separate alerts.
        # The command `desk` needs no queues, so if it is our only consumer, a queue with such a name belongs to another program.
        expr: |
          max by (queue) (rabbitmq_detailed_queue_messages_ready{queue=~"primary_queue|lane_.+|intake_.+"}) > 0
          unless on () (consumer_outage{job="storefront"} unless on () up{job="consumer"})
          unless on (queue) max by (queue) (
            label_replace(
              label_replace(consumer_lane_paused == 1 or consumer_lane_held_since_seconds, "queue", "lane_$1", "lane", "(.+)"),
              "queue", "primary_queue", "lane", "primary"
            )
          )
          unless on () (
            (sum(rate(consumer_attempts_total[5m])) or vector(0))
            + (sum(rate(consumer_stale_deliveries_total[5m])) or vector(0))
          ) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Messages wait in {{ $labels.queue }}, but none have been processed for 5 minutes.
          description: '{{ $value }} messages are ready, and no consumer completes an attempt.'
          action: Check whether the alert Outage is firing, and that the lane has a consumer. Then look for hanging handlers in consumer_lane_handlers and consumer_attempt_duration_seconds.
          runbook: docs/reference/alerts.md, section PrimaryQueueStuck

      - alert: PrimaryQueueGrowing
        # Covers the queues of all lanes. A message in these queues holds up to 50 jobs. See PrimaryQueueStuck for the last line.
        expr: |
          max by (queue) (rabbitmq_detailed_queue_messages_ready{queue=~"primary_queue|lane_.+|intake_.+"}) > 10000
          and max by (queue) (deriv(rabbitmq_detailed_queue_messages_ready{queue=~"primary_queue|lane_.+|intake_.+"}[10m])) > 0
          unless on () (consumer_outage{job="storefront"} unless on () up{job="consumer"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Messages arrive in {{ $labels.queue }} faster than consumers process them.
          description: '{{ $value }} messages with up to 50 jobs each are ready, and the backlog is growing.'
          action: Raise the limits of the lane, or add consumers. While a lane has 100 or more ready messages, consumers do not search it for overdue retries.
          runbook: docs/reference/alerts.md, section PrimaryQueueGrowing

      - alert: LaneHeld
        expr: min by (lane, service) (consumer_lane_held_since_seconds)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Lane {{ $labels.lane }} waits for {{ $labels.service }}.
          description: The service has been unavailable since {{ $value | humanizeTimestamp }}. Messages of this lane wait and use up no attempts.
          action: Restore the service or table that the dashboard names. The lane then continues by itself.
          runbook: docs/reference/alerts.md, section LaneHeld

      - alert: LanePaused
        expr: max by (lane) (consumer_lane_paused) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Lane {{ $labels.lane }} has been paused for more than an hour.
          description: Its messages are not processed until an operator resumes it.
          action: Open the page of one of its kinds in the dashboard, which says who paused the lane and lets you resume it.
          runbook: docs/reference/alerts.md, section LanePaused

      - alert: LineStuck
        # Messages in a line are in no queue, so PrimaryQueueStuck does not see them.
        expr: |
          max by (lane) (storefront_line_oldest_ready_seconds) > 300
          unless on (lane) (consumer_lane_paused == 1 or consumer_lane_held_since_seconds or consumer_lane_handlers > 0)
          unless on () sum(rate(consumer_attempts_total[5m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Jobs of lane {{ $labels.lane }} could start, but none have been processed for 5 minutes.
          description: The oldest one has been due for {{ $value | humanizeDuration }}, and no consumer completes an attempt. This is expected if the lane has a total.rate below six per hour.
          action: Check whether the alert Outage is firing, and that the lane has a consumer.
          runbook: docs/reference/alerts.md, section LineStuck

      - alert: KindLate
        # Lanes that are paused or wait for a service have separate alerts.
        expr: |
          max by (kind, lane) (storefront_kind_oldest_waiting_seconds) > 300
          unless on (lane) (consumer_lane_paused == 1 or consumer_lane_held_since_seconds)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Messages of kind {{ $labels.kind }} wait too long.
          description: The oldest one has been waiting for {{ $value | humanizeDuration }} in lane {{ $labels.lane }}.
          action: Add consumers, raise the limits of the lane, or give the kind its own lane. Expect this alert during a large batch under a rate limit, or while a retry holds up an ordered group.
          runbook: docs/reference/alerts.md, section KindLate

      - alert: BatchesSlow
        expr: histogram_quantile(0.99, sum by (le) (rate(consumer_batch_duration_seconds_bucket[5m]))) > 10
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Batches take more than 10 s.
          description: The 99th percentile is {{ $value | humanizeDuration }} from the first finished attempt to the acknowledgment.
          action: Check the locks and the disk of your database, and the disk and the alarms of RabbitMQ. The time in handlers does not count toward this alert.
          runbook: docs/reference/alerts.md, section BatchesSlow

  - name: sources
    rules:
      - alert: RunFailed
        expr: |
          sum by (system) (
            increase(source_runs_total{result="failed"}[15m]) > 0
            or (source_runs_total{result="failed"} > 0 unless source_runs_total{result="failed"} offset 15m)
          )
        labels: { severity: warning }
        annotations:
          summary: A run of {{ $labels.system }} failed.
          description: GET /v0/process shows the reason. The next run publishes all rows that were not confirmed.
          action: Fix the error. A source that publishes on request then needs another POST /v0/process/run.
          runbook: docs/reference/alerts.md, section RunFailed

      - alert: TableStopped
        expr: max by (system, table) (source_table_stopped) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Table {{ $labels.table }} of {{ $labels.system }} is not published.
          description: The balance and GET /v0/process show the reason and the remedy. Other tables continue.
          action: Run `order-ingestion balance`, and apply the remedy that it names.
          runbook: docs/reference/alerts.md, section TableStopped

      - alert: SourceLagging
        # Changes are expected to wait in a source that publishes on request.
        expr: |
          max by (system, table) (source_lag_seconds) > 300
          and on (system) source_publishes_continuously == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Changes of {{ $labels.table }} in {{ $labels.system }} wait to be published.
          description: The oldest one has been waiting for {{ $value | humanizeDuration }}.
          action: Look at `run.waits_for` in the source's GET /v0/process. Changes have no timestamp, so source_lag_seconds begins at 0 after a restart. A source that publishes on request never raises this alert.
          runbook: docs/reference/alerts.md, section SourceLagging

      - alert: SourceBacklogGrowing
        expr: |
          max by (system, table) (source_backlog_changes > 10000 and deriv(source_backlog_changes[5m]) >= 0)
          and on (system) source_publishes_continuously == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The backlog of {{ $labels.table }} in {{ $labels.system }} does not shrink.
          description: It has {{ $value | humanize }} changes.
          action: Check whether the application writes too fast, RabbitMQ is slow, or the table waits behind a large snapshot. A source that publishes on request never raises this alert.
          runbook: docs/reference/alerts.md, section SourceBacklogGrowing

      - alert: TablesDiffer
        expr: max by (system, table) (storefront_table_differences) > 0
        labels: { severity: critical }
        annotations:
          summary: Table {{ $labels.table }} of {{ $labels.system }} differs from the destination.
          description: The latest comparison has found {{ $value | humanize }} rows that are missing, different or surplus.
          action: Run `order-ingestion verify` and look for the cause before you add `--repair`, which overwrites the rows in the destination. The cause may be another writer in the destination, a restored backup, writes that bypass the triggers, or a policy in RabbitMQ. The command `doctor` reports the last two.
          runbook: docs/reference/alerts.md, section TablesDiffer

      - alert: TableNotVerified
        expr: max by (system, table) (storefront_table_verification_overdue) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Table {{ $labels.table }} of {{ $labels.system }} cannot be compared with the destination.
          description: A difference would go unnoticed. The balance shows when the table was last compared, and what was in the way.
          action: The latest comparison was incomplete, or none has ended for twice VERIFY_INTERVAL. Remove the cause that the balance gives, and run `order-ingestion verify`.
          runbook: docs/reference/alerts.md, section TableNotVerified

      - alert: PublishingSlow
        expr: histogram_quantile(0.95, sum by (le, system) (rate(source_page_confirm_seconds_bucket[5m]))) > 5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: RabbitMQ takes more than 5 s to confirm a page of {{ $labels.system }}.
          description: The 95th percentile is {{ $value | humanizeDuration }}.
          action: Check the disk, the alarms and the queue lengths of RabbitMQ.
          runbook: docs/reference/alerts.md, section PublishingSlow

      - alert: ApiErrors
        # A 503 from /health/ready is a regular answer, so health checks are excluded. The web process has no label `system`.
        expr: sum by (job, system) (rate(http_request_duration_seconds_count{status=~"5..",route!~"/health/.*"}[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The API of {{ $labels.job }} {{ $labels.system }} answers with errors.
          description: '{{ $value | humanize }} requests per second fail with a 5xx status.'
          action: Read the log of the process. The cause is usually a database or RabbitMQ.
          runbook: docs/reference/alerts.md, section ApiErrors

  - name: dead-letters
    rules:
      - alert: DeadLettersHigh
        expr: |
          sum(rate(consumer_dead_letters_total[15m]))
            / (
              sum(rate(consumer_dead_letters_total[15m]))
              + (sum(rate(consumer_attempts_total{outcome="succeeded"}[15m])) or vector(0))
            )
            > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: More than 5% of messages become dead letters.
          description: In the last 15 minutes, {{ $value | humanizePercentage }} of all completed messages were dead-lettered.
          action: Run `order-ingestion dead-letters causes`. If most jobs have used up their attempts with the same error, increase RETRY_DELAYS to cover such outages.
          runbook: docs/reference/alerts.md, section DeadLettersHigh

      - alert: KindDeadLettersHigh
        # DeadLettersHigh misses a kind that has only a small share of all messages.
        expr: |
          sum by (kind) (rate(consumer_kind_attempts_total{outcome="dead"}[15m]))
            / sum by (kind) (rate(consumer_kind_attempts_total{outcome=~"dead|succeeded"}[15m]))
            > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: More than 5% of the messages of kind {{ $labels.kind }} become dead letters.
          description: In the last 15 minutes, {{ $value | humanizePercentage }} of its completed messages were dead-lettered.
          action: Fix the causes that the dashboard shows, and redrive the dead letters.
          runbook: docs/reference/alerts.md, section KindDeadLettersHigh

      - alert: GroupBlocked
        expr: max by (lane) (storefront_line_oldest_blocked_seconds) > 900
        labels: { severity: warning }
        annotations:
          summary: A dead letter blocks a group in lane {{ $labels.lane }}.
          description: The oldest blocked group has been waiting for {{ $value | humanizeDuration }}.
          action: Redrive or discard the dead letter. The command `order-ingestion groups blocked` lists the blocked groups.
          runbook: docs/reference/alerts.md, section GroupBlocked

      - alert: NotificationsFailing
        expr: |
          max by (channel) (storefront_notification_oldest_seconds) > 600
            or sum by (channel) (increase(storefront_notifications_total{outcome="dropped"}[1h])) > 0
        labels: { severity: warning }
        annotations:
          summary: Notifications do not reach channel {{ $labels.channel }}.
          description: Its receiver is unavailable or refuses them.
          action: Run `order-ingestion doctor`, which says why. Correct the channel, restart the web processes, and check the dashboard for what you missed.
          runbook: docs/reference/alerts.md, section NotificationsFailing

      - alert: MessagesRefused
        expr: |
          sum by (reason) (
            increase(consumer_dead_letters_total{reason=~"invalid_message|refused_by_endput"}[15m]) > 0
            or (consumer_dead_letters_total{reason=~"invalid_message|refused_by_endput"} > 0 unless consumer_dead_letters_total{reason=~"invalid_message|refused_by_endput"} offset 15m)
          )
        labels: { severity: warning }
        annotations:
          summary: Messages were dead-lettered as {{ $labels.reason }}.
          description: Retrying does not help. The messages are invalid, or the database rejects their rows.
          action: Read the error in the dashboard, and correct the sender or the schema.
          runbook: docs/reference/alerts.md, section MessagesRefused

      - alert: ConsumerCrashedOnMessage
        expr: |
          sum (
            increase(consumer_dead_letters_total{reason="consumer_crashed"}[1h]) > 0
            or (consumer_dead_letters_total{reason="consumer_crashed"} > 0 unless consumer_dead_letters_total{reason="consumer_crashed"} offset 1h)
          )
        labels: { severity: critical }
        annotations:
          summary: A message was dead-lettered after crashing the consumer three times.
          description: The handler, or a library that it uses, crashes on this input. Other messages are not affected.
          action: Reproduce the crash with the body of the dead letter, fix the handler, and redrive it.
          runbook: docs/reference/alerts.md, section ConsumerCrashedOnMessage

  # These alerts are about the queues of other programs. Alertmanager can route them to each team by the labels `team`, `vhost` and `queue`.
  - name: queues
    rules:
      - alert: QueueHasDeadLetters
        expr: max by (vhost, queue, team) (storefront_queue_dead_letters) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Queue {{ $labels.queue }} in virtual host {{ $labels.vhost }} has dead letters.
          description: The desk holds {{ $value | humanize }} of its messages, and does not retry them.
          action: Open the page of the queue at the desk, which explains what its letters have in common. Fix the cause, and then redrive or discard them.
          runbook: docs/reference/alerts.md, section QueueHasDeadLetters

      - alert: QueueDeadLettersOld
        expr: max by (vhost, queue, team) (storefront_queue_oldest_dead_letter_seconds) > 86400
        labels: { severity: warning }
        annotations:
          summary: Dead letters of queue {{ $labels.queue }} in virtual host {{ $labels.vhost }} have waited for more than a day.
          description: The oldest one died {{ $value | humanizeDuration }} ago.
          action: Redrive or discard the letters. While they remain, QueueHasDeadLetters keeps firing, and cannot announce new ones.
          runbook: docs/reference/alerts.md, section QueueDeadLettersOld

      - alert: QueueRetriesHigh
        # With long delays, a service can fail for hours before its first letter is dead.
        expr: max by (vhost, queue, team) (storefront_queue_retrying_letters) > 100
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Many messages of queue {{ $labels.queue }} in virtual host {{ $labels.vhost }} are being retried.
          description: '{{ $value | humanize }} letters wait for a retry or for its outcome.'
          action: Check the service that reads the queue. The page of the queue says whether its retries succeed, and why they wait. If a busy queue always has this many, raise the threshold.
          runbook: docs/reference/alerts.md, section QueueRetriesHigh

  - name: retries
    rules:
      - alert: RetriesLate
        expr: histogram_quantile(0.99, sum by (le) (rate(consumer_retry_lateness_seconds_bucket[5m]))) > 5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Retries run late.
          description: The 99th percentile is {{ $value | humanizeDuration }} after the due time.
          action: Look for a backlog in a lane, or in the RabbitMQ queues whose names begin with `wait_`. Those drain faster with a higher dead_letter_worker_consumer_prefetch in RabbitMQ's `advanced.config`.
          runbook: docs/reference/alerts.md, section RetriesLate

      - alert: RetriesSwept
        expr: sum(increase(consumer_swept_retries_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: Retries were overdue and had to be recovered from the database.
          description: '{{ $value | humanize }} messages in 15 minutes. No message is lost, but RabbitMQ lost or delayed their retry tickets.'
          action: Check whether RabbitMQ has restarted or lost data, or whether a queue was purged. Expect this alert after a redrive by SQL.
          runbook: docs/reference/alerts.md, section RetriesSwept

  - name: storefront
    rules:
      - alert: StorefrontDown
        # As for ConsumerDown, `up` is absent when the last copy stops.
        expr: absent(up{job="storefront"}) or (max(up{job="storefront"}) == 0)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: No web process is running.
          description: Jobs still run. The dashboard and the HTTP API are unavailable, and operations on dead letters are paused.
          action: Check the log of the web process for invalid settings or a port that is in use.
          runbook: docs/reference/alerts.md, section StorefrontDown

      - alert: StorefrontBlind
        # The alert Outage covers consumers. This one detects that only the web process has lost its connections.
        expr: max(storefront_endput_away) == 1 or max(storefront_broker_away) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The web process cannot reach the database or RabbitMQ.
          description: Without the database, the totals are not updated. Without RabbitMQ, no attempts are shown. The page says so.
          action: Read the log of the web process. The metric storefront_endput_away is 1 if it cannot reach your database, and storefront_broker_away is 1 if it cannot reach RabbitMQ.
          runbook: docs/reference/alerts.md, section StorefrontBlind

      - alert: DeskWaiting
        expr: sum(increase(storefront_desk_waits_total[5m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Operations on dead letters are stalled.
          description: They had to wait {{ $value | humanize }} times in 5 minutes because RabbitMQ or the database was unavailable.
          action: Read the error in the log of the web process, and restore that server. The operation then resumes by itself.
          runbook: docs/reference/alerts.md, section DeskWaiting

      - alert: StorefrontClientsDropped
        expr: sum(rate(storefront_clients_dropped_total{why="too_slow"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Clients of the feed are too slow to keep up.
          description: '{{ $value | humanize }} clients per second are disconnected and have to reconnect for a new snapshot.'
          action: Check the network and the CPU, or add web processes.
          runbook: docs/reference/alerts.md, section StorefrontClientsDropped

  - name: attempt-log
    rules:
      - alert: AttemptLogAway
        expr: max(consumer_attempt_log_away) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The attempt log is unavailable.
          description: Jobs still run. Records wait in queue attempt_log and are lost if this takes longer than ATTEMPT_LOG_TTL.
          action: Restore the attempt log within ATTEMPT_LOG_TTL.
          runbook: docs/reference/alerts.md, section AttemptLogAway

      - alert: AttemptLogBehind
        # Each message in this queue is a batch of records.
        expr: max(rabbitmq_detailed_queue_messages{queue="attempt_log"}) > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The attempt log cannot keep up.
          description: '{{ $value }} batches of records wait in queue attempt_log.'
          action: Check the CPU and the disk of the attempt log, or add consumers.
          runbook: docs/reference/alerts.md, section AttemptLogBehind

      - alert: AttemptRecordsRefused
        expr: sum(increase(consumer_attempt_records_refused_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: The attempt log rejected records.
          description: '{{ $value | humanize }} attempts of the last 15 minutes are missing from the log. Jobs and dead letters are not affected.'
          action: Read the log of the consumer, which names the records.
          runbook: docs/reference/alerts.md, section AttemptRecordsRefused

  - name: events
    rules:
      - alert: EventsNotPublished
        expr: max(kafka_relay_publishing) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Attempts are not published to Kafka.
          description: Attempts wait in queue kafka_events. Once it holds 1 GiB, jobs wait, too, unless KAFKA_OVERFLOW is drop.
          action: Ask the relay's /health/ready for the reason, by default on port 8005. Restore Kafka before the queue is full.
          runbook: docs/reference/alerts.md, section EventsNotPublished

      - alert: AttemptsMissed
        expr: sum(increase(consumer_attempts_missed_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: A queue bound to exchange attempts is full or rejects messages.
          description: '{{ $value | humanize }} attempts of the last 15 minutes did not reach it. Jobs and the attempt log are not affected.'
          action: Restore the program that reads the queue. If nobody needs its messages, delete the queue.
          runbook: docs/reference/alerts.md, section AttemptsMissed
