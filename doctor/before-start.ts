// A service without a config fails fast. With a config, it waits for its database, because a deploy may start both at once.
import type pg from 'pg';
import { destinationIn, type DatabaseOptions } from '../config/database.ts';
import { Client } from '../db/client.ts';
import { isTiedToBroker } from '../db/destination/recovery/pairing.ts';
import { rowsOf, TIMEOUTS } from '../db/pool.ts';
import { closeClient } from '../db/pooler.ts';
import { ConfigurationError } from '../runtime/configuration.ts';
import { responseTimeout } from '../runtime/response-timeout.ts';
import { explainConnectionError } from './connection-errors.ts';
import { targetOf } from '../runtime/connection-errors.ts';

const NO_URL =
  'databaseUrl is not set. Pass the URL of your PostgreSQL database, such as postgres://user:password@localhost:5432/app. ' +
  'If your code reads it from an environment variable, set that variable';

/** Starting without a broker would untie the database from RabbitMQ, which only an explicit `broker: false` may do. */
const HAS_BROKER =
  'this database is used with RabbitMQ, but a list of kinds runs without a broker. Pass your config instead, or use another database';

/** Resolves with the destination's URL. Rejects with a `ConfigurationError` that says what to do if the database cannot be used. */
export async function requireDatabase(
  env: NodeJS.ProcessEnv,
  { databaseUrl }: DatabaseOptions,
  { hasBroker = false } = {},
): Promise<string> {
  const url = destinationIn(env);
  if (url === undefined) throw new ConfigurationError(NO_URL);
  const client = new Client({ connectionString: url, connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection) });
  const setting = databaseUrl ? 'databaseUrl' : 'DESTINATION_DATABASE_URL';
  const fault = await client
    .connect()
    .then(() => findFault(client, env.ATTEMPT_LOG_URL ? ['ingestion'] : ['ingestion', 'ingestion_log'], hasBroker))
    .catch((error: unknown) => explainConnectionError(error, targetOf({ [setting]: url }, setting, url, 5432)))
    .finally(() => closeClient(client));
  if (fault !== undefined) throw new ConfigurationError(fault);
  return url;
}

const DENIED_SCHEMAS = `
  select name, oid is not null as exists, quote_ident(current_user) as role, quote_ident(current_database()) as database
    from unnest($1::text[]) as name left join pg_namespace on nspname = name
   where not coalesce(has_schema_privilege(oid, 'usage'), has_database_privilege(current_database(), 'create'))
   order by name`;

async function findFault(
  client: pg.Client,
  schemas: readonly string[],
  hasBroker: boolean,
): Promise<string | undefined> {
  type Denied = Record<'name' | 'role' | 'database', string> & { exists: boolean };
  const [denied] = await rowsOf<Denied>(client, DENIED_SCHEMAS, [schemas]);
  if (denied) {
    const { name, exists, role, database } = denied;
    return exists
      ? `role ${role} may not use the schema ${name}. Connect as the role that has created it, or see docs/database.md#separate-roles`
      : `role ${role} may not create the schema ${name}. Connect as the database's owner, or have the owner run: grant create on database ${database} to ${role}`;
  }
  if (hasBroker) return undefined;
  return (await isTiedToBroker(client)) ? HAS_BROKER : undefined;
}
