// Decides whether a death leads to an automatic retry. A retry is a delayed redrive, so its cycle counts the deaths.
import { RECENT } from '../../../../db/destination/dead-letters/retried.ts';
import type { LetterRetry } from '../../../../messages/incoming.ts';
import { delayBefore, type RetryPolicy } from '../../../../messages/retries.ts';
import type { Death } from './death.ts';

/** Describes the earlier deliveries of a letter. */
export interface Past {
  deaths: number;
  isOfOperator?: boolean | undefined;
  /** Set if this is the past of another letter, which the service may have published again as this one. */
  isInherited?: boolean;
  /** Set if a crash of a consumer or of the broker may have given us this death twice. */
  mayBeCopy?: boolean;
}

/** `why` is missing if the history already shows the reason. */
export type Decision = { retry: LetterRetry; why?: undefined } | { retry?: undefined; why?: string | undefined };

const UNLIKELY: Partial<Record<string, string>> = {
  reported: 'its service has already given up',
  expired: 'it has expired',
  maxlen: 'a retry would push other messages out of the queue',
  delivery_limit: 'it would probably crash its service again',
};

/** Whether a retry could help, regardless of the letter's past. Returns the reason if not. `policy` is undefined in an import. */
export function whyNoRetry({ last = '', diedAt }: Death, policy: RetryPolicy | undefined): string | undefined {
  if (!policy) return 'it was imported';
  if (last !== 'rejected') return UNLIKELY[last] ?? 'RabbitMQ has not recorded a rejection';
  return Date.now() - Number(diedAt ?? Infinity) > RECENT
    ? 'it was rejected over an hour before we read it'
    : undefined;
}

export function decideRetry(death: Death, past: Past, policy: RetryPolicy | undefined): Decision {
  const { deaths, isOfOperator, isInherited, mayBeCopy } = past;
  // A redrive stays a single attempt, so that a canary stops at once.
  if (isOfOperator) return { why: isInherited ? 'it resembles a letter that an operator has redriven' : undefined };
  const why = whyNoRetry(death, policy);
  if (!policy || why !== undefined) return { why };
  if (mayBeCopy) return { why: 'it looks like a second copy of another letter, which has had the retries' };
  const cycle = deaths + 1;
  if (cycle < policy.maxAttempts) return { retry: { cycle, delay: delayBefore(cycle + 1, policy) } };
  return { why: isInherited ? 'it resembles a letter that has had all its attempts' : undefined };
}
