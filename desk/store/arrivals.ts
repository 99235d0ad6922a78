// Writes what a reader has found in a dead-letter queue: new letters, and the next deaths of those that we have sent. A death that leads
// to a retry gets its `due` send in the same transaction.
import { bulkOf, type Columns, columnsVia } from '../../db/bulk.ts';
import { NOTE_PLACES, notingPlaces } from '../../db/destination/dead-letters/letters-sql.ts';
import { countReceived, insertOfLetters } from '../../db/destination/messages/accept.ts';
import { byMessageId, change } from '../../db/destination/messages/change.ts';
import { escapeFailure, escapeForeign, writeOrEscape } from '../../db/destination/messages/encoding.ts';
import { DEATH, type LetterDeath, markDead, retryLetter } from '../../db/destination/messages/letter-transitions.ts';
import { type Database, inTransaction, type Pool, type PoolClient, rowsOf } from '../../db/pool.ts';
import { escapeUnicode } from '../../messages/failure.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { applyKnownCauses } from '../known/apply.ts';
import type { StoredLetter } from '../letter.ts';
import { likelyQueueOf } from '../send/target.ts';
import { writeFields } from './fields.ts';
import { routeBytesOf } from './letters.ts';
import type { KnownLetter } from './lookalikes.ts';
import { findQueueIds, UNKNOWN_QUEUE } from './queues.ts';

export type DeathToStore = LetterDeath & { letter: StoredLetter };

/** `before` is the letter's row as we last read it. */
export type NextDeath = DeathToStore & { before: KnownLetter['row'] };

type Placed<Some> = Some & { messageId: string; readFrom: number; returnsTo: number };

/** Adds the IDs of the queues. This happens before the transaction, so that two readers don't wait for each other's new queues. */
async function withQueueIds<Some extends DeathToStore>(pool: Pool, kind: AnyKind, deaths: readonly Some[]) {
  const likely = deaths.map(({ letter }) => likelyQueueOf(letter, kind.sendsBack?.returnTo) ?? UNKNOWN_QUEUE);
  const idOf = await findQueueIds(pool, kind.name, [...likely, ...deaths.map(({ letter }) => letter.queue)]);
  return deaths.map((death, n): Placed<Some> => ({
    ...death,
    messageId: death.letter.messageId,
    readFrom: idOf(death.letter.queue),
    returnsTo: idOf(likely[n] ?? UNKNOWN_QUEUE),
  }));
}

const escapeDeath = <Some extends DeathToStore>(death: Some): Some => ({
  ...death,
  error: escapeFailure(death.error),
  foreign: escapeForeign(death.foreign),
  title: escapeUnicode(death.title),
});

const ID: Columns<Placed<DeathToStore>> = { message_id: ['uuid', ({ messageId }) => messageId] };

const CONTENT: Columns<Placed<DeathToStore>> = {
  ...columnsVia(({ letter }: DeathToStore) => letter, {
    virtual_host: ['uuid', ({ virtualHost }) => virtualHost],
    body_hash: ['uuid', ({ hashes }) => hashes.body],
    id_hash: ['uuid', ({ hashes }) => hashes.id],
    death_hash: ['uuid', ({ hashes }) => hashes.death],
    route: ['bytea', routeBytesOf],
    properties: ['bytea', ({ rawProperties }) => rawProperties],
    body: ['bytea', ({ body }) => body],
  }),
  read_from: ['int4', ({ readFrom }) => readFrom],
  returns_to: ['int4', ({ returnsTo }) => returnsTo],
};
const CONTENTS = bulkOf({ ...ID, ...CONTENT });

/** Returns CTEs that record the deaths in `rows`, and request their retries. `cycle` is SQL for the cycle that has ended. */
const recording = (rows: string, cycle: string) => `
  deaths as (
    insert into ingestion.letter_deaths (message_id, cycle, died_at, died_of, error, stack)
    select message_id, ${cycle}, least(died_at, now()), died_of, error_message, error_stack from ${rows} on conflict do nothing
  ), retries as (
    insert into ingestion.letter_sends (message_id, cycle, origin, state, queue, due_at)
    select message_id, retry_cycle, 'retry', 'due', returns_to, now() + retry_delay * interval '1 ms' from ${rows} where retry_cycle is not null
  )`;

const FIRST_DEATHS = bulkOf<Placed<DeathToStore> & { later: number }>({
  ...ID,
  ...DEATH,
  returns_to: ['int4', ({ returnsTo }) => returnsTo],
  later: ['int4', ({ later }) => later],
});

// The bodies stay out of the first CTE, because PostgreSQL materializes it and would copy them.
const INSERT = `
  with given as materialized (select * from ${FIRST_DEATHS.unnest(3)}),
  inserted as (${insertOfLetters('given', { kind: '$1', source: '$2' })}),
  new_letters as materialized (select * from given where (message_id in (table inserted)) is true),
  contents as (
    insert into ingestion.letters (${CONTENTS.names})
    select * from ${CONTENTS.unnest(3 + FIRST_DEATHS.names.split(',').length)} where (message_id in (table inserted)) is true
  ),
  places as (${notingPlaces('(select $1::text as kind, $2::text as source, died_in from new_letters) l')}),
  ${recording('new_letters', 'coalesce(retry_cycle - 1, 0)')},
  counted as (${countReceived(`select $2::text, count(*), (select count(*) from given) - count(*), 0, null::jsonb from inserted`)})
  table inserted`;

