import { countStates } from '../../../db/destination/by-kind.ts';
import {
  type DelayedRetries,
  readDelayedRetries,
  readRetriedQueues,
  readWaitingRetries,
  type RetriedQueue,
  type WaitingRetries,
} from '../../../desk/store/retried.ts';
import { type FailureStreak, findFailureStreaks, readRetryErrors } from '../../../db/destination/status/failures.ts';
import type { Pool } from '../../../db/pool.ts';
import { storableError } from '../../../messages/failure.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { shownName } from '../../../messages/virtual-hosts.ts';
import { byKind } from '../by-kind.ts';
import type { Services } from '../services.ts';

export type Failures = Omit<FailureStreak, 'examples'> & { error?: string };

const LONGEST_ERROR = 300;

export async function readStreaks({ deskPool, kinds }: Pick<Services, 'deskPool' | 'kinds'>): Promise<FailureStreak[]> {
  const candidates = byKind(await countStates(deskPool), kinds)
    .filter(([kind, own]) => kinds.get(kind) && !isForeign(kinds, kind) && own.some(({ state }) => state === 'waiting'))
    .map(([kind, own]) => ({ kind, names: [...new Set(own.map((one) => one.kind))] }));
  return findFailureStreaks(deskPool, candidates);
}

/** Streaks are cached, but their errors are not, because a message may have been erased since. */
export async function withErrors(
  streaks: readonly FailureStreak[],
  pool: Pool,
  showsErrors: boolean,
): Promise<Failures[]> {
  const errors = await readRetryErrors(pool, showsErrors ? streaks.flatMap(({ examples }) => examples) : []);
  return streaks.map(({ examples, ...streak }) => {
    const { error } = errors.find(({ id }) => examples.includes(id)) ?? {};
    return { ...streak, ...(error && { error: storableError(error, LONGEST_ERROR).replaceAll(/\s+/g, ' ') }) };
  });
}

export interface RetryFacts {
  queues: readonly RetriedQueue[];
  delayed: readonly DelayedRetries[];
  waiting: readonly WaitingRetries[];
}

/** We judge a service by the retries of this time, and count one as a success after `GRACE`. Both are in milliseconds. */
const WINDOW = 60_000;
const GRACE = 5_000;

/** Up to this many letters may wait for a retry in any queue. The alert `QueueRetriesHigh` has the same threshold. */
const FEW_DELAYED = 100;

export async function readRetryFacts(pool: Pool, kinds: Kinds): Promise<RetryFacts> {
  const withShownName = <Row extends { kind: string; queue: string }>(row: Row): Row => ({
    ...row,
    queue: shownName(row.queue, kinds.get(row.kind)),
  });
  return {
    queues: (await readRetriedQueues(pool, WINDOW, GRACE)).map(withShownName),
    delayed: (await readDelayedRetries(pool, FEW_DELAYED, GRACE)).map(withShownName),
    waiting: (await readWaitingRetries(pool)).map(withShownName),
  };
}
