// Records which letters a known cause selects, and ends their retries or discards them. The caller has locked the letters, and holds the causes.
import { change } from '../../db/destination/messages/change.ts';
import { discard } from '../../db/destination/messages/transitions.ts';
import { type PoolClient, rowsOf } from '../../db/pool.ts';
import type { KnownCause } from '../known/cause.ts';

/** SQL that decides on `messages m`. `join` adds `letter_fields f`, and `condition` may be null, which selects nothing. */
export type Matcher = Record<'join' | 'condition', string>;

/**
 * Resolves with those of the letters that match, and records them. Unless `isRead`, they were there before the cause, and do not count toward
 * its escalation. A letter counts once, however often it dies.
 */
export async function markLetters(
  client: PoolClient,
  causeId: string,
  messageIds: readonly string[],
  { join, condition, isRead }: Matcher & { isRead: boolean },
): Promise<string[]> {
  const text = `
    with matching as materialized (
      select m.message_id from ingestion.messages m ${join} where m.message_id = any ($2::uuid[]) and (${condition}) is true
    ), marked as (
      insert into ingestion.known_letters select message_id, $1, case when $3 then clock_timestamp() end from matching on conflict do nothing
    ) table matching`;
  return (await rowsOf<[string]>(client, { rowMode: 'array', text, values: [causeId, messageIds, isRead] })).flat();
}

/** Removes these letters from all causes, except those that `matches` lists them for. */
export async function unmarkOthers(
  client: PoolClient,
  messageIds: readonly string[],
  matches: ReadonlyMap<KnownCause, readonly string[]>,
): Promise<void> {
  const kept = [...matches].flatMap(([{ id }, letters]) => letters.map((letter) => `${id} ${letter}`));
  const text = `delete from ingestion.known_letters
                 where message_id = any ($1::uuid[]) and cause || ' ' || message_id not in (select unnest($2::text[]))`;
  await client.query(text, [messageIds, kept]);
}

const RECORD_ACTS = `recorded as (
  insert into ingestion.acts (operation, message_id, cycle, attempt, reason, error_kind, error_message, died_at)
  select $1, m.message_id, m.cycle, m.attempt, m.reason, m.error_kind, m.error_message, m.died_at
    from changed c join ingestion.messages m using (message_id) on conflict do nothing)`;

const union = (column: string) => `array(select distinct unnest(o.${column} || excluded.${column}) order by 1)`;
const RECORD_OPERATION = `
  insert into ingestion.operations as o (id, act, state, actor, comment, total, taken, kinds, queues, only_letters, finished_at)
  select $1, 'discard', 'done', $2, $3, count(*), count(*), array_agg(distinct kind), array_agg(distinct died_in), true, clock_timestamp()
    from ingestion.messages where message_id = any ($4::uuid[])
      on conflict (id) do update set total = o.total + excluded.total, taken = o.taken + excluded.taken, finished_at = excluded.finished_at,
                                     kinds = ${union('kinds')}, queues = ${union('queues')}`;

/**
 * Discards the dead ones among these letters. All discards of a cause are one operation of its author, with the note as its reason. Unless
 * `takesAll`, it spares the letters that an operator has restored or redriven.
 */
export async function discardLetters(
  client: PoolClient,
  { id, operation, actor, note }: KnownCause,
  messageIds: readonly string[],
  takesAll: boolean,
): Promise<void> {
  const text = `select message_id as "messageId", revision from ingestion.messages
                 where message_id = any ($1::uuid[]) and (state = 'dead' and ($2 or operation is null)) is true`;
  const dead = await rowsOf<{ messageId: string; revision: number }>(client, text, [messageIds, takesAll]);
  const selected = dead.map((letter) => ({ ...letter, operation, newSource: undefined }));
  const changed = await change(client, discard, selected, { also: RECORD_ACTS, values: [operation] });
  if (changed.length === 0) return;
  const reason = `${note} (known cause ${id.slice(0, 8)})`;
  await client.query(RECORD_OPERATION, [operation, actor, reason, changed.map((letter) => letter.id)]);
}
