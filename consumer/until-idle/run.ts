// Decides when and how a consumer with `--until-idle` ends.
import type { Listener } from '../../messages/listener.ts';
import { hasBroker, type Kinds } from '../../messages/message-kind.ts';
import { ConfigurationError, faultOfDuration, isDuration, parseDuration } from '../../runtime/configuration.ts';
import type { IdleResult } from '../../runtime/embedded.ts';
import { CodedError } from '../../runtime/errors.ts';
import type { Host } from '../../runtime/lifecycle.ts';

/** A run gives up after this many milliseconds of outages without an attempt. A sleeping database can take half a minute to wake. */
const LONGEST_OUTAGE = 60_000;
const CHECK_INTERVAL = 1_000;

/** `option` is the caller's name for `maxTime`. Throws a `ConfigurationError` if that is invalid, or if the config has a broker. */
export function createShortRun(kinds: Kinds, maxTime: string | undefined, option: string) {
  if (hasBroker(kinds))
    throw new ConfigurationError(
      'a consumer can only run until it is idle if the config has broker: false, because it cannot see what is due in RabbitMQ. See docs/jobs/consumers.md',
    );
  const limit = maxTime === undefined ? Infinity : readMaxTime(maxTime, option);
  let deadline = Infinity;
  let attempts = 0;
  let outageTime = 0;
  let end: (isIdle: boolean) => void = () => undefined;
  const ended = new Promise<boolean>((resolve) => (end = resolve));
  let fail: (reason: string) => void = () => undefined;

  const run = {
    /** Resolves with whether the consumer is idle. A failure goes to the host instead. */
    ended,
    end,
    fail: (reason: string): void => fail(reason),
    attempts: (): IdleResult['attempts'] => attempts,
    /** Why the last search for due work failed, if it did. */
    failure: undefined as string | undefined,
    /** Each of these resolves with true while a plugin has due work outside the lanes. */
    otherWork: [] as (() => Promise<boolean>)[],
    /** Set once the lanes have been idle, so that no handler can still send an event for an overdue wait. */
    hasDrained: false,
    /** When the waits that were postponed until then are due again, according to `performance.now()`. */
    waitsDueAt: 0,
    /** Milliseconds until handlers must be interrupted. The rest of `maxTime` is for returning their messages. */
    timeForHandlers: (reserve: number): number => deadline - Math.min(reserve, limit / 8) - performance.now(),
    listener: {
      settled(settled) {
        attempts += settled.length;
        outageTime = 0;
      },
    } satisfies Listener,

    /** Starts the clock. `outage` returns why the consumer is not consuming, or `starting`. */
    start(host: Host, stop: AbortController, stopTimeout: number, outage: () => string | undefined): void {
      deadline = performance.now() + limit;
      const problem = () => outage() ?? run.failure;
      fail = (reason) => {
        if (stop.signal.aborted) return;
        stop.abort();
        host.fail(new CodedError('RUN_FAILED', `the consumer could not finish its run: ${reason}`));
      };
      const checks = setInterval(() => {
        const reason = problem();
        if (reason === undefined || reason === 'starting') return;
        outageTime += CHECK_INTERVAL;
        if (outageTime >= LONGEST_OUTAGE) fail(reason);
      }, CHECK_INTERVAL);
      const onTimeUp = () => {
        const reason = problem();
        if (reason === undefined) end(false);
        else fail(reason === 'starting' ? `it was still starting. Check the destination, or raise ${option}` : reason);
      };
      const timer = limit < Infinity ? setTimeout(onTimeUp, limit - Math.min(stopTimeout, limit / 4)) : undefined;
      const stopClock = () => {
        clearInterval(checks);
        clearTimeout(timer);
      };
      stop.signal.addEventListener('abort', stopClock);
      host.closers.push('clock of the run', stopClock);
      void ended.then((isIdle) => host.logger.info(isIdle ? 'nothing is due' : 'ending the run before it is idle'));
    },
  };
  return run;
}
export type ShortRun = ReturnType<typeof createShortRun>;

function readMaxTime(text: string, option: string): number {
  const fault = isDuration(text) ? faultOfDuration(text, '1s', '7d') : 'must be a duration, such as 50s or 10m';
  if (fault !== undefined) throw new ConfigurationError(`${option} ${fault}`);
  return parseDuration(text);
}
