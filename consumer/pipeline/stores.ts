import pLimit from 'p-limit';
import type { Share } from '../../db/budget.ts';
import { createStorePool } from '../../db/destination/pool.ts';
import { jobsOf } from '../../db/destination/sinks/store/jobs.ts';
import { type StoreOptions, storeSome } from '../../db/destination/sinks/store/transaction.ts';
import { failureOf, LONGEST_MESSAGE, LONGEST_STACK, requestedDelay, storableError } from '../../messages/failure.ts';
import { hasStore } from '../../messages/message-kind.ts';
import type { Attempt } from '../../messages/message.ts';
import { ALL_SINKS } from '../../tables/copy/write.ts';
import type { Needs } from '../context.ts';
import { holdOf, type Refusal, refusalOf } from './handlers.ts';
import type { Decide } from './outcome.ts';

/** Maximum connections per lane for running `store`. Connections are opened on demand. */
const STORE_CONNECTIONS = 3;
const JOBS_PER_CONNECTION = 20;
const SECOND_ERROR = '\nThen storeDead failed: ';

/** Whether the kind's `store`, `storeMany`, `storeDeletion` or `storeDead` must run to complete this attempt. */
export const needsStore = ({ message: { content }, outcome, hasStoreDeadFailed }: Attempt): boolean =>
  (outcome.state === 'stored' && hasStore(outcome.kind)) ||
  (outcome.state === 'deleted' && outcome.kind.storeDeletion !== undefined) ||
  (outcome.state === 'dead' &&
    !hasStoreDeadFailed &&
    content !== undefined &&
    'message' in content &&
    content.kind.storeDead !== undefined);

/** Checks whether one of those functions has thrown `Unavailable`. A message that crashes consumers dies anyway, because it must not run again. */
export const refusalOfStore = ({ message, outcome }: Attempt, thrown: unknown): Refusal | undefined =>
  outcome.error?.kind === 'consumer_crashed' ? undefined : refusalOf(message, thrown);

/** Returns what an attempt becomes if one of those functions fails otherwise. A dead letter stays one, and gets both errors. */
export function afterFailedStore(attempt: Attempt, thrown: unknown, decide: Decide): Attempt {
  const { message, outcome } = attempt;
  const failed = decide(message, failureOf(thrown), requestedDelay(thrown));
  if (outcome.state !== 'dead')
    return { ...attempt, outcome: failed, endedAt: new Date(), hold: holdOf(message, thrown) };
  const errors = [outcome.error, failed.error];
  const join = (part: 'message' | 'stack', longest: number) =>
    errors
      .map((one) => storableError(one?.[part] ?? one?.message ?? '', longest / 2 - SECOND_ERROR.length))
      .join(SECOND_ERROR);
  const error = {
    kind: outcome.error.kind,
    message: join('message', LONGEST_MESSAGE),
    stack: join('stack', LONGEST_STACK),
  };
  return { ...attempt, outcome: { ...outcome, error }, hasStoreDeadFailed: true };
}

export type OnRefusal = (attempt: Attempt, refusal: Refusal) => void;

/** Runs `store` callbacks on the lane's `share` of the connections, so a slow or blocked callback cannot stall other lanes. `name` appears in `pg_stat_activity`. */
export function openStores(
  url: string,
  name: string,
  context: Omit<StoreOptions, 'onFailure' | 'sinks' | 'isLastAttempt'> &
    Needs<'hold' | 'decide'> & { concurrency: number; share?: Share },
) {
  const { hold, decide, cutOff, timeout, logger, share } = context;
  const max = Math.min(STORE_CONNECTIONS, context.concurrency);
  const pool = createStorePool(url, { name, logger, max, share }, timeout);
  const inTurn = pLimit(max);

  return {
    /**
     * Resolves with the settled and the failed attempts. The caller must settle the failed ones. Attempts in neither list were interrupted,
     * passed to `onRefusal`, or already settled by another process. Rejects with a `DestinationOutageError` on an outage.
     */
    async run(attempts: readonly Attempt[], onRefusal?: OnRefusal): Promise<{ settled: Attempt[]; failed: Attempt[] }> {
      const queue = jobsOf(attempts);
      const settled: Attempt[] = [];
      const failed: Attempt[] = [];
      const onFailure = (attempt: Attempt, error: unknown) => {
        const refusal = refusalOfStore(attempt, error);
        if (refusal) onRefusal?.(attempt, refusal);
        else failed.push(afterFailedStore(attempt, error, decide));
      };
      const hasWork = () => queue.length > 0 && !cutOff.aborted;
      const options = { ...context, sinks: ALL_SINKS, isLastAttempt: decide.isLastAttempt, onFailure };
      const transact = () => (hasWork() ? hold(() => storeSome(pool, queue, options)) : []);
      const work = async () => {
        while (hasWork()) settled.push(...(await inTurn(transact)));
      };
      // A few jobs need only one connection, but splitting a failed batch can turn them into many.
      while (hasWork() && queue.length <= JOBS_PER_CONNECTION) settled.push(...(await inTurn(transact)));
      const workers = Array.from({ length: Math.min(max, Math.ceil(attempts.length / JOBS_PER_CONNECTION)) }, work);
      await Promise.allSettled(workers);
      await Promise.all(workers);
      return { settled, failed };
    },
    close: () => pool.end(),
  };
}
export type Stores = Pick<ReturnType<typeof openStores>, 'run'>;
