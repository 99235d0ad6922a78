// Migrates the database when a source starts, unless an operator has to choose the role or the moment.
import type pg from 'pg';
import { hasRow, type Pool } from '../../../db/pool.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { runBriefly } from '../by-source.ts';
import type { Step } from '../steps.ts';
import { changesOf } from '../table.ts';
import { isRefusal } from '../updates.ts';
import { warnOfPublications } from '../warnings.ts';
import { readOldLists } from './lists.ts';
import { adviseMigration } from './old-form.ts';
import { planMigration } from './plan.ts';

/** Writers wait while a change list is converted, so a source leaves longer lists to an operator. */
const MAX_ENTRIES = 100_000;

interface Options {
  pool: Pool;
  migrates: boolean;
  logger: Logger;
}

/** If the source cannot migrate its database, changes nothing and rejects with a `ConfigurationError` that says what to run. */
export async function migrateAtStart({ pool, migrates, logger }: Options): Promise<void> {
  const advice = await adviseMigration(pool);
  if (advice === undefined) return;
  const refusal = (why: string) => new ConfigurationError(`${advice}. The source cannot do it: ${why}`);
  if (!migrates) throw refusal('MIGRATE is off');
  try {
    if (await runBriefly(pool, planQuietMigration)) logger.info('migrated schema ingestion');
  } catch (error) {
    throw isRefusal(error) ? refusal(reasonOf(error)) : error;
  }
}

/** Rejects if the migration would break the subscribers of logical replication, or block writers for long. */
async function planQuietMigration(client: pg.ClientBase): Promise<Step[]> {
  const steps = await planMigration(client);
  if (steps.some(({ addsTables }) => addsTables) && (await warnOfPublications(client)).length > 0)
    throw new ConfigurationError('a publication includes our tables, and its subscribers would lack the new ones');
  for (const list of (await readOldLists(client)).map(changesOf))
    if (await hasRow(client, `select from ${list} offset ${MAX_ENTRIES} limit 1`))
      throw new ConfigurationError(
        `${list} has more than ${MAX_ENTRIES} entries, and writers have to wait while they are converted`,
      );
  return steps;
}
