// Consumers and web processes list themselves in the destination. This shows a missing consumer where no broker could, and processes
// that disagree about the option `broker`.
import { randomUUID } from 'node:crypto';
import { inTime, unlessAborted } from '../../../runtime/abort.ts';
import { FORMAT } from '../../../runtime/format.ts';
import type { Host } from '../../../runtime/lifecycle.ts';
import { processName } from '../../../runtime/reports.ts';
import { createTasks } from '../../../runtime/tasks.ts';
import { type Database, hasRow, type Pool, relationExists, rowsOf } from '../../pool.ts';
import { SHARE_PAIRING, USES_BROKER } from '../recovery/pairing.ts';
import { WITHOUT_STANDBY } from './reports.ts';

/** In milliseconds. A process that was killed stays listed for `PRESENCE_TTL`. */
export const PRESENCE_TTL = 30_000;
export const PRESENCE_INTERVAL = PRESENCE_TTL / 3;
const CLOSE_TIMEOUT = 1_000;

export const RUNNING = `(select * from ingestion.processes where seen_at > now() - interval '${PRESENCE_TTL} ms') p`;
const DISAGREEING = `select process from ${RUNNING}
  where not has_broker and (${USES_BROKER} or exists (select from ${RUNNING} where has_broker)) order by process`;
// The lock keeps a process from joining while another one leaves the broker.
const RENEW = `
  with expired as (
    delete from ingestion.processes where id in (
      select id from ingestion.processes where id <> $1 and seen_at < now() - interval '1 hour' for update skip locked)
  ), renewed as (
    insert into ingestion.processes (id, process, has_broker, lanes, seen_at, format, config)
    select $1, $2, $3, $4, now(), ${FORMAT.format}, $5 from ${WITHOUT_STANDBY}, ${SHARE_PAIRING}
    on conflict (id) do update set lanes = $4, config = $5, seen_at = now()
  ), confirmed as (
    update ingestion.configs set seen_at = now() where id = (select id from ingestion.configs where id = $5 for update skip locked)
  ), noted as (
    insert into ingestion.ran_alone select true where not $3 on conflict do nothing
  ) ${DISAGREEING}`;

export const readProcesses = (database: Database) =>
  rowsOf<{ process: string; hasBroker: boolean; lanes: string[] }>(
    database,
    `select process, has_broker as "hasBroker", lanes from ${RUNNING} order by process`,
  );

/** Whether a process has ever run with `broker: false`. The destination need not be migrated. */
export const hasRunAlone = async (database: Database): Promise<boolean> =>
  (await relationExists(database, 'ingestion.ran_alone')) && hasRow(database, 'table ingestion.ran_alone');

const explain = (found: readonly { process: string }[]): string | undefined =>
  found[0] &&
  `The destination is used with RabbitMQ, but these have broker: false: ${found.map(({ process }) => process).join(', ')}. ` +
    'Finish the deploy, or stop all processes and start them with the same config.';

export const readDisagreement = async (pool: Pool) => explain(await rowsOf(pool, DISAGREEING));

/** Returns a function that lists this process, with its config and the lanes that it consumes, until the host closes. */
export function createPresence(role: string, hasBroker: boolean, pool: Pool, { logger, closers }: Host) {
  const id = randomUUID();
  const tasks = createTasks(logger);
  let listed: { lanes: readonly string[]; config: string } | undefined;
  let logged: string | undefined;
  async function renew(database: Database = pool): Promise<void> {
    if (!listed) return;
    const found = explain(
      await rowsOf(database, RENEW, [id, processName(role), hasBroker, listed.lanes, listed.config]),
    );
    if (found && found !== logged) logger.warn(`processes disagree about the broker. ${found}`);
    logged = found;
  }
  const remove = () => pool.query(`delete from ingestion.processes using ${WITHOUT_STANDBY} where id = $1`, [id]);
  closers.push('presence', tasks.stop);
  tasks.start({
    name: 'presence',
    interval: PRESENCE_INTERVAL,
    runOnce: (stop) => unlessAborted(renew(), stop),
    close: async () => listed && inTime(remove(), CLOSE_TIMEOUT),
  });
  return (database: Database, entry: typeof listed): Promise<void> => {
    listed = entry;
    return renew(database);
  };
}

/** Lists the names of the running processes that use queues of our own. */
export const listBrokerUsers = async (database: Database): Promise<string[]> =>
  (await readProcesses(database)).flatMap(({ process, hasBroker }) => (hasBroker ? process : []));
