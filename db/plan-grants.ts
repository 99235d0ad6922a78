import type pg from 'pg';
import { ConfigurationError } from '../runtime/configuration.ts';
import { isDatabaseError } from './errors.ts';
import { LOG_SCHEMA } from './attempt-log/postgres.ts';
import { DESTINATION_SCHEMA } from './destination/prepare.ts';
import { hasRow } from './pool.ts';
import { findMissingAccess, needsOfProcesses, planDefaults } from './schema/access.ts';
import { CLIENTS, DATA_READER, type Needs, OUTBOX_SENDER } from './schema/roles.ts';

export type Purpose = 'process' | keyof typeof CLIENTS;

/** Lists the statements that a role still needs in this database, which may be the destination, the attempt log, a source or all of them. */
export async function planRoleGrants(client: pg.ClientBase, purpose: Purpose, role: string): Promise<string[]> {
  if (!(await hasRow(client, 'select from pg_roles where rolname = $1', [role])))
    throw new ConfigurationError(`There is no database role ${role}. Create it first`);
  const has = (schema: string, table: string) =>
    hasRow(client, 'select from pg_class where relnamespace = to_regnamespace($1) and relname = $2', [schema, table]);
  const wanted: [schema: string, Needs][] = [];
  for (const own of purpose === 'process' ? [DESTINATION_SCHEMA, LOG_SCHEMA] : [DESTINATION_SCHEMA])
    if (await has(own.schema, 'store_format'))
      wanted.push([own.schema, purpose === 'process' ? await needsOfProcesses(own) : CLIENTS[purpose]]);
  if (purpose === 'reader' && wanted.length > 0) wanted.push(['ingestion', DATA_READER]);
  if (purpose === 'sender' && (await has('ingestion', 'outbox_sent'))) wanted.push(['ingestion', OUTBOX_SENDER]);
  if (wanted.length === 0)
    throw new ConfigurationError(
      `This database has none of the objects that the ${purpose} uses. If it is the destination, first run: order-ingestion migrate`,
    );

  const statements: string[] = [];
  for (const [schema, needs] of wanted) {
    const { grants, policies } = await findMissingAccess(client, schema, needs, role);
    statements.push(...grants, ...policies, ...(purpose === 'process' ? await planDefaults(client, schema, role) : []));
  }
  return [...new Set(statements)];
}

/** Runs the plan in one transaction, and resolves with its statements. */
export async function applyRoleGrants(client: pg.ClientBase, purpose: Purpose, role: string): Promise<string[]> {
  const refusal =
    'This user may not grant these permissions. Connect as the owner of our schema, or leave out --apply and give the statements to an administrator';
  const statements = await planRoleGrants(client, purpose, role);
  await client.query('begin');
  try {
    // A new policy locks its table, and senders queue up behind a waiting lock.
    await client.query([`set local lock_timeout = '500ms'`, ...statements].join('; '));
    // PostgreSQL only warns if the user has a privilege, but may not pass it on.
    if ((await planRoleGrants(client, purpose, role)).length > 0) throw new ConfigurationError(refusal);
    await client.query('commit');
    return statements;
  } catch (error) {
    await client.query('rollback');
    if (isDatabaseError(error, 'lock_not_available', 'deadlock_detected'))
      throw new ConfigurationError('Other transactions are using our tables, so nothing was changed. Try again');
    throw isDatabaseError(error, 'insufficient_privilege') ? new ConfigurationError(refusal) : error;
  }
}
