// Consumers share their watermarks, and how far each of them has stored its deliveries. Times are epoch milliseconds on the database's clock.
import { type Pool, rowsOf } from '../../db/pool.ts';
import { encodeQueue } from './sends.ts';
import { epochOf, timeOf } from './watches.ts';

export interface Watermark {
  /** When the queue was last seen to be up. */
  upAt: number;
  /** We have stored every letter that had reached the queue by this time. */
  readUntil: number;
  /** RabbitMQ's running totals of the queue's deliveries to consumers and to pollers, if it keeps them. */
  totals: Record<'delivered' | 'fetched', number> | null;
}

export const NO_WATERMARK: Watermark = { upAt: -Infinity, readUntil: -Infinity, totals: null };

export async function readWatermarks(pool: Pool, kind: string, queues: readonly string[]) {
  const rows = await rowsOf<Watermark & { queue: string }>(
    pool,
    `select queue, ${epochOf('up_at')} as "upAt", ${epochOf('read_until')} as "readUntil",
            case when delivered is not null then json_build_object('delivered', delivered, 'fetched', fetched) end as totals
       from ingestion.watermarks
      where kind = $1 and queue = any ($2::text[])`,
    [kind, queues.map((queue) => encodeQueue(queue))],
  );
  return new Map(rows.map(({ queue, ...watermark }) => [decodeURIComponent(queue), watermark]));
}

/** Neither time goes back, unless the clock has been set back. */
export async function saveWatermark(pool: Pool, kind: string, queue: string, { upAt, readUntil, totals }: Watermark) {
  const later = (name: string) =>
    `${name} = greatest(excluded.${name}, case when w.${name} <= now() then w.${name} end)`;
  await pool.query(
    `insert into ingestion.watermarks as w values ($1, $2, ${timeOf('$3')}, ${timeOf('$4')}, $5, $6)
         on conflict (kind, queue) do update set ${later('up_at')}, ${later('read_until')}, delivered = $5, fetched = $6`,
    [kind, encodeQueue(queue), upAt, readUntil, totals?.delivered, totals?.fetched],
  );
}

export async function forgetTotals(pool: Pool, kind: string, queue: string): Promise<void> {
  const text = 'update ingestion.watermarks set delivered = null, fetched = null where kind = $1 and queue = $2';
  await pool.query(text, [kind, encodeQueue(queue)]);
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
