// The retries of another program's letters can depend on the queue in which they died.
import type { RetryOptions } from './kind-options.ts';
import { matchesQueue, type QueueAddress } from './virtual-hosts.ts';

export interface RetryRules {
  /** Patterns of queues, each with its retries or with `false`. The first match applies. */
  byQueue: readonly (readonly [pattern: string, retries: RetryOptions | false])[];
  otherwise: RetryOptions | undefined;
}

/** Returns undefined if no queue gets retries. */
export function retryRulesOf(
  otherwise: RetryOptions | undefined,
  byPattern: Readonly<Record<string, RetryOptions | false>> = {},
): RetryRules | undefined {
  const byQueue = Object.entries(byPattern);
  return (otherwise ?? byQueue.some(([, retries]) => retries)) ? { byQueue, otherwise } : undefined;
}

/** Returns undefined if the letters of this queue get no retries. */
export function retriesIn(rules: RetryRules | undefined, queue: QueueAddress): RetryOptions | undefined {
  const [, retries = rules?.otherwise] = rules?.byQueue.find(([pattern]) => matchesQueue(pattern, queue)) ?? [];
  return retries === false ? undefined : retries;
}

/** The highest `attempts` that a rule states. */
export function mostAttemptsIn({ byQueue, otherwise }: RetryRules): number | undefined {
  const stated = [otherwise, ...byQueue.map(([, retries]) => retries)].flatMap((one) =>
    one ? (one.attempts ?? []) : [],
  );
  return stated.length > 0 ? Math.max(...stated) : undefined;
}
