// The `sent_letters` table tracks dead letters that were sent back to other programs, so we can recognize them if they die again.
import type { Arrived, Dead, KeptMessage } from '../../../messages/message.ts';
import { causeKey } from '../../../messages/cause.ts';
import type { LetterRetry } from '../../../messages/incoming.ts';
import type { Query } from '../../../messages/steps.ts';
import { bulkOf, type Columns } from '../../bulk.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { change, copied, ID, setList } from '../messages/change.ts';
import { escapeDead, escapeMessage, writeOrEscape } from '../messages/encoding.ts';
import { markDead, retryLetter } from '../messages/transitions.ts';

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
  hashes: LetterHashes;
  route: Route;
}

/** Serializes a route. The queue must be the first key, because erasure cuts off the JSON after it. */
const bytesOf = ({ queue, ...rest }: Route): Buffer => Buffer.from(JSON.stringify({ queue, ...rest }));

export const routeIn = (bytes: Buffer): Route => JSON.parse(bytes.toString()) as Route;

type Identity = Pick<SentLetter, 'messageId' | 'hashes' | 'route'> & {
  /** Only set if the kind has retries. See `hashOfQueue`. */
  queueHash: string | undefined;
};

const IDENTITY: Columns<Identity> = {
  ...ID,
  body_hash: ['uuid', ({ hashes }) => hashes.body],
  id_hash: ['uuid', ({ hashes }) => hashes.id],
  death_hash: ['uuid', ({ hashes }) => hashes.death],
  route: ['bytea', ({ route }) => bytesOf(route)],
  queue_hash: ['uuid', ({ queueHash }) => queueHash],
};
const IDENTITIES = bulkOf(IDENTITY);

/** `attempt` is the number of the running attempt. `retry` is its cycle, unless an operator has asked for it. */
export type Sending = Identity & { attempt: number; retry: number | undefined };

const SENDS = bulkOf<Sending>({
  ...IDENTITY,
  attempt: ['int4', ({ attempt }) => attempt],
  retry: ['int4', ({ retry }) => retry],
});

// A cycle has one send, so a second note means that a crash or an outage has hidden the outcome of the first.
const NOTE = `
  with letters as materialized (
    select i.*, m.cycle from (select * from ${SENDS.unnest(2)} order by message_id) i cross join lateral (
      select cycle from ingestion.messages
       where message_id = i.message_id and array_position('{waiting}', state) is not null and cycle > 0
         and case when i.retry is null then error_kind is null else (cycle, attempt + 1) = (i.retry, i.attempt) end for update) m
  ), kept as (
    update ingestion.message_bodies set kept_until = coalesce(now() + $1::float8 * interval '1 ms', 'infinity')
     where message_id = any (array(select message_id from letters))
  )
  insert into ingestion.sent_letters as s (${IDENTITIES.names}, cycle, retried_at)
  select ${IDENTITIES.names}, cycle, case when retry is not null then now() end from letters
      on conflict (message_id) do update
     set cycle = excluded.cycle, route = excluded.route, queue_hash = excluded.queue_hash, retried_at = excluded.retried_at, came_back = null,
         body_hash = excluded.body_hash, id_hash = excluded.id_hash,
         repeated = case when s.cycle = excluded.cycle then s.repeated || s.cycle else s.repeated end
  returning message_id as "messageId", cycle`;

/**
 * Records that dead letters are being sent back, and keeps their bodies for `keepFor` ms. Resolves with their cycles, except for those
 * that have moved on, so that a stalled attempt cannot send the next retry early.
 */
export const noteSending = (query: Query, sends: readonly Sending[], keepFor: number) =>
  query<Pick<SentLetter, 'messageId' | 'cycle'>>(NOTE, [keepFor === Infinity ? null : keepFor, ...SENDS.values(sends)]);

/** Call this if the broker has certainly not taken a letter, so that the next try does not count as a repeat. */
export async function withdrawNote(query: Query, messageId: string, cycle: number): Promise<void> {
  const text = 'update ingestion.sent_letters set cycle = 0, retried_at = null where message_id = $1 and cycle = $2';
  await query(text, [messageId, cycle]);
}

/** We no longer have a letter that we have given back, so it is new to us if we read it again. */
export const IS_GIVEN_BACK = `(m.state = 'discarded' and m.freed_at is not null)`;

/**
 * Finds sent-back dead letters of the given kinds, either by the IDs in `marked` or by the hashes of their AMQP message ID and body.
 * `givenBack` has those of `ownIds` that we have given back.
 */
export async function readKnownLetters(
  pool: Pool,
  kinds: readonly string[],
  { marked, alike, ownIds }: { marked: readonly string[]; alike: readonly LetterHashes[]; ownIds: readonly string[] },
): Promise<{ sent: SentLetter[]; givenBack: Set<string> }> {
  const rows = await rowsOf<[string, number, string, string | null, string, Buffer | null, boolean]>(pool, {
    rowMode: 'array',
    text: `
      select message_id, s.cycle, s.body_hash, s.id_hash, s.death_hash, s.route, m.operation is not null
        from (select * from ingestion.sent_letters where message_id = any ($2::uuid[])
              union select s.* from unnest($3::uuid[], $4::uuid[]) as i (id_hash, body_hash)
                                    join ingestion.sent_letters s using (id_hash, body_hash)) s
        join ingestion.messages m using (message_id) where m.kind = any ($1::text[]) and not ${IS_GIVEN_BACK}
       union all
      select message_id, null, null, null, null, null, null from ingestion.messages m where message_id = any ($5::uuid[]) and ${IS_GIVEN_BACK}
       order by message_id`,
    values: [kinds, marked, alike.map(({ id }) => id ?? null), alike.map(({ body }) => body), ownIds],
  });
  const known = { sent: new Array<SentLetter>(), givenBack: new Set<string>() };
  for (const [messageId, cycle, body, id, death, route, isOfOperator] of rows) {
    const hashes = { body, id: id ?? undefined, death };
    if (route) known.sent.push({ messageId, isOfOperator, cycle, hashes, route: routeIn(route) });
    else known.givenBack.add(messageId);
  }
  return known;
}

const ASKED_AGAIN = 'it was sent back, but an operator has asked to send it again';

/**
 * Selects dead letters that were returned to another program's queue and can be resent. Their state is now `stored`, but we present them as
 * dead so that dead-letter filters work on them.
 */
const SENT_BACK = `(
  select message_id, m.source, m.kind, m.title, m.cycle, m.attempt, 'dead' as state, m.changed_at as died_at, m.first_seen_at, m.died_in,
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
            from changed join ${IDENTITIES.unnest()} using (message_id) where s.message_id = i.message_id)`,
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
         select ctid from ingestion.sent_letters where message_id = any ($1::uuid[]) for update skip locked)))
     insert into ingestion.sent_letters (${IDENTITIES.names}, cycle) select *, 0 from ${IDENTITIES.unnest(2)} on conflict do nothing`,
    [ancestors, ...IDENTITIES.values(letters)],
  );
}