/**
 * Inserts and counts new letters, and resolves with those whose ID was new. The others count as duplicates. `beforeCommit` can write more
 * in the transaction, or throw to roll it back.
 */
export async function insertLetters(
  pool: Pool,
  { kind, source }: { kind: AnyKind; source: string },
  deaths: readonly DeathToStore[],
  beforeCommit: (client: PoolClient, inserted: readonly DeathToStore[]) => Promise<void>,
): Promise<DeathToStore[]> {
  const placed = await withQueueIds(pool, kind, deaths);
  const ordered = placed.map((death, n) =>
    Object.assign(death, { later: placed.length - n - 1, hasPlainNames: false }),
  );
  const escape = (death: (typeof ordered)[number], hasPlainNames: boolean) => ({
    ...escapeDeath(death),
    hasPlainNames,
  });
  return writeOrEscape(ordered, escape, (some) =>
    inTransaction(pool, async (client) => {
      const names = [kind.name, source].map((name) => (some[0]?.hasPlainNames ? escapeUnicode(name) : name));
      const values = [...names, ...FIRST_DEATHS.values(some), ...CONTENTS.values(some)];
      const rows = await rowsOf<[string]>(client, { name: 'insert_letters', rowMode: 'array', text: INSERT, values });
      const ids = new Set(rows.flat());
      const inserted = some.filter(({ messageId }) => ids.has(messageId));
      await writeFields(
        client,
        kind,
        inserted.map(({ letter }) => letter),
      );
      await applyKnownCauses(client, kind, inserted, { haveDiedBefore: false });
      await beforeCommit(client, inserted);
      return inserted;
    }),
  );
}

/** Counts one duplicate for each entry of `sources`. */
export async function countDuplicates(database: Database, sources: readonly string[]): Promise<void> {
  const counts = 'select source, 0, count(*), 0, null::jsonb from unnest($1::text[]) source group by 1';
  await database.query(countReceived(counts), [sources]);
}

const NEXT_DEATHS = bulkOf<Placed<NextDeath>>({
  ...ID,
  ...DEATH,
  returns_to: ['int4', ({ returnsTo }) => returnsTo],
  cycle: ['int4', ({ before }) => before.cycle],
});

// A letter can die before the broker has confirmed it, so this also ends a send that is still `sending`.
const END_SENDS = `
  with given as materialized (select * from ${NEXT_DEATHS.unnest()}),
  ${recording('given', 'cycle')}
  update ingestion.letter_sends s set state = 'died_again', why = null, ended_at = now()
    from given i where s.message_id = i.message_id and s.cycle = i.cycle and s.origin <> 'return' and s.state <> 'not_sent'`;

// PostgreSQL does not write a large body again if the column keeps its own value.
const REPLACE_CONTENTS = `
  update ingestion.letters l set chosen_queue = null, body = case when l.body = i.body then l.body else i.body end,
         ${Object.keys(CONTENT)
           .flatMap((name) => (name === 'body' ? [] : `${name} = i.${name}`))
           .join(', ')}
    from ${CONTENTS.unnest()} where l.message_id = i.message_id`;

const LOCK = 'select from ingestion.messages where message_id = any ($1::uuid[]) order by message_id for update';

/** Records that letters have died again, and resolves with those deaths. It skips a letter that has changed since the caller read it. */
export async function updateLetters(pool: Pool, kind: AnyKind, deaths: readonly NextDeath[]): Promise<NextDeath[]> {
  if (deaths.length === 0) return [];
  const placed = (await withQueueIds(pool, kind, deaths)).sort(byMessageId);
  return writeOrEscape(placed, escapeDeath, (some) =>
    inTransaction(pool, async (client) => {
      const [last, again] = [some.filter(({ retry }) => !retry), some.filter(({ retry }) => retry)];
      // Two updates would lock their rows out of order.
      if (last.length > 0 && again.length > 0) await client.query(LOCK, [some.map(({ messageId }) => messageId)]);
      const changed = [...(await change(client, markDead, last)), ...(await change(client, retryLetter, again))];
      const ids = new Set(changed.map(({ id }) => id));
      const stored = some.filter(({ messageId }) => ids.has(messageId));
      if (stored.length === 0) return [];
      await client.query(END_SENDS, NEXT_DEATHS.values(stored));
      await client.query(NOTE_PLACES, [[...ids]]);
      await client.query(REPLACE_CONTENTS, CONTENTS.values(stored));
      await writeFields(
        client,
        kind,
        stored.map(({ letter }) => letter),
      );
      await applyKnownCauses(client, kind, stored, { haveDiedBefore: true });
      return stored;
    }),
  );
}
