// Writes a batch of letters into the new tables, checks their bytes, and deletes their old form.
import { hash } from 'node:crypto';
import type pg from 'pg';
import { escapeUnicode } from '../../../../messages/failure.ts';
import { CodedError } from '../../../../runtime/errors.ts';
import { bulkOf } from '../../../bulk.ts';
import { rowsOf } from '../../../pool.ts';
import { writeOrEscape } from '../../messages/encoding.ts';
import type { Letter, MessageChanges } from './convert.ts';
import type { Death } from './deaths.ts';
import { type Envelope, type Hashes, routeOf } from './envelope.ts';
import type { Send } from './former.ts';

type Of<Row> = Row & { messageId: string };
const ID = { message_id: ['uuid', ({ messageId }: Of<object>) => messageId] } as const;

/** Returns the ID of a queue, given its kind and its encoded name. */
type QueueIds = (kind: string, name: string) => number | undefined;

/** Adds the queues that are new. */
export async function findQueueIds(client: pg.ClientBase, queues: readonly [kind: string, name: string][]) {
  const keyOf = (kind: string, name: string) => `${name} ${kind}`;
  const distinct = [...new Map(queues.map((queue) => [keyOf(...queue), queue])).values()];
  const values = [distinct.map(([kind]) => kind), distinct.map(([, name]) => name)];
  const given = 'select * from unnest($1::text[], $2::text[]) as i (kind, name)';
  await client.query(
    `insert into ingestion.queues (kind, name) ${given} except select kind, name from ingestion.queues`,
    values,
  );
  const rows = await rowsOf<{ id: number; kind: string; name: string }>(
    client,
    `select id, kind, name from ingestion.queues where (kind, name) in (${given})`,
    values,
  );
  const ids = new Map(rows.map(({ id, kind, name }) => [keyOf(kind, name), id]));
  return ((kind, name) => ids.get(keyOf(kind, name))) satisfies QueueIds;
}

const queuesOf = ({ kind, readFrom, returnsTo, chosenQueue, sends }: Letter): [string, string][] => [
  ...[readFrom, returnsTo, chosenQueue ?? returnsTo].map((name): [string, string] => [kind, name]),
  ...sends.flatMap((send) =>
    [send.queue, send.deadLetterQueue || send.queue].map((name): [string, string] => [send.kind, name]),
  ),
];

/** Texts from JSON may have characters that the encoding of the database lacks. The savepoint lets us try again with escapes. */
async function writeTexts<Item>(
  client: pg.ClientBase,
  items: readonly Item[],
  escape: (item: Item) => Item,
  statementOf: (items: readonly Item[]) => pg.QueryConfig,
): Promise<void> {
  if (items.length === 0) return;
  await writeOrEscape(items, escape, async (some) => {
    await client.query('savepoint texts');
    try {
      await client.query(statementOf(some));
    } catch (error) {
      await client.query('rollback to savepoint texts');
      throw error;
    } finally {
      await client.query('release savepoint texts');
    }
    return [];
  });
}

const UNRECORDED_HOST = '00000000-0000-0000-0000-000000000000';

async function insertLetters(client: pg.ClientBase, letters: readonly Letter[], idOf: QueueIds): Promise<void> {
  const bulk = bulkOf<Letter & { hashes: Hashes }>({
    ...ID,
    virtual_host: ['uuid', ({ envelope }) => envelope?.virtualHost ?? UNRECORDED_HOST],
    body_hash: ['uuid', ({ hashes }) => hashes.body],
    id_hash: ['uuid', ({ hashes }) => hashes.id ?? undefined],
    death_hash: ['uuid', ({ hashes }) => hashes.death],
    read_from: ['int4', ({ kind, readFrom }) => idOf(kind, readFrom)],
    returns_to: ['int4', ({ kind, returnsTo }) => idOf(kind, returnsTo)],
    chosen_queue: ['int4', ({ kind, chosenQueue }) => (chosenQueue ? idOf(kind, chosenQueue) : undefined)],
    route: ['bytea', ({ envelope }) => envelope && routeOf(envelope)],
    properties: ['bytea', ({ envelope }) => envelope?.properties],
    body: ['bytea', ({ envelope }) => envelope?.body],
  });
  const identified = letters.flatMap(({ hashes, ...letter }) => (hashes ? { ...letter, hashes } : []));
  await client.query(
    `insert into ingestion.letters (${bulk.names}) select * from ${bulk.unnest()}`,
    bulk.values(identified),
  );
}

