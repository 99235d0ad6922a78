// Problems with the automatic retries of other programs' messages. Each is about one queue, because a kind can serve many.
import type { RetryControl } from '../../../desk/store/retry-controls.ts';
import { counted } from '../../../runtime/progress.ts';
import { shellWord } from '../../../runtime/shell.ts';
import type { RetryFacts } from './failures.ts';
import { overIf, rule, STANDSTILL } from './rule.ts';

/** Fewer failures are more likely a few bad messages than an outage. */
const FEWEST_FAILURES = 10;
/** A service is failing if it has more than this many failures for each retry that has survived. */
const FAILURES_PER_SURVIVOR = 3;

export const explainRetrying = (queue: string): string => `dead-letters explain --queue ${shellWord(queue)}`;

/**
 * A service is failing if it rejects its retries. During a long delay there are none, so it is also failing if letters pile up. With a
 * steady trickle of transient failures, about as many letters recover during one delay as are waiting.
 */
function findFailingServices({ queues, delayed }: RetryFacts) {
  const rejecting = queues.filter(
    ({ failed, survived, hasWaiting }) =>
      hasWaiting && failed >= FEWEST_FAILURES && failed > FAILURES_PER_SURVIVOR * survived,
  );
  const pilingUp = delayed.filter(
    ({ queue, letters, survived }) =>
      letters > FAILURES_PER_SURVIVOR * survived && !rejecting.some((one) => one.queue === queue),
  );
  return [
    ...rejecting.map(({ kind, queue, failed }) => ({ kinds: [kind], queue, count: failed, awaits_retry: false })),
    ...pilingUp.map(({ kind, queue, letters }) => ({ kinds: [kind], queue, count: letters, awaits_retry: true })),
  ];
}

export const serviceFailing = rule({
  severity: 'problem',
  find: ({ retries }) => (retries ? findFailingServices(retries) : []),
  summary: ({ queue, count, awaits_retry: awaitsRetry }) =>
    awaitsRetry
      ? `The service of queue ${queue} has rejected ${counted(count, 'message')}, which wait for a retry`
      : `The service of queue ${queue} has rejected ${counted(count, 'retry', 'retries')} in the last minute`,
  text: (found): string =>
    `${serviceFailing.summary(found)}. To see what they have in common, run: order-ingestion ${explainRetrying(found.queue)}`,
  // Between two long delays, nothing shows how the service is doing.
  absence: ({ queue }, { retries }) =>
    overIf(retries && !retries.queues.some((one) => one.queue === queue && one.hasWaiting && one.survived === 0)),
  // The service may still be broken, as when its letters have used up their attempts.
  over: ({ queue }) => `queue ${queue} has no more rejections to report`,
  many: ['The services of # queues have rejected many messages', '# queues have no more rejections to report'],
  causes: STANDSTILL,
});

export const retriesWaiting = rule({
  severity: 'warning',
  section: 'held',
  find: ({ retries }) =>
    (retries?.waiting ?? []).map(({ kind, queue, waitsFor, since }) => ({
      kinds: [kind],
      queue,
      since: since.toISOString(),
      detail: `queue ${queue} (${waitsFor}).`,
    })),
  summary: ({ queue }) => `Retries wait for queue ${queue}`,
  text: ({ detail }) => `Retries wait for ${detail}`,
  absence: (_, { retries }) => overIf(retries),
  over: ({ queue }) => `retries no longer wait for queue ${queue}`,
  causes: STANDSTILL,
});

export const retriesEndless = rule({
  severity: 'warning',
  find: ({ retries }) =>
    (retries?.queues ?? []).flatMap(({ kind, queue, isEndless }) => (isEndless ? { kinds: [kind], queue } : [])),
  summary: ({ queue }) =>
    `Queue ${queue} gets retries without a break, and each for a new message. If its service publishes failed messages again, it has to keep their ID or the header x-ingestion-letter`,
  absence: (_, { retries }) => overIf(retries),
  over: ({ queue }) => `queue ${queue} no longer gets retries without a break`,
  causes: STANDSTILL,
});

export const retriesControlled = (state: RetryControl['state']) =>
  rule({
    severity: 'warning',
    find: ({ retryControls = [] }) =>
      retryControls
        .filter((control) => control.state === state)
        .map(({ queue, since, actor, comment }) => ({
          kinds: [],
          queue,
          since: since.toISOString(),
          detail: comment === null ? actor : `${actor} (${comment})`,
        })),
    summary: ({ queue }) => `The retries of queue ${queue} are ${state}`,
    text: ({ queue, since, detail }) =>
      `The retries of queue ${queue} were ${state} by ${detail} on ${since.slice(0, 16).replace('T', ' at ')} UTC. ` +
      `To end that, run: order-ingestion retries resume --queue ${shellWord(queue)}`,
    absence: () => 'over',
    over: ({ queue }) => `the retries of queue ${queue} are no longer ${state}`,
    many: [`The retries of # queues are ${state}`, `the retries of # queues are no longer ${state}`],
  });
