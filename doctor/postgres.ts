import type pg from 'pg';
import { Client } from '../db/client.ts';
import { grantFor } from '../db/grants.ts';
import { namesOf, type Steps, type Store } from '../db/migrate.ts';
import { hasRow, rowsOf, TIMEOUTS } from '../db/pool.ts';
import { closeClient, sourceNeedsSession } from '../db/pooler.ts';
import { requireColumns } from '../db/schema/check.ts';
import { findUnsuitable, readServerSettings } from '../db/server-settings.ts';
import { applySettings, openSession, type Session } from '../db/session.ts';
import { CodedError, reasonOf } from '../runtime/errors.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { faultOfAddress } from '../runtime/url-login.ts';
import { BUDGETS } from '../runtime/budgets.ts';
import { checkClock } from './clock.ts';
import { explainConnectionError } from './connection-errors.ts';
import { type Target, targetOf } from '../runtime/connection-errors.ts';
import type { Report } from './finding.ts';

/** The warning threshold, as a fraction of the connection limit. */
const ALMOST_ALL = 0.9;

export interface Database {
  setting: string;
  url: string;
  /** Our migrations and expected schema for this database. Undefined for another application's database, which we do not migrate. */
  store?: Store;
  /** The oldest supported major version of PostgreSQL. */
  oldest: number;
  /** The maximum number of connections that our processes can open, and a label for those processes, such as "a source API". */
  opened: (allowed: number) => { connections: number; inQuarantine?: number; by: string };
  isSource?: boolean;
  /** Extra checks that run once the server is known to be usable, even if migrations are pending. */
  whenConnected?: (client: pg.Client) => Promise<void>;
  /** Called if migrations are pending. Rejects with a `CodedError` if they cannot run yet. */
  whenPending?: (client: pg.Client) => Promise<void>;
  /** Called if no migration is pending. */
  whenReady?: (client: pg.Client) => Promise<void>;
}

export async function checkPostgres(report: Report, env: NodeJS.ProcessEnv, database: Database): Promise<void> {
  const { setting, url, store, whenReady } = database;
  const fault = faultOfAddress(url);
  if (fault) {
    report.problem('connection', `${setting} ${fault}`);
    return;
  }
  const target = targetOf(env, setting, url, 5432);
  const client = new Client({
    ...{ connectionString: url, application_name: 'doctor' },
    // We use the same timeouts as our processes, so that a slow but usable server passes.
    ...{ connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection), query_timeout: TIMEOUTS.query },
  });
  try {
    await client.connect();
  } catch (error) {
    report.problem('connection', explainConnectionError(error, target));
    await closeClient(client);
    return;
  }
  try {
    const facts = await checkServer(report, client, target, database.oldest);
    const session = await checkPooler(report, client, database);
    if (!session) return;
    // In transaction mode, the pooler decides how many connections the server gets.
    if (session.poolMode !== 'transaction') checkConnections(report, session.allowed, facts.used, database);
    if (facts.major < database.oldest || facts.isReadOnly) return;
    await checkSettings(report, client);
    await applySettings(client);
    await database.whenConnected?.(client);
    if (!store) return await whenReady?.(client);
    const steps = await store.findSteps(client);
    if (steps.length > 0) {
      await checkSteps(report, client, steps, env);
      await database.whenPending?.(client);
    } else {
      await requireColumns(client, store.schemaFile);
      report.ok('migrations', 'the tables are up to date');
      await whenReady?.(client);
    }
  } catch (error) {
    const remedy = await grantFor(error, client);
    if (remedy === undefined && !(error instanceof CodedError)) throw error;
    report.problem('migrations', remedy === undefined ? reasonOf(error) : `${reasonOf(error)}: ${remedy}`);
  } finally {
    await closeClient(client);
  }
}

interface Facts {
  version: string;
  major: number;
  isStandby: boolean;
  isReadOnly: boolean;
  now: number;
  used: number;
}

async function checkServer(
  report: Report,
  client: pg.Client,
  { setting, address, user, name }: Target,
  oldest: number,
): Promise<Facts> {
  const asked = Date.now();
  const [facts] = await rowsOf<Facts>(
    client,
    `select current_setting('server_version') as version, current_setting('server_version_num')::int / 10000 as major,
            pg_is_in_recovery() as "isStandby", current_setting('transaction_read_only') = 'on' as "isReadOnly",
            extract(epoch from clock_timestamp())::float8 * 1000 as now,
            (select sum(numbackends)::int from pg_stat_database) as used`,
  );
  if (facts === undefined) throw new Error('the server has returned no row');
  const { version, major, isStandby, isReadOnly } = facts;
  report.ok('connection', `${address} accepts user ${user || client.user || ''} for database ${name}`);
  if (major < oldest)
    report.problem(
      'version',
      `PostgreSQL ${version} is too old: upgrade it to ${oldest} or later, or use another server`,
    );
  else report.ok('version', `PostgreSQL ${version} is supported`);
  if (isStandby)
    report.problem('writes', `this server is a standby, which accepts no writes: set ${setting} to the primary`);
  else if (isReadOnly)
    report.problem(
      'writes',
      `the database accepts no writes (default_transaction_read_only): find out who set this, often because the disk is full, and run ` +
        `alter database ${name} reset default_transaction_read_only`,
    );
  checkClock(report, address, facts.now - (asked + Date.now()) / 2, Date.now() - asked);
  return facts;
}

