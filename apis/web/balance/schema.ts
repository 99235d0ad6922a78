// The response of `GET /v0/balance`.
import Type, { type Static } from 'typebox';
import { SnapshotProgress } from '../../../tables/read/table-state.ts';
import { TableResult } from '../../../tables/verify/result.ts';
import { named, NoBroker, nullable, Time } from '../schemas.ts';
import { ReceivedBalance } from './received.ts';
import { StoppedTable } from './source-apis.ts';

/**
 * For each source, and once for each kind of a table:
 * rows = unpublished + in flight + scheduled + blocked + stored + dead + discarded + filtered + replaced.
 */
export const Balance = named('Balance', {
  as_of: Time('When the balance was read'),
  quiet: Type.Boolean({
    description:
      'True if nothing is in flight: no run, no messages in any lane, in the quarantine or in the queue of a source, and no waiting retries. ' +
      'Scheduled and blocked messages are not in flight. ' +
      'If the counts do not add up, it also requires some seconds without a change, because the broker reports unacknowledged messages with a delay.',
  }),
  balanced: nullable(
    Type.Boolean(),
    'Whether every row of every source is accounted for, and none has changed since it was published. ' +
      'False while the database has lost data, a table is stopped or is known to differ from the destination, a received message is unaccounted for, or the queue of a ' +
      'source is missing or unsupported. Otherwise null while the system is not quiet or a source is unavailable. Ignores sources without an API.',
  ),
  lost: Type.Optional(
    Type.String({
      description: 'Says in English what the database has lost. Missing if nothing, and after `recovery done`.',
    }),
  ),
  verdict: Type.Object({
    state: Type.Enum(['ok', 'wrong', 'in_progress', 'unknown']),
    text: Type.String({ description: 'Explains the state in English, with remedies.' }),
  }),
  sources: Type.Array(
    Type.Object({
      source: Type.String(),
      verdict: Type.Enum(['balanced', 'moving', 'unchecked', 'away', 'changed', 'unaccounted', 'stopped', 'different']),
      has_api: Type.Optional(
        Type.Boolean({
          description:
            'False if SOURCE_API_URLS does not contain the source, which is then not checked. Messages received over HTTP count as ' +
            'one source, whose rows exist only in the destination. Webhooks and queues need no API.',
        }),
      ),
      reachable: Type.Boolean({
        description:
          'Whether the API of the source responds, or the broker of its queue. If not, rows and unpublished are null.',
      }),
      running: nullable(Type.Boolean(), 'Whether a run is publishing rows. Null if the API does not respond.'),
      rows: nullable(
        Type.Integer(),
        'Number of rows in the source. A row counts once for each kind of its table. For a webhook or queue, the received messages plus the backlog.',
      ),
      unpublished: nullable(
        Type.Integer(),
        'Rows that were never published, minus deleted ones whose deletion was not published yet. For a queue, its backlog.',
      ),
      changed: Type.Optional(
        Type.Integer({
          description:
            'Published rows that have changed since. The destination has their previous content until the next run.',
        }),
      ),
      sent: Type.Optional(
        Type.Integer({
          description:
            'Published messages of ingestion.send. They count as rows, but the source cannot list or repeat them. Missing if there are none.',
        }),
      ),
      walk: Type.Optional(
        nullable(
          Type.Object({ table: Type.String(), ...SnapshotProgress.properties }),
          'Progress in publishing all rows of a table, which happens after it was attached and after a backup was restored.',
        ),
      ),
      stopped: Type.Optional(
        Type.Array(StoppedTable, { description: 'Tables that the source cannot publish. Missing if there are none.' }),
      ),
      drift: Type.Optional(
        Type.Array(Type.Object({ table: Type.String(), reason: Type.String() }), {
          description:
            'Tables whose copies lack columns or enum labels, or have narrower types, with the remedy. Missing if there are none.',
        }),
      ),
      verified: Type.Optional(
        Type.Array(
          Type.Object({
            table: Type.String(),
            kind: Type.String({ description: 'Empty if the source could not open the table.' }),
            at: nullable(Time('When the comparison ended'), 'Null if the table was never compared.'),
            result: nullable(TableResult, 'The result of the comparison.'),
          }),
          {
            description:
              'The latest comparison of each table and kind with the destination. Missing if the source has no tables.',
          },
        ),
      ),
      received: Type.Optional(ReceivedBalance),
      stored: Type.Integer(),
      dead: Type.Integer(),
      discarded: Type.Integer(),
      filtered: Type.Optional(
        Type.Integer({
          description: 'Rows that do not meet the condition `where` of their kind. Missing if there are none.',
        }),
      ),
      replaced: Type.Optional(
        Type.Integer({
          description: 'Messages of debounced kinds that a newer one has replaced. Missing if there are none.',
        }),
      ),
      scheduled: Type.Optional(
        Type.Integer({
          description:
            'Messages that were sent for later and are not due yet, plus `in_waits`. Missing if there are none.',
        }),
      ),
      in_waits: Type.Optional(
        Type.Integer({
          description: 'Messages whose step waits or sleeps, and those behind them. Missing if there are none.',
        }),
      ),
      blocked: Type.Optional(
        Type.Integer({
          description: 'Messages that wait behind a dead letter of their group. Missing if there are none.',
        }),
      ),
      in_flight: nullable(
        Type.Integer(),
        'Published rows that are neither stored, filtered, replaced, scheduled, blocked, nor dead letters. Negative if more messages are settled than there are rows. Null if the rows cannot be counted.',
      ),
      difference: nullable(
        Type.Integer(),
        'Rows that are unaccounted for. Negative if more messages are settled. Null until the system is quiet, and while a table of the source is stopped.',
      ),
    }),
  ),
  unknown: Type.Object(
    { dead: Type.Integer(), discarded: Type.Integer() },
    { description: 'Dead letters without a known source, such as messages that could not be parsed.' },
  ),
  broker: NoBroker,
  queues: Type.Object({
    primary_queue: nullable(
      Type.Integer(),
      'Number of ready messages in all lanes, which include primary_queue, and in the quarantine. Null if the broker does not respond.',
    ),
    in_hand: nullable(
      Type.Integer(),
      'Unacknowledged messages of the same queues. Null if the management API does not respond.',
    ),
    dlq_queue: nullable(Type.Integer(), 'Number of ready messages. Null if the broker does not respond.'),
    retries: Type.Integer({
      description:
        'Messages that wait for their next attempt, as counted in the destination, except scheduled and blocked ones.',
    }),
    held: Type.Optional(
      Type.Array(Type.Object({ lane: Type.String(), service: Type.String() }), {
        description: 'Lanes that wait for a service, or for a table in the destination. Missing if there are none.',
      }),
    ),
  }),
});
export type Balance = Static<typeof Balance>;
