// Batches many `store` calls into one transaction, each in its own savepoint. Messages are settled last, once we know which calls
// succeeded. If another process has already settled one of the messages, the batch is rolled back and the remaining calls are retried.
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

/** A pending `store` call for one attempt. */
export interface Job {
  attempt: Attempt;
  /** `attempt` plus the follow-ups sent by the latest `store` call. A retry starts over from `attempt`. */
  completed?: Attempt;
  /** The number of rollbacks caused by deadlocks or lost connections. The job only fails once this reaches `MAX_SETBACKS`. */
  setbacks: number;
  /** If true, the job runs in its own transaction. Used to find out which job in a batch the database rejects. */
  isAlone: boolean;
}

export interface StoreOptions extends RunOptions {
  /** A separate pool, used to cancel running `store` statements. */
  pool: Pool;
  sinks: Sinks;
  onFailure: (attempt: Attempt, error: unknown) => void;
}

/** Each job uses a subtransaction. PostgreSQL caches only 64 per connection, and exceeding that would slow down every query on the server. */
const MAX_JOBS = 50;
/** A transaction stops taking jobs after this many milliseconds, so that slow jobs do not prolong the locks held by earlier jobs. */
const TIME_FOR_JOBS = 100;
const MAX_SETBACKS = 3;
/**
 * A transaction that waits while holding the locks of many messages would often deadlock, so every job after the first gets a short lock
 * timeout. On timeout, the earlier jobs are committed and the blocked job is retried at the start of a new transaction.
 */
const SHORT_WAIT = `set local lock_timeout to '10ms'`;
/** Session settings, such as the tenant for row-level security, must not leak into the next message. */
const RESET = 'reset role; reset all; discard temp';
/** Releases cursors, listeners and advisory locks, which would otherwise outlive the transaction. */
const CLEAN_UP = 'close all; unlisten *; select pg_catalog.pg_advisory_unlock_all()';

/**
 * Runs jobs from the front of `queue` in one transaction, and resolves with the settled attempts. Jobs that need a retry are requeued, even
 * if this function rejects. Failed jobs go to `onFailure`, and jobs already settled by another process are dropped.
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

/** Begins a transaction and runs jobs in it, moving each successful job from `queue` to `written`. */
async function runJobs(client: pg.PoolClient, queue: Job[], written: Job[], options: StoreOptions): Promise<void> {
  const session = await sessionOf(client);
  const cancel = () => options.pool.query('select pg_cancel_backend($1)', [session.pid]);
  await client.query('begin; savepoint ingestion_store');
  const until = performance.now() + TIME_FOR_JOBS;

  /** Resolves with true if the transaction can take another job. */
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
    // Check whether the server has become read-only. If so, the probe throws, and we treat the error as an outage instead of a failed attempt.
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

/** Releases the job's savepoint and prepares for the next job. Resolves with a failure if `store` swallowed a query error. */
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

/** Settles the given jobs' messages and ends the transaction. Mutates the `written` array, leaving only the jobs that need a retry. */
async function commit(client: pg.PoolClient, written: Job[], options: StoreOptions): Promise<Attempt[]> {
  const rollBack = () => client.query(`rollback; ${CLEAN_UP}`).then((): Attempt[] => []);
  const [first, second] = written;
  if (!first) return rollBack();
  const separate = () => written.forEach((job) => (job.isAlone = true));

  try {
    // Run deferred constraints and triggers now, because the statement timeout does not apply to COMMIT.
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
  /** SQL to run after each successful job. */
  between: string;
  /** SQL that restores the connection's initial settings. */
  restore: string;
}
const sessions = new WeakMap<pg.ClientBase, Session>();

async function sessionOf(client: pg.ClientBase): Promise<Session> {
  const known = sessions.get(client);
  if (known) return known;
  // Query the backend PID, because the driver does not know it when connected through a pooler.
  const [own] = await rowsOf<{ pid: number }>(client, 'select pg_backend_pid() as pid');
  const settings = await readSessionSettings(client);
  // We reset the session after each `store` call, and must then reapply its settings. TCP settings are slow to apply, so we restore them
  // only at commit. Until then, the idle transaction timeout detects a dead client.
  const needed = settings.filter((statement) => !/^set (tcp_|lock_timeout)/.test(statement));
  const between = ['release ingestion_store', RESET, ...needed, SHORT_WAIT, 'savepoint ingestion_store'].join('; ');
  const session = { pid: own?.pid, between, restore: ['reset session authorization', ...settings].join('; ') };
  sessions.set(client, session);
  return session;
}
