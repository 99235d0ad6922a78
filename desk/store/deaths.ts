// Counts the deaths in one queue of another program over time.
import { type Pool, rowsOf } from '../../db/pool.ts';
import { IS_RECOVERED } from './counts-by-queue.ts';
import { epochOf, timeOf } from './watches.ts';

/** `dead` letters count at their last death, and `recovered` ones at their first. `from` is in epoch milliseconds. */
export interface Bar {
  from: number;
  dead: number;
  recovered: number;
}

const MAX_BARS = 60;
const [MINUTE, HOUR, DAY] = [60, 3_600, 86_400];
const WIDTHS = [
  1,
  2,
  5,
  15,
  30,
  MINUTE,
  2 * MINUTE,
  5 * MINUTE,
  15 * MINUTE,
  30 * MINUTE,
  HOUR,
  3 * HOUR,
  6 * HOUR,
  12 * HOUR,
  DAY,
];

const IS_DEAD = `died_in = $2 and died_at is not null and state = 'dead'`;

/** The bars reach from just before the oldest dead letter, or else from a day ago, until now. */
export async function readDeaths(
  pool: Pool,
  kinds: readonly string[],
  queue: string,
): Promise<{ seconds: number; bars: Bar[] }> {
  const ofRange = `
    select ${epochOf('now()')} as now, ${epochOf(`coalesce(min(died_at), now() - interval '1 day')`)} as first
      from ingestion.messages where ${IS_DEAD.replace('$2', '$1')}`;
  const [{ now, first } = { now: 0, first: 0 }] = await rowsOf<Record<'now' | 'first', number>>(pool, ofRange, [queue]);
  const needed = (now - first) / 1_000 / (MAX_BARS - 5);
  const seconds = WIDTHS.find((width) => width >= needed) ?? Math.ceil(needed / DAY) * DAY;
  const width = seconds * 1_000;
  const start = (Math.floor(now / width) - MAX_BARS + 1) * width;
  const barOf = (time: string) => `floor((${epochOf(time)} - $3::float8) / $4::float8)::int`;
  const counts = await rowsOf<{ series: 'dead' | 'recovered'; bar: number; letters: number }>(
    pool,
    `select 'dead' as series, ${barOf('died_at')} as bar, count(*)::int as letters from ingestion.messages where ${IS_DEAD} group by 2
      union all
     select 'recovered', ${barOf('first_seen_at')}, count(*)::int from ingestion.messages
      where ${IS_RECOVERED} and died_in = $2 and coalesce(due_at, changed_at) >= ${timeOf('$3')} group by 2`,
    [kinds, queue, start, width],
  );
  const bars = Array.from({ length: MAX_BARS }, (_, n): Bar => ({ from: start + n * width, dead: 0, recovered: 0 }));
  for (const { series, bar, letters } of counts) if (bars[bar]) bars[bar][series] = letters;
  return { seconds, bars };
}
