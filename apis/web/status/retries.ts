// Problems with the automatic retries of other programs' messages. Each is about one queue, because a kind can serve many.
import type { RetryControl } from '../../../desk/store/retry-controls.ts';
import { counted } from '../../../runtime/progress.ts';
import { shellWord } from '../../../runtime/shell.ts';
import { overIf, rule, STANDSTILL } from './rule.ts';

/** Fewer failures are more likely a few bad messages than an outage. */
const FEWEST_FAILURES = 10;

export const explainRetrying = (queue: string): string => `dead-letters explain --queue ${shellWord(queue)}`;

export const serviceFailing = rule({
  severity: 'problem',
  find: ({ retries }) =>
    (retries?.queues ?? []).flatMap(({ kind, queue, failed, survived, hasWaiting }) =>
      hasWaiting && failed >= FEWEST_FAILURES && failed > 3 * survived ? { kinds: [kind], queue, count: failed } : [],
    ),
  summary: ({ queue, count }) =>
    `The service of queue ${queue} has rejected ${counted(count, 'retry', 'retries')} in the last minute`,
  text: (found): string =>
    `${serviceFailing.summary(found)}. To see what they have in common, run: order-ingestion ${explainRetrying(found.queue)}`,
  // Between two long delays, nothing shows how the service is doing.
  absence: ({ queue }, { retries }) =>
    overIf(retries && !retries.queues.some((one) => one.queue === queue && one.hasWaiting && one.survived === 0)),
  // The service may still be broken, as when its letters have used up their attempts.
  over: ({ queue }) => `queue ${queue} has no more rejected retries to report`,
  many: ['The services of # queues reject their retries', '# queues have no more rejected retries to report'],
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
