// The text of docs/reference/problems.md. No process imports this file.
import { MAX_HELD_LETTERS } from '../../../messages/foreign-death.ts';
import type { ProblemType } from './rule.ts';
import type { Problem } from './schema.ts';

/** All texts are Markdown, with links relative to docs/reference. */
export interface Guide {
  topic: 'Jobs' | 'Processes and your database' | 'RabbitMQ' | 'Tables and other sources';
  meaning: string;
  action: string;
  /** The fields of its notification: those that it always has, and those that it also has while it is open. */
  fields?: [always: string, whileOpen: string];
}

const JOBS = 'Jobs';
const PROCESSES = 'Processes and your database';
const RABBITMQ = 'RabbitMQ';
const TABLES = 'Tables and other sources';

export const PROBLEM_GUIDE: Record<ProblemType | Problem['code'], Guide> = {
  dead_letters: {
    topic: JOBS,
    meaning: 'Jobs have failed for good, and wait for your decision.',
    action:
      'Run `dead-letters causes` and fix each cause. Then redrive or discard the [dead letters](../dead-letters.md).',
    fields: [
      '`cause_key`, `reason`',
      '`count`, `new`, `by_kind`, `cause`, `causes`, and an `example` with `message_id`, `kind`, `title` and `error`. ' +
        'Unless the channel has `quotes`, `title` is null and `error` is the cause. ' +
        '`cause` and `example` are null if no dead letter is left. `causes` is always 1. An early digest has `escalation` or `regressions`',
    ],
  },
  failing: {
    topic: JOBS,
    meaning:
      'The last 10 attempts of a kind have failed, or the last 3 if the first of them was over a minute ago. ' +
      'A success in the last minute prevents this warning. It lasts until a job succeeds or none waits for a retry.',
    action:
      'Read the latest error, which the problem quotes. After the fix, `messages retry` makes the retries due at once.',
    fields: ['`kind`', '`count`, and the latest error in `detail`'],
  },
  late: {
    topic: JOBS,
    meaning: 'A job has been due for more than 5 minutes.',
    action: 'Add consumers, raise the [limits of the lane](../jobs/concurrency.md), or give the kind its own lane.',
    fields: ['`kind`', '`since`'],
  },
  no_consumer: {
    topic: JOBS,
    meaning: 'No consumer reads a lane, so its jobs wait.',
    action: 'Start a consumer. If your consumers have the setting `LANES`, check that one of them names this lane.',
    fields: ['`lane`', ''],
  },
  stalled: {
    topic: JOBS,
    meaning:
      'Work that could run has not moved for 45 seconds. The problem names the lane, kind, queue or operation. ' +
      'Jobs that wait for their time, their group, a limit or a running handler do not count, but can become `late`. ' +
      "Without RabbitMQ's management API, the check misses `kafka_events`, lanes that no consumer has ever had, and the deliveries of a frozen consumer until RabbitMQ disconnects it.",
    action:
      'Follow the advice in the problem. Usually a consumer hangs and needs a restart, or no running consumer has the kind.',
    fields: ['one of `queue`, `lane`, `kind` and `operation`', '`since`, and the remedy in `detail`'],
  },
  lane_held: {
    topic: JOBS,
    meaning:
      'A lane waits for a service that a handler has reported as `Unavailable`, or for a table that takes no rows. Its jobs use up no attempts.',
    action:
      'Restore the service or the table, and the lane continues by itself. Pausing the lane or stopping its consumers does not end the notification.',
    fields: ['`lane`', '`since`, and the service in `detail`'],
  },
  lane_paused: {
    topic: JOBS,
    meaning: 'An operator has paused a lane. The problem says who.',
    action: 'Run `lanes resume` when its jobs may run again.',
    fields: ['`lane`', '`since`, and the operator in `detail`'],
  },
  blocked: {
    topic: JOBS,
    meaning:
      'Jobs of an ordered group wait behind a dead letter. Notifications report this for each lane, as `groups_blocked`.',
    action: 'Run `groups blocked`, and redrive or discard each dead letter that it lists.',
  },
  groups_blocked: {
    topic: JOBS,
    meaning: 'Dead letters block groups in a lane.',
    action: 'See [`blocked`](#blocked).',
    fields: ['`lane`', '`groups`, `messages`'],
  },
  groups_held: {
    topic: JOBS,
    meaning: 'Handlers have held groups of a lane, whose jobs wait until the hold ends.',
    action: 'Run `groups held` to see the groups. To end a hold early, run `groups release`.',
    fields: ['`lane`', '`count`'],
  },
  schedule_overdue: {
    topic: JOBS,
    meaning:
      'The next run of a [cron job](../jobs/schedules.md) is more than 5 minutes overdue. It does not count if a step of the previous run waits or sleeps. ' +
      'A schedule from `scheduleIn` counts if its other runs have ended and its kind is not paused.',
    action:
      'Check whether the previous run has ended, and that a running consumer has this schedule or its kind. If you have renamed the kind, add its old name to `aliases`.',
    fields: ['`kind`', '`since`'],
  },
  waits_blocked: {
    topic: JOBS,
    meaning:
      '[Steps](../jobs/steps.md) wait for jobs that are dead letters. ' +
      'If there are over 10,000 dead letters and as many awaited jobs, only the newest 10,000 dead letters are checked.',
    action: 'Redrive or discard those dead letters.',
    fields: ['`kind`', '`count`, and the `message_id` of one such job'],
  },
  unknown_steps: {
    topic: JOBS,
    meaning: 'For 30 seconds, no consumer has had the steps that some unfinished jobs need.',
    action: '[Deploy](../deploys.md) a version that has these steps, or say in `formerSteps` what has become of them.',
    fields: ['`kind`', '`count`, the remedy in `detail`, and the `message_id` of one such job'],
  },
  not_configured: {
    topic: JOBS,
    meaning: 'Jobs wait, but neither the config nor a running consumer has their kind. Up to 50 such kinds are listed.',
    action: 'Deploy a config that has the kind. If you have renamed the kind, add its old name to `aliases`.',
    fields: ['`kind`', '`count`'],
  },

  destination_unavailable: {
    topic: PROCESSES,
    meaning: 'Your database does not respond. `GET /v0/overview` then answers 503, and `status` exits with 3.',
    action: 'Restore the database, and leave the processes running. They continue by themselves.',
    fields: ['', ''],
  },
  destination_unwritable: {
    topic: PROCESSES,
    meaning:
      'Your database is read-only or full, or its commits wait for a synchronous standby. Waiting for space costs no attempts.',
    action: 'Remove the cause that the problem names, and leave the processes running.',
    fields: ['', 'the reason in `detail`'],
  },
  not_ready: {
    topic: PROCESSES,
    meaning:
      'A process has not been ready for about 5 seconds, or for 40 seconds if it is only slow to start. ' +
      'A consumer also reports an outage of the attempt log this way, and a source that it cannot publish. ' +
      "A consumer that makes no progress on another program's queue for 30 seconds reports it this way, too. " +
      'The report of a killed process expires after 20 seconds. ' +
      'A process that reaches neither your database nor RabbitMQ cannot report, and only shows through the work that it leaves undone.',
    action: 'Remove the cause that the problem names. `doctor` checks the settings and the servers.',
    fields: ['`process`', '`since`, and the reason in `detail`'],
  },
  crashing: {
    topic: PROCESSES,
    meaning:
      'Consumers or web processes have ended without a shutdown three times in a row. Replicas that are killed together count once. ' +
      'The problem ends after 15 minutes without a crash.',
    action:
      'Read the log of the process that the problem names. If your application [embeds](../embedding.md) the process, make sure that it calls `stop` before it exits.',
    fields: ['`process`', '`count`, and the last process in `detail`'],
  },
  config_mismatch: {
    topic: PROCESSES,
    meaning:
      "Running processes have disagreed for 5 minutes about a kind's name, lane, order, shared limits, schedule, `retries`, `keep` or `hide`. " +
      'From the first minute until then, this is a warning.',
    action: 'Finish the deploy, or stop the processes that have the old config.',
    fields: ['`kind`', 'the processes and the options in `detail`'],
  },
  ignored_option: {
    topic: PROCESSES,
    meaning:
      'A running config has an option that is misspelled, or that belongs to BullMQ or pg-boss. ' +
      'Or a publisher or an HTTP request has passed such an option in the last 10 minutes.',
    action: 'Correct or remove the option that the problem names.',
    fields: ['', 'the options and their correct names in `detail`'],
  },
  data_lost: {
    topic: PROCESSES,
    meaning:
      "Your database has lost commits, or RabbitMQ has started without its data. For other programs' dead letters, it names the queues and the period.",
    action: 'Follow [Recovery](../recovery.md), and then run `recovery done`.',
    fields: ['', '`since`, and what was lost in `detail`'],
  },
  check_failed: {
    topic: PROCESSES,
    meaning: 'The web process could not read a part of the state, so it may miss other problems.',
    action: 'Read the log of the web process, which says why.',
    fields: ['', ''],
  },

  broker_unavailable: {
    topic: RABBITMQ,
    meaning: 'RabbitMQ does not respond, so the verdict of each kind and table is `unknown` at best.',
    action: 'Restore RabbitMQ, and leave the processes running. They continue by themselves.',
    fields: ['', ''],
  },
  broker_blocked: {
    topic: RABBITMQ,
    meaning: 'RabbitMQ has a memory or disk alarm, and blocks publishers.',
    action: 'Give RabbitMQ more memory or disk space. Do not purge a queue, which may hold the only copy of a message.',
    fields: ['', 'the reason in `detail`'],
  },
  broker_mismatch: {
    topic: RABBITMQ,
    meaning: 'A process has `broker: false`, but its database is used with RabbitMQ.',
    action: 'Finish the deploy that [adds or removes RabbitMQ](../rabbitmq/adding.md).',
    fields: ['', 'the processes in `detail`'],
  },
  queue_unavailable: {
    topic: RABBITMQ,
    meaning:
      'An [existing queue](../rabbitmq/queues.md) that a kind reads is missing or unreachable, or a [hazard](../desk/hazards.md) forbids reading it.',
    action:
      "Apply the remedy that the problem names, or check the queue's name and the broker's URL. The web process needs the same access to the queue as the consumers.",
    fields: ['`queue`', '`state`, and the hazard in `detail`'],
  },
  queue_left_alone: {
    topic: RABBITMQ,
    meaning:
      'We do not read a queue that a kind names, or that a pattern has taken before. Another program or desk reads it, it is down, or its letters also reach a queue that we read.',
    action:
      'Apply the remedy that the problem names. Reading resumes automatically. To leave the queue to another program, stop the desk, and run `desk --give-back --queue NAME`.',
    fields: ['`queue`', 'the remedy in `detail`'],
  },
  queue_flooded: {
    topic: RABBITMQ,
    meaning: `We hold ${MAX_HELD_LETTERS.toLocaleString('en-US')} letters from one dead-letter queue, so we leave the rest in RabbitMQ. We go on reading the other queues.`,
    action:
      'Fix the service, and then redrive or discard its letters. Reading resumes automatically. A canary only passes once we have read the queue, so make room for its backlog first, or redrive without one.',
    fields: ['`queue`', '`count`, and the remedy in `detail`'],
  },
  never_died: {
    topic: RABBITMQ,
    meaning:
      "We hold messages with no record of a death, from a queue that may be a service's own. Its service has not received them.",
    action:
      'Stop the desk, and run `desk --give-back --queue NAME`. Patterns then leave that queue alone. If they are failed messages, take the queue by its exact name.',
    fields: ['`queue`', '`count`, and the command in `detail`'],
  },
  redrive_waiting: {
    topic: RABBITMQ,
    meaning: "Letters of a redrive wait for another program's queue, which may be full or have no consumer.",
    action: 'Start the service, or let it catch up. To keep the unsent letters dead, run `operations cancel`.',
    fields: ['`operation`', 'the [hazard](../desk/hazards.md) in `detail`'],
  },
  service_failing: {
    topic: RABBITMQ,
    meaning:
      'A service rejects most of its [retries](../desk/retries.md), which then slow down. Or over 100 letters wait more than 90 seconds for a retry, and fewer than a third as many have recovered in as long a time.',
    action: 'Run `dead-letters explain --queue NAME`. The retries catch up automatically.',
    fields: [
      '`queue`',
      '`count`, `awaits_retry` (true if it counts waiting letters instead of rejected retries), `common_fields`, and the most frequent error in `detail`. `quotes` adds `common_where`',
    ],
  },
  retries_waiting: {
    topic: RABBITMQ,
    meaning: 'Retries wait for a queue, which may be full, missing or without a consumer. They spend no attempt.',
    action: 'Start the service, or let it catch up. After a day, the messages become dead letters.',
    fields: ['`queue`', '`since`, and the [hazard](../desk/hazards.md) in `detail`'],
  },
  retries_paused: {
    topic: RABBITMQ,
    meaning: 'An operator has paused the retries of a queue. Its letters wait without spending attempts.',
    action: 'Run `retries resume --queue NAME`.',
    fields: ['`queue`', '`since`, and the operator and the comment in `detail`'],
  },
  retries_stopped: {
    topic: RABBITMQ,
    meaning: 'An operator has stopped the retries of a queue, so each of its letters becomes a dead letter at once.',
    action: 'Run `retries resume --queue NAME`, and redrive the dead letters.',
    fields: ['`queue`', '`since`, and the operator and the comment in `detail`'],
  },
  known_escalated: {
    topic: RABBITMQ,
    meaning: 'A [known cause](../desk/known.md) has had more new letters than it allows, so they count again.',
    action: 'Fix the cause, or repeat its `known add`.',
    fields: [
      '`known_cause`',
      '`queues`, `since`, `limit`, `usual_per_hour`, the last hour in `count`, and its note in `detail`',
    ],
  },
  fate_unknown: {
    topic: RABBITMQ,
    meaning:
      'We sent letters back, and could have missed their next death, for example because their dead-letter queue was down. They are dead letters again, although their service may have processed them.',
    action:
      'Run `dead-letters list --fate unknown`, and check at the service which of them it has processed. Discard those, and redrive the others by ID or with `--fate unknown`.',
    fields: ['`queue`', '`count`, `since`, and the most frequent reason in `detail`'],
  },
  retries_endless: {
    topic: RABBITMQ,
    meaning:
      'A queue gets retries without a break, and none is rejected again. Its service may be failing the same messages under new identities.',
    action: 'If the service publishes failed messages again, let it keep their ID or the header `x-ingestion-letter`.',
    fields: ['`queue`', ''],
  },
  harmful_policy: {
    topic: RABBITMQ,
    meaning:
      'A [policy](../rabbitmq/broker.md#policies) lets our own queues drop messages, which the balance may never have counted. The check needs the management API.',
    action: 'Apply the remedy that the problem names.',
    fields: ['', 'the policies and their remedies in `detail`'],
  },

  source_unavailable: {
    topic: TABLES,
    meaning: 'A source does not respond, or cannot read its database.',
    action: 'Read the log of the source, and check its address in `SOURCE_API_URLS`.',
    fields: ['`source`', 'the reason in `detail`'],
  },
  table_stopped: {
    topic: TABLES,
    meaning: 'A source cannot publish a table. Its other tables continue.',
    action: 'Apply the remedy that the problem names.',
    fields: ['`source`, `table`', '`problem`, and the reason in `detail`'],
  },
  lagging: {
    topic: TABLES,
    meaning: 'A change has waited in the source for more than 5 minutes.',
    action: "Look at `run.waits_for` in the source's `GET /v0/process`.",
    fields: ['`source`, `table`, `kind`', 'the seconds in `count`'],
  },
  differences: {
    topic: TABLES,
    meaning:
      'The latest [comparison](../tables/verifying.md) found rows that differ, not counting dead letters. The notification ends after a complete comparison.',
    action:
      'Run `verify --repair`, and look for the cause, such as another writer in the destination or a restored backup.',
    fields: ['`source`, `table`, `kind`', '`missing`, `different`, `surplus`, `count`, `since`'],
  },
  unbalanced: {
    topic: TABLES,
    meaning:
      'The [balance](../monitoring.md#balance) of a source is off, or no run publishes its changed rows. ' +
      'Rows are counted only while nothing is in flight, so a busy system relies on `differences`.',
    action:
      'Run `balance`, and apply the remedy that it names. For tables, `verify --repair` corrects most differences.',
    fields: ['`source`', 'the remedy in `detail`'],
  },
  drift: {
    topic: TABLES,
    meaning:
      'A copy lacks a [change to the schema](../tables/migrations.md) of its source. The severity is `problem` if the copy takes no rows.',
    action: 'Apply the remedy that the problem names.',
    fields: ['`source`, `table`', 'the remedy in `detail`'],
  },
  column_waiting: {
    topic: TABLES,
    meaning: 'A column is not published until you decide whether it may be copied.',
    action: 'Include, exclude or [mask](../tables/masks.md) the column in the config.',
    fields: ['`source`, `table`, `column`', 'the reason in `detail`'],
  },
  schema_added: {
    topic: TABLES,
    meaning: 'A source has a new table or new columns. This is reported once, and has no end.',
    action: 'Check that the new data may be copied.',
    fields: ['`source`, `table`', '`since`, and `columns`, which is empty for a new table'],
  },
  source_outdated: {
    topic: TABLES,
    meaning: 'A source cannot update its triggers.',
    action: 'Apply the remedy that the problem names.',
    fields: ['`source`', 'the remedy in `detail`'],
  },
  not_watched: {
    topic: TABLES,
    meaning:
      'Nothing notices if the source of a table is down. This does not affect the verdict of the system, and is not notified.',
    action: 'Add the source to `SOURCE_API_URLS`.',
  },
};
