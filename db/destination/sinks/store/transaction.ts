// The `store` calls of many messages share a transaction. Each runs in a savepoint, and the messages are settled last, when it is known
// which of them have succeeded. If another process has settled one of them first, everything is rolled back and the others run again.
import type pg from 'pg';
import { TransientError } from '../../../../messages/failure.ts';
import type { Attempt } from '../../../../messages/message.ts';
import { isDatabaseError, isTemporary, lacksCharacter } from '../../../errors.ts';
import { type Pool, rowsOf, withClient } from '../../../pool.ts';
import { escapeAttempt } from '../../messages/encoding.ts';
import { probeDestination } from '../../probes.ts';
import { settleSuccesses } from '../../messages/settle.ts';
import { readSessionSettings } from '../../access/user-sessions.ts';
import type { Sinks } from '../sinks.ts';
import { ignoredError, isInFailedTransaction, type RunOptions, runStore } from './run.ts';

/** An attempt whose `store` has to run. */
export interface Job {
  attempt: Attempt;
  /** The attempt with the follow-ups of the last call of `store`. Each call starts again from `attempt`. */
  completed?: Attempt;
  /** How often it was rolled back after a deadlock or a lost connection. That only counts as a failure if it keeps happening. */
  setbacks: number;
  /** If true, the job gets a separate transaction, to find out which of several jobs the database refuses. */
  isAlone: boolean;
}

export interface StoreOptions extends RunOptions {
  /** A separate pool, for canceling the statements of the transactions. */
  pool: Pool;
  sinks: Sinks;
  onFailure: (attempt: Attempt, error: unknown) => void;
}

/** PostgreSQL caches 64 subtransactions for each connection. More of them would slow down every query on the server. */
const MAX_JOBS = 50;
/** Milliseconds after which a transaction takes no more jobs, so that slow ones do not keep the locks of others. */
const TIME_FOR_JOBS = 100;
const MAX_SETBACKS = 3;
/**
 * Transactions that collect the locks of many messages would deadlock all the time. So a job that is not the first waits only this long for
 * a lock. Then the jobs before it are committed, and it runs again as the first of another transaction.
 */
const SHORT_WAIT = `set local lock_timeout to '10ms'`;
/** Settings such as the tenant of row-level security must not reach the next message. */
const RESET = 'reset role; reset all; discard temp';
/** Cursors, listeners and advisory locks would outlive the transaction. */
const CLEAN_UP = 'close all; unlisten *; select pg_catalog.pg_advisory_unlock_all()';

/**
 * Runs jobs from the front of `queue` in one transaction, and resolves with the attempts that it has settled. Jobs that have to run again
 * return to the queue, even if it rejects. Failed jobs go to `onFailure`, and jobs that another process has settled are dropped.
 */
export async function storeSome(stores: Pool, queue: Job[], options: StoreOptions): Promise<Attempt[]> {
  const written: Job[] = [];
  try {
    return await withClient(stores, async (client) => {
      await runJobs(client, queue, written, options);
      return commit(client, written, options);
    });
  } finally {
    queue.unshift(...written);
  }
}

/** Begins a transaction, and moves the jobs that succeed in it from `queue` to `written`. */
async function runJobs(client: pg.PoolClient, queue: Job[], written: Job[], options: StoreOptions): Promise<void> {
  const session = await sessionOf(client);
  const cancel = () => options.pool.query('select pg_cancel_backend($1)', [session.pid]);
  await client.query('begin; savepoint ingestion_store');
  const until = performance.now() + TIME_FOR_JOBS;

  /** Resolves with whether the transaction may take another job. */
  async function runJob(job: Job): Promise<boolean> {
    const isFirst = written.length === 0;
    const run = await runStore(client, job.attempt, cancel, options);
    const hadToWait = !isFirst && run.errors.some((error) => isDatabaseError(error, 'lock_not_available'));
    const failure = run.failure ?? (hadToWait ? { error: undefined } : await keepWrites(client, session, run.errors));
    if (!failure) {
      job.completed = run.completed;
      written.push(job);
      return !job.isAlone && !run.hasSetConstraints;
    }
    await client.query('rollback to ingestion_store');
    const full = run.errors.find((error) => isDatabaseError(error, 'disk_full'));
    if (full) throw full;
    // This rejects if the server has become read-only, which is an outage.
    if (!hadToWait && run.errors.some(isTemporary)) await probeDestination(client);
    const hasConflict = run.errors.some(isConflict);
    if (hadToWait || options.cutOff.aborted || (hasConflict && (job.setbacks += 1) < MAX_SETBACKS)) {
      queue.unshift(job);
      return false;
    }
    options.onFailure(job.attempt, failure.error);
    return true;
  }

  for (let [job] = queue; job && !options.cutOff.aborted; [job] = queue) {
    if (job.isAlone && written.length > 0) return;
    queue.shift();
    try {
      if (!(await runJob(job))) return;
    } catch (cause) {
      if (isDatabaseError(cause, 'disk_full', 'read_only_sql_transaction') || (job.setbacks += 1) < MAX_SETBACKS)
        queue.unshift(job);
      else options.onFailure(job.attempt, new TransientError('store lost its connection repeatedly', { cause }));
      throw cause;
    }
    if (written.length >= MAX_JOBS || performance.now() > until) return;
  }
}

