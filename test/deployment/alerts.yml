# Tests of the alerts that name a kind, for `promtool test rules`.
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
