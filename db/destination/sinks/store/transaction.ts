// Runs many calls of `store` or `storeMany` in one transaction, each in its own savepoint. Messages are settled last, once we know which calls
// succeeded. If another process has already settled one of the messages, the transaction is rolled back and the calls run again without it.
import type pg from 'pg';
import { failureOf, TransientError, unavailableService } from '../../../../messages/failure.ts';
import { groupHoldOf } from '../../../../messages/group-hold.ts';
import type { Attempt } from '../../../../messages/message.ts';
import { cancelStatement } from '../../../cancel.ts';
import { isDatabaseError, isInFailedTransaction, isTemporary, lacksCharacter } from '../../../errors.ts';
import { type Pool, withClient } from '../../../pool.ts';
import { CLEAN_UP, dropLeftovers } from '../../../session.ts';
import { escapeAttempt } from '../../messages/encoding.ts';
import { probeDestination } from '../../probes.ts';
import { settleInTransaction } from '../../messages/settle.ts';
import type { Sinks } from '../sinks.ts';
import { begin, type Script } from './begin.ts';
import { isBatch, type Job, singlesOf, split } from './jobs.ts';
import { ignoredError, type RunOptions, runStore } from './run.ts';

export interface StoreOptions extends RunOptions {
  sinks: Sinks;
  onFailure: (attempt: Attempt, error: unknown) => void;
}

/** Each job uses a subtransaction. PostgreSQL caches only 64 per connection, and exceeding that would slow down every query on the server. */
export const MAX_JOBS = 50;
/** A transaction stops taking jobs after this many milliseconds, so that slow jobs do not prolong the locks held by earlier jobs. */
const TIME_FOR_JOBS = 100;
/** Deadlocks and lost connections only fail an attempt once it has had this many. */
const MAX_SETBACKS = 3;

/**
 * Runs jobs from the front of `queue` in one transaction, and resolves with the settled attempts. Jobs that need a retry are requeued, even
 * if this function rejects. Failed attempts go to `onFailure`, and those already settled by another process are dropped.
 */
export async function storeSome(stores: Pool, queue: Job[], options: StoreOptions): Promise<Attempt[]> {
  const written: Job[] = [];
  try {
    return await withClient(stores, async (client) => {
      // Lanes with the same settings use each other's connections.
      if ((lastUsers.get(client) ?? stores) !== stores) await dropLeftovers(client);
      lastUsers.set(client, stores);
      const script = await begin(client);
      await runJobs(client, script, queue, written, options);
      return commit(client, script, written, options);
    });
  } finally {
    queue.unshift(...written);
  }
}

const lastUsers = new WeakMap<pg.ClientBase, Pool>();

/** Runs jobs in the transaction, moving each successful job from `queue` to `written`. */
async function runJobs(
  client: pg.PoolClient,
  script: Script,
  queue: Job[],
  written: Job[],
  options: StoreOptions,
): Promise<void> {
  const cancel = () => cancelStatement(client);
  const until = performance.now() + TIME_FOR_JOBS;

  /** Resolves with true if the transaction can take another job. */
  async function runJob(job: Job): Promise<boolean> {
    const isFirst = written.length === 0;
    const run = await runStore(client, job.attempts, cancel, options);
    const hadToWait = !isFirst && run.errors.some((error) => isDatabaseError(error, 'lock_not_available'));
    const failure = run.failure ?? (hadToWait ? { error: undefined } : await keepWrites(client, script, run.errors));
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
    // A batch is split after its first deadlock, because smaller batches hold fewer locks.
    const mayRepeat = hasConflict && job.attempts.length === 1;
    if (hadToWait || options.cutOff.aborted || (mayRepeat && (job.setbacks += 1) < MAX_SETBACKS)) {
      queue.unshift(job);
      return false;
    }
    queue.unshift(...failOrSplit(job, failure.error, run.hasTimedOut, options));
    return !hasConflict;
  }

  for (let [job] = queue; job && !options.cutOff.aborted; [job] = queue) {
    if (job.isAlone && written.length > 0) return;
    queue.shift();
    try {
      if (!(await runJob(job))) return;
    } catch (cause) {
      if (isDatabaseError(cause, 'disk_full', 'read_only_sql_transaction')) queue.unshift(job);
      // If a message breaks the connection, halving would do so at every step, which would look like a long outage.
      else if (job.attempts.length > 1) queue.unshift(...singlesOf(job));
      else if ((job.setbacks += 1) < MAX_SETBACKS) queue.unshift(job);
      else options.onFailure(job.attempts[0], new TransientError('store lost its connection repeatedly', { cause }));
      throw cause;
    }
    if (written.length >= MAX_JOBS || performance.now() > until) return;
  }
}

