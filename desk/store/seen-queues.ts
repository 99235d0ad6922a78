// Remembers what consumers have seen of other programs' queues, so that a restart and a second instance know it, too.
import { type Database, relationExists, rowsOf } from '../../db/pool.ts';

export interface SeenQueue {
  /** How many milliseconds ago another program last read the queue. Null if we have never seen one. */
  readerSeenAgo: number | null;
  /** Whether the statistics have shown that the queue was read before we took it. */
  wasUsed: boolean;
  /**
   * When the last announcement of one of our readers ends, as a value of `performance.now()`. A reader announces itself if RabbitMQ may
   * count it as a consumer or a poller. Null if none ever has.
   */
  oursUntil: number | null;
}

/** Maps the IDs of those queues of which we have seen anything. A plan also asks a database that we have not migrated yet. */
export async function readSeenQueues(database: Database, ids: readonly string[]): Promise<Map<string, SeenQueue>> {
  if (!(await relationExists(database, 'ingestion.seen_queues'))) return new Map();
  const rows = await rowsOf<Omit<SeenQueue, 'oursUntil'> & { id: string; oursFor: number | null }>(
    database,
    `select id, date_part('epoch', now() - reader_seen_at) * 1000 as "readerSeenAgo", use_seen_at is not null as "wasUsed",
            date_part('epoch', ours_until - now()) * 1000 as "oursFor"
       from ingestion.seen_queues where id = any ($1::uuid[])`,
    [ids],
  );
  const now = performance.now();
  return new Map(
    rows.map(({ id, oursFor, ...seen }) => [id, { ...seen, oursUntil: oursFor === null ? null : now + oursFor }]),
  );
}

async function note(database: Database, column: string, ids: readonly string[], inMilliseconds = 0): Promise<void> {
  if (ids.length === 0) return;
  await database.query(
    `insert into ingestion.seen_queues (id, ${column})
     select distinct id, now() + $2::float8 * interval '1 ms' from unnest($1::uuid[]) id order by id
         on conflict (id) do update set ${column} = excluded.${column}, listed_at = now()`,
    [ids, inMilliseconds],
  );
}

export const noteReaders = (database: Database, ids: readonly string[]) => note(database, 'reader_seen_at', ids);

export const noteUse = (database: Database, ids: readonly string[]) => note(database, 'use_seen_at', ids);

/** Says that RabbitMQ's counts for these queues may include us for the next `duration` milliseconds. */
export const noteOwnReading = (database: Database, ids: readonly string[], duration: number) =>
  note(database, 'ours_until', ids, duration);

/** Keeps what we know of the queues that still exist, and forgets those that have been gone for a month. */
export async function keepOnlyListed(database: Database, ids: readonly string[]): Promise<void> {
  await database.query(
    `with listed as (
       update ingestion.seen_queues set listed_at = now() where id in (
         select id from ingestion.seen_queues where id = any ($1::uuid[]) and listed_at < now() - interval '1 day' for update skip locked))
     delete from ingestion.seen_queues where id in (
       select id from ingestion.seen_queues where id <> all ($1::uuid[]) and listed_at < now() - interval '30 days' for update skip locked)`,
    [ids],
  );
}

/** Returns the IDs of the queues whose service last consumed over AMQP 1.0 or MQTT. */
export async function readOtherProtocols(database: Database): Promise<Set<string>> {
  if (!(await relationExists(database, 'ingestion.other_protocol_queues'))) return new Set();
  const rows = await rowsOf<{ id: string }>(database, 'select id from ingestion.other_protocol_queues');
  return new Set(rows.map(({ id }) => id));
}

export async function noteOtherProtocols(database: Database, added: readonly string[], removed: readonly string[]) {
  if (added.length + removed.length === 0) return;
  await database.query(
    `with removed as (delete from ingestion.other_protocol_queues where id = any ($2::uuid[]))
     insert into ingestion.other_protocol_queues select id from unnest($1::uuid[]) id order by id on conflict do nothing`,
    [added, removed],
  );
}
