// The response schema for `GET /v0/overview`.
import Type, { type Static } from 'typebox';
import { Addition, SnapshotProgress } from '../../../tables/read/table-state.ts';
import { named, nullable, OutcomeCounts, Time } from '../schemas.ts';

const count = (description: string) => Type.Integer({ description });

const Verdict = Type.Enum(['ok', 'unknown', 'warning', 'problem'], {
  description: 'The worst severity of the problems, or ok if there are none.',
});

export const Problem = named('Problem', {
  code: Type.Enum([
    'broker_unavailable',
    'source_unavailable',
    'source_outdated',
    'queue_unavailable',
    'no_consumer',
    'lane_held',
    'lane_paused',
    'groups_held',
    'dead_letters',
    'blocked',
    'waits_blocked',
    'unknown_steps',
    'failing',
    'late',
    'schedule_overdue',
    'not_configured',
    'table_stopped',
    'column_waiting',
    'differences',
    'drift',
    'lagging',
    'not_watched',
    'unbalanced',
    'check_failed',
    'destination_unwritable',
    'broker_blocked',
    'not_ready',
    'crashing',
    'stalled',
    'data_lost',
    'config_mismatch',
    'ignored_option',
    'broker_mismatch',
    'harmful_policy',
    'queue_left_alone',
    'queue_flooded',
    'redrive_waiting',
    'service_failing',
    'retries_waiting',
    'retries_endless',
    'retries_paused',
    'retries_stopped',
    'never_died',
    'fate_unknown',
    'known_escalated',
  ]),
  severity: Type.Enum(['unknown', 'warning', 'problem']),
  text: Type.String({ description: 'Describes the problem in English.' }),
  name: Type.Optional(
    Type.String({ description: 'The source, queue, lane, table, process, operation or known cause.' }),
  ),
  count: Type.Optional(count('Messages, attempts, groups, rows or seconds, depending on the code.')),
  since: Type.Optional(Time('When it began or was found')),
  detail: Type.Optional(
    Type.String({ description: 'The service, the operator, the latest error, or the reason and its remedy.' }),
  ),
  section: Type.Optional(Type.String({ description: 'The part of the desk that shows more, as in /desk#blocked.' })),
});
export type Problem = Static<typeof Problem>;

const Note = Type.Object({
  code: Type.Enum(['old_snapshot', 'queue_hazard', 'known_letters']),
  text: Type.String({ description: 'Describes it in English. Names and remedies need a login.' }),
  since: Time('When it began or was found'),
});
export type Note = Static<typeof Note>;

const judged = { verdict: Verdict, problems: Type.Array(Problem, { description: 'Worst first.' }) };

const LaneOverview = Type.Object({
  name: Type.String(),
  shared: Type.Boolean({ description: 'True if other kinds use it, too. Its numbers include their messages.' }),
  queued: nullable(
    Type.Integer(),
    'Deliveries that are ready in its queues. One of them can be a list of up to 50 messages, or a ticket for retries. Null if unknown.',
  ),
  consumers: nullable(Type.Integer(), 'Null if the broker does not respond.'),
  oldest_waiting_at: nullable(Time('The earliest `oldest_waiting_at` of its kinds'), 'Null if none of them has one.'),
  paused_at: nullable(Time('When an operator paused it'), 'Null if it is not paused.'),
  paused_by: nullable(Type.String(), 'The operator who paused it.'),
  waits_for: nullable(Type.String(), 'The service or table that is unavailable.'),
  waits_since: nullable(Time('When a consumer began to wait for it'), 'Null if the lane does not wait.'),
});
export type LaneOverview = Static<typeof LaneOverview>;

const ScheduleOverview = Type.Object({
  cron: Type.String(),
  time_zone: Type.String(),
  next_at: nullable(Time('When the next run is or was due'), 'Null until a consumer with this schedule has started.'),
  last_at: nullable(Time('The `scheduledAt` of the last run'), 'Null before the first run.'),
  last_message_id: nullable(Type.String(), 'Null before the first run, or if retention has deleted the last one.'),
  last_state: nullable(Type.String(), 'The state of that message. It is waiting until the run has ended.'),
  waits_until: Type.Optional(Time('The deadline, while a step of the last run waits or sleeps')),
});
export type ScheduleOverview = Static<typeof ScheduleOverview>;

