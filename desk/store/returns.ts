// Records the letters that we give back to their dead-letter queue. Each return is a row of `letter_sends` with the origin `return`.
import { bulkOf } from '../../db/bulk.ts';
import { IS_GIVEN_BACK } from '../../db/destination/dead-letters/letters-sql.ts';
import { change, ID } from '../../db/destination/messages/change.ts';
import { escapeDead, writeOrEscape } from '../../db/destination/messages/encoding.ts';
import { giveBack, type Retaken, takeBack } from '../../db/destination/messages/letter-transitions.ts';
import { CYCLE_AND_ATTEMPT } from '../../db/destination/messages/transition-parts.ts';
import { type Database, inTransaction, type Pool, rowsOf } from '../../db/pool.ts';

const DUE_SEND = `from ingestion.letter_sends where message_id = m.message_id and cycle = m.cycle and state = 'due'`;

/** SQL condition on `messages m`. We hold a letter while it is dead, or while it waits for a send that has not started. */
const IS_HELD = `m.died_in is not null and m.state in ('dead', 'waiting') and (m.state = 'dead' or exists (select ${DUE_SEND}))`;

/** A letter that we hold, and its position when we read its row. */
export interface Held {
  messageId: string;
  kind: string;
  cycle: number;
  attempt: number;
}

export async function findKindsWithLetters(pool: Pool): Promise<string[]> {
  const rows = await rowsOf<Pick<Held, 'kind'>>(
    pool,
    `select distinct kind from ingestion.messages m where ${IS_HELD}`,
  );
  return rows.map(({ kind }) => kind);
}

/** Lists the letters of these kinds in the order in which we have read them. */
export async function listHeldIds(pool: Pool, kinds: readonly string[]): Promise<string[]> {
  const text = `select message_id from ingestion.messages m where kind = any ($1::text[]) and ${IS_HELD} order by first_seen_at, message_id`;
  return (await rowsOf<[string]>(pool, { rowMode: 'array', text, values: [kinds] })).flat();
}

/** Keeps the order of the IDs, and leaves out the letters that we no longer hold. */
export const readHeld = (database: Database, messageIds: readonly string[]): Promise<Held[]> =>
  rowsOf(
    database,
    `select m.message_id as "messageId", m.kind, m.cycle, m.attempt from unnest($1::uuid[]) with ordinality as i (id, place)
      cross join lateral (select * from ingestion.messages where message_id = i.id limit 1) m where ${IS_HELD} order by place`,
    [messageIds],
  );

/** `deliveryHash` lets us recognize the letter if we read it again. */
export type NewReturn = Held & { deliveryHash: string };

const NEW_RETURNS = bulkOf<NewReturn>({
  ...ID,
  ...CYCLE_AND_ATTEMPT,
  delivery_hash: ['uuid', ({ deliveryHash }) => deliveryHash],
});

// A cycle has one row for its returns, so this replaces one that a kill has interrupted, or that we have taken back.
const START = `
  with held as materialized (
    select i.*, m.retry_at from (select * from ${NEW_RETURNS.unnest()} order by message_id) i cross join lateral (
      select (select due_at ${DUE_SEND} and origin = 'retry') as retry_at from ingestion.messages m
       where message_id = i.message_id and (cycle, attempt) = (i.cycle, i.attempt) and (${IS_HELD}) is true for update) m)
  insert into ingestion.letter_sends (message_id, cycle, origin, state, queue, delivery_hash, due_at, started_at)
  select message_id, cycle, 'return', 'sending', (select read_from from ingestion.letters where message_id = held.message_id),
         delivery_hash, retry_at, now() from held
      on conflict (message_id, cycle, origin) do update
     set state = 'sending', queue = excluded.queue, delivery_hash = excluded.delivery_hash, due_at = excluded.due_at,
         started_at = now(), sent_at = null, ended_at = null
  returning message_id as id`;

/** Records the returns before they are published. Resolves with those whose letters have not changed since the caller read them. */
export async function startReturns<Some extends NewReturn>(pool: Pool, returns: readonly Some[]): Promise<Some[]> {
  const rows = await rowsOf<{ id: string }>(pool, START, NEW_RETURNS.values(returns));
  const started = new Set(rows.map(({ id }) => id));
  return returns.filter(({ messageId }) => started.has(messageId));
}

const OF_CHANGED = 'message_id = any (array(select message_id from changed))';

