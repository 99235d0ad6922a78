// Sums up the attempts of each kind by minute and by hour. Times are kept as histograms, because percentiles cannot be added up.
import { escapeUnicode } from '../../messages/failure.ts';
import { type Pool, rowsOf } from '../pool.ts';
import { WITHOUT_STANDBY } from './status/reports.ts';

/** Counts by bucket. A row stores each entry as `count * BUCKETS + bucket`, so changing these constants needs a migration. */
export type Histogram = Map<number, number>;
const BUCKETS = 512;
/** A bucket's value is within 4.5% of the times in it. */
const PER_DOUBLING = 8;
/** In milliseconds. Shorter times count as 0. */
const SHORTEST = 1 / 16;

export function addTime(histogram: Histogram, milliseconds: number): void {
  const exact = PER_DOUBLING * Math.log2(milliseconds / SHORTEST);
  const bucket = exact > 0 ? Math.min(BUCKETS - 1, Math.round(exact)) : 0;
  histogram.set(bucket, (histogram.get(bucket) ?? 0) + 1);
}

export interface Sums {
  succeeded: number;
  /** Includes the attempts that count as `dead`. */
  failed: number;
  dead: number;
  durations: Histogram;
  waits: Histogram;
}
export const emptySums = (): Sums => ({ succeeded: 0, failed: 0, dead: 0, durations: new Map(), waits: new Map() });

const packed = (histogram: Histogram) => [...histogram].map(([bucket, count]) => count * BUCKETS + bucket);
const merged = (column: string) =>
  `${column} = array(select sum(n / ${BUCKETS}) * ${BUCKETS} + n % ${BUCKETS} from unnest(h.${column} || excluded.${column}) n group by n % ${BUCKETS})`;

/** Adds to the minute and the hour of `at`, by default the destination's current time. */
export async function addHistory(pool: Pool, byKind: ReadonlyMap<string, Sums>, at?: Date): Promise<void> {
  const rows = [...byKind].map(([kind, sums]) => ({
    ...{ ...sums, kind: escapeUnicode(JSON.stringify(kind)) },
    ...{ durations: packed(sums.durations), waits: packed(sums.waits) },
  }));
  await pool.query(
    `insert into ingestion.history as h
     select ingestion.storable(kind), minutes, date_bin(minutes * interval '1 min', coalesce($2, now()), 'epoch'),
            succeeded, failed, dead, durations, waits
       from json_to_recordset($1) as r (kind text, succeeded int, failed int, dead int, durations bigint[], waits bigint[]),
            unnest(array[1, 60]) minutes order by 1, 2
         on conflict (kind, minutes, since) do update
        set succeeded = h.succeeded + excluded.succeeded, failed = h.failed + excluded.failed, dead = h.dead + excluded.dead,
            ${merged('durations')}, ${merged('waits')}
     returning ${WITHOUT_STANDBY}`,
    [JSON.stringify(rows), at],
  );
}

export async function pruneHistory(pool: Pool): Promise<void> {
  await pool.query(`
    delete from ingestion.history where ctid = any (array(
      select ctid from ingestion.history
       where since < now() - case minutes when 1 then interval '48 hours' else '168 hours' end for update skip locked))`);
}

/** The median and the 95th percentile in milliseconds, or null without attempts. */
type Percentiles = [number, number] | [null, null];
export type Period = Omit<Sums, 'durations' | 'waits'> & { at: Date; durations: Percentiles; waits: Percentiles };

const IN_PERIOD =
  'kind = any ($1) and minutes = case $4 when 60 then 60 else 1 end and since >= at and since < at + step';
const percentilesOf = (column: string) => `(
  select array[min(time) filter (where share >= 0.5), min(time) filter (where share >= 0.95)] from (
    select sign(bucket) * ${SHORTEST} * 2 ^ (bucket / ${PER_DOUBLING}::float8) as time,
           sum(count) over (order by bucket) / sum(count) over () as share
      from (select n % ${BUCKETS} as bucket, sum((n / ${BUCKETS})::int) as count
              from (select unnest(${column}) as n from ingestion.history where ${IN_PERIOD}) entries group by 1) buckets) shares
) as ${column}`;

/** Reads `count` periods of `minutes` each, oldest first. The last one has the current minute, and ends at a multiple of `alignment` minutes. */
export const readHistory = (
  pool: Pool,
  kinds: readonly string[],
  { count, minutes, alignment = minutes }: { count: number; minutes: number; alignment?: number },
): Promise<Period[]> =>
  rowsOf(
    pool,
    `select at, sums.*, ${percentilesOf('durations')}, ${percentilesOf('waits')}
       from make_interval(mins => $3) step, make_interval(mins => $4) alignment, generate_series(1, $2::int) back,
            lateral (select date_bin(alignment, now(), 'epoch') + alignment - back * step as at) start,
            lateral (select coalesce(sum(succeeded), 0)::float8 as succeeded, coalesce(sum(failed), 0)::float8 as failed,
                            coalesce(sum(dead), 0)::float8 as dead from ingestion.history where ${IN_PERIOD}) sums
      order by at`,
    [kinds, count, minutes, alignment],
  );
