import { randomUUID } from 'node:crypto';
import { NO_GROUP } from '../../../messages/placement.ts';
import { hasRow, inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { type Operation, readOperation, scopeOf, TAKES } from './operations.ts';
import { EVERYTHING, type Scope } from './scope.ts';
import { endRetriesOf } from './retrying.ts';
import { askedFilter, idsOf, IS_RETRYING_LETTER, recordedFilter } from './selection.ts';
import { type Selecting, takenBy, takesRetrying } from './taken.ts';
import { IS_GIVEN_BACK } from './letters-sql.ts';
import { tableOf } from '../sinks/table.ts';
import { writeAudit } from '../access/users.ts';

export interface Command extends Selecting {
  /** If an operation has this ID already, the command starts no other, and resolves with that one. Default: a random ID. */
  id?: string | undefined;
  actor: string;
  comment: string | null;
  rate: number | null;
  maxDeadShare: number | null;
  body?: Buffer;
  /** The queue that gets the letters, which must all belong to other programs. */
  to?: string | null;
  /** The shown names of `to`, or of the queue that an edit has chosen, in the virtual hosts of the letters. */
  targets?: readonly string[];
  /** The letters may only go to queues that match these patterns. Null for a global operator. */
  allowedTargets?: readonly string[] | null;
}

/** An operation lists only its most frequent kinds, because senders can make up any number of kind names. */
const MAX_KINDS = 1_000;

/** If no dead letters match, starts nothing and resolves with undefined. The pool's timeout must be long enough to count the dead letters. */
export const startOperation = (pool: Pool, command: Command): Promise<Operation | undefined> =>
  inTransaction(pool, async (client) => (await readFirstTry(client, command)) ?? insertOperation(client, command));

/** Resolves with the operation that the same request has started. If that request is still running, this waits for its end. */
async function readFirstTry(client: PoolClient, { id }: Pick<Command, 'id'>): Promise<Operation | undefined> {
  if (id === undefined) return undefined;
  await client.query('select pg_advisory_xact_lock(hashtextextended($1, 0))', [`start operation ${id}`]);
  return readOperation(client, id);
}

export interface SelectedKind {
  kind: string;
  letters: number;
  /** The queues in which they died. Null for jobs. */
  queues: string[] | null;
}

/** Counts the selected letters by kind, largest first. */
export function countSelected(client: Pool | PoolClient, command: Command) {
  const { rows, values } = takenBy(command, 1);
  const text = `
    select kind, sum(letters)::int as letters, case when every(died_in is not null) then array_agg(died_in) end as queues
      from (select m.kind, m.died_in, count(*) as letters from ${rows} m group by 1, 2) counts
     group by 1 order by 2 desc, 1`;
  return rowsOf<SelectedKind>(client, text, values);
}

/** Lists the letters of a command if its filter cannot tell them later. It then also ends the retries of those that are retrying. */
async function listLetters(client: PoolClient, command: Command): Promise<string[] | undefined> {
  if (command.limit === undefined && !command.correction && !takesRetrying(command)) return undefined;
  const { rows, values } = takenBy(command, 1);
  const text = `select message_id, state = 'waiting' from ${rows} m`;
  const letters = await rowsOf<[id: string, isRetrying: boolean]>(client, { rowMode: 'array', text, values });
  await endRetriesOf(
    client,
    letters.flatMap(([id, isRetrying]) => (isRetrying ? id : [])),
  );
  return letters.map(([id]) => id);
}

async function readClock(client: PoolClient): Promise<string | undefined> {
  return (await rowsOf<{ now: string }>(client, 'select clock_timestamp()::text as now'))[0]?.now;
}

/**
 * The operation takes over the IDs of its preview, `$14`, and its time, unless it has listed its letters itself at `$19`. If the selection has IDs of its own, `$6`, a letter must be in both
 * lists. Its total is that of the preview, so it also takes over its queues.
 */
const INSERT = `
  insert into ingestion.operations (id, act, actor, comment, filter, message_ids, body, rate, max_dead_share, canary_step, total, kinds, again, to_queue, until,
                                    queues, only_letters, allowed_targets, rules, upload, changes)
  select $1, $2, $3, $4, $5,
         case when $6::uuid[] is null then p.message_ids
              else array(select unnest($6) intersect select unnest(coalesce(p.message_ids, $6)) order by 1) end,
         $7, $8, $9, case when $9::float8 is not null then 1 end, $10, $11, $12, $13, coalesce($19::timestamptz, p.counted_at, $15::timestamptz),
         array(select distinct unnest($16::text[] || p.queues) order by 1), $17 and (p.id is null or p.queues is not null), $18, $20, $21, $22
    from (select) one left join ingestion.previews p on p.id = $14`;

async function insertOperation(client: PoolClient, command: Command): Promise<Operation | undefined> {
  const { act, selection, actor, comment, rate, maxDeadShare, limit, body = null, again = false, to = null } = command;
  const { counted } = selection;
  const { correction } = command;
  const countedAt = await readClock(client);
  const counts = await countSelected(client, command);
  if (counts.length === 0 && act !== 'rebuild') return undefined;
  const listed = await listLetters(client, command);
  const listedAt = listed && (await readClock(client));
  // If some letters of a preview have changed since, the operation reports them as skipped.
  const found = counted?.listed ?? listed?.length ?? counts.reduce((sum, { letters }) => sum + letters, 0);
  const total = Math.min(found, limit ?? Infinity);
  const { id = randomUUID() } = command;
  const kinds = counts.slice(0, MAX_KINDS).map(({ kind }) => kind);
  const filter = recordedFilter(selection);
  const queues = [...counts.flatMap((one) => one.queues ?? []), ...(command.targets ?? [])];
  const onlyLetters = act !== 'rebuild' && counts.every((one) => one.queues);
  await client.query(INSERT, [
    ...[
      id,
      act,
      actor,
      comment,
      filter && JSON.stringify(filter),
      listed ?? idsOf(selection),
      body,
      rate,
      maxDeadShare,
    ],
    ...[total, kinds, again, to, counted?.id, countedAt],
    ...[queues, onlyLetters, command.allowedTargets, listedAt],
    ...[correction?.rules, correction?.upload, correction?.changes],
  ]);
  const operation = await readOperation(client, id);
  const given = Object.entries({
    comment,
    filter: filter ? askedFilter(filter) : null,
    changes: correction?.changes ?? null,
    limit: limit ?? null,
    rate,
    max_dead_share: maxDeadShare,
    again: again || null,
    to,
  }).filter(([, value]) => value !== null);
  const detail = { operation: id, total, ...Object.fromEntries(given) };
  await writeAudit(client, { actor, action: act, detail, queues: (operation && scopeOf(operation)) ?? undefined });
  return operation;
}

/** Reports canceled and erased messages as `canceled` and `erased`, and returned letters as `given back`, instead of `discarded`. */
export async function readStates(
  pool: Pool,
  scope: Scope,
  messageIds: readonly string[],
): Promise<Map<string, string>> {
  const text = `select message_id, case when reason in ('canceled', 'erased') then reason when ${IS_GIVEN_BACK} then 'given back' else state end as state
                  from ingestion.messages m where message_id = any ($1::uuid[]) and ($2::text[] is null or died_in = any ($2))`;
  const rows = await rowsOf<{ message_id: string; state: string }>(pool, text, [messageIds, scope]);
  return new Map(rows.map((row) => [row.message_id, row.state]));
}

export interface EditRequest extends Pick<Command, 'id' | 'targets' | 'allowedTargets'> {
  /** The caller must have checked that the message is in its scope. */
  messageId: string;
  /** The cycle that the operator saw. */
  cycle: number;
  actor: string;
  comment: string | null;
}

export interface Edit extends EditRequest {
  body: Buffer;
  /** The kind's table, and the columns that identify the source row. */
  row: { table: string; identity: Readonly<Record<string, unknown>> };
  /** The message ID in the original body, if it differs from the dead letter's ID. If that message exists, the edit is refused as a duplicate. */
  otherId: string | undefined;
  /** The group that the new body belongs to. */
  group?: string;
}
export type EditRefusal =
  | { refused: 'unknown' | 'group' | 'changed' }
  | { refused: 'state' | 'cycle'; state: string; cycle: number }
  | { refused: 'copy'; of: string }
  | { refused: 'stored'; as: string };

interface EditSteps {
  /** The new body, if the operation is to write it. */
  body?: Buffer;
  /** Runs once the message is locked, and is known to be dead and at the operator's cycle. */
  check: (client: PoolClient) => Promise<EditRefusal | undefined>;
  /** Runs in the transaction that starts the operation. */
  save?: (client: PoolClient, operationId: string) => Promise<void>;
}

export const startEditWith = (
  pool: Pool,
  request: EditRequest,
  { body, check, save }: EditSteps,
): Promise<Operation | EditRefusal> =>
  inTransaction<Operation | EditRefusal>(pool, async (client) => {
    const { id, messageId, actor, comment, targets = [], allowedTargets = null } = request;
    const first = await readFirstTry(client, request);
    if (first) return first;
    const refusal = (await refusalOfState(client, request)) ?? (await check(client));
    if (refusal !== undefined) return refusal;
    const selection = { scope: EVERYTHING, messageIds: [messageId] };
    const command = { id, act: 'edit', selection, actor, comment, rate: null, maxDeadShare: null } as const;
    const operation = await insertOperation(client, { ...command, targets, allowedTargets, ...(body && { body }) });
    if (operation) await save?.(client, operation.id);
    return operation ?? { refused: 'unknown' };
  });

async function refusalOfState(client: PoolClient, { messageId, cycle }: EditRequest): Promise<EditRefusal | undefined> {
  const isRetrying = `select from ingestion.messages m where message_id = $1 and cycle = $2 and ${IS_RETRYING_LETTER}`;
  if (await hasRow(client, isRetrying, [messageId, cycle])) await endRetriesOf(client, [messageId]);
  const text = 'select state, cycle from ingestion.messages where message_id = $1 for update';
  const [letter] = await rowsOf<{ state: string; cycle: number }>(client, text, [messageId]);
  if (letter === undefined) return { refused: 'unknown' };
  if (letter.state !== TAKES.edit) return { refused: 'state', ...letter };
  return letter.cycle === cycle ? undefined : { refused: 'cycle', ...letter };
}

/** Starts an edit of a dead job. Refuses if the edited message, or the row that it would store, already exists under another message ID. */
export const startEdit = (pool: Pool, edit: Edit): Promise<Operation | EditRefusal> =>
  startEditWith(pool, edit, { body: edit.body, check: (client) => refusalOfJob(client, edit) });

async function refusalOfJob(client: PoolClient, edit: Edit): Promise<EditRefusal | undefined> {
  const { messageId, group = NO_GROUP } = edit;
  const duplicate = await findDuplicate(client, edit);
  if (duplicate) return duplicate;
  // A dead letter that holds a position in an ordered group cannot move to another group. In other lanes, its entry is about to be removed.
  const inOtherGroup = `select from ingestion.line e join ingestion.lanes l on l.name = e.lane
                         where message_id = $1 and e.group_key not in ('', $2) and l.ordered`;
  return (await hasRow(client, inOtherGroup, [messageId, group])) ? { refused: 'group' } : undefined;
}

/** Finds out whether the message, or the row that it would store, already exists under another message ID. */
export async function findDuplicate(
  client: Pool | PoolClient,
  { messageId, row, otherId }: Pick<Edit, 'messageId' | 'row' | 'otherId'>,
): Promise<Extract<EditRefusal, { refused: 'copy' | 'stored' }> | undefined> {
  const exists = 'select from ingestion.messages where message_id = $1';
  if (otherId !== undefined && (await hasRow(client, exists, [otherId]))) return { refused: 'copy', of: otherId };
  const names = Object.keys(row.identity);
  if (names.length === 0) return undefined;
  const same = names.map((name, n) => `${name} = $${n + 2}`).join(' and ');
  const { rows: stored } = await client.query<{ message_id: string }>(
    `select message_id from ${tableOf(row)} where message_id <> $1 and ${same}`,
    [messageId, ...names.map((name) => row.identity[name])],
  );
  return stored[0] && { refused: 'stored', as: stored[0].message_id };
}
