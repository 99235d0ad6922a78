import { randomUUID } from 'node:crypto';
import { cancelStatement } from '../../cancel.ts';
import { NO_GROUP } from '../../../messages/placement.ts';
import { hasRow, inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { askedFilter, type DeadLetterFilter } from './dead-letters.ts';
import { type Action, conditionOfAction, type Operation, readOperation, TAKES } from './operations.ts';
import { IS_GIVEN_BACK, lettersOf } from './sent-back.ts';
import { tableOf } from '../sinks/table.ts';
import { writeAudit } from '../access/users.ts';

export type Selection =
  { messageIds: readonly string[]; filter?: undefined } | { filter: DeadLetterFilter; messageIds?: undefined };

export interface Command {
  act: Action;
  selection: Selection;
  actor: string;
  comment: string | null;
  rate: number | null;
  maxDeadShare: number | null;
  body?: Buffer;
  /** Selects dead letters that were already sent back to another program and now count as stored. */
  again?: boolean;
  /** The queue that gets the letters, which must all belong to other programs. */
  to?: string | null;
}

/** An operation lists only its most frequent kinds, because senders can make up any number of kind names. */
const MAX_KINDS = 1_000;

const conditionFor = (action: Action, { filter, messageIds }: Selection) =>
  conditionOfAction(action, { ...filter, message_ids: messageIds }, 1);

/** If no dead letters match, starts nothing and resolves with undefined. The pool's timeout must be long enough to count the dead letters. */
export const startOperation = (pool: Pool, command: Command): Promise<Operation | undefined> =>
  inTransaction(pool, async (client) => {
    if (!command.again && command.selection.filter?.fate === undefined) return insertOperation(client, command);
    // Store the IDs instead of the filter, because an older web process would select other letters. Release 1.3.0 would apply the filter
    // of `again` to the messages that are currently dead, and releases up to 1.7.0 would ignore `fate`.
    const { sql, values } = conditionFor(command.act, command.selection);
    const text = `select message_id as id from ${lettersOf(command)} m where ${sql}`;
    const messageIds = (await rowsOf<{ id: string }>(client, text, values)).map(({ id }) => id);
    return insertOperation(client, { ...command, selection: { messageIds } }, command.selection.filter);
  });

/** `asked` is the filter for the audit log. */
async function insertOperation(
  client: PoolClient,
  command: Command,
  asked = command.selection.filter,
): Promise<Operation | undefined> {
  const { act, selection, actor, comment, rate, maxDeadShare, body = null, again = false, to = null } = command;
  const { filter = null, messageIds = null } = selection;
  const { sql, values } = conditionFor(act, selection);
  const count = `select m.kind, count(*)::int as letters from ${lettersOf(command)} m where ${sql} group by 1`;
  const counts = await rowsOf<{ kind: string; letters: number }>(client, count, values);
  const total = counts.reduce((sum, { letters }) => sum + letters, 0);
  if (total === 0 && act !== 'rebuild') return undefined;
  const id = randomUUID();
  const kinds = counts
    .sort((a, b) => b.letters - a.letters)
    .slice(0, MAX_KINDS)
    .map(({ kind }) => kind);
  // Releases before 1.3.0 ignore `filter.kinds` and would apply the operation to every kind. Store an empty ID list, so that they do nothing.
  const storedIds = filter?.kinds ? [] : messageIds;
  // Release 1.6.0 ignores `filter.queue`. It fails on this ID instead, and leaves the operation to a newer process.
  const stored =
    filter?.queue === undefined ? filter : { ...filter, message_ids: ['this needs a release after 1.6.0'] };
  await client.query(
    `insert into ingestion.operations (id, act, actor, comment, filter, message_ids, body, rate, max_dead_share, canary_step, total, kinds, again, to_queue)
     values ($1, $2, $3, $4, $5, $6, $7, $8, $9, case when $9::float8 is not null then 1 end, $10, $11, $12, $13)`,
    [
      id,
      act,
      actor,
      comment,
      stored && JSON.stringify(stored),
      storedIds,
      body,
      rate,
      maxDeadShare,
      total,
      kinds,
      again,
      to,
    ],
  );
  const given = Object.entries({
    comment,
    filter: asked ? askedFilter(asked) : null,
    rate,
    max_dead_share: maxDeadShare,
    again: again || null,
    to,
  }).filter(([, value]) => value !== null);
  await writeAudit(client, { actor, action: act, detail: { operation: id, total, ...Object.fromEntries(given) } });
  return readOperation(client, id);
}

/** Reports canceled and erased messages as `canceled` and `erased`, and returned letters as `given back`, instead of `discarded`. */
export async function readStates(pool: Pool, messageIds: readonly string[]): Promise<Map<string, string>> {
  const text = `select message_id, case when reason in ('canceled', 'erased') then reason when ${IS_GIVEN_BACK} then 'given back' else state end as state
                  from ingestion.messages m where message_id = any ($1::uuid[])`;
  const rows = await rowsOf<{ message_id: string; state: string }>(pool, text, [messageIds]);
  return new Map(rows.map((row) => [row.message_id, row.state]));
}

export interface Edit {
  messageId: string;
  /** The cycle that the operator saw. */
  cycle: number;
  body: Buffer;
  actor: string;
  comment: string | null;
  /** The kind's table, and the columns that identify the source row. */
  row: { table: string; identity: Readonly<Record<string, unknown>> };
  /** The message ID in the original body, if it differs from the dead letter's ID. If that message exists, the edit is refused as a duplicate. */
  otherId: string | undefined;
  /** The group that the new body belongs to. */
  group?: string;
}
export type EditRefusal =
  | { refused: 'unknown' | 'group' }
  | { refused: 'state' | 'cycle'; state: string; cycle: number }
  | { refused: 'copy'; of: string }
  | { refused: 'stored'; as: string };

/** Starts an edit of a dead letter. Refuses if the edited message, or the row that it would store, already exists under another message ID. */
export const startEdit = (pool: Pool, edit: Edit): Promise<Operation | EditRefusal> =>
  inTransaction<Operation | EditRefusal>(pool, async (client) => {
    const { messageId, body, actor, comment } = edit;
    const refusal = await refusalOf(client, edit);
    if (refusal !== undefined) return refusal;
    const selection = { messageIds: [messageId] };
    const command = { act: 'edit', selection, actor, comment, rate: null, maxDeadShare: null, body } as const;
    return (await insertOperation(client, command)) ?? { refused: 'unknown' };
  });

async function refusalOf(
  client: PoolClient,
  { messageId, cycle, row, otherId, group = NO_GROUP }: Edit,
): Promise<EditRefusal | undefined> {
  const { rows } = await client.query<{ message_id: string; state: string; cycle: number }>(
    'select message_id, state, cycle from ingestion.messages where message_id = any ($1::uuid[]) order by message_id for update',
    [[messageId, otherId ?? messageId]],
  );
  const letter = rows.find((one) => one.message_id === messageId);
  if (letter === undefined) return { refused: 'unknown' };
  if (letter.state !== TAKES.edit) return { refused: 'state', state: letter.state, cycle: letter.cycle };
  if (letter.cycle !== cycle) return { refused: 'cycle', state: letter.state, cycle: letter.cycle };
  if (otherId !== undefined && rows.length > 1) return { refused: 'copy', of: otherId };
  // A dead letter that holds a position in an ordered group cannot move to another group. In other lanes, its entry is about to be removed.
  const inOtherGroup = `select from ingestion.line e join ingestion.lanes l on l.name = e.lane
                         where message_id = $1 and e.group_key not in ('', $2) and l.ordered`;
  if (await hasRow(client, inOtherGroup, [messageId, group])) return { refused: 'group' };
  const names = Object.keys(row.identity);
  if (names.length === 0) return undefined;
  const same = names.map((name, n) => `${name} = $${n + 2}`).join(' and ');
  const { rows: stored } = await client.query<{ message_id: string }>(
    `select message_id from ${tableOf(row)} where message_id <> $1 and ${same}`,
    [messageId, ...names.map((name) => row.identity[name])],
  );
  return stored[0] && { refused: 'stored', as: stored[0].message_id };
}

export interface Preview {
  count: number;
  sources: { source: string; count: number }[];
  kinds: { kind: string; count: number }[];
  causes: { causeKey: string; reason: string; errorKind: string; errorMessage: string; count: number }[];
}

type Selecting = Pick<Command, 'act' | 'selection' | 'again'>;

/** Returns the IDs of up to `limit` dead letters of this kind that the command would select, oldest first. */
export async function readSelected(pool: Pool, command: Selecting, kind: string, limit: number): Promise<string[]> {
  const { sql, values } = conditionFor(command.act, command.selection);
  const text = `select m.message_id from ${lettersOf(command)} m where ${sql} and m.kind = $${values.length + 1}
                 order by m.died_at limit ${limit}`;
  return (await rowsOf<{ message_id: string }>(pool, text, [...values, kind])).map(({ message_id: id }) => id);
}

/** Summarizes the dead letters that a command would select right now. Aborting `signal` also cancels the query on the server. */
export const previewCommand = (pool: Pool, command: Selecting, signal: AbortSignal): Promise<Preview> =>
  inTransaction(pool, async (client) => {
    let ending: Promise<unknown> | undefined;
    const end = () => {
      ending = cancelStatement(client);
    };
    signal.addEventListener('abort', end, { once: true });
    try {
      return await readPreview(client, command);
    } finally {
      signal.removeEventListener('abort', end);
      await ending;
    }
  });

async function readPreview(client: PoolClient, command: Selecting): Promise<Preview> {
  const { sql, values } = conditionFor(command.act, command.selection);
  const { rows } = await client.query<Preview>(
    `with fitting as materialized (
       select m.source, m.kind, m.cause_key, count(*)::int as count, (array_agg(m.message_id))[1] as example
         from ${lettersOf(command)} m where ${sql} group by 1, 2, 3
     )
     select coalesce(sum(count), 0)::int as count,
            coalesce((select json_agg(s order by s.source)
                        from (select source, sum(count)::int as count from fitting group by 1) s), '[]') as sources,
            coalesce((select json_agg(k order by k.kind)
                        from (select kind, sum(count)::int as count from fitting group by 1) k), '[]') as kinds,
            coalesce((select json_agg(c) from (
              select f.cause_key as "causeKey", e.reason, e.error_kind as "errorKind", e.error_message as "errorMessage", f.count
                from (select cause_key, sum(count)::int as count, (array_agg(example))[1] as example from fitting
                       group by 1 order by 2 desc, 1 limit 20) f
                     join ${lettersOf(command)} e on e.message_id = f.example order by f.count desc, f.cause_key) c), '[]') as causes
       from fitting`,
    values,
  );
  return rows[0] ?? { count: 0, sources: [], kinds: [], causes: [] };
}
