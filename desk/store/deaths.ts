// Counts the deaths in one queue of another program over time.
import { FIRST_DIED_AT } from '../../db/destination/messages/columns.ts';
import { type Pool, rowsOf } from '../../db/pool.ts';
import { JUST_AFTER } from '../deploys/onset.ts';
import { IS_RECOVERED, IS_RETRYING } from './counts-by-queue.ts';
import { readDeploys } from './deploys.ts';
import { epochOf, timeOf } from './watches.ts';

/** `dead` letters count at their last death, and the others at their first. `from` is in epoch milliseconds. */
export interface Bar {
  from: number;
  dead: number;
  retrying: number;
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

const firstDeaths = (condition: string) =>
  `(select ${FIRST_DIED_AT} as died_at from ingestion.messages m where ${condition} and died_in = $2) letters`;

/** The bars reach from just before the oldest dead or retrying letter, or else from a day ago, until now. */
export async function readDeaths(
  pool: Pool,
  kinds: readonly string[],
  queue: string,
): Promise<{ seconds: number; bars: Bar[]; deploys: number[] }> {
  const oldest = `least(
    (select min(died_at) from ingestion.messages where ${IS_DEAD}),
    (select min(died_at) from ${firstDeaths(IS_RETRYING)}))`;
  const ofRange = `select ${epochOf('now()')} as now, ${epochOf(`coalesce(${oldest}, now() - interval '1 day')`)} as first`;
  const [{ now, first } = { now: 0, first: 0 }] = await rowsOf<Record<'now' | 'first', number>>(pool, ofRange, [
    kinds,
    queue,
  ]);
  const deploys = await readDeploys(pool, queue);
  const lead = deploys.findLast((at) => at <= first && first - at <= JUST_AFTER.latest) ?? first;
  const needed = (now - lead) / 1_000 / (MAX_BARS - 5);
  const seconds = WIDTHS.find((width) => width >= needed) ?? Math.ceil(needed / DAY) * DAY;
  const width = seconds * 1_000;
  const start = (Math.floor(now / width) - MAX_BARS + 1) * width;
  const barOf = (time: string) => `floor((${epochOf(time)} - $3::float8) / $4::float8)::int`;
  const counts = await rowsOf<{ series: Exclude<keyof Bar, 'from'>; bar: number; letters: number }>(
    pool,
    `select 'dead' as series, ${barOf('died_at')} as bar, count(*)::int as letters from ingestion.messages where ${IS_DEAD} group by 2
      union all
     select 'retrying', ${barOf('died_at')}, count(*)::int from ${firstDeaths(IS_RETRYING)} group by 2
      union all
     select 'recovered', ${barOf('died_at')}, count(*)::int
       from ${firstDeaths(`${IS_RECOVERED} and coalesce(due_at, changed_at) >= ${timeOf('$3')}`)} group by 2`,
    [kinds, queue, start, width],
  );
  const bars = Array.from({ length: MAX_BARS }, (_, n): Bar => ({
    from: start + n * width,
    dead: 0,
    retrying: 0,
    recovered: 0,
  }));
  for (const { series, bar, letters } of counts) if (bars[bar]) bars[bar][series] = letters;
  return { seconds, bars, deploys: deploys.filter((at) => at >= start) };
}
