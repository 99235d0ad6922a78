// While a source runs, updates our triggers and other objects in the application's database after an upgrade or a migration.
import type pg from 'pg';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { reasonOf } from '../../runtime/errors.ts';
import type { Logger } from '../../runtime/logger.ts';
import { isDatabaseError } from '../../db/errors.ts';
import { type Database, type Pool, withClient } from '../../db/pool.ts';
import { planMissingGrants, planOwners, planRefresh, withGrants } from './attach.ts';
import { type Attachment, readAttachments } from './attachments.ts';
import { runBriefly } from './by-source.ts';
import { planIndexes } from './indexes.ts';
import { hasOutbox, OUTBOX } from './outbox.ts';
import { isLocked } from './pages.ts';
import { isStandby, onSource } from './server.ts';
import { planShared, SHARED } from './shared.ts';
import type { Step } from './steps.ts';

export const OUTDATED =
  'Schema ingestion has outdated functions, which can make writes and migrations of the application fail. ' +
  'Run: order-ingestion attach DATABASE_URL. If this user may not, let an administrator run what the command prints with --dry-run';

/** Retry delays for a failed update, in milliseconds. Every attempt on a busy table stalls its writers. */
const RETRY = { busy: 5_000, refused: 60_000 };

const LIST = 'ingestion.attached_tables';

type Plan = (client: pg.ClientBase) => Promise<Step[]>;

const attachmentsOf = async (client: Database, system: string): Promise<Attachment[]> =>
  (await readAttachments(client)).filter(({ stem, source = system }) => stem !== undefined && source === system);

/** Checks whether the functions that all tables share need updating. Read-only. */
export const isOutdated = async (client: pg.ClientBase): Promise<boolean> =>
  (await hasOutbox(client)) && (await planShared(client)).length > 0;

interface Options {
  pool: Pool;
  system: string;
  /** If false, the source checks for pending updates but does not apply them. */
  migrates: boolean;
  logger: Logger;
}

/**
 * Returns a function that tries to update our triggers and SQL functions, and resolves with true if the shared ones remain outdated. Its
 * argument lists the tables that have not changed since the last call. It only rejects if the database is unavailable.
 */
export function createUpdater({ pool, system, migrates, logger }: Options) {
  /** The next retry time for each table or schema whose update is unfinished. */
  const pending = new Map<string, number>();
  /** Whether a pass has been completed. Later ones skip the shared objects and the unchanged tables. */
  let hasPassed = false;

  /** Tries to update one table or schema, and resolves with true if it is up to date. `warns` logs the first failure. */
  async function update(subject: string, plan: Plan, { warns = false } = {}): Promise<boolean> {
    const steps = await onSource(() => withClient(pool, plan));
    const retryAt = pending.get(subject) ?? 0;
    if (steps.length > 0) {
      pending.set(subject, retryAt);
      if (!migrates || performance.now() < retryAt) return false;
      try {
        await runBriefly(pool, async (client) => withGrants(await plan(client)));
        logger.info(subject === LIST ? `indexed ${subject}` : `updated the triggers and functions of ${subject}`);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        pending.set(subject, performance.now() + (isLocked(error) ? RETRY.busy : RETRY.refused));
        if (retryAt === 0 && warns) logger.warn(`could not update ${subject} yet: ${reasonOf(error)}`);
        return false;
      }
    }
    pending.delete(subject);
    return true;
  }

  let wasOutdated = false;

  async function updateAll(unchanged: readonly string[]): Promise<boolean> {
    const skipped = new Set(hasPassed ? unchanged : []);
    if ((await isStandby(pool)) || !(await hasOutbox(pool))) return false;
    await update(OUTBOX, planOwners, { warns: true });
    if (!hasPassed && !(await update(SHARED, planShared, { warns: true }))) return true;
    if (!hasPassed) await update(LIST, (client) => planIndexes(client, 0));
    const due = (await attachmentsOf(pool, system)).filter(({ name }) => !skipped.has(name) || pending.has(name));
    for (const one of due) await update(one.name, (client) => planRefresh(client, one));
    if (due.length > 0) await update(SHARED, planMissingGrants);
    hasPassed = true;
    return false;
  }

  return async (unchanged: readonly string[]): Promise<boolean> => {
    try {
      wasOutdated = await updateAll(unchanged);
    } catch (error) {
      // If our own tables cannot be read, `openTables` reports the reason.
      if (!isRefusal(error)) throw error;
    }
    return wasOutdated;
  };
}

export const isRefusal = (error: unknown): boolean =>
  isDatabaseError(error) || isLocked(error) || error instanceof ConfigurationError;
