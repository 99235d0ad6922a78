// Stores the summaries of the configs that use this destination, so that no process rewrites what belongs to another one.
import { idOfName } from '../../messages/body.ts';
import { type ConfigSummary, hiddenIn, isRunning, type KnownConfig, lastWith } from '../../messages/config-summary.ts';
import { escapeUnicode } from '../../messages/failure.ts';
import { type Lanes, PRIMARY_LANE } from '../../messages/lanes.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { CodedError } from '../../runtime/errors.ts';
import { type Database, inTransaction, type Pool, type PoolClient, rowsOf } from '../pool.ts';
import { RUNNING } from './status/presence.ts';

/** A config is remembered for this long after its last process, because its application may only be down. */
const IS_RECENT = `c.seen_at > now() - interval '7 days'`;

export class ConfigConflictError extends CodedError {
  constructor(message: string) {
    super('CONFIG_CONFLICT', message);
  }
}

/** Runs `work` in a transaction during which no other process joins or changes a pause. */
export const withConfigsLocked = <T>(pool: Pool, work: (client: PoolClient) => Promise<T>): Promise<T> =>
  inTransaction(pool, async (client) => {
    await client.query(`select pg_advisory_xact_lock(hashtextextended('ingestion.configs', 0))`);
    return work(client);
  });

/** Reads all stored summaries, beginning with the one that was used last. */
export async function readSummaries(database: Database) {
  const text = `select id, summary, ${IS_RECENT} as "isRecent" from ingestion.configs c order by seen_at desc`;
  const rows = await rowsOf<{ id: string; summary: string; isRecent: boolean }>(database, text);
  return rows.map(({ summary, ...row }) => ({ ...(JSON.parse(summary) as ConfigSummary), ...row }));
}

/** Resolves with the ID of the summary. The last consumer's summary of each kind is never deleted, because it says when kept data expires. */
export async function saveConfig(client: PoolClient, summary: ConfigSummary): Promise<string> {
  const text = escapeUnicode(JSON.stringify(summary));
  const id = idOfName(text);
  const all = await readSummaries(client);
  const forgotten = all.filter((one) => !one.isRecent && !one.kinds.some(({ name }) => lastWith(all, name) === one));
  await client.query(
    `with forgotten as (delete from ingestion.configs c where id <> $1 and id = any ($3) and not ${IS_RECENT})
     insert into ingestion.configs values ($1, $2) on conflict (id) do update set seen_at = now()`,
    [id, text, forgotten.map((one) => one.id)],
  );
  return id;
}

export async function readConfigs(database: Database): Promise<KnownConfig[]> {
  const rows = await rowsOf<Omit<KnownConfig, keyof ConfigSummary> & { summary: string }>(
    database,
    `select summary, array_remove(array_agg(distinct process), null) as processes,
            coalesce(date_part('epoch', now() - min(started_at)) * 1000, 0) as age
       from ingestion.configs c left join ${RUNNING} on config = c.id where ${IS_RECENT} group by c.id order by c.id`,
  );
  return rows.map(({ summary, ...row }) => ({ ...(JSON.parse(summary) as ConfigSummary), ...row }));
}

/** The desk also shows the messages of other applications, and has to hide what they hide. */
export async function learnHiddenFields(database: Database, { hiddenByOthers }: Kinds): Promise<void> {
  for (const kind of (await readConfigs(database)).flatMap(({ kinds }) => kinds)) {
    const hide = hiddenIn(kind);
    for (const name of hide.length > 0 ? kind.names : [])
      hiddenByOthers?.set(name, [...new Set([...(hiddenByOthers.get(name) ?? []), ...hide])]);
  }
}

export const GLANCE = `
  select string_agg(concat(id, case when not exists (select from ${RUNNING} where config = c.id) then seen_at end), '' order by id) as stamp,
         exists (select from ingestion.pauses where lanes <> '{}') or exists (select from ingestion.lanes where paused_at is not null) as "hasPauses"
    from ingestion.configs c`;

/** A cheap check for changes. `stamp` changes when a config starts or stops being used, even if it does both between two calls. */
export async function glanceAtConfigs(pool: Pool) {
  const [row = { stamp: null, hasPauses: false }] = await rowsOf<{ stamp: string | null; hasPauses: boolean }>(
    pool,
    GLANCE,
  );
  return row;
}

/** Tells `lanes` where this destination has its kinds, and resolves with the same object. */
export async function locateLanes(database: Database, lanes: Lanes): Promise<Lanes> {
  const [stored] = await rowsOf<Record<'inPrimary' | 'inOwnLane', string[]>>(
    database,
    `select array(select unnest(kinds) from ingestion.lanes where name = $1) as "inPrimary",
            array(select name from ingestion.kinds where lane = name) as "inOwnLane"`,
    [PRIMARY_LANE],
  );
  const { inPrimary = [], inOwnLane = [] } = stored ?? {};
  // The first processes of a new system have to agree before a consumer has registered its lanes.
  if (inPrimary.length === 0)
    for (const { name, lane } of (await readConfigs(database)).filter(isRunning).flatMap(({ kinds }) => kinds))
      if (lane === PRIMARY_LANE) inPrimary.push(name);
      else if (lane === name) inOwnLane.push(name);
  lanes.locate({ inPrimary, inOwnLane });
  return lanes;
}
