import pLimit from 'p-limit';
import { actOn, readNextLetters, type TakenLetter } from '../../../db/destination/dead-letters/act.ts';
import {
  beginRebuild,
  countBlockedInStep,
  finishOperation,
  isSentAgain,
  isUnchanged,
  judgeCanary,
  leftOfCanary,
  noteWaiting,
  type Operation,
  readOperation,
  readRunning,
} from '../../../db/destination/dead-letters/operations.ts';
import { type Lock, withLock } from '../../../db/destination/locks.ts';
import { changedAmong } from '../../../db/destination/messages/change.ts';
import type { Pool, PoolClient } from '../../../db/pool.ts';
import { poolFor } from '../../../db/shared-pool.ts';
import { requestSends } from '../../../desk/send/request.ts';
import { hasUnsent } from '../../../desk/store/due-sends.ts';
import { recordLastAttempts } from '../../../messages/record.ts';
import { claimedSource, MAX_KEPT_BYTES, parseBody } from '../../../messages/body.ts';
import { ownIdsOf } from '../../../messages/content.ts';
import { maxAttemptsOf } from '../../../messages/retries.ts';
import { BrokerUnavailableError } from '../../../rabbitmq/connection.ts';
import { pause } from '../../../runtime/abort.ts';
import { retry } from '../../../runtime/keep-running.ts';
import { createTasks, type Task } from '../../../runtime/tasks.ts';
import type { Services } from '../services.ts';
import { placementsOf } from './placements.ts';
import type { DeskTransport } from '../transport/transport.ts';

/** Each process loads up to `MAX_RUNNING` running operations, and works on `AT_ONCE` of them concurrently. */
const AT_ONCE = 6;
const MAX_RUNNING = 500;
/** An operation yields to other operations after this many milliseconds. */
const TIME_SLICE = 1_000;
/** Each transaction handles at most `STEP` dead letters and `STEP_BYTES` of bodies. */
const STEP = 1_000;
const STEP_BYTES = 8 * 1024 * 1024;
/** The rules of an edit may not apply to the next letters, so even its smallest step reads this many. */
const FEWEST_TRIED = 100;
/** A rate-limited operation sends this many batches per second. */
const BATCHES_PER_SECOND = 10;

interface WorkerContext extends Pick<
  Services,
  'kinds' | 'lanes' | 'pool' | 'maxAttempts' | 'attemptLogTtl' | 'metrics' | 'logger' | 'env'
> {
  transport: DeskTransport;
  stop: AbortSignal;
  /** Aborted at the shutdown deadline. */
  cutOff: AbortSignal;
  isIdle?: () => boolean;
  /** Adapts `lanes` to the destination, if the process is still starting. */
  locate?: () => Promise<unknown> | undefined;
}

/** Carries out desk operations such as redrives. Safe in several processes, because each locks an operation while it works on it. */
function operationsTask(context: WorkerContext): Task {
  const { pool, metrics, logger, stop } = context;
  const working = new Map<string, Promise<unknown>>();
  let running: string[] = [];
  const handedOver = new Set<string>();
  // Operations take turns in FIFO order.
  const inTurn = pLimit(AT_ONCE);
  const visit = (id: string): Promise<unknown> => {
    const work = async () =>
      (await hasWork(poolFor(pool, 'lock'), id, handedOver)) &&
      withLock(pool, `operation ${id}`, (lock) => workAt(lock, id, context));
    const visiting = retry(() => inTurn(async () => stop.aborted || work()), {
      stop,
      onFailure(error, failures) {
        metrics.operationWaits.inc();
        logger.warn({ err: error, operation: id, failures }, 'an operation failed and will be retried automatically');
      },
    });
    return visiting.catch(() => undefined).finally(() => working.delete(id));
  };

  return {
    name: 'operations',
    interval: 200,
    isIdle: () => running.length === 0 && context.isIdle?.() === true,
    maxBackoff: 5_000,
    async runOnce() {
      running = await readRunning(pool, MAX_RUNNING);
      metrics.operations.set(running.length);
      for (const id of handedOver) if (!running.includes(id)) handedOver.delete(id);
      for (const id of running) if (!working.has(id)) working.set(id, visit(id));
    },
    close: () => Promise.all(working.values()),
  };
}

