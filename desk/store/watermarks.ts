// Consumers share their watermarks, and how far each of them has stored its deliveries. Times are epoch milliseconds on the database's clock.
import { type Pool, rowsOf } from '../../db/pool.ts';
import { decodeQueue, encodeQueue } from './queues.ts';
import { epochOf, timeOf } from './watches.ts';

export interface Watermark {
  /** When the queue was last seen to be up. */
  upAt: number;
  /** We have stored every letter that had reached the queue by this time. */
  readUntil: number;
  /** RabbitMQ's running totals of the queue's deliveries to consumers and to pollers, if it keeps them. */
  totals: Record<'delivered' | 'fetched', number> | null;
  /** A consumer has seen the broker shut down in an orderly way, and could not reach it until this time. */
  stoppedUntil: number;
}

export const NO_WATERMARK: Watermark = { upAt: -Infinity, readUntil: -Infinity, totals: null, stoppedUntil: -Infinity };

/** `kinds` are the name and the aliases of a kind. A queue can have a row under each of them, and the latest one counts. */
export async function readWatermarks(pool: Pool, kinds: readonly string[], queues: readonly string[]) {
  const rows = await rowsOf<Watermark & { name: string }>(
    pool,
    `select name, ${epochOf('up_at')} as "upAt", ${epochOf('read_until')} as "readUntil",
            ${epochOf(`coalesce(stopped_until, '-infinity')`)} as "stoppedUntil",
            case when delivered is not null then json_build_object('delivered', delivered, 'fetched', fetched) end as totals
       from ingestion.queues where kind = any ($1::text[]) and name = any ($2::text[]) and up_at is not null order by up_at`,
    [kinds, queues.map(encodeQueue)],
  );
  return new Map(rows.map(({ name, ...watermark }) => [decodeQueue(name), watermark]));
}

const OF_QUEUE = 'kind = any ($1::text[]) and name = $2';

/** A stored time never goes back, unless the clock has been set back. */
const later = (column: string, parameter: string) =>
  `${column} = greatest(${timeOf(parameter)}, case when ${column} <= now() then ${column} end)`;

export async function saveWatermark(
  pool: Pool,
  kinds: readonly string[],
  queue: string,
  watermark: Omit<Watermark, 'stoppedUntil'>,
) {
  const { upAt, readUntil, totals } = watermark;
  await pool.query(
    `update ingestion.queues set ${later('up_at', '$3')}, ${later('read_until', '$4')}, delivered = $5, fetched = $6 where ${OF_QUEUE}`,
    [kinds, encodeQueue(queue), upAt, readUntil, totals?.delivered, totals?.fetched],
  );
}

export async function noteStopped(pool: Pool, kinds: readonly string[], queue: string, until: number): Promise<void> {
  const text = `update ingestion.queues set ${later('stopped_until', '$3')} where ${OF_QUEUE}`;
  await pool.query(text, [kinds, encodeQueue(queue), until]);
}

/** Records that the service of a queue has finished with the letters that we had sent by this time, and that we have stored their deaths. */
export async function saveFinished(pool: Pool, queueId: number, until: number): Promise<void> {
  await pool.query(`update ingestion.queues set ${later('finished_until', '$2')} where id = $1`, [queueId, until]);
}

export async function forgetTotals(pool: Pool, kinds: readonly string[], queue: string): Promise<void> {
  const text = `update ingestion.queues set delivered = null, fetched = null where ${OF_QUEUE}`;
  await pool.query(text, [kinds, encodeQueue(queue)]);
}

/** A reader that has been silent for this many milliseconds no longer holds up the watermarks of the others. */
export const READER_TIMEOUT = 15_000;

/** Reports how far this reader is. Resolves with the time up to which all other readers of the kind have stored their deliveries. */
export async function reportReader(pool: Pool, kind: string, reader: string, storedUntil: number): Promise<number> {
  const isGone = `seen_at not between now() - interval '${READER_TIMEOUT} ms' and now() + interval '${READER_TIMEOUT} ms'`;
  const [others] = await rowsOf<{ storedUntil: number | null }>(pool, {
    name: 'report_letter_reader',
    text: `
      with reported as (
        insert into ingestion.letter_readers values ($1, $2, ${timeOf('$3')})
            on conflict (kind, reader) do update set stored_until = excluded.stored_until, seen_at = now()
      ), gone as (
        delete from ingestion.letter_readers where ctid = any (array(
          select ctid from ingestion.letter_readers where kind = $1 and reader <> $2 and ${isGone} for update skip locked))
      )
      select ${epochOf('min(stored_until)')} as "storedUntil" from ingestion.letter_readers where kind = $1 and reader <> $2 and not (${isGone})`,
    values: [kind, reader, storedUntil],
  });
  return others?.storedUntil ?? Infinity;
}

export async function removeReader(pool: Pool, kind: string, reader: string): Promise<void> {
  await pool.query('delete from ingestion.letter_readers where kind = $1 and reader = $2', [kind, reader]);
}
