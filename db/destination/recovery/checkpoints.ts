// This database has the only copy of other programs' letters. Each reader therefore commits a checkpoint with them, and remembers it elsewhere.
// Only that reader advances its checkpoint, so no work after a restore can hide that one is missing.
import type { Logger } from '../../../runtime/logger.ts';
import { type Database, inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { noteLostLetters } from './losses.ts';

/** Times are in epoch milliseconds, by the clock of the database. */
export interface Progress {
  reader: string;
  /** The time of a checkpoint that the database has committed. */
  at: number;
  /** Lists queues with the last checkpoint that had letters of each. An empty name stands for any other queue. */
  queues: readonly (readonly [name: string, at: number])[];
}

/** We forget older readers. Their marks can still return, when an operator imports old definitions into the broker. */
const READERS_KEPT = 10_000;

const LOST = `
  select i.reader, i.at::float8, (select max(at)::float8 from ingestion.letter_progress where at < i.at) as since
    from unnest($1::uuid[], $2::int8[]) as i (reader, at) left join ingestion.letter_progress p using (reader)
   where case when p.reader is null then (select count(*) from ingestion.letter_progress where at > i.at) < ${READERS_KEPT}
              else i.at > greatest(p.at, p.reported) end
   order by 1, 2`;

const findLost = (database: Database, known: readonly Progress[]) =>
  rowsOf<{ reader: string; at: number; since: number | null }>(database, LOST, [
    known.map(({ reader }) => reader),
    known.map(({ at }) => at),
  ]);

async function reportLost(client: PoolClient, known: readonly Progress[], logger: Logger): Promise<void> {
  // Several readers see the same marks, and each loss is reported once.
  await client.query(`select pg_advisory_xact_lock(hashtextextended('ingestion.letter_progress', 0))`);
  for (const { reader, at, since } of await findLost(client, known)) {
    const queues = known
      .filter((one) => one.reader === reader)
      .flatMap((one) => one.queues.flatMap(([name, lastAt]) => (lastAt > (since ?? 0) ? name : [])));
    await client.query(
      'insert into ingestion.letter_progress (reader, reported) values ($1, $2) on conflict (reader) do update set reported = $2',
      [reader, at],
    );
    await noteLostLetters(
      client,
      { since: since === null ? null : new Date(since), until: new Date(at), queues },
      logger,
    );
  }
}

/** Reports a loss if the database lacks one of these checkpoints. */
export async function verifyCheckpoints(pool: Pool, known: readonly Progress[], logger: Logger): Promise<void> {
  if (known.length > 0 && (await findLost(pool, known)).length > 0)
    await inTransaction(pool, (client) => reportLost(client, known, logger));
}

const NOW = 'floor(extract(epoch from clock_timestamp()) * 1000)';

const ADVANCE = `
  update ingestion.letter_progress set at = greatest(${NOW}, at + 1, $2 + 1)
   where reader = $1 and greatest(at, reported) >= $2::int8 returning at::float8`;

const BEGIN = `
  with forgotten as (
    delete from ingestion.letter_progress where reader in (
      select reader from ingestion.letter_progress
       where at < (select at from ingestion.letter_progress where at is not null order by at desc offset ${READERS_KEPT} limit 1) for update skip locked)
       and reader <> $1)
  insert into ingestion.letter_progress (reader, at) values ($1, greatest(${NOW}, $2::int8 + 1))
      on conflict (reader) do update set at = excluded.at returning at::float8`;

/** Writes the reader's next checkpoint, and resolves with its time. Reports a loss if its last one is missing, whose time is 0 if there is none. */
export async function writeCheckpoint(client: PoolClient, last: Progress, logger: Logger): Promise<number> {
  const values = [last.reader, last.at];
  const [advanced] = await rowsOf<{ at: number }>(client, { name: 'advance_checkpoint', text: ADVANCE, values });
  if (advanced) return advanced.at;
  if (last.at > 0) await reportLost(client, [last], logger);
  const [begun] = await rowsOf<{ at: number }>(client, BEGIN, values);
  return begun?.at ?? last.at;
}
