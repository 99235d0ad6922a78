// The `sent_letters` table tracks dead letters that were sent back to other programs, so we can recognize them if they die again.
import type { Arrived, Dead, KeptMessage } from '../../../messages/message.ts';
import { causeKey } from '../../../messages/cause.ts';
import type { Query } from '../../../messages/steps.ts';
import { bulkOf } from '../../bulk.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { change } from '../messages/change.ts';
import { escapeDead, writeOrEscape } from '../messages/encoding.ts';
import { markDead } from '../messages/transitions.ts';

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
  /** The cycle of the most recent send. */
  cycle: number;
  hashes: LetterHashes;
  route: Route;
}

/** Serializes a route. The queue must be the first key, because erasure cuts off the JSON after it. */
const bytesOf = ({ queue, ...rest }: Route): Buffer => Buffer.from(JSON.stringify({ queue, ...rest }));

/** Records that a dead letter is being sent back, and keeps its body for `keepFor` ms. Resolves with its cycle, or undefined if it is not redriven. */
export async function noteSending(
  query: Query,
  { messageId, hashes, route }: Omit<SentLetter, 'cycle'>,
  keepFor: number,
): Promise<number | undefined> {
  const [row] = await query<{ cycle: number }>(
    `with letter as (
       select message_id, cycle from ingestion.messages where message_id = $1 and state = 'waiting' and cycle > 0 for update
     ), kept as (
       update ingestion.message_bodies b set kept_until = coalesce(now() + $6::float8 * interval '1 ms', 'infinity')
         from letter where b.message_id = letter.message_id
     )
     insert into ingestion.sent_letters (message_id, cycle, body_hash, id_hash, death_hash, route)
     select message_id, cycle, $2, $3, $4, $5 from letter
         on conflict (message_id) do update set cycle = excluded.cycle, route = excluded.route
     returning cycle`,
    [messageId, hashes.body, hashes.id ?? null, hashes.death, bytesOf(route), keepFor === Infinity ? null : keepFor],
  );
  return row?.cycle;
}

/** Finds sent-back dead letters of the given kinds, either by our message ID or by the hashes of their AMQP message ID and body. */
export async function readSentLetters(
  pool: Pool,
  kinds: readonly string[],
  messageIds: readonly string[],
  alike: readonly LetterHashes[],
): Promise<SentLetter[]> {
  const rows = await rowsOf<[string, number, string, string | null, string, Buffer]>(pool, {
    rowMode: 'array',
    text: `
      select message_id, s.cycle, s.body_hash, s.id_hash, s.death_hash, s.route
        from (select * from ingestion.sent_letters where message_id = any ($2::uuid[])
              union select s.* from unnest($3::uuid[], $4::uuid[]) as i (id_hash, body_hash)
                                    join ingestion.sent_letters s using (id_hash, body_hash)) s
        join ingestion.messages m using (message_id) where m.kind = any ($1::text[]) order by message_id`,
    values: [kinds, messageIds, alike.map(({ id }) => id ?? null), alike.map(({ body }) => body)],
  });
  return rows.map(([messageId, cycle, body, id, death, route]) => ({
    messageId,
    cycle,
    hashes: { body, id: id ?? undefined, death },
    route: JSON.parse(route.toString()) as Route,
  }));
}

const ASKED_AGAIN = 'it was sent back, but an operator has asked to send it again';

/**
 * Selects dead letters that were returned to another program's queue and can be resent. Their state is now `stored`, but we present them as
 * dead so that dead-letter filters work on them.
 */
const SENT_BACK = `(
  select message_id, m.source, m.kind, m.title, m.cycle, m.attempt, 'dead' as state, m.changed_at as died_at, m.first_seen_at,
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

export interface NextDeath extends Omit<SentLetter, 'cycle' | 'messageId'> {
  /** The dead letter as last read from the database. */
  before: KeptMessage;
  /** The incoming message, with the new body. */
  arrived: Arrived;
  dead: Dead;
}

const DEATHS = bulkOf<NextDeath>({
  message_id: ['uuid', ({ before }) => before.messageId],
  body_hash: ['uuid', ({ hashes }) => hashes.body],
  id_hash: ['uuid', ({ hashes }) => hashes.id],
  death_hash: ['uuid', ({ hashes }) => hashes.death],
  route: ['bytea', ({ route }) => bytesOf(route)],
});

/** Records that dead letters have died again, and resolves with their IDs. Skips any that have changed since they were read. */
export const settleDeaths = (pool: Pool, deaths: readonly NextDeath[]): Promise<string[]> =>
  writeOrEscape(deaths, escapeDeath, (some) =>
    inTransaction(pool, async (client) => {
      const letters = some.map(({ before, arrived, dead }) => ({ ...before, arrived, dead }));
      const died = await change(client, markDead, letters, {
        also: `sent as (
          update ingestion.sent_letters s set body_hash = i.body_hash, id_hash = i.id_hash, death_hash = i.death_hash, route = i.route
            from changed join ${DEATHS.unnest()} using (message_id) where s.message_id = i.message_id)`,
        values: DEATHS.values(some),
      });
      return died.map(({ id }) => id);
    }),
  );

const escapeDeath = (death: NextDeath): NextDeath => ({ ...death, dead: escapeDead(death.dead) });