/** Handles a failed call, and returns the jobs that replace it. An attempt only fails if it was alone in its call, or if the whole lane has to wait. */
function failOrSplit(job: Job, error: unknown, hasTimedOut: boolean, { onFailure, logger }: StoreOptions): Job[] {
  const [first, second] = job.attempts;
  if (!second || (unavailableService(error) !== undefined && !groupHoldOf(error))) {
    for (const attempt of job.attempts) onFailure(attempt, error);
    return [];
  }
  // The error may quote any message of the batch, so its text is omitted if the kind has hidden fields.
  const mayQuote = 'kind' in first.outcome && !first.outcome.kind.hide;
  if (!job.search)
    logger.info(
      {
        kind: first.message.kind,
        messages: job.attempts.length,
        timed_out: hasTimedOut,
        ...(mayQuote && { error: failureOf(error).message }),
        ...(isDatabaseError(error) && { sqlstate: error.code }),
      },
      'storeMany failed, splitting the batch',
    );
  return split(job, hasTimedOut);
}

const isConflict = (error: unknown): boolean => isDatabaseError(error, 'deadlock_detected', 'serialization_failure');

/** Releases the job's savepoint and prepares for the next job. Resolves with a failure if `store` swallowed a query error. */
async function keepWrites(client: pg.ClientBase, { between }: Script, errors: readonly unknown[]) {
  try {
    await client.query(between);
    return undefined;
  } catch (error) {
    if (!isInFailedTransaction(error)) throw error;
    return { error: ignoredError(errors) };
  }
}

/** What a `store` has sent with `sendIn` is accepted after this time, so it can have the unique key of its sender. See `freeKey`. */
const NOTE_END = `pg_catalog.set_config('ingestion.ended_at', pg_catalog.to_json(pg_catalog.clock_timestamp()) #>> '{}', true)`;

const completedOf = ({ attempts, completed = attempts }: Job): Attempt[] => completed;

/** Settles the given jobs' messages and ends the transaction. Mutates the `written` array, leaving only the jobs that need a retry. */
async function commit(
  client: pg.PoolClient,
  script: Script,
  written: Job[],
  options: StoreOptions,
): Promise<Attempt[]> {
  const rollBack = () => client.query(`rollback; ${CLEAN_UP}`).then((): Attempt[] => []);
  const [first, second] = written;
  if (!first) return rollBack();
  const separate = () => written.forEach((job) => (job.isAlone = true));

  const attempts = written.flatMap(completedOf);
  // A `store` may have called `cancelIn`, which needs these IDs. See functions/cancel-in.sql.
  const ids = client.escapeLiteral(`{${attempts.map(({ message }) => message.messageId).join()}}`);
  const { restore, forSettling } = script;
  try {
    // Run deferred constraints and triggers now, because the statement timeout does not apply to COMMIT.
    await client.query(
      `release ingestion_store; ${restore}; set local statement_timeout to ${options.timeout};
       select from pg_catalog.set_config('ingestion.settling', ${ids}, true), ${NOTE_END} as ended_at;
       set constraints all immediate; reset statement_timeout; ${forSettling}`,
    );
  } catch (error) {
    if (!isDatabaseError(error) || (isTemporary(error) && !isDatabaseError(error, 'query_canceled'))) throw error;
    await rollBack();
    separate();
    if (!second) written.splice(0, 1, ...failOrSplit(first, error, isDatabaseError(error, 'query_canceled'), options));
    return [];
  }

  let settled: Attempt[];
  try {
    settled = await settleInTransaction(client, attempts, options.sinks);
  } catch (error) {
    if (!lacksCharacter(error)) throw error;
    if (second) separate();
    else if (attempts.length > 1) written.splice(0, 1, ...split({ ...first, isAlone: true }, false));
    else first.attempts = [escapeAttempt(first.attempts[0], (first.setbacks += 1) > 1)];
    return rollBack();
  }
  if (settled.length < attempts.length) {
    const won = new Set(settled.map(({ message }) => message));
    for (const job of written.splice(0)) {
      const rest = job.attempts.filter(({ message }) => won.has(message));
      if (isBatch(rest)) written.push({ ...job, attempts: rest });
    }
    return rollBack();
  }
  await client.query(`${CLEAN_UP}; ${script.commit}`);
  written.length = 0;
  return attempts;
}