const LOCK_LETTERS =
  'select from ingestion.messages where message_id = any ($1::uuid[]) order by message_id for update';
const LOCK_DUE_SENDS = `
  select from ingestion.letter_sends where message_id = any ($1::uuid[]) and (state = 'due') is true order by message_id for update`;

const END_RETURNS = `
  confirmed as (
    update ingestion.letter_sends set state = 'given_back', sent_at = now(), ended_at = now()
     where ${OF_CHANGED} and (message_id, cycle) in (select message_id, cycle from changed) and origin = 'return')`;

const END_DUE_SENDS = `select ingestion.end_due_sends($1::uuid[], 'it was given back to its dead-letter queue')`;

/** Discards the letters that RabbitMQ has confirmed, and ends their due sends. A letter that has changed or was sent meanwhile stays. */
export async function confirmReturns(pool: Pool, letters: readonly Held[]): Promise<void> {
  if (letters.length === 0) return;
  const ids = letters.map(({ messageId }) => messageId);
  await inTransaction(pool, async (client) => {
    await client.query(LOCK_LETTERS, [ids]);
    await client.query(LOCK_DUE_SENDS, [ids]);
    const held = new Set((await readHeld(client, ids)).map(({ messageId }) => messageId));
    const stillHeld = letters.filter(({ messageId }) => held.has(messageId));
    const changed = await change(client, giveBack, stillHeld, { also: END_RETURNS });
    await client.query(END_DUE_SENDS, [changed.map(({ id }) => id)]);
  });
}

const POSITIONS = bulkOf<Held>({ ...ID, ...CYCLE_AND_ATTEMPT });

/** Deletes the returns that RabbitMQ has refused. */
export async function withdrawReturns(pool: Pool, letters: readonly Held[]): Promise<void> {
  if (letters.length === 0) return;
  const text = `delete from ingestion.letter_sends s using ${POSITIONS.unnest()}
                 where (s.message_id, s.cycle, s.origin) = (i.message_id, i.cycle, 'return') and s.state = 'sending'`;
  await pool.query(text, POSITIONS.values(letters));
}

/** A letter that we have given back. */
export interface ReturnedLetter {
  messageId: string;
  deliveryHash: string;
  /** The time of the automatic retry for which it was waiting, if any. */
  retryDueAt: Date | null;
}

export async function hasReturned(pool: Pool): Promise<boolean> {
  const text = `select from ingestion.letter_sends where state = 'given_back' limit 1`;
  return (await rowsOf(pool, { name: 'has_returned_letters', text })).length > 0;
}

/** Finds the letters of these kinds that would be delivered with one of these hashes. */
export const readReturned = (pool: Pool, kinds: readonly string[], hashes: readonly string[]) =>
  rowsOf<ReturnedLetter>(pool, {
    name: 'read_returned_letters',
    text: `
      select found.* from unnest($2::uuid[]) hash cross join lateral (
        select message_id as "messageId", delivery_hash as "deliveryHash", s.due_at as "retryDueAt"
          from ingestion.letter_sends s cross join lateral (select kind, state, freed_at from ingestion.messages where message_id = s.message_id limit 1) m
         where s.state = 'given_back' and delivery_hash = hash and m.kind = any ($1::text[]) and ${IS_GIVEN_BACK} limit $3) found`,
    values: [kinds, [...new Set(hashes)], hashes.length],
  });

const END_TAKEN_BACK = `
  ended as (
    update ingestion.letter_sends set state = 'taken_back', ended_at = now() where ${OF_CHANGED} and (state = 'given_back') is true
    returning message_id, cycle, due_at),
  due as (
    insert into ingestion.letter_sends (message_id, cycle, origin, state, queue, due_at)
    select message_id, cycle, 'retry', 'due', (select returns_to from ingestion.letters where message_id = ended.message_id), due_at
      from ended where message_id = any ($1::uuid[]))`;

/** Restores letters that we had given back, with a due send for those that have a `retryAt`. Resolves with their IDs. */
export const takeLettersBack = (pool: Pool, letters: readonly Retaken[]): Promise<string[]> =>
  writeOrEscape(
    letters,
    (letter) => ({ ...letter, dead: escapeDead(letter.dead) }),
    async (some) => {
      const retried = some.flatMap(({ messageId, retryAt }) => (retryAt ? messageId : []));
      return (await change(pool, takeBack, some, { also: END_TAKEN_BACK, values: [retried] })).map(({ id }) => id);
    },
  );