function checkConnections(report: Report, limit: number, used: number, database: Database): void {
  const opened = database.opened(limit);
  const { connections, inQuarantine = 0, by } = opened;
  const hasBudget = opened.inQuarantine !== undefined;
  const need = `${by} can open ${connections}${hasBudget ? `, and ${inQuarantine} more while crashes are isolated` : ''}`;
  if (limit < connections + inQuarantine)
    report.warning(
      'connections',
      `only ${limit} connections are allowed, but ${need}: raise max_connections, or the limit of the user or ` +
        `database${hasBudget ? `, or lower DESTINATION_CONNECTIONS if it is above ${BUDGETS.smallest}` : ''}`,
    );
  else if (used > limit * ALMOST_ALL)
    report.warning(
      'connections',
      `${used} of ${limit} connections are in use: raise max_connections, or stop programs that hold many (select * from pg_stat_activity)`,
    );
  else report.ok('connections', `${used} of ${limit} connections are in use; ${need}`);
}

async function checkSettings(report: Report, client: pg.Client): Promise<void> {
  for (const warning of await findUnsuitable(client, 'server')) report.warning('server settings', warning);
  for (const { name, found, wanted, otherwise, scope, isSuitable } of await readServerSettings(client))
    if (!isSuitable && scope === 'all')
      report.ok('server settings', `${name} is ${found}. Our connections set it to ${wanted}, because ${otherwise}`);
  const skipsStandby = `select where current_setting('synchronous_commit') = 'local' and current_setting('synchronous_standby_names') <> ''`;
  if (await hasRow(client, skipsStandby))
    report.warning(
      'server settings',
      'with synchronous_commit = local, commits do not wait for the synchronous standby, so a failover can lose them: set it to on for this user',
    );
}

const POOLERS = {
  session: 'a pooler in session mode is in between; its default_pool_size must cover the connections of all processes',
  transaction:
    'a pooler in transaction mode is in between, so an idle lane may start a job up to a second later. Slow store calls can occupy all ' +
    'its server connections and delay lease renewals: keep DESTINATION_CONNECTIONS, summed over all consumers, below its pool size',
};

/** Resolves with undefined if the connection goes through an unsupported pooler. */
async function checkPooler(
  report: Report,
  client: pg.Client,
  { url, isSource }: Database,
): Promise<Session | undefined> {
  try {
    const session = await openSession(client, url);
    if (isSource && session.poolMode === 'transaction') throw sourceNeedsSession();
    if (session.poolMode) report.ok('pooler', POOLERS[session.poolMode]);
    return session;
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    report.problem('pooler', error.message);
    return undefined;
  }
}

async function checkSteps(
  report: Report,
  client: pg.Client,
  steps: Steps,
  { MIGRATE }: NodeJS.ProcessEnv,
): Promise<void> {
  const all = namesOf(steps);
  const names = all.length > 4 ? `${all.slice(0, 3).join(', ')} and ${all.length - 3} more` : all.join(', ');
  const grants = await findMissingGrants(client, steps);
  const damage = steps.flat().find((step) => step.damage)?.damage;
  if (damage) report.problem('migrations', damage);
  else if (grants.length > 0)
    report.problem(
      'migrations',
      `pending: ${names}. The user may not run them. Run order-ingestion migrate as a role that may, or as an administrator, run: ${grants.join('; ')}`,
    );
  else if (MIGRATE === 'off') report.problem('migrations', `pending: ${names}. Run: order-ingestion migrate`);
  else report.ok('migrations', `pending: ${names}. Processes run them when they start`);
}

/** Returns the grants an administrator must run before the steps can be applied. */
async function findMissingGrants(client: pg.Client, steps: Steps): Promise<string[]> {
  const grants = [...new Set(steps.flat().flatMap(({ grant }) => grant ?? []))];
  const missing = await rowsOf<{ sql: string }>(
    client,
    `select sql from unnest($1::text[]) with ordinality g (sql, n), substring(sql from 'on schema (\\S+)') schema
      where case when schema is null then not has_database_privilege(current_database(), 'create')
                 else not has_schema_privilege(to_regnamespace(schema), 'create') end
      order by n`,
    [grants],
  );
  return missing.map(({ sql }) => sql);
}