type Content = Of<Pick<Envelope, 'body' | 'properties'>>;

const DIGESTS = bulkOf<Content>({
  ...ID,
  properties: ['bytea', ({ properties }) => hash('sha256', properties, 'buffer')],
  body: ['bytea', ({ body }) => hash('sha256', body, 'buffer')],
});

/** Rejects unless PostgreSQL has stored exactly these bytes. `rows` is SQL for the table, or for the rows of it to compare. */
export async function requireStored(client: pg.ClientBase, rows: string, contents: readonly Content[]): Promise<void> {
  const [changed] = await rowsOf<{ id: string }>(
    client,
    `select message_id as id from ${DIGESTS.unnest()}
      where (select (sha256(properties), sha256(body)) = (i.properties, i.body) from ${rows} stored where message_id = i.message_id) is not true limit 1`,
    DIGESTS.values(contents),
  );
  if (!changed) return;
  throw new CodedError(
    'MIGRATION_FAILED',
    `migration 0116_letters failed: PostgreSQL has not stored the bytes of letter ${changed.id} as we have sent them. The letter is still ` +
      'there in its old form. Check the disks of the server, and remove any trigger that changes our tables. The migration then continues',
  );
}

const DEATHS = bulkOf<Of<Death>>({
  ...ID,
  cycle: ['int4', ({ cycle }) => cycle],
  died_at: ['timestamptz', ({ diedAt }) => diedAt],
  read_at: ['timestamptz', ({ readAt }) => readAt],
  died_of: ['text', ({ diedOf }) => diedOf],
  error: ['text', ({ error }) => error || 'an error without a message'],
  stack: ['text', ({ stack }) => stack],
});

const insertDeaths = (client: pg.ClientBase, letters: readonly Letter[]) =>
  writeTexts(
    client,
    letters.flatMap(({ messageId, deaths }) => deaths.map((death) => ({ ...death, messageId }))),
    (death) => ({ ...death, error: escapeUnicode(death.error) }),
    (some) => ({
      text: `insert into ingestion.letter_deaths (${DEATHS.names}) select * from ${DEATHS.unnest()}`,
      values: DEATHS.values(some),
    }),
  );

function insertSends(client: pg.ClientBase, letters: readonly Letter[], idOf: QueueIds): Promise<void> {
  const bulk = bulkOf<Of<Send>>({
    ...ID,
    cycle: ['int4', ({ cycle }) => cycle],
    origin: ['text', ({ origin }) => origin],
    state: ['text', ({ state }) => state],
    operation: ['uuid', ({ operation }) => operation],
    delivery_hash: ['uuid', ({ deliveryHash }) => deliveryHash],
    queue: ['int4', ({ kind, queue }) => idOf(kind, queue)],
    dead_letter_queue: [
      'int4',
      ({ kind, deadLetterQueue }) => (deadLetterQueue ? idOf(kind, deadLetterQueue) : undefined),
    ],
    due_at: ['timestamptz', ({ dueAt }) => dueAt],
    started_at: ['timestamptz', ({ startedAt }) => startedAt],
    sent_at: ['timestamptz', ({ sentAt }) => sentAt],
    delivered_at: ['timestamptz', ({ deliveredAt }) => deliveredAt],
    expires_at: ['timestamptz', ({ expiresAt }) => expiresAt],
    watch_until: ['timestamptz', ({ watchUntil }) => watchUntil],
    ended_at: ['timestamptz', ({ endedAt }) => endedAt],
    canary_detour: ['int4', ({ canaryDetour }) => canaryDetour],
    repeats: ['int4', ({ repeats = 0 }) => repeats],
    route: ['bytea', ({ route }) => route],
    why: ['text', ({ why }) => why],
  });
  return writeTexts(
    client,
    letters.flatMap(({ messageId, sends }) => sends.map((send) => ({ ...send, messageId }))),
    (send) => ({ ...send, why: send.why && escapeUnicode(send.why) }),
    (some) => ({
      text: `insert into ingestion.letter_sends (${bulk.names}) select * from ${bulk.unnest()}`,
      values: bulk.values(some),
    }),
  );
}

