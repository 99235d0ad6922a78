import { setTimeout } from 'node:timers/promises';
import pg from 'pg';
import { CodedError, reasonOf } from '../../runtime/errors.ts';
import { isDatabaseError } from '../../db/errors.ts';

/** SQL that runs in its own transaction and locks at most one application table. */
export interface Step {
  /** The name of the object being changed, such as a table. */
  subject: string;
  sql: string;
  /** True if the step creates tables or columns, which would be missing on logical replication subscribers. */
  addsTables?: boolean;
  /** True if the step has the grants for its own table, and leaves the others to a later step. */
  hasGrants?: boolean;
}

/** How long to retry a step while its table is busy, in milliseconds. */
const RETRY_FOR = 60_000;
/** Minimum delay between retries, in milliseconds. */
const SHORTEST_PAUSE = 50;

/** Runs the steps in order. If a step fails, earlier steps are not rolled back. */
export async function runPlan(client: pg.ClientBase, steps: readonly Step[]): Promise<void> {
  for (const step of steps) await runStep(client, step);
}

/** Renders the steps as a script that an administrator can run as is. */
export const asScript = (steps: readonly Step[], lockTimeout = '2s'): string =>
  steps.map(({ sql }) => `begin;\nset local lock_timeout = '${lockTimeout}';\n${sql}\ncommit;\n`).join('\n');

async function runStep(client: pg.ClientBase, step: Step): Promise<void> {
  const giveUpAt = Date.now() + RETRY_FOR;
  for (;;) {
    const startedAt = Date.now();
    try {
      await client.query(asScript([step]));
      return;
    } catch (error) {
      await client.query('rollback');
      if (!isDatabaseError(error, 'lock_not_available', 'deadlock_detected')) throw failureOf(step, error);
      if (Date.now() >= giveUpAt) {
        const why = `transactions or a vacuum have been using ${step.subject} for a minute. Repeat the command when it is less busy`;
        throw new CodedError('TABLE_BUSY', why, { cause: error });
      }
      // Back off for longer than the attempt blocked writers, so they can catch up.
      await setTimeout(SHORTEST_PAUSE + 1.5 * (Date.now() - startedAt));
    }
  }
}

function failureOf({ subject }: Step, error: unknown): CodedError {
  const reason = reasonOf(error);
  const remedy = reason.includes('must be owner')
    ? 'Run the command as the role that attached the table'
    : 'This user needs the permissions SELECT and TRIGGER on each table and partition, and a schema "ingestion" of its own: create schema ' +
      'ingestion authorization USER';
  const advice = isDatabaseError(error, 'insufficient_privilege')
    ? `. ${remedy}. Or let an administrator run what --dry-run prints`
    : '';
  return new CodedError('ATTACH_FAILED', `${subject}: ${reason}${advice}`, { cause: error });
}

/** Dollar-quotes a function body, choosing a tag that does not occur in the body. */
export function dollarQuoted(body: string): string {
  let tag = '$$';
  while (`${body}\n`.includes(tag)) tag = `$_${tag.slice(1)}`;
  return `${tag}${body}\n${tag}`;
}

/**
 * SQL that makes our transaction fail instead of deadlocking with the application. If we wait for a writer that is waiting for us,
 * PostgreSQL aborts the writer after `deadlock_timeout`, so we must give up sooner. Place this SQL after the step's first lock. Set
 * `isExclusive` if the step's later locks also block readers.
 */
export function avoidDeadlock(table: string, isExclusive: boolean): string {
  const readers = isExclusive ? '' : ` and mode not in ('AccessShareLock', 'RowShareLock')`;
  return `
-- From here on, this transaction fails rather than cause a deadlock.
do ${dollarQuoted(`
declare
  tables oid[] := array(with recursive tree (id) as (
    select ${pg.escapeLiteral(table)}::regclass::oid union select inhrelid from pg_inherits join tree on id = inhparent) table tree);
begin
  if exists (select from pg_locks
              where granted and relation = any (tables)${readers} and pid in (select pid from pg_locks where not granted)
                and database = (select oid from pg_database where datname = current_database())) then
    raise lock_not_available using message = 'a transaction that uses the table is waiting for a lock. Try again';
  end if;
  perform set_config('lock_timeout', greatest(1, least(setting::int, 2000) / 2 / (cardinality(tables) + 2))::text, true)
     from pg_settings where name = 'deadlock_timeout';
end`)};
`;
}
