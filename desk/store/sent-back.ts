// The table `sent_letters` has the hashes of the letters that were sent back to other programs, so we can recognize them if they die again.
import type { Arrived, Dead, KeptMessage } from '../../messages/message.ts';
import { causeKey } from '../../messages/cause.ts';
import type { LetterRetry } from '../../messages/incoming.ts';
import { bulkOf, type Columns } from '../../db/bulk.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../db/pool.ts';
import { change, copied, ID, setList } from '../../db/destination/messages/change.ts';
import { escapeDead, escapeMessage, writeOrEscape } from '../../db/destination/messages/encoding.ts';
import { markDead, type Retaken, retryLetter, takeBack } from '../../db/destination/messages/letter-transitions.ts';

/** Hashes, formatted as UUIDs. */
export interface LetterHashes {
  body: string;
  /** Undefined if the message has no AMQP message ID. */
  id: string | undefined;
  /** Identifies a single dead-lettering event. Stable across redeliveries. */
  death: string;
}

/** A dead letter's original queue and, if known, how it was routed there. */
export interface Route {
  queue: string;
  /** How the queue was determined: from a header, from the routing key, from where the message expired, or by guessing. */
  basis?: 'named' | 'routingKey' | 'expiry' | 'guess' | undefined;
  exchange?: string | undefined;
  routingKey?: string | undefined;
  /** Additional routing keys from the `CC` header. */
  cc?: readonly string[] | undefined;
}

export interface SentLetter {
  messageId: string;
  /** The cycle of the most recent send, or 0 if there was none. */
  cycle: number;
  /** Whether an operator has acted on the letter, which ends its automatic retries. */
  isOfOperator?: boolean;
  /** Whether the letter is only dead because the fate of that send is unknown. */
  isUnknown?: boolean;
  hashes: LetterHashes;
  route: Route;
}

/** Serializes a route. The queue must be the first key, because erasure cuts off the JSON after it. */
const bytesOf = ({ queue, ...rest }: Route): Buffer => Buffer.from(JSON.stringify({ queue, ...rest }));

export const routeIn = (bytes: Buffer): Route => JSON.parse(bytes.toString()) as Route;

export type Identity = Pick<SentLetter, 'messageId' | 'hashes' | 'route'> & {
  /** Only set if the kind has retries. See `hashOfQueue`. */
  queueHash: string | undefined;
};

export const IDENTITY: Columns<Identity> = {
  ...ID,
  body_hash: ['uuid', ({ hashes }) => hashes.body],
  id_hash: ['uuid', ({ hashes }) => hashes.id],
  death_hash: ['uuid', ({ hashes }) => hashes.death],
  route: ['bytea', ({ route }) => bytesOf(route)],
  queue_hash: ['uuid', ({ queueHash }) => queueHash],
};
const IDENTITIES = bulkOf(IDENTITY);

/** SQL condition on `messages m`. A letter that we have given back is discarded, and its `freed_at` tells it from the others. */
export const IS_GIVEN_BACK = `(m.state = 'discarded' and m.freed_at is not null)`;

const columnsOf = (hashes: readonly LetterHashes[]) => [
  hashes.map(({ id }) => id ?? null),
  hashes.map(({ body }) => body),
];

/**
 * Finds sent-back dead letters of the given kinds, either by the IDs in `marked` or by the hashes of their AMQP message ID and body.
 * For `parked`, one of these hashes is enough, but only if we still watch the letter.
 */
export async function readKnownLetters(
  pool: Pool,
  kinds: readonly string[],
  { marked, alike, parked }: { marked: readonly string[] } & Record<'alike' | 'parked', readonly LetterHashes[]>,
): Promise<SentLetter[]> {
  const rows = await rowsOf<[string, number, string, string | null, string, Buffer, boolean, boolean]>(pool, {
    rowMode: 'array',
    text: `
      select message_id, s.cycle, s.body_hash, s.id_hash, s.death_hash, s.route, m.operation is not null,
             exists (select from ingestion.letter_sends where message_id = m.message_id and cycle = m.cycle and state = 'unknown' and m.state = 'dead')
        from (select * from ingestion.sent_letters where message_id = any ($2::uuid[])
              union select s.* from unnest($3::uuid[], $4::uuid[]) as i (id_hash, body_hash)
                                    join ingestion.sent_letters s using (id_hash, body_hash)
              union select s.* from (select distinct * from unnest($5::uuid[], $6::uuid[])) as i (id_hash, body_hash) cross join lateral (
                select s.* from (select * from ingestion.sent_letters where id_hash = i.id_hash
                                  union all select * from ingestion.sent_letters where body_hash = i.body_hash and queue_hash is not null) s
                 where exists (select from ingestion.letter_sends where message_id = s.message_id and cycle = s.cycle
                                  and state in ('sending', 'queued', 'delivered', 'watching', 'unknown') limit 1)
                 limit cardinality($6) * 2) s) s
        join ingestion.messages m using (message_id) where m.kind = any ($1::text[]) and not ${IS_GIVEN_BACK}
       order by message_id`,
    values: [kinds, marked, ...columnsOf(alike), ...columnsOf(parked)],
  });
  return rows.map(([messageId, cycle, body, id, death, route, isOfOperator, isUnknown]) => {
    const hashes = { body, id: id ?? undefined, death };
    return { messageId, isOfOperator, isUnknown, cycle, hashes, route: routeIn(route) };
  });
}

const ASKED_AGAIN = 'it was sent back, but an operator has asked to send it again';

/**
 * Selects dead letters that were returned to another program's queue and can be resent. Their state is now `stored`, but we present them as
 * dead so that dead-letter filters work on them.
 */