export const KindOverview = named('KindOverview', {
  kind: Type.String(),
  configured: Type.Boolean({ description: 'False if the config lacks it, but it has dead or waiting messages.' }),
  ...judged,
  rate: nullable(
    Type.Number(),
    'Successes per second in the last 10 seconds. Null if no consumer has ever reported it.',
  ),
  last_minute: nullable(OutcomeCounts, 'The attempts of the last minute. Null if no consumer has ever reported them.'),
  last_active_at: nullable(Time('When its latest attempt ended'), 'Null if no consumer has reported one.'),
  waiting: count(
    'Messages that have not ended, and are not `scheduled`, `running` or `retrying`. It includes `waiting_in_broker`, `blocked` and `in_waits`.',
  ),
  waiting_in_broker: count('Waiting messages that the destination does not have yet, so they cannot be listed.'),
  waiting_is_exact: Type.Boolean({
    description:
      'False if the broker may hold more, because it counts neither the members of lists nor the kinds of a shared lane.',
  }),
  running: count('Messages whose handlers are running.'),
  retrying: count('Messages whose last attempt has failed, and that wait for the next one.'),
  backlog: count(
    'Messages that are due in the destination, or that consumers have received and not finished. It does not include `lane.queued`.',
  ),
  oldest_waiting_at: nullable(
    Time('When the oldest message of the backlog became due or was published'),
    'Null if there is no backlog.',
  ),
  retries: count('Messages that wait for a later attempt, which is not due yet.'),
  scheduled: count('Messages that were sent for later and are not due yet.'),
  blocked: count('Messages that wait behind a dead letter of their group.'),
  in_waits: count('Messages whose step waits or sleeps, and those behind them in an ordered group or debounce key.'),
  stored: count('It includes messages that retention has deleted.'),
  dead: Type.Integer(),
  discarded: count('It includes messages that retention has deleted, and expired dead letters.'),
  replaced: count('Messages that debouncing has replaced. It includes those that retention has deleted.'),
  top_cause: nullable(
    Type.Object({ cause_key: Type.String(), cause: Type.String(), count: Type.Integer() }),
    'The most frequent cause of its dead letters.',
  ),
  tables: Type.Array(Type.Object({ source: Type.String(), table: Type.String() })),
  schedule: Type.Optional(ScheduleOverview),
  lane: nullable(LaneOverview, 'Null if the config lacks the kind.'),
});
export type KindOverview = Static<typeof KindOverview>;

export const TableOverview = named('TableOverview', {
  source: Type.String(),
  table: Type.String(),
  kind: nullable(Type.String(), 'Null if the source could not open the table.'),
  ...judged,
  state: Type.Enum(['copying', 'following', 'stopped', 'dropped', 'unknown'], {
    description:
      'copying: all rows are being published. following: only changes are. unknown: its source does not say.',
  }),
  copy: nullable(
    Type.Object({
      first: Type.Boolean({ description: 'False if all rows have been published before.' }),
      ...SnapshotProgress.properties,
    }),
    'Null unless the state is copying.',
  ),
  rows: nullable(Type.Integer(), 'Rows in the source. An estimate during the first copy. Null if unknown.'),
  unpublished: nullable(
    Type.Integer(),
    'Rows whose insertion, change or deletion waits in the source. Null if unknown.',
  ),
  lag_seconds: nullable(
    Type.Number(),
    'How long the oldest change has waited in the source. Null if unknown, or if the source only publishes on request.',
  ),
  added: Type.Optional(
    Type.Array(Addition, { description: 'The table or its columns, if they are new or wait for a decision.' }),
  ),
  stored: count('Stored messages of this kind and source.'),
  dead: count('Dead letters of this kind and source.'),
  verified_at: nullable(Time('When it was last compared with the destination'), 'Null if it never was.'),
  differences: nullable(Type.Integer(), 'Rows that differed then, without dead letters. Null if unknown.'),
});
export type TableOverview = Static<typeof TableOverview>;

export const Overview = named('Overview', {
  as_of: Time('When it was read'),
  verdict: Type.Enum(Verdict.enum, {
    description: 'The worst severity of all problems, including those of kinds and tables, or ok if there are none.',
  }),
  problems: Type.Array(Problem, { description: 'The problems of the whole system. Kinds and tables list their own.' }),
  foreign: Type.Optional(
    Type.Enum(['some', 'only'], { description: "Set if kinds hold other programs' dead letters. See GET /v0/queues." }),
  ),
  some_queues: Type.Optional(
    Type.Literal(true, { description: 'Set if it only covers some queues. It then has no kinds and no tables.' }),
  ),
  notes: Type.Optional(Type.Array(Note, { description: 'Findings that do not affect the verdict, if there are any.' })),
  kinds: Type.Array(KindOverview, { description: 'Sorted by name.' }),
  tables: Type.Array(TableOverview, { description: 'Once for each of their kinds. Sorted by source, name and kind.' }),
});
export type Overview = Static<typeof Overview>;
