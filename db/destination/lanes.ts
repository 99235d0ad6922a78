import type pg from 'pg';
import { escapeUnicode } from '../../messages/failure.ts';
import { hasBroker, type Kinds } from '../../messages/message-kind.ts';
import { comparePrimary, type Lanes, PRIMARY_LANE } from '../../messages/lanes.ts';
import { lacksCharacter } from '../errors.ts';
import { type Pool, type PoolClient, rowsOf } from '../pool.ts';

/** A hold expires unless its consumer reconfirms it within this many seconds. */
const CONFIRMED_WITHIN = 60;
const CURRENT_HOLDS = `select * from ingestion.lane_holds where seen_at > now() - interval '${CONFIRMED_WITHIN} s'`;

export interface LaneState {
  name: string;
  pausedAt: Date | null;
  pausedBy: string | null;
  /** The unavailable service that a consumer is waiting for. `since` is when the wait began. */
  service: string | null;
  since: Date | null;
  /** The lane's message kinds, as most recently registered by a consumer. */
  kinds: string[];
  /** Milliseconds since a consumer last reported a backlog. */
  sinceBacklog: number | null;
  /**
   * A checkpoint asks a lane's consumers to settle their current deliveries. This is the latest checkpoint's number. The next field counts
   * the consumers that have completed it.
   */
  checkpoint: number;
  reached: number;
  hasIntake: boolean;
  /** Whether polling the scheduler would find any work. */
  hasWork: boolean;
}

/** Records which lanes have queues. Unused lanes are never removed, because their queues may still contain messages. */
export async function registerLanes(pool: Pool, lanes: readonly Pick<LaneState, 'name' | 'kinds'>[]): Promise<void> {
  await pool.query(
    `insert into ingestion.lanes (name, kinds) select * from json_to_recordset($1) as l (name text, kinds text[]) order by name
     on conflict (name) do update set kinds = excluded.kinds`,
    [JSON.stringify(lanes)],
  );
}

/** Registers the lanes of a config. It leaves the kinds of other configs in the lanes where it has none. */
export async function registerOwnLanes(pool: Pool, lanes: Lanes): Promise<void> {
  const stored = await rowsOf<Pick<LaneState, 'name' | 'kinds'>>(pool, 'select name, kinds from ingestion.lanes');
  const wanted = [...lanes.all.keys()].map((name) => {
    const before = stored.find((lane) => lane.name === name)?.kinds ?? [];
    const names = lanes.namesIn(name);
    // A renamed kind also stays listed under its old name, by which a rollback finds its lane.
    const kept = names.length > 0 ? before.filter((kind) => names.includes(kind)) : lanes.unknownAmong(before);
    return { name, kinds: [...new Set([...lanes.kindsIn(name), ...kept])] };
  });
  await registerLanes(pool, wanted);
}

export async function registerIntake(pool: Pool, lane: string): Promise<void> {
  await pool.query('update ingestion.lanes set has_intake = true where name = $1', [lane]);
}

/** Compares the config's primary kind with the previously recorded one. See `comparePrimary`. */
export async function checkPrimaryKind(
  client: Pool | pg.Client,
  kinds: Kinds,
): Promise<ReturnType<typeof comparePrimary>> {
  const text = 'select primary_kind as recorded from ingestion.lanes where name = $1';
  const [lane] = (await client.query<{ recorded: string | null }>(text, [PRIMARY_LANE])).rows;
  return comparePrimary(lane?.recorded ?? undefined, kinds);
}

/** Records the primary kind. Resolves with a warning if it changed unintentionally. */
export async function registerPrimaryKind(pool: Pool, kinds: Kinds): Promise<string | undefined> {
  if (!hasBroker(kinds)) return undefined;
  const { name, warning } = await checkPrimaryKind(pool, kinds);
  await pool.query(
    `insert into ingestion.lanes (name, primary_kind) values ($1, $2) on conflict (name) do update set primary_kind = $2`,
    // A config that only matches tables by pattern has no primary kind.
    [PRIMARY_LANE, name || null],
  );
  return warning;
}

export const readLanes = (client: Pool | PoolClient): Promise<LaneState[]> =>
  rowsOf(
    client,
    `select l.name, l.paused_at as "pausedAt", l.paused_by as "pausedBy", h.service, h.since, l.kinds,
            l.checkpoint, cardinality(l.reached_by) as reached, l.has_intake as "hasIntake",
            date_part('epoch', now() - l.backlog_at) * 1000 as "sinceBacklog", ingestion.has_work(l) as "hasWork"
       from ingestion.lanes l left join lateral (
              select * from (${CURRENT_HOLDS}) h where h.lane = l.name order by since limit 1) h on true
      order by l.name`,
  );

export async function readPausedLanes(pool: Pool): Promise<Set<string>> {
  const rows = await rowsOf<{ name: string }>(pool, 'select name from ingestion.lanes where paused_at is not null');
  return new Set(rows.map(({ name }) => name));
}

export async function reportBacklogs(pool: Pool, names: readonly string[]): Promise<void> {
  await pool.query(
    `update ingestion.lanes set backlog_at = now()
      where name in (select name from ingestion.lanes where name = any ($1::text[]) for update skip locked)`,
    [names],
  );
}

/** Asks a lane's consumers to report back once they have settled their current deliveries. */
export async function requestCheckpoint(pool: Pool, lane: string): Promise<void> {
  await pool.query(`update ingestion.lanes set checkpoint = checkpoint + 1, reached_by = '{}' where name = $1`, [lane]);
}

/** Has no effect if a later checkpoint has been requested. */
export async function reportCheckpoint(pool: Pool, lane: string, checkpoint: number, consumer: string): Promise<void> {
  await pool.query(
    `update ingestion.lanes set reached_by = reached_by || $3::text
      where name = $1 and checkpoint = $2 and $3::text <> all (reached_by)`,
    [lane, checkpoint, consumer],
  );
}

/** Replaces the list of lanes that a consumer has put on hold because a service is unavailable. */
export async function reportHolds(
  pool: Pool,
  consumer: string,
  holds: readonly { lane: string; service: string; since: Date }[],
): Promise<void> {
  const write = (textOf: (service: string) => string) =>
    pool.query(
      `with gone as (delete from ingestion.lane_holds where consumer = $1 and lane <> all ($2::text[])
                      or seen_at < now() - interval '1 day')
     insert into ingestion.lane_holds (lane, consumer, service, since)
     select lane, $1, service, since from unnest($2::text[], $3::text[], $4::timestamptz[]) as h (lane, service, since)
     on conflict (lane, consumer) do update set service = excluded.service, since = excluded.since, seen_at = now()`,
      [
        consumer,
        holds.map(({ lane }) => lane),
        holds.map(({ service }) => textOf(service)),
        holds.map(({ since }) => since),
      ],
    );
  await write(String).catch((error: unknown) => {
    if (!lacksCharacter(error)) throw error;
    return write(escapeUnicode);
  });
}
