// Only one format of our code may use a destination at a time, so a migration to a new format waits until the older processes have stopped.
import type pg from 'pg';
import { CodedError } from '../../runtime/errors.ts';
import { FORMAT } from '../../runtime/format.ts';
import { type Database, hasRow, relationExists, rowsOf } from '../pool.ts';
import { isShared } from '../session.ts';
import { hasTablesInPublic, UNLISTED_SESSIONS, UNNUMBERED_SESSION } from './migrations/older-sessions.ts';
import { LAST_REWRITE } from './migrations/rewrites.ts';
import { PRESENCE_TTL } from './status/presence.ts';

const NAMED_PROCESSES = 10;

export class OlderProcessError extends CodedError {
  constructor(names: readonly string[]) {
    const more = names.length > NAMED_PROCESSES ? ` and ${names.length - NAMED_PROCESSES} more` : '';
    super(
      'OLDER_PROCESS_RUNNING',
      `the upgrade to release ${FORMAT.release} cannot begin while an older version uses the database: ` +
        `${names.slice(0, NAMED_PROCESSES).join(', ')}${more}. Stop the old processes. One that was killed counts for ` +
        `${PRESENCE_TTL / 1_000} s more. A rolling deploy cannot do this upgrade: see docs/upgrading.md`,
    );
  }
}

const hasOlderFormat = (database: Database): Promise<boolean> =>
  hasRow(database, 'select from ingestion.store_format where format < $1', [FORMAT.format]);

/** Whether the upgrade has not begun, or is still moving data. Rejects if the database does not have our tables. */
export const isUpgradePending = async (database: Database): Promise<boolean> =>
  (await hasOlderFormat(database)) ||
  !(await hasRow(database, 'select from ingestion.migrations where name = $1', [LAST_REWRITE]));

const needsUpgrade = async (client: pg.Client): Promise<boolean> =>
  (await relationExists(client, 'ingestion.store_format')) ? hasOlderFormat(client) : hasTablesInPublic(client);

const SESSIONS = `pg_stat_activity where datname = current_database()`;
const HAS_OLDER_NAME = `(application_name = '${UNNUMBERED_SESSION}'
  or substring(application_name from '^(?:consumer|web: tasks) \\(format (\\d{1,4})\\)$')::int < ${FORMAT.format})`;

/**
 * A process renews its row while it runs, and deletes it when it stops. If a row has expired, the process was killed or is frozen. A frozen
 * one still has sessions, which have been silent since then. We only see those times for sessions of our own role.
 */
const LISTED = `
  select process || case when seen_at <= now() - ttl then format(' (not responding, but still connected: backend %s)', pids) else '' end as name
    from ingestion.processes, (select interval '${PRESENCE_TTL} ms' as ttl) constants,
         lateral (select string_agg(pid::text, ', ' order by pid) as pids from ${SESSIONS} and $1 and ${HAS_OLDER_NAME}
                     and starts_with(application_name, split_part(process, ' ', 1))
                     and (state_change < seen_at + ttl) is not false) silent
   where seen_at > now() - ttl or pids is not null order by process`;

const UNLISTED = `
  select format('%s at %s (backend %s)', split_part(application_name, ':', 1), coalesce(host(client_addr), 'an unknown address'), pid) as name
    from ${SESSIONS} and application_name = any ($1) order by pid`;

/** Rejects with an `OlderProcessError` if the database has an older format, and older processes use it. */
export async function refuseOlderProcesses(client: pg.Client): Promise<void> {
  if (!(await needsUpgrade(client))) return;
  // A pooler's sessions keep the name of their last client, even after it has gone.
  const trustsSessions = !isShared(client);
  const found = (await relationExists(client, 'ingestion.processes'))
    ? await rowsOf<{ name: string }>(client, LISTED, [trustsSessions])
    : await rowsOf<{ name: string }>(client, UNLISTED, [UNLISTED_SESSIONS]);
  if (found.length > 0) throw new OlderProcessError(found.map(({ name }) => name));
}

/** Begins each transaction of migrations. Rejects like `refuseOlderProcesses`, and otherwise keeps older processes from joining until the commit. */
export async function beginUpgrade(client: pg.Client): Promise<void> {
  // The first check takes no lock, so waiting does not disturb the older processes. The second one sees those that have just joined.
  await refuseOlderProcesses(client);
  if (!(await relationExists(client, 'ingestion.processes')) || !(await hasOlderFormat(client))) return;
  await client.query('lock table ingestion.processes in exclusive mode');
  await refuseOlderProcesses(client);
}