const COPY_REPUBLISHED = `
  update ingestion.letter_sends s set seems_republished = true from ingestion.former_letter_sends f
   where f.message_id = any ($1::uuid[]) and f.seems_republished and (s.message_id, s.cycle, s.origin) = (f.message_id, f.cycle, f.origin)`;

const CHANGES = bulkOf<Of<MessageChanges>>({
  ...ID,
  died_in: ['text', ({ diedIn }) => diedIn],
  died_of: ['text', ({ diedOf }) => diedOf],
  attempt: ['int4', ({ attempt }) => attempt],
  due_at: ['timestamptz', ({ dueAt }) => dueAt],
  died_at: ['timestamptz', ({ diedAt }) => diedAt],
  error: ['text', ({ error }) => error],
  cause_key: ['uuid', ({ causeKey }) => causeKey],
  not_retried: ['text', ({ notRetried }) => notRetried],
});

// Most dead letters need no change. No letter enters or leaves a cause that an operation is working on.
const UPDATE_MESSAGES = `
  update ingestion.messages m
     set lane = null, group_key = null, priority = null, failures = null, deaths = 0, died_in = i.died_in, died_of = i.died_of,
         attempt = coalesce(i.attempt, m.attempt), due_at = coalesce(i.due_at, m.due_at), died_at = coalesce(i.died_at, m.died_at),
         not_retried = coalesce(i.not_retried, m.not_retried),
         error_message = case when m.state = 'waiting' then i.error else coalesce(i.error, m.error_message) end,
         error_kind = case when i.error is not null then 'transient' when m.state <> 'waiting' then m.error_kind end,
         cause_key = case when i.cause_key is null or exists (
           select from ingestion.operations where finished_at is null and (filter ->> 'cause_key')::uuid in (m.cause_key, i.cause_key))
           then m.cause_key else i.cause_key end
    from ${CHANGES.unnest()}
   where m.message_id = any ($1) and m.message_id = i.message_id
     and (m.died_in is null or m.deaths > 0 or num_nonnulls(m.lane, m.group_key, m.priority, m.failures, i.attempt, i.error) > 0)`;

const updateMessages = (client: pg.ClientBase, letters: readonly Letter[]) =>
  writeTexts(
    client,
    letters.map(({ messageId, changes }) => ({ ...changes, messageId })),
    (one) => ({ ...one, diedIn: escapeUnicode(one.diedIn), error: one.error && escapeUnicode(one.error) }),
    (some) => ({ text: UPDATE_MESSAGES, values: CHANGES.values(some) }),
  );

const OF_JOBS = ['message_bodies', 'line', 'running', 'declined', 'unrecorded', 'results', 'kept_data'];

const DELETE_OLD_FORM = `
  with ${OF_JOBS.map((table) => `its_${table} as (delete from ingestion.${table} where message_id = any ($1::uuid[]))`).join(', ')},
  places as materialized (select distinct lane, group_key from ingestion.messages where message_id = any ($1) and lane is not null),
  holds as (delete from ingestion.lane_holds where lane in (select lane from places))
  delete from ingestion.groups g using places p where g.lane = p.lane collate "C" and g.key = p.group_key
     and not exists (select from ingestion.line e where e.lane = g.lane and e.group_key = g.key and e.message_id <> all ($1))`;

export async function writeLetters(client: pg.ClientBase, letters: readonly Letter[]): Promise<void> {
  const ids = letters.map(({ messageId }) => messageId);
  const idOf = await findQueueIds(client, letters.flatMap(queuesOf));
  await insertLetters(client, letters, idOf);
  await insertDeaths(client, letters);
  await insertSends(client, letters, idOf);
  await client.query(COPY_REPUBLISHED, [ids]);
  const contents = letters.flatMap(({ messageId, envelope }) => (envelope ? { ...envelope, messageId } : []));
  await requireStored(client, 'ingestion.letters', contents);
  await client.query(DELETE_OLD_FORM, [ids]);
  await updateMessages(client, letters);
}
