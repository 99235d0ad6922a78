import { ConfigurationError, isDuration, parseDuration, parseDurations } from '../runtime/configuration.ts';
import { faultOfOptions } from '../runtime/options.ts';
import { LONGEST_DELAY } from './failure.ts';
import type { AnyKind, Kinds, RetryOptions } from './message-kind.ts';
import { integerOf } from './placement.ts';
import { NOT_YET_DELAY } from './steps.ts';

export interface RetryPolicy {
  maxAttempts: number;
  /** Milliseconds before attempt 2, 3, ...; the last one repeats. Never empty. */
  delays: readonly number[];
  jitter: number;
}

/** Builds the policy from the `MAX_ATTEMPTS` and `RETRY_DELAYS` settings. Throws a `RangeError` if a delay is invalid. */
export const retryPolicyOf = (maxAttempts: number, retryDelays: string): RetryPolicy => ({
  maxAttempts,
  delays: parseDurations(retryDelays),
  jitter: 0,
});

/** Returns a lookup from kind name to retry policy. Throws a `ConfigurationError` listing any invalid options. */
export function policiesOf(kinds: Kinds, preset: RetryPolicy): (kind: string) => RetryPolicy {
  const faults: string[] = [];
  // Keyed by the options object instead of the name, because kinds that a table pattern creates at runtime share the pattern's options.
  const policies = new Map<RetryOptions | undefined, RetryPolicy>();
  for (const kind of kinds.values()) {
    const { name, retries } = kind;
    if (retries === undefined) continue;
    const fault = faultOfRetries(retries);
    if (fault !== undefined) faults.push(`kind "${name}": ${fault}`);
    else policies.set(retries, policyOf(retries, preset, kind.attemptsOf && MOST_ATTEMPTS));
  }
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
  return (kind) => policies.get(kinds.get(kind)?.retries) ?? preset;
}

export const faultOfRetries = (retries: RetryOptions): string | undefined =>
  faultOfOptions('retries', retries, ['attempts', 'delays', 'backoff', 'jitter']) ?? faultOf(retries);

/** Completes valid options with the `preset`. Pass `most` if single messages can get more attempts than the options say. */
export function policyOf(retries: RetryOptions, preset: RetryPolicy, most?: number): RetryPolicy {
  const { attempts = preset.maxAttempts, delays, backoff, jitter } = retries;
  const own = backoff ? doublingsOf(backoff, most ?? attempts) : delays && parseDurations(delays.join(','));
  return { maxAttempts: attempts, delays: own ?? preset.delays, jitter: jitter ?? preset.jitter };
}

/** Returns the kind's attempt limit, falling back to `preset` (`MAX_ATTEMPTS`). */
export const maxAttemptsOf = (kinds: Kinds, kind: string, preset: number): number =>
  kinds.get(kind)?.retries?.attempts ?? preset;

/** Calls a kind's function `retries.attempts`, if it has one, with a validated message. Throws a `BodyError` if the result is invalid. */
export const attemptsOf = (kind: Partial<AnyKind>, message: unknown): number | undefined =>
  kind.retries?.attempts !== undefined
    ? undefined
    : kind.attemptsOf && integerOf('retries.attempts', () => kind.attemptsOf?.(message), 1, MOST_ATTEMPTS);

type Backoff = NonNullable<RetryOptions['backoff']>;

/** Lists only the delays that a message can reach, because each one may get a queue in the broker. */
function doublingsOf({ first, max }: Backoff, attempts: number): number[] {
  const delayOf = (_: unknown, n: number) => Math.min(parseDuration(first) * 2 ** n, parseDuration(max));
  return [...new Set(Array.from({ length: Math.max(1, attempts - 1) }, delayOf))];
}

function faultOfBackoff(backoff: Backoff): string | undefined {
  const { first, max, ...others } = { ...backoff };
  if (!isDuration(first) || !isDuration(max) || Object.keys(others).length > 0)
    return "retries.backoff must have the two durations first and max, such as { first: '1s', max: '1h' }";
  if (parseDuration(first) === 0) return 'retries.backoff.first must be at least 1ms, because it doubles';
  if (parseDuration(max) < parseDuration(first)) return 'retries.backoff.max must be at least as long as first';
  return parseDuration(max) > LONGEST_DELAY ? 'retries.backoff.max must be at most 49 days' : undefined;
}

export const MOST_ATTEMPTS = 100;

function faultOf({ attempts, delays, backoff, jitter }: RetryOptions): string | undefined {
  if (typeof attempts === 'function')
    return 'retries.attempts can only be a function in defineKind, and must then be synchronous. Otherwise, give it a number';
  if (attempts !== undefined && !(Number.isInteger(attempts) && attempts >= 1 && attempts <= MOST_ATTEMPTS))
    return `retries.attempts must be an integer from 1 to ${MOST_ATTEMPTS}`;
  if (jitter !== undefined && !(jitter >= 0 && jitter <= 1)) return 'retries.jitter must be a number from 0 to 1';
  if (delays === undefined) return backoff === undefined ? undefined : faultOfBackoff(backoff);
  if (backoff !== undefined) return 'retries has both delays and backoff. Remove one of them';
  if (!Array.isArray(delays) || delays.length === 0)
    return "retries.delays must be a list of durations, such as ['1s', '10s']";
  try {
    if (parseDurations(delays.join(',')).every((delay) => delay <= LONGEST_DELAY)) return undefined;
    return 'retries.delays has a delay longer than 49 days';
  } catch {
    return `retries.delays must be durations such as 500ms, 10s, 5m or 2h, and not ${JSON.stringify(delays)}`;
  }
}

/** Milliseconds before attempt number `next`. `random` returns a number from 0 to 1. */
export function delayBefore(next: number, { delays, jitter }: RetryPolicy, random: () => number = Math.random): number {
  const delay = delays[next - 2] ?? delays.at(-1) ?? 0;
  return jitter === 0 ? delay : Math.round(delay * (1 + jitter * (2 * random() - 1)));
}

/** Returns the distinct retry delays used by these kinds, in milliseconds. */
export const delaysOf = (kinds: Kinds, policyOf: (kind: string) => RetryPolicy): number[] => [
  ...new Set([...['', ...kinds.keys()].flatMap((kind) => policyOf(kind).delays), NOT_YET_DELAY]),
];
