// A running source attaches and detaches the tables that its patterns match. It hardly waits for a lock, and tries again later instead.
import { isDeepStrictEqual } from 'node:util';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { hasRow, type Pool, type PoolClient, withClient } from '../pool.ts';
import { planTables } from './attach.ts';
import { type Attachment, type Database, findHolder, readAttachments } from './attachments.ts';
import { detachStep } from './detach.ts';
import { askSource, onSource } from './server.ts';
import { asScript, type Step } from './steps.ts';
import { describeTable } from './table.ts';
import { warnOfPublications } from './warnings.ts';

/** Writers and migrations queue behind a request for a lock, so this is also how long they may have to wait. */
const LOCK_TIMEOUT = '100ms';
const TURN = `hashtextextended('ingestion.attach', 0)`;

/**
 * Plans and runs steps while no other process of a source does, and resolves with whether there were any. An error closes the connection,
 * which ends its transaction and its turn.
 */
export const runBriefly = (pool: Pool, plan: (client: PoolClient) => Promise<Step[]>): Promise<boolean> =>
  onSource(() =>
    withClient(pool, async (client) => {
      await client.query(`set local lock_timeout = '1s'; select pg_advisory_lock(${TURN})`);
      const steps = await plan(client);
      for (const step of steps) await client.query(asScript([step], LOCK_TIMEOUT));
      await client.query(`select pg_advisory_unlock(${TURN})`);
      return steps.length > 0;
    }),
  );

/** Attaches a table, unless it has our triggers. Rejects with an error for which `isLocked` is true if the table is busy. */
export const attachBriefly = (pool: Pool, name: string): Promise<boolean> =>
  runBriefly(pool, async (client) => {
    const table = await describeTable(client, name);
    if (table.triggers.length > 0) return [];
    const [publication] = await warnOfPublications(client);
    if (publication !== undefined) throw new ConfigurationError(publication.replace(/\.$/, ''));
    return planTables(client, [table]);
  });

/** Removes an attachment, unless it has changed since it was read, or its triggers are no longer on the table `expected`. A table that has become a partition counts as gone. */
export const detachBriefly = (pool: Pool, attachment: Attachment, expected: string | undefined): Promise<boolean> =>
  runBriefly(pool, async (client) => {
    const isSame = (await readAttachments(client)).some((one) => isDeepStrictEqual(one, attachment));
    const holder = await findHolder(client, attachment);
    const name = holder?.isPartition ? undefined : holder?.name;
    return isSame && name === expected ? [detachStep(attachment, holder)] : [];
  });

/** Whether the destination has no row of a table. Otherwise, it may have some. */
export const hasPublishedNothing = (client: Database, { namespace }: Attachment): Promise<boolean> =>
  onSource(() =>
    hasRow(client, 'select from ingestion.attached_tables where namespace = $1 and published = 0 and walk is null', [
      namespace,
    ]),
  );

/** Whether the table that now has the name of an attachment has another sort of value in a column of the key, such as UUIDs for numbers. */
export async function hasOtherKeyTypes(client: Database, { namespace }: Attachment): Promise<boolean> {
  const found = await askSource(client, {
    text: `
      select from ingestion.attached_tables a
             join pg_attribute on attrelid = to_regclass(a.name) and attname = any (a.key::name[])
             join pg_type present on present.oid = atttypid
             join pg_type past on past.oid = split_part(a.definition #>> array['columns', attname::text, 'identity'], ' ', 2)::oid
       where namespace = $1 and present.typcategory <> past.typcategory`,
    values: [namespace],
  });
  return found.length > 0;
}
