// Decides whether a death leads to an automatic retry. A retry is a delayed redrive, so its cycle counts the deaths.
import { RECENT } from '../store/lookalikes.ts';
import type { NotRetried } from '../../messages/letter-facts.ts';
import { delayBefore, type RetryPolicy } from '../../messages/retries.ts';
import type { Death } from './death.ts';

/** Describes the earlier deliveries of a letter. */
export interface Past {
  deaths: number;
  isOfOperator?: boolean | undefined;
  /** Set if this is the past of another letter, which the service may have published again as this one. */
  isInherited?: boolean;
  /** Set if another letter has its ID and its body, so a crash of the broker may have given us this death twice. */
  isCopy?: boolean;
  /** Set if it has no ID, and may be a letter that we had stored before its delivery was repeated. */
  isIndistinct?: boolean;
}

/** Death number n begins cycle n. `delay` is in milliseconds. */
type LetterRetry = Record<'cycle' | 'delay', number>;

/** `why` is missing if the history already shows the reason. */
export type Decision = { retry: LetterRetry; why?: undefined } | { retry?: undefined; why?: NotRetried | undefined };

const UNLIKELY: Partial<Record<string, NotRetried>> = {
  reported: 'given_up',
  copied: 'framework_has_copy',
  expired: 'expired',
  maxlen: 'overflowed',
  delivery_limit: 'crashed',
};

type Cause = Pick<Death, 'last' | 'diedAt'>;

/**
 * Whether a retry could help, regardless of the letter's past. Returns the reason if not. `policy` is undefined in an import, and `now` is
 * in epoch milliseconds.
 */
export function whyNoRetry({ last = '', diedAt }: Cause, policy: RetryPolicy | undefined, now: number) {
  if (!policy && last !== 'copied') return 'imported';
  if (last !== 'rejected') return (Object.hasOwn(UNLIKELY, last) ? UNLIKELY[last] : undefined) ?? 'not_rejected';
  return now - Number(diedAt ?? now) > RECENT ? 'old' : undefined;
}

export function decideRetry(death: Cause, past: Past, policy: RetryPolicy | undefined, now: number): Decision {
  const { deaths, isOfOperator, isInherited, isCopy, isIndistinct } = past;
  // A redrive stays a single attempt, so that a canary stops at once.
  if (isOfOperator) return { why: isInherited ? 'resembles_redriven' : undefined };
  const why = whyNoRetry(death, policy, now);
  if (!policy || why !== undefined) return { why };
  if (isCopy) return { why: 'copy' };
  if (isIndistinct) return { why: 'indistinct' };
  const cycle = deaths + 1;
  if (cycle < policy.maxAttempts) return { retry: { cycle, delay: delayBefore(cycle + 1, policy) } };
  return { why: isInherited ? 'resembles_exhausted' : undefined };
}
