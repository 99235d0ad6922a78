import { causeOf } from '../../../messages/cause.ts';
import { ERASED_TEXT } from '../../../messages/erased.ts';
import { hasRow, inTransaction, LAST_ID, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { type Correction, forgetRules } from './corrections.ts';
import type { Death } from './dead-letters.ts';
import { EVERYTHING, type Scope } from './scope.ts';
import { askedFilter, type DeadLetterFilter, type LetterState } from './selection.ts';
import { type Fate, HAS_FATE } from './fates.ts';
import { TOTALS_NOW } from '../totals.ts';
import { writeAudit } from '../access/users.ts';
import { countBlockedOf } from '../scheduler/blocked.ts';

/** Actions on dead letters. `rebuild` only refills `dlq_queue` and leaves the dead letters unchanged. */
export type Action = 'redrive' | 'edit' | 'discard' | 'restore' | 'rebuild';
type OperationState = 'running' | 'paused' | 'stopped' | 'cancelled' | 'done';

export const TAKES: Record<Action, LetterState> = {
  redrive: 'dead',
  edit: 'dead',
  discard: 'dead',
  restore: 'discarded',
  rebuild: 'dead',
};

export const isSentAgain = (action: Action): boolean => action === 'redrive' || action === 'edit';

/** Only an edit of many letters has the fields of a `Correction`. */
export interface Operation extends Partial<Omit<Correction, 'changes'>> {
  changes?: string[] | null;
  id: string;
  act: Action;
  state: OperationState;
  /** The error currently blocking the operation, such as a broker outage or a full queue. */
  waitsFor: string | null;
  /** Set if that error is about this queue of another program. */
  waitsForQueue?: string | null;
  actor: string;
  comment: string | null;
  /** The kinds that matched when the operation started. */
  kinds: string[];
  /** The queues in which its letters had died when it started, and those that an operator has chosen for them. */
  queues: string[];
  /** False if it has jobs, too. */
  onlyLetters: boolean;
  filter: DeadLetterFilter | null;
  /** Whether the operation lists the IDs of its letters. Only the database reads them, because there can be millions. */
  hasIds: boolean;
  body: Buffer | null;
  /** Whether the operation resends dead letters that were already sent back to another program. */
  again?: boolean;
  /** The queue that an operator has chosen for the letters of other programs. */
  to?: string | null;
  /** Messages per second. */
  rate: number | null;
  /** A canary redrive sends ever larger batches, and stops if more than this fraction of a batch is dead-lettered again. Null for other operations. */
  maxDeadShare: number | null;
  canaryStep: number | null;
  /** The next two fields are the baseline for the current canary step: how many messages had been processed, and were dead again, when it began. */
  canaryTaken: number;
  canaryDead: number;
  orderedAt: Date;
  finishedAt: Date | null;
  /** `total` counts the messages that matched in the preview, or else at the start. `taken` counts the messages processed so far. */
  total: number;
  taken: number;
  /** The letters that an edit has left unchanged, because its rules did not apply. They are not in `taken`. */
  notCorrected: number;
  /** This field and the next two count the resent messages by outcome. */
  stored: number;
  underWay: number;
  /** Includes the letters that were not sent, and those of unknown fate. */
  deadAgain: number;
  /** These are the parts of `deadAgain` that no operator has acted on since, and that were erased. */
  stillDead: number;
  erased: number;
}

type OfQueues = Pick<Operation, 'queues' | 'onlyLetters'>;

/** An operation only takes letters within this scope. So a caller may see it if the caller's scope includes this one. */
export const scopeOf = ({ queues, onlyLetters }: OfQueues): Scope => (onlyLetters ? queues : EVERYTHING);

/** The totals only know the last operation of a message, so `sent_again` adds the stored letters that a later one has taken. */
const STORED = '(coalesce(p.stored, 0) + o.sent_again)';

/** Selects operations with their progress. Any redriven message that was not stored, and is not waiting, counts as dead again. */
const SELECT = `
  select o.id, o.act, o.state, o.actor, o.comment, o.kinds, o.queues, o.only_letters as "onlyLetters", o.filter, o.body, o.message_ids is not null as "hasIds",
         o.again, o.to_queue as "to", o.rate, o.max_dead_share as "maxDeadShare", o.canary_step as "canaryStep", o.canary_taken as "canaryTaken",
         o.canary_dead as "canaryDead", o.ordered_at as "orderedAt", o.finished_at as "finishedAt", o.total, o.taken,
         o.rules, o.upload, o.changes, o.refused as "notCorrected",
         case when o.state = 'running' or p.under_way > 0 then o.waits_for end as "waitsFor", o.waits_for_queue as "waitsForQueue",
         ${STORED} as stored, coalesce(p.under_way, 0) as "underWay", coalesce(p.dead, 0) as "stillDead", coalesce(p.erased, 0) as erased,
         case when o.act in ('redrive', 'edit')
              then greatest(o.taken - ${STORED} - coalesce(p.under_way, 0), 0) else 0 end as "deadAgain",
         o.ordered_at::text as place
    from ingestion.operations o left join (
           select operation, sum(messages) filter (where state = 'stored')::float8 as stored,
                  sum(messages) filter (where state = 'waiting')::float8 as under_way, sum(messages) filter (where state = 'dead')::float8 as dead,
                  sum(messages) filter (where state = 'discarded' and reason = 'erased')::float8 as erased
             from ${TOTALS_NOW} t where operation is not null group by operation
         ) p on p.operation = o.id`;

export async function readOperation(client: Pool | PoolClient, id: string): Promise<Operation | undefined> {
  const text = `${SELECT} where o.id = $1`;
  return (await rowsOf<Operation>(client, { name: 'read_operation', text, values: [id] }))[0];
}

/** An operation must have one of the `kinds`, and one of the `queues`. */
export interface OperationFilter {
  scope: Scope;
  kinds?: readonly string[] | undefined;
  queues?: Scope;
  /** Selects only those that are running, paused or stopped. */
  unfinished?: boolean | undefined;
}

/** Reads a page of operations, newest first. The cursor's time (`after.at`) is a string, because a JavaScript `Date` would lose the microseconds. */
export const readOperations = (
  pool: Pool,
  limit: number,
  after: { at: string; id: string } | undefined,
  { scope, kinds, queues, unfinished = false }: OperationFilter,
): Promise<(Operation & { place: string })[]> =>
  rowsOf(pool, {
    name: unfinished ? 'read_unfinished_operations' : 'read_operations',
    text: `${SELECT}
     where (o.ordered_at, o.id) < (coalesce($1::timestamptz, 'infinity'), coalesce($2::uuid, '${LAST_ID}'))
       and ($4::text[] is null or o.kinds && $4) and ($5::text[] is null or o.queues && $5)
       and ($6::text[] is null or o.only_letters and o.queues <@ $6) ${unfinished ? 'and o.finished_at is null' : ''}
     order by o.ordered_at desc, o.id desc limit $3`,
    values: [after?.at, after?.id, limit, kinds, queues, scope],
  });

export async function readRunning(pool: Pool, limit: number): Promise<string[]> {
  const text = `select id from ingestion.operations where finished_at is null and state = 'running' order by ordered_at limit $1`;
  const rows = await rowsOf<{ id: string }>(pool, { name: 'read_running_operations', text, values: [limit] });
  return rows.map(({ id }) => id);
}

export type WaitingRedrive = Pick<Operation, 'id' | 'kinds'> & OfQueues & { waitsFor: string };

/** Lists the redrives whose letters wait for another program's queue. */
export const readWaitingRedrives = (pool: Pool): Promise<WaitingRedrive[]> =>
  rowsOf(
    pool,
    `select id, kinds, queues, only_letters as "onlyLetters", waits_for as "waitsFor"
       from ingestion.operations where (waits_for, waits_for_queue) is not null and (state = 'running' or id in (
       select operation from ${TOTALS_NOW} t where state = 'waiting' group by operation having sum(messages) > 0)) order by ordered_at`,
  );

export type StateChange = 'pause' | 'resume' | 'cancel';
const CHANGES: Record<StateChange, { to: OperationState; from: OperationState[] }> = {
  pause: { to: 'paused', from: ['running'] },
  resume: { to: 'running', from: ['paused', 'stopped'] },
  cancel: { to: 'cancelled', from: ['running', 'paused', 'stopped'] },
};

/** Changes an operation's state. The result has `changed: false` if the current state forbids that, and is undefined for an unknown ID. */
export function changeOperation(
  pool: Pool,
  id: string,
  action: StateChange,
  actor: string,
): Promise<{ operation: Operation; changed: boolean } | undefined> {
  const { to, from } = CHANGES[action];
  return inTransaction(pool, async (client) => {
    await client.query('select from ingestion.operations where id = $1 for update', [id]);
    const operation = await readOperation(client, id);
    if (operation === undefined) return undefined;
    if (!from.includes(operation.state)) return { operation, changed: false };
    if (operation.state === 'stopped' && to === 'running') await beginNextStep(client, operation);
    await client.query(
      `update ingestion.operations set state = $2, waits_for = null, finished_at = case when $2 = 'cancelled' then clock_timestamp() end
        where id = $1`,
      [id, to],
    );
    if (to === 'cancelled' && operation.changes) await forgetRules(client, id);
    const { act: of, total, filter } = operation;
    const detail = { operation: id, of, total, ...(filter && { filter: askedFilter(filter) }) };
    await writeAudit(client, { actor, action, detail, queues: scopeOf(operation) ?? undefined });
    return {
      operation: {
        ...operation,
        state: to,
        waitsFor: action === 'cancel' && operation.underWay > 0 ? operation.waitsFor : null,
      },
      changed: true,
    };
  });
}

type ActedState = 'sent' | 'stored' | 'dead_again' | 'marked' | 'erased' | Fate;

/** A message changed by an operation, along with its preceding failure. */
interface ActedMessage extends Death {
  messageId: string;
  state: ActedState;
  /** Why it was not sent, or why its fate is unknown. */
  why: string | null;
  at: Date;
}

/** Sorted by message ID. */
export const readActed = (
  pool: Pool,
  id: string,
  { state, after, limit }: { state: ActedState | undefined; after: string | undefined; limit: number },
): Promise<ActedMessage[]> =>
  rowsOf(
    pool,
    `select * from (
       select a.message_id as "messageId", a.cycle, a.attempt, a.reason, a.error_kind as "errorKind",
              a.error_message as "errorMessage", a.at, case when ${HAS_FATE} then s.why end as why,
              case when o.act in ('discard', 'restore') then 'marked'
                   when m.operation = o.id and m.state = 'stored' or s.state = 'not_seen_again' then 'stored'
                   when m.operation = o.id and m.state = 'waiting' then 'sent'
                   when ${HAS_FATE} then s.state
                   when m.operation = o.id and m.reason = 'erased' then 'erased'
                   else 'dead_again' end as state
         from ingestion.operations o join ingestion.acts a on a.operation = o.id left join ingestion.messages m using (message_id)
              left join ingestion.letter_sends s on s.message_id = a.message_id and s.operation = o.id and s.origin <> 'return'
        -- The edit of another program's letter is in acts before its operation has taken the letter.
        where o.id = $1 and (o.act <> 'edit' or o.taken > 0) and a.message_id > coalesce($2::uuid, '00000000-0000-0000-0000-000000000000')
     ) acted
      where $3::text is null or state = $3 order by "messageId" limit $4`,
    [id, after ?? null, state ?? null, limit],
  );

/**
 * Maps operations that select one cause to the text of that cause. It comes from a letter that the operation has taken, so erasure and
 * `hide` apply to it. An operation without such a letter is left out.
 */
export async function readCauses(pool: Pool, ids: readonly string[]): Promise<Map<string, string>> {
  const text = `select id, a.error_message as error from unnest($1::uuid[]) as o (id)
                 cross join lateral (select error_message from ingestion.acts where operation = o.id and error_message <> $2 limit 1) a`;
  const rows = ids.length > 0 ? await rowsOf<Record<'id' | 'error', string>>(pool, text, [ids, ERASED_TEXT]) : [];
  return new Map(rows.map(({ id, error }) => [id, causeOf(error)]));
}

/** Returns the most frequent error among the messages that died again. */
export async function readWorstError(pool: Pool, id: string): Promise<string | undefined> {
  const { rows } = await pool.query<{ error: string }>(
    `select m.error_message as error
       from (select cause_key from ${TOTALS_NOW} t where operation = $1 and state = 'dead'
              group by cause_key order by sum(messages) desc limit 1) worst,
            lateral (select error_message from ingestion.messages m
                      where m.cause_key = worst.cause_key and m.state = 'dead' and m.died_at is not null and m.operation = $1
                      order by m.died_at desc limit 1) m`,
    [id],
  );
  return rows[0]?.error;
}

/** Records why the operation cannot proceed. Pass null when it resumes. */
export async function noteWaiting(client: PoolClient, id: string, reason: string | null): Promise<void> {
  const text =
    'update ingestion.operations set waits_for = $2, waits_for_queue = null where id = $1 and waits_for is distinct from $2';
  await client.query(text, [id, reason]);
}

/** Sets the cutoff time for refilling `dlq_queue`, and resolves with it. Messages that die later are published there by the consumers. */
export async function beginRebuild(client: PoolClient, id: string): Promise<string | undefined> {
  const text = 'update ingestion.operations set until = clock_timestamp() where id = $1 returning until::text';
  return (await rowsOf<{ until: string }>(client, text, [id]))[0]?.until;
}

/** Checks that no other process has advanced the operation since it was read. `cutoff` is the result of `beginRebuild`. */
export const isUnchanged = (client: PoolClient, { id, taken, canaryTaken, notCorrected }: Operation, cutoff?: string) =>
  hasRow(
    client,
    'select from ingestion.operations where (id, taken, canary_taken, refused) = ($1, $2, $3, $4) and (until = $5) is not false',
    [id, taken, canaryTaken, notCorrected, cutoff],
  );

export async function finishOperation(client: PoolClient, id: string): Promise<void> {
  const isFinished = await hasRow(
    client,
    `update ingestion.operations set state = 'done', waits_for = case when waits_for_queue is not null then waits_for end, finished_at = clock_timestamp()
      where id = $1 and state in ('running', 'paused') returning id`,
    [id],
  );
  if (isFinished) await forgetRules(client, id);
}

/** Number of dead letters left to send in the current canary step. */
export const leftOfCanary = ({ canaryStep, canaryTaken, taken }: Operation): number =>
  canaryStep === null ? Infinity : canaryStep - (taken - canaryTaken);

/** Counts the messages of a canary's step that are blocked behind another dead letter. Undefined while other outcomes are pending. */
export const countBlockedInStep = async (
  client: Pool | PoolClient,
  { id, taken, canaryTaken, underWay }: Operation,
): Promise<number | undefined> => (underWay === 0 ? 0 : countBlockedOf(client, id, taken - canaryTaken));

/**
 * A canary redrives messages in growing steps. Once every message in a step has an outcome, this starts the next step, or stops the
 * operation if too many are dead again. Messages blocked behind another dead letter are not counted, and a step is repeated if all its messages
 * are blocked. Resolves with false while outcomes are still pending.
 */
export async function judgeCanary(client: PoolClient, operation: Operation): Promise<boolean> {
  const { id, taken, canaryTaken, canaryDead, deadAgain, underWay, maxDeadShare } = operation;
  const sent = taken - canaryTaken;
  const blocked = await countBlockedInStep(client, operation);
  if (blocked === undefined || maxDeadShare === null) return false;
  // Check that the counts are not stale, since a message may have died after the operation was read.
  if (underWay > 0 && (await readOperation(client, id))?.underWay !== underWay) return false;
  if ((deadAgain - canaryDead) / Math.max(1, sent - blocked) > maxDeadShare)
    await client.query(`update ingestion.operations set state = 'stopped' where id = $1 and state = 'running'`, [id]);
  else await beginNextStep(client, operation, blocked < sent ? 10 : 1);
  return true;
}

async function beginNextStep(client: PoolClient, { id, taken, deadAgain }: Operation, growth = 10): Promise<void> {
  await client.query(
    `update ingestion.operations set canary_step = least(canary_step::bigint * $4, 1000000000), canary_taken = $2, canary_dead = $3
      where id = $1`,
    [id, taken, deadAgain, growth],
  );
}
