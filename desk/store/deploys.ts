// Stores when the consumers of a queue were replaced.
import { type Database, inTransaction, type Pool, rowsOf } from '../../db/pool.ts';
import { epochOf, timeOf } from './watches.ts';

export interface Deploy {
  /** The shown name. */
  queue: string;
  /** When the first new consumer connected, in epoch milliseconds. */
  at: number;
  /** Identifies the connections of the new consumers. */
  connections: readonly string[];
}

/** We keep this many deploys of each queue, for this many days. */
export const DEPLOYS_KEPT = { perQueue: 100, days: 30 };

const ADD = `
  insert into ingestion.deploys (queue, at, connections) select $1, ${timeOf('$2')}, $3
   where not exists (select from ingestion.deploys where queue = $1 and connections && $3::text[]) on conflict do nothing`;
const TRIM = `
  delete from ingestion.deploys
   where queue = $1 and at <= (select at from ingestion.deploys where queue = $1 order by at desc offset ${DEPLOYS_KEPT.perQueue} limit 1)`;

/** Does nothing if another process has recorded a deploy with one of these connections. */
export const recordDeploy = (pool: Pool, { queue, at, connections }: Deploy): Promise<void> =>
  inTransaction(pool, async (client) => {
    await client.query(`select pg_advisory_xact_lock(hashtext('order-ingestion deploys'))`);
    await client.query(ADD, [queue, at, connections]);
    await client.query(TRIM, [queue]);
  });

export async function forgetOldDeploys(database: Database): Promise<void> {
  await database.query(`delete from ingestion.deploys where at < now() - interval '${DEPLOYS_KEPT.days} days'`);
}

/** Resolves with their times in epoch milliseconds, oldest first. */
export async function readDeploys(database: Database, queue: string): Promise<number[]> {
  const text = `select ${epochOf('at')} as time from ingestion.deploys where queue = $1 order by at`;
  return (await rowsOf<{ time: number }>(database, text, [queue])).map(({ time }) => time);
}
