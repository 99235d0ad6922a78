// Remembers that a server has lost data. No count can show this for messages that had no other copy, because their counts are lost, too.
import type { Logger } from '../../../runtime/logger.ts';
import { type Database, relationExists, rowsOf } from '../../pool.ts';

const LOSSES = {
  broker: 'the broker is new or has lost its data, so the messages that were only in its queues are gone',
  destination: 'the destination database has lost acknowledged messages in a failover or a restore',
};

/** Describes what we have done with other programs' letters after the state to which the database has returned. */
export interface LostLetters {
  /** Null if we know nothing about that state. */
  since: Date | null;
  until: Date;
  /** Empty if we have only sent letters. An empty name stands for queues that we cannot name. */
  queues: string[];
}

export interface Loss {
  server: keyof typeof LOSSES;
  noticedAt: Date;
  letters?: LostLetters;
}

const LIST = new Intl.ListFormat('en-GB');

export function describeLoss({ server, letters }: Pick<Loss, 'server' | 'letters'>): string {
  if (!letters) return LOSSES[server];
  const { since, until, queues } = letters;
  const period = `between ${since?.toISOString() ?? 'the time of the backup'} and ${until.toISOString()}`;
  const resent =
    'Letters that were dead or retrying then may have been sent since, so check their services before you redrive them';
  if (queues.length === 0) return `the database has gone back in time, and lacks what we did ${period}. ${resent}`;
  const names = [...queues.filter(Boolean), ...(queues.includes('') ? ['others'] : [])];
  const missing = `the letters of ${names.length === 1 ? 'queue' : 'queues'} ${LIST.format(names)} ${period} are missing`;
  return `the database has gone back in time, and ${missing}. ${resent}`;
}

async function saveLoss(database: Database, loss: Pick<Loss, 'server' | 'letters'>, logger: Logger): Promise<void> {
  await database.query(
    'insert into ingestion.losses values ($1) on conflict (server) do update set noticed_at = now()',
    [loss.server],
  );
  logger.warn(`${describeLoss(loss)}. See docs/recovery.md`);
}

export const noteLoss = (database: Database, server: Loss['server'], logger: Logger): Promise<void> =>
  saveLoss(database, { server }, logger);

/** Widens the report that is already open. `database` must be in a transaction. */
export async function noteLostLetters(database: Database, letters: LostLetters, logger: Logger): Promise<void> {
  await saveLoss(database, { server: 'destination', letters }, logger);
  await database.query(
    `insert into ingestion.lost_letters as l (since, until, queues) values ($1, $2, $3) on conflict (single) do update
        set since = case when l.since is not null and excluded.since is not null then least(l.since, excluded.since) end,
            until = greatest(l.until, excluded.until), queues = array(select distinct unnest(l.queues || excluded.queues))`,
    [letters.since, letters.until, letters.queues.map((name) => encodeURIComponent(name.toWellFormed()))],
  );
}

export async function readLosses(database: Database): Promise<Loss[]> {
  const losses = await rowsOf<Loss>(
    database,
    'select server, noticed_at as "noticedAt" from ingestion.losses order by noticed_at',
  );
  const ofDatabase = losses.find(({ server }) => server === 'destination');
  // `doctor` also reads databases that are not migrated yet.
  if (!ofDatabase || !(await relationExists(database, 'ingestion.lost_letters'))) return losses;
  const [letters] = await rowsOf<LostLetters>(database, 'select since, until, queues from ingestion.lost_letters');
  if (letters) ofDatabase.letters = { ...letters, queues: [...new Set(letters.queues)].map(decodeURIComponent).sort() };
  return losses;
}

export const clearLosses = (database: Database): Promise<Pick<Loss, 'server'>[]> =>
  rowsOf(
    database,
    'with letters as (delete from ingestion.lost_letters) delete from ingestion.losses returning server',
  );
