# Tests of the alerts that name a kind or a queue, and of those that a desk must not raise, for `promtool test rules`.
rule_files: [../../monitoring/alerts.yml]
tests:
  - name: a small kind fails next to a large one
    interval: 1m
    input_series:
      - { series: 'consumer_kind_attempts_total{kind="mail",outcome="dead"}', values: 0+1x30 }
      - { series: 'consumer_kind_attempts_total{kind="mail",outcome="succeeded"}', values: 0+3x30 }
      - { series: 'consumer_kind_attempts_total{kind="copy",outcome="dead"}', values: 0+1x30 }
      - { series: 'consumer_kind_attempts_total{kind="copy",outcome="succeeded"}', values: 0+1000x30 }
      - { series: 'consumer_kind_attempts_total{kind="idle",outcome="dead"}', values: 0x30 }
      - { series: 'consumer_kind_attempts_total{kind="idle",outcome="succeeded"}', values: 0x30 }
    alert_rule_test:
      - { alertname: KindDeadLettersHigh, eval_time: 3m, exp_alerts: [] }
      - alertname: KindDeadLettersHigh
        eval_time: 20m
        exp_alerts:
          - exp_labels: { kind: mail, severity: warning }
            exp_annotations:
              summary: More than 5% of the messages of kind mail become dead letters.
              description: In the last 15 minutes, 25% of its completed messages were dead-lettered.
              action: Fix the causes that the dashboard shows, and redrive the dead letters.
              runbook: docs/reference/alerts.md, section KindDeadLettersHigh

  - name: only a kind whose lane is neither paused nor held is late, once for all web processes
    interval: 1m
    input_series:
      - { series: 'storefront_kind_oldest_waiting_seconds{kind="mail",lane="a",instance="1"}', values: 0+60x30 }
      - { series: 'storefront_kind_oldest_waiting_seconds{kind="mail",lane="a",instance="2"}', values: 0+60x30 }
      - { series: 'storefront_kind_oldest_waiting_seconds{kind="fast",lane="a"}', values: 5x30 }
      - { series: 'storefront_kind_oldest_waiting_seconds{kind="paused",lane="b"}', values: 0+60x30 }
      - { series: 'storefront_kind_oldest_waiting_seconds{kind="held",lane="c"}', values: 0+60x30 }
      - { series: 'consumer_lane_paused{lane="a"}', values: 0x30 }
      - { series: 'consumer_lane_paused{lane="b"}', values: 1x30 }
      - { series: 'consumer_lane_held_since_seconds{lane="c",service="bank"}', values: 1x30 }
    alert_rule_test:
      - { alertname: KindLate, eval_time: 10m, exp_alerts: [] }
      - alertname: KindLate
        eval_time: 20m
        exp_alerts:
          - exp_labels: { kind: mail, lane: a, severity: warning }
            exp_annotations:
              summary: Messages of kind mail wait too long.
              description: The oldest one has been waiting for 20m 0s in lane a.
              action: Add consumers, raise the limits of the lane, or give the kind its own lane. Expect this alert during a large batch under a rate limit, or while a retry holds up an ordered group.
              runbook: docs/reference/alerts.md, section KindLate

  - name: dead letters raise one alert for their queue and virtual host, until they are gone
    interval: 1m
    input_series:
      - { series: 'storefront_queue_dead_letters{vhost="staging",queue="billing",instance="1"}', values: 3x10 0x10 }
      - { series: 'storefront_queue_dead_letters{vhost="staging",queue="billing",instance="2"}', values: 3x10 0x10 }
      - { series: 'storefront_queue_dead_letters{vhost="/",queue="billing",instance="1"}', values: 0x20 }
    alert_rule_test:
      - { alertname: QueueHasDeadLetters, eval_time: 4m, exp_alerts: [] }
      - alertname: QueueHasDeadLetters
        eval_time: 6m
        exp_alerts:
          - exp_labels: { vhost: staging, queue: billing, severity: warning }
            exp_annotations:
              summary: Queue billing in virtual host staging has dead letters.
              description: The desk holds 3 of its messages, and does not retry them.
              action: Open the page of the queue at the desk, which explains what its letters have in common. Fix the cause, and then redrive or discard them.
              runbook: docs/reference/alerts.md, section QueueHasDeadLetters
      - { alertname: QueueHasDeadLetters, eval_time: 12m, exp_alerts: [] }

  - name: a dead letter is old after a day
    interval: 1m
    input_series:
      - { series: 'storefront_queue_oldest_dead_letter_seconds{vhost="staging",queue="billing"}', values: 86100+60x20 }
      - { series: 'storefront_queue_oldest_dead_letter_seconds{vhost="/",queue="billing"}', values: 0+60x20 }
    alert_rule_test:
      - { alertname: QueueDeadLettersOld, eval_time: 4m, exp_alerts: [] }
      - alertname: QueueDeadLettersOld
        eval_time: 10m
        exp_alerts:
          - exp_labels: { vhost: staging, queue: billing, severity: warning }
            exp_annotations:
              summary: Dead letters of queue billing in virtual host staging have waited for more than a day.
              description: The oldest one died 1d 0h 5m 0s ago.
              action: Redrive or discard the letters. While they remain, QueueHasDeadLetters keeps firing, and cannot announce new ones.
              runbook: docs/reference/alerts.md, section QueueDeadLettersOld

  - name: many retries raise an alert, but a brief burst does not
    interval: 1m
    input_series:
      - { series: 'storefront_queue_retrying_letters{vhost="staging",queue="billing"}', values: 500x20 }
      - { series: 'storefront_queue_retrying_letters{vhost="staging",queue="mail"}', values: 500x10 5x10 }
    alert_rule_test:
      - alertname: QueueRetriesHigh
        eval_time: 16m
        exp_alerts:
          - exp_labels: { vhost: staging, queue: billing, severity: warning }
            exp_annotations:
              summary: Many messages of queue billing in virtual host staging are being retried.
              description: '500 letters wait for a retry or for its outcome.'
              action: Check the service that reads the queue. The page of the queue says whether its retries succeed, and why they wait. If a busy queue always has this many, raise the threshold.
              runbook: docs/reference/alerts.md, section QueueRetriesHigh

  - name: a healthy desk raises no alert, even if the queue of another program has a name like ours
    interval: 1m
    input_series:
      - { series: 'up{job="storefront"}', values: 1x90 }
      - { series: 'consumer_outage{job="storefront"}', values: 0x90 }
      - { series: 'consumer_attempt_log_away{job="storefront"}', values: 0x90 }
      - { series: 'consumer_attempts_total{job="storefront",outcome="succeeded"}', values: 0x90 }
      - { series: 'consumer_dead_letters_total{job="storefront",reason="attempts_exhausted"}', values: 0x90 }
      - { series: 'consumer_kind_attempts_total{kind="dead-letters",outcome="dead"}', values: 0x90 }
      - { series: 'storefront_broker_away', values: 0x90 }
      - { series: 'storefront_endput_away', values: 0x90 }
      - { series: 'storefront_line_oldest_ready_seconds{lane="dead-letters"}', values: 0x90 }
      - { series: 'storefront_queue_dead_letters{vhost="/",queue="billing"}', values: 0x90 }
      - { series: 'rabbitmq_detailed_queue_messages_ready{queue="intake_forms"}', values: 20000+100x90 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 80m, exp_samples: [] }

  - name: a web process without a consumer raises an alert
    interval: 1m
    input_series:
      - { series: 'up{job="storefront"}', values: 1x10 }
    alert_rule_test:
      - alertname: ConsumerDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: { job: consumer, severity: critical }
            exp_annotations:
              summary: No consumer is running.
              description: Jobs wait, and none of them runs.
              action: Start a consumer. If it exits, check its log for invalid settings or an unsupported RETRY_TRANSPORT.
              runbook: docs/reference/alerts.md, section ConsumerDown

  - name: a desk does not hide the stuck queue of a separate consumer
    interval: 1m
    input_series:
      - { series: 'up{job="consumer"}', values: 1x10 }
      - { series: 'consumer_outage{job="storefront"}', values: 0x10 }
      - { series: 'rabbitmq_detailed_queue_messages_ready{queue="lane_mail"}', values: 7x10 }
    alert_rule_test:
      - alertname: PrimaryQueueStuck
        eval_time: 8m
        exp_alerts:
          - exp_labels: { queue: lane_mail, severity: critical }
            exp_annotations:
              summary: Messages wait in lane_mail, but none have been processed for 5 minutes.
              description: '7 messages are ready, and no consumer completes an attempt.'
              action: Check whether the alert Outage is firing, and that the lane has a consumer. Then look for hanging handlers in consumer_lane_handlers and consumer_attempt_duration_seconds.
              runbook: docs/reference/alerts.md, section PrimaryQueueStuck