const SENT_BACK = `(
  select message_id, m.source, m.kind, m.title, m.cycle, m.attempt, 'dead' as state, m.changed_at as died_at, m.changed_at, m.first_seen_at, m.died_in,
         'attempts_exhausted' as reason,
         'transient' as error_kind, '${ASKED_AGAIN}' as error_message,
         '${causeKey('attempts_exhausted', 'transient', ASKED_AGAIN)}'::uuid as cause_key
    from ingestion.messages m join ingestion.message_bodies b using (message_id) where m.state = 'stored' and b.kept_until > now())`;

/** Returns the table or subquery to select dead letters from. */
export const lettersOf = ({ again }: { again?: boolean }): string => (again ? SENT_BACK : 'ingestion.messages');

/** Clears the saved progress, so that the next cycle starts at the send step. */
export async function resetSending(client: PoolClient, messageIds: readonly string[]): Promise<void> {
  const text = `update ingestion.message_bodies set progress = null, kept_until = 'infinity' where message_id = any ($1::uuid[])`;
  await client.query(text, [messageIds]);
}

export interface NextDeath extends Identity {
  /** The dead letter as last read from the database. */
  before: KeptMessage;
  /** The incoming message, with the new body. */
  arrived: Arrived;
  dead: Dead;
  retry: LetterRetry | undefined;
}

/** SQL that leaves the deaths before these retries to a consumer, which writes them to the attempt log. */
const toRecord = (ids: string) => `
  insert into ingestion.unrecorded
  select message_id, cycle, attempt, changed_at, due_at, error_kind, error_message from ingestion.messages
   where message_id = any (${ids}::uuid[]) on conflict do nothing`;

/** Records that dead letters have died again, and resolves with their IDs. Skips any that have changed since they were read. */
export const settleDeaths = (pool: Pool, deaths: readonly NextDeath[]): Promise<string[]> =>
  writeOrEscape(deaths, escapeDeath, (some) =>
    inTransaction(pool, async (client) => {
      const letters = some.map(({ before, arrived, dead, retry }) => ({ ...before, arrived, dead, retry }));
      const last = letters.filter(({ retry }) => !retry);
      const again = letters.flatMap(({ retry, ...letter }) => (retry ? { ...letter, retry } : []));
      // Two updates would lock their rows out of order.
      const lock = 'select from ingestion.messages where message_id = any ($1::uuid[]) order by message_id for update';
      if (last.length > 0 && again.length > 0) await client.query(lock, [some.map(({ messageId }) => messageId)]);
      const options = {
        also: `sent as (
          update ingestion.sent_letters s set ${setList(copied(IDENTITY))}, came_back = true
            from changed join ${IDENTITIES.unnest()} using (message_id) where s.message_id = i.message_id
        ), ended as (
          update ingestion.letter_sends s set state = 'died_again', why = null, ended_at = now()
            from changed join ingestion.sent_letters l using (message_id)
           where s.message_id = l.message_id and s.cycle = l.cycle and s.origin <> 'return' and s.state <> 'not_sent')`,
        values: IDENTITIES.values(some),
      };
      const died = await change(client, markDead, last, options);
      const retried = (await change(client, retryLetter, again, options)).map(({ id }) => id);
      if (retried.length > 0) await client.query(toRecord('$1'), [retried]);
      return [...died.map(({ id }) => id), ...retried];
    }),
  );

const escapeDeath = (death: NextDeath, withNames: boolean): NextDeath => ({
  ...death,
  arrived: escapeMessage(death.arrived, withNames),
  dead: escapeDead(death.dead),
});

/** Registers new letters that wait for a retry, in the transaction that inserts them. `ancestors` are sends that seem to have led to new letters. */
export async function noteFirstDeaths(client: PoolClient, letters: readonly Identity[], ancestors: readonly string[]) {
  await client.query(
    `with recorded as (${toRecord('$2')}), returned as (
       update ingestion.sent_letters set came_back = true where ctid = any (array(
         select ctid from ingestion.sent_letters where message_id = any ($1::uuid[]) for update skip locked))
     ), suspected as (
       update ingestion.letter_sends set seems_republished = true where ctid = any (array(
         select s.ctid from ingestion.letter_sends s join ingestion.sent_letters using (message_id, cycle)
          where message_id = any ($1::uuid[]) for update of s skip locked)))
     insert into ingestion.sent_letters (${IDENTITIES.names}, cycle) select *, 0 from ${IDENTITIES.unnest(2)} on conflict do nothing`,
    [ancestors, ...IDENTITIES.values(letters)],
  );
}

/** A letter that we have given back. */
export interface ReturnedLetter {
  messageId: string;
  deliveryHash: string;
  /** Set if it was waiting for an automatic retry. */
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
        select message_id as "messageId", delivery_hash as "deliveryHash", s.retry_due_at as "retryDueAt"
          from ingestion.letter_sends s cross join lateral (select kind, state, freed_at from ingestion.messages where message_id = s.message_id limit 1) m
         where s.state = 'given_back' and delivery_hash = hash and m.kind = any ($1::text[]) and ${IS_GIVEN_BACK} limit $3) found`,
    values: [kinds, [...new Set(hashes)], hashes.length],
  });

/** Brings back letters that we had given back, and resolves with their IDs. */
export const takeLettersBack = (pool: Pool, letters: readonly Retaken[]): Promise<string[]> =>
  writeOrEscape(
    letters,
    (letter) => ({ ...letter, dead: escapeDead(letter.dead) }),
    async (some) => {
      const also = `ended as (
        update ingestion.letter_sends set state = 'taken_back', ended_at = now() where message_id = any (array(select message_id from changed)) and state = 'given_back')`;
      return (await change(pool, takeBack, some, { also })).map(({ id }) => id);
    },
  );