const isConflict = (error: unknown): boolean => isDatabaseError(error, 'deadlock_detected', 'serialization_failure');

/** Keeps the writes of a job, and prepares for the next. Resolves with a failure if `store` has ignored the error of a statement. */
async function keepWrites(client: pg.ClientBase, { between }: Session, errors: readonly unknown[]) {
  try {
    await client.query(between);
    return undefined;
  } catch (error) {
    if (!isInFailedTransaction(error)) throw error;
    return { error: ignoredError(errors) };
  }
}

const completedOf = ({ attempt, completed = attempt }: Job): Attempt => completed;

/** Settles the messages of `written` and ends the transaction. Leaves those jobs in `written` that have to run again. */
async function commit(client: pg.PoolClient, written: Job[], options: StoreOptions): Promise<Attempt[]> {
  const rollBack = () => client.query(`rollback; ${CLEAN_UP}`).then((): Attempt[] => []);
  const [first, second] = written;
  if (!first) return rollBack();
  const separate = () => written.forEach((job) => (job.isAlone = true));

  try {
    // Deferred constraints and triggers are checked here, because a commit cannot time out.
    await client.query(
      `release ingestion_store; ${(await sessionOf(client)).restore}; set local statement_timeout to ${options.timeout}; set constraints all immediate;
       reset statement_timeout; set local enable_seqscan to off; set local jit to off`,
    );
  } catch (error) {
    if (!isDatabaseError(error) || (isTemporary(error) && !isDatabaseError(error, 'query_canceled'))) throw error;
    await rollBack();
    if (second) separate();
    else {
      written.length = 0;
      options.onFailure(first.attempt, error);
    }
    return [];
  }

  const attempts = written.map(completedOf);
  let settled: Attempt[];
  try {
    settled = await settleSuccesses(client, attempts, options.sinks);
  } catch (error) {
    if (!lacksCharacter(error)) throw error;
    if (second) separate();
    else first.attempt = escapeAttempt(first.attempt, (first.setbacks += 1) > 1);
    return rollBack();
  }
  if (settled.length < attempts.length) {
    written.splice(0, Infinity, ...written.filter((job) => settled.includes(completedOf(job))));
    return rollBack();
  }
  await client.query(`${CLEAN_UP}; commit`);
  written.length = 0;
  return attempts;
}

interface Session {
  pid: number | undefined;
  /** Runs after each job that has succeeded. */
  between: string;
  /** Restores all settings of the new connection. */
  restore: string;
}
const sessions = new WeakMap<pg.ClientBase, Session>();

async function sessionOf(client: pg.ClientBase): Promise<Session> {
  const known = sessions.get(client);
  if (known) return known;
  // Behind a pooler, the driver does not know the process ID of the server.
  const [own] = await rowsOf<{ pid: number }>(client, 'select pg_backend_pid() as pid');
  const settings = await readSessionSettings(client);
  // The timeout for idle transactions also notices a dead client, so the slow settings of the socket can wait until the commit.
  const needed = settings.filter((statement) => !/^set (tcp_|lock_timeout)/.test(statement));
  const between = ['release ingestion_store', RESET, ...needed, SHORT_WAIT, 'savepoint ingestion_store'].join('; ');
  const session = { pid: own?.pid, between, restore: ['reset session authorization', ...settings].join('; ') };
  sessions.set(client, session);
  return session;
}
