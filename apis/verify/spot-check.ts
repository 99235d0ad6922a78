// Decides when a source's tables cannot wait for their next comparison. The balance counts rows, so it misses changes that were lost in a
// purged queue, a new broker, a failover or a restore.
import { type Pool, rowsOf } from '../../db/pool.ts';
import { readHistory } from '../../db/same-database.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { laneQueue } from '../../rabbitmq/topology.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { Task } from '../../runtime/tasks.ts';
import { awaitLane } from '../../tables/verify/barrier.ts';
import type { FlowOptions } from '../../tables/verify/flow.ts';
import type { Sample } from '../../tables/verify/protocol.ts';
import type { SourceApi } from '../web/configuration.ts';
import { remoteSource } from './remote.ts';

/** Both in milliseconds. */
const INTERVAL = 15_000;
const LANE_TIMEOUT = 10_000;

const MISSING = `
  select s.* from json_to_recordset($2) as s (kind text, message_id uuid, version float8)
   where s.version > coalesce((select missing_version from ingestion.spot_checks where source = $1), 0)
     and s.version > coalesce((select version from ingestion.messages m where m.message_id = s.message_id), 0)`;

/** Returns a row if the source is new, or if there is a new reason for doubt. */
const SAVE = `
  insert into ingestion.spot_checks as c values ($1, $2, $3::bigint, case when $3 > 0 then now() end)
  on conflict (source) do update set history = $2, missing_version = greatest(c.missing_version, $3), doubted_at = now()
   where c.history <> $2 or c.missing_version < $3
  returning doubted_at`;

export function spotCheckTask(api: SourceApi, options: Omit<FlowOptions, 'timeout'> & { logger: Logger }): Task {
  const { pool, kinds, logger, stop } = options;
  const lanes = lanesOf(kinds);
  const missingAmong = (samples: Sample[]) => rowsOf<Sample>(pool, MISSING, [api.system, JSON.stringify(samples)]);
  /** Samples that were missing at the previous check. Most of them were only in flight. */
  let awaited: Sample[] = [];

  async function findLost(): Promise<Sample[]> {
    const late = await missingAmong(awaited);
    const drained = new Set<string>();
    for (const lane of new Set(late.map(({ kind }) => lanes.of(kind)))) {
      const { ready } = await options.readQueue(laneQueue(lane));
      if (ready === 0 && (await awaitLane(lane, { ...options, timeout: LANE_TIMEOUT })) === undefined)
        drained.add(lane);
    }
    return missingAmong(late.filter(({ kind }) => drained.has(lanes.of(kind))));
  }

  return {
    name: 'spot check',
    interval: INTERVAL,
    async runOnce() {
      const lost = await findLost();
      const { history, samples } = await remoteSource(api, stop).samples({});
      const values = [
        api.system,
        `${history}, ${await readHistory(pool)}`,
        Math.max(0, ...lost.map(({ version }) => version)),
      ];
      const [saved] = await rowsOf<{ doubted_at: Date | null }>(pool, SAVE, values);
      const why =
        lost.length > 0 ? 'published rows have not arrived' : 'a database was promoted, restored or restarted';
      if (saved?.doubted_at)
        logger.warn({ source: api.system }, `${why}, so the tables of this source have to be verified`);
      awaited = await missingAmong(samples);
    },
  };
}

/** Maps sources to the time of their latest reason for doubt, in epoch milliseconds by the destination's clock. */
export async function readDoubts(pool: Pool): Promise<Map<string, number>> {
  const rows = await rowsOf<{ source: string; at: Date | null }>(
    pool,
    `select source, greatest(doubted_at, (select max(noticed_at) from ingestion.losses)) as at from ingestion.spot_checks`,
  );
  return new Map(rows.flatMap(({ source, at }) => (at ? [[source, at.getTime()]] : [])));
}
