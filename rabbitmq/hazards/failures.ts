// Decides whether a letter that fails again now would reach us. The sender waits while it would not, and the watcher doubts the sends
// that were open meanwhile.
import { HIDDEN_CONSUMER, type SurveyedQueue } from '../survey.ts';
import { type Hazard, hazard, isOurs } from './hazard.ts';
import type { Depth } from './sending.ts';

/** A dead-letter queue is `shared` if another program consumes it, and `full` if it is close to its length limit. */
export type Outage = 'down' | 'silent' | 'missing' | 'shared' | 'full';

/** A queue counts as full from this share of its limit on, because it can fill up between two counts. */
const NEARLY_FULL = 0.9;

/** `depth` is undefined if the broker has not counted the queue. */
export function outageOf(
  queue: SurveyedQueue | undefined,
  depth: Depth | 'missing' | 'down' | undefined,
): Outage | undefined {
  if (typeof depth === 'string') return depth;
  const { isDown, consumers = [], maxLength = Infinity, maxBytes = Infinity, statistics } = queue ?? {};
  if (isDown) return 'down';
  // A count that lags can turn one of our own consumers into a hidden one.
  const isShared = consumers.some((tag) => tag !== HIDDEN_CONSUMER && !isOurs(tag));
  if (isShared && depth?.consumers !== 0) return 'shared';
  if (!depth?.ready || depth.ready === Infinity) return undefined;
  const isFull = depth.ready >= NEARLY_FULL * maxLength || (statistics?.readyBytes ?? 0) >= NEARLY_FULL * maxBytes;
  return isFull ? 'full' : undefined;
}

const DROPPED = 'RabbitMQ would drop a letter that fails again';

const OUTAGES: Record<Outage, { is: string; was: string; consequence: string; remedy: string }> = {
  down: { is: 'is down', was: 'was down', consequence: DROPPED, remedy: 'Start its nodes' },
  silent: {
    is: 'does not answer in time',
    was: 'did not answer',
    consequence: 'it may have no leader, and miss a letter that fails again',
    remedy: 'Letters continue once it answers',
  },
  missing: { is: 'does not exist', was: 'was deleted', consequence: DROPPED, remedy: 'Declare it again' },
  shared: {
    is: 'has a consumer of another program',
    was: 'had a consumer of another program',
    consequence: 'we might not see a letter that fails again',
    remedy: 'Stop that consumer',
  },
  full: {
    is: 'is nearly full',
    was: 'was nearly full',
    consequence: 'RabbitMQ could drop a letter that fails again',
    remedy: 'Letters continue once we have read it',
  },
};

export function waitForDeadLetterQueue(name: string, outage: Outage): Hazard {
  const { is, consequence, remedy } = OUTAGES[outage];
  return hazard('wait', `the dead-letter queue ${name} ${is}, so ${consequence}`, remedy);
}

/** Says why we cannot tell whether a letter has failed again. */
export const describeOutage = (name: string, outage: Outage): string =>
  `the dead-letter queue ${name} ${OUTAGES[outage].was} after we had sent the letter`;