/**
 * Resolves with false while a canary waits for outcomes, or while only the sender has work left. Both can take hours. `handedOver` collects
 * the operations that have taken all their letters, because finding that out can mean a long scan.
 */
async function hasWork(pool: Pool, id: string, handedOver = new Set<string>()): Promise<boolean> {
  const operation = await readOperation(pool, id);
  if (operation?.state !== 'running') return false;
  if (leftOfCanary(operation) <= 0) return (await countBlockedInStep(pool, operation)) !== undefined;
  if (operation.underWay === 0 || !(await hasUnsent(pool, id))) return true;
  if (!handedOver.has(id) && (await readNextLetters(pool, operation, 1, STEP_BYTES)).length === 0) handedOver.add(id);
  return !handedOver.has(id);
}

/** Runs an operation for one time slice. If the process crashes, the sweeper publishes the missing tickets. */
async function workAt(lock: Lock, id: string, context: WorkerContext): Promise<void> {
  const { transport, lanes, metrics, stop, cutOff } = context;
  const pool = poolFor(context.pool, 'lock');
  const begunAt = performance.now();
  const isStopped = () => stop.aborted;
  while (!isStopped() && performance.now() - begunAt < TIME_SLICE) {
    const operation = await readOperation(pool, id);
    if (operation?.state !== 'running') return;
    const { act, rate, body } = operation;
    let purgedAt: string | undefined;
    const ifUnchanged = <T>(write: (client: PoolClient) => Promise<T>) =>
      lock.transaction(async (client) =>
        (await isUnchanged(client, operation, purgedAt)) ? write(client) : undefined,
      );
    const left = leftOfCanary(operation);
    if (left <= 0) {
      if (!(await ifUnchanged((client) => judgeCanary(client, operation)))) return;
      continue;
    }
    try {
      if (act === 'rebuild' && operation.taken === 0) {
        purgedAt = await ifUnchanged((client) => transport.purgeLetters(client).then(() => beginRebuild(client, id)));
        if (purgedAt === undefined) return;
      }
      const atOnce = rate === null ? STEP : Math.max(1, Math.ceil(rate / BATCHES_PER_SECOND));
      const { letters, save } = await readStep(operation, Math.min(STEP, atOnce, left), { pool, kinds: context.kinds });
      if (letters.length === 0) {
        // The operation can be paused and canceled until its last letter has left.
        if (!(await hasUnsent(pool, id))) await ifUnchanged((client) => finishOperation(client, id));
        return;
      }
      const jobs = letters.filter(({ isLetter }) => !isLetter);
      await saveBefore(operation, jobs, context);
      // An edit may change the source.
      const source = body === null ? undefined : claimedSource(parseBody(body, MAX_KEPT_BYTES));
      const ownIds = ownIdsOf(act === 'redrive' ? jobs : [], context.kinds);
      await context.locate?.();
      const placements = await placementsOf(isSentAgain(act) ? jobs : [], { body, ownIds }, context);
      const changed = await ifUnchanged(async (client) => {
        const acted = await actOn(client, operation, letters, source ?? null, ownIds, placements);
        await save?.(client, changedAmong(letters, acted));
        if (isSentAgain(act)) await requestSends(client, operation, lettersToSend(letters, acted));
        return acted;
      });
      if (!changed) return;
      metrics.acts.inc({ act }, act === 'rebuild' ? letters.length : changed.length);
      if (isSentAgain(act) && jobs.length > 0) {
        const laneOf = new Map(
          jobs.flatMap(({ messageId: id, kind }) => [id, ownIds.get(id)].map((one) => [one, lanes.of(kind)])),
        );
        const due = changed.flatMap((one) => {
          const lane = laneOf.get(one.id);
          return lane === undefined ? [] : { ...one, attempt: 0, lane };
        });
        await transport.announce(due, cutOff);
      }
      if (operation.waitsFor !== null && !operation.waitsForQueue)
        await lock.transaction((client) => noteWaiting(client, id, null));
      if (rate !== null) await pause((changed.length * 1_000) / rate, stop);
    } catch (error) {
      if (error instanceof BrokerUnavailableError && !isStopped())
        await lock.transaction((client) => noteWaiting(client, id, error.message));
      throw error;
    }
  }
}

