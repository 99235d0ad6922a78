// Reads and writes the table `known_causes`. A transaction that applies causes to letters holds a shared lock on the table, and one that adds
// or removes a cause an exclusive lock. So a reader has either committed its letters before a change, or it sees that change.
import { randomUUID } from 'node:crypto';
import { IS_MUTING, KNOWN_LETTERS } from '../../db/destination/dead-letters/known.ts';
import { type Database, type PoolClient, rowsOf } from '../../db/pool.ts';
import { identityOf, type KnownCause } from '../known/cause.ts';
import type { Rate } from '../known/escalation.ts';

const COLUMNS = `
  id, queues, patterns, within, conditions, cause_key as "causeKey", note, actor, effect, operation, added_at as "addedAt", ends_at as "endsAt",
  usual_rate as "usualRate", limits, escalated_at as "escalatedAt", exceeded,
  case when ${IS_MUTING} then 'active' when ends_at > now() then 'escalated' else 'ended' end as state`;

/** Lists all causes, newest first. */
export const readKnownCauses = (database: Database): Promise<KnownCause[]> =>
  rowsOf(database, {
    name: 'read_known_causes',
    text: `select ${COLUMNS} from ingestion.known_causes c order by added_at desc, id`,
  });

/** Lists the causes that have not ended, and keeps them from being added or removed until the transaction ends. */
export async function holdKnownCauses(client: PoolClient): Promise<KnownCause[]> {
  await client.query('lock table ingestion.known_causes in row share mode');
  const text = `select ${COLUMNS} from ingestion.known_causes c where ends_at > now() order by id`;
  return rowsOf(client, { name: 'hold_known_causes', text });
}

/** Waits for the transactions that hold the causes. Plain reads go on. */
export async function lockKnownCauses(client: PoolClient): Promise<void> {
  await client.query('lock table ingestion.known_causes in exclusive mode');
}

export type NewCause = Omit<
  KnownCause,
  'id' | 'operation' | 'addedAt' | 'endsAt' | 'escalatedAt' | 'exceeded' | 'state'
> & {
  /** In milliseconds. */
  duration: number;
};

const RENEWED = ['note', 'actor', 'effect', 'operation', 'added_at', 'ends_at', 'usual_rate', 'limits'];
const SAVE = `
  insert into ingestion.known_causes as c (id, identity, queues, patterns, within, conditions, cause_key, ${RENEWED.join(', ')})
  values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, clock_timestamp(), now() + $12::float8 * interval '1 ms', $13, $14)
      on conflict (identity) do update set ${RENEWED.map((name) => `${name} = excluded.${name}`).join(', ')}, escalated_at = null, exceeded = null
  returning ${COLUMNS}`;

/** Adds a cause, or renews the one with the same selection. The caller must have locked the causes. */
export async function saveKnownCause(
  client: PoolClient,
  cause: NewCause,
): Promise<KnownCause & { isRenewed: boolean }> {
  const { queues, patterns, within, conditions, causeKey, note, actor, effect, duration, usualRate, limits } = cause;
  const [id, identity] = [randomUUID(), identityOf(cause)];
  // The readers have not kept the letters of an ended cause up to date.
  await client.query('delete from ingestion.known_causes where identity = $1 and ends_at <= now()', [identity]);
  const [row] = await rowsOf<KnownCause>(client, SAVE, [
    ...[id, identity, queues, patterns, within, conditions, causeKey],
    ...[note, actor, effect, randomUUID(), duration, usualRate, JSON.stringify(limits)],
  ]);
  const saved = row as KnownCause;
  return { ...saved, isRenewed: saved.id !== id };
}

/** The caller must have locked the causes. */
export async function deleteKnownCause(client: PoolClient, id: string): Promise<void> {
  await client.query('delete from ingestion.known_causes where id = $1', [id]);
}

/** How long an ended cause stays in the list. */
const ENDED_KEPT_DAYS = 7;

export async function deleteEndedCauses(database: Database): Promise<void> {
  await database.query(`delete from ingestion.known_causes where ends_at < now() - interval '${ENDED_KEPT_DAYS} days'`);
}

const ESCALATE = `
  update ingestion.known_causes c set escalated_at = now(), exceeded = over.rate
    from (select rate from jsonb_array_elements($2) as limits (rate) where exists (
            select from ingestion.known_letters
             where cause = $1 and read_at > greatest(now() - (rate ->> 'seconds')::int * interval '1 s', (select added_at from ingestion.known_causes where id = $1))
            offset (rate ->> 'letters')::int) limit 1) over
   where c.id = $1 and c.escalated_at is null`;

/** Marks a cause as escalated if its new letters exceed one of its limits. Resolves with whether it is escalated, also by another reader. */
export async function escalateIfOver(client: PoolClient, id: string, limits: readonly Rate[]): Promise<boolean> {
  await client.query(ESCALATE, [id, JSON.stringify(limits)]);
  const text = 'select from ingestion.known_causes where id = $1 and escalated_at is not null';
  return (await rowsOf(client, text, [id])).length > 0;
}

export interface CauseLetters extends Record<'dead' | 'retrying' | 'discarded', number> {
  /** The letters that we have read since the cause was added or renewed. */
  added: number;
  /** The letters that we have read in the last hour, including those before a renewal. */
  lastHour: number;
  /** Where its letters have died, and their kinds. */
  queues: string[];
  kinds: string[];
}

/** Counts the letters of these causes. The result lacks a cause without letters. */
export async function countLettersOfCauses(database: Database, ids: readonly string[]) {
  const text = `
    select c.id, count(*) filter (where m.state = 'dead')::int as dead, count(*) filter (where m.state = 'discarded')::int as discarded,
           count(*) filter (where m.state = 'waiting' and m.operation is null)::int as retrying,
           count(*) filter (where k.read_at > c.added_at)::int as added,
           count(*) filter (where k.read_at > now() - interval '1 hour')::int as "lastHour",
           array_agg(distinct m.died_in) as queues, array_agg(distinct m.kind) as kinds
      from ingestion.known_causes c join ingestion.known_letters k on k.cause = c.id join ingestion.messages m using (message_id)
     where c.id = any ($1::uuid[]) and m.died_in is not null group by c.id`;
  const rows = ids.length === 0 ? [] : await rowsOf<CauseLetters & { id: string }>(database, text, [ids]);
  return new Map(rows.map(({ id, ...letters }): [string, CauseLetters] => [id, letters]));
}

export type KnownInQueue = Record<'kind' | 'queue', string> & Record<'dead' | 'retrying', number>;

/** Counts the known letters that are dead or retrying. A letter counts once, even if several causes select it. */
export const countKnownLetters = (database: Database): Promise<KnownInQueue[]> =>
  rowsOf(database, {
    name: 'count_known_letters',
    text: `select kind, died_in as queue, count(*) filter (where state = 'dead')::int as dead, count(*) filter (where state = 'waiting')::int as retrying
             from ${KNOWN_LETTERS} m where died_in is not null and (state = 'dead' or state = 'waiting' and operation is null) group by 1, 2 order by 2`,
  });