interface Step {
  letters: TakenLetter[];
  /** Stores what else the step changes about these of its letters. */
  save?: (client: PoolClient, changed: TakenLetter[]) => Promise<void>;
}

/** Reads the next letters of an operation. An edit of many letters corrects them, and adds those to which its rules don't apply. */
async function readStep(
  operation: Operation,
  wanted: number,
  context: Pick<Services, 'pool' | 'kinds'>,
): Promise<Step> {
  const { id, changes, rules = null, upload = null } = operation;
  const limit = changes ? Math.max(wanted, FEWEST_TRIED) : wanted;
  const letters = await readNextLetters(context.pool, operation, limit, STEP_BYTES);
  if (!changes) return { letters };
  const { correctStep, saveStep } = await import('../../../desk/edit/bulk.ts');
  return {
    letters: await correctStep(context, { rules, upload, changes }, letters, wanted),
    save: (client, changed) => saveStep(client, context.kinds, id, changed),
  };
}

/** Selects the letters of other programs that a step has changed, each with its new cycle. */
function lettersToSend(letters: readonly TakenLetter[], changed: readonly { id: string; cycle: number }[]) {
  const cycles = new Map(changed.map(({ id, cycle }) => [id, cycle]));
  return letters.flatMap(({ messageId, kind, isLetter }) => {
    const cycle = cycles.get(messageId);
    return isLetter && cycle !== undefined ? { messageId, kind, cycle } : [];
  });
}

/**
 * Saves what must be durable before an operation updates its messages. A redrive overwrites each message's last attempt, so we
 * record that attempt, unless it is too old for the attempt log. For a restore or rebuild, we publish the dead letters themselves.
 */
async function saveBefore(
  { act }: Operation,
  letters: readonly TakenLetter[],
  { kinds, maxAttempts, attemptLogTtl: ttl, transport, cutOff }: WorkerContext,
): Promise<void> {
  if (act === 'discard') return;
  if (!isSentAgain(act)) return transport.copyLetters(letters, act === 'rebuild', cutOff);
  const attemptsOf = (kind: string) => maxAttemptsOf(kinds, kind, maxAttempts);
  const record: Services['record'] = (records) => transport.record(records, cutOff);
  return recordLastAttempts(letters, { kinds, maxAttemptsOf: attemptsOf, record }, ttl);
}

/** Works on one operation until it no longer runs. Unlike the worker, it rejects at the first failure. */
export async function carryOut(id: string, context: Omit<WorkerContext, 'stop' | 'cutOff'>): Promise<void> {
  const { signal } = new AbortController();
  while (await hasWork(context.pool, id)) {
    await withLock(context.pool, `operation ${id}`, (lock) =>
      workAt(lock, id, { ...context, stop: signal, cutOff: signal }),
    );
    await pause(200, signal);
  }
}

/** `wrap` may hold the work back. */
export function startWorker(context: Omit<WorkerContext, 'stop' | 'cutOff'>, wrap = (task: Task) => task) {
  const tasks = createTasks(context.logger);
  const cutOff = new AbortController();
  tasks.start(wrap(operationsTask({ ...context, stop: tasks.signal, cutOff: cutOff.signal })));
  return {
    /** Stops the worker, allowing `timeout` milliseconds for the broker to confirm in-flight steps. Never rejects. */
    async stop(timeout: number): Promise<void> {
      const timer = setTimeout(() => cutOff.abort(), timeout);
      await tasks.stop();
      clearTimeout(timer);
    },
  };
}
