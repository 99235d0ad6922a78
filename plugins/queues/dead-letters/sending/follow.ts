// Finds out whether a service has taken a letter that we sent. Until then, a canary cannot fail, and a TTL can drop the letter unnoticed.
import { setTimeout as sleep } from 'node:timers/promises';
import { fieldsOf } from '../../../../messages/body.ts';
import { type Hazard, hazard, isServed } from '../../../../rabbitmq/hazards/hazard.ts';
import { STATISTICS_LAG, type Survey, type SurveyedQueue } from '../../../../rabbitmq/survey.ts';
import type { KeptLetter } from '../kept.ts';
import type { Broker } from './broker.ts';

/** Saved with the step that sends a letter. */
export interface Following {
  /** The ready messages in front of the letter, and the queue's total of finished messages at that time. */
  ahead: number;
  finished?: number | undefined;
  /** When the queue drops the letter, in epoch milliseconds. */
  dropsAt?: number | undefined;
  /** Set once we have had to wait for the service, so that `watch` begins again after it has taken the letter. */
  isLate?: true;
}

/** Whether the letter has left its queue, and is not being delivered over and over to a consumer that crashes. */
function isTaken({ ahead, finished }: Following, ready: number | undefined, queue: SurveyedQueue | undefined): boolean {
  const { statistics } = queue ?? {};
  if (statistics && finished !== undefined && statistics.finished - finished > ahead) return true;
  return (ready ?? 0) + (statistics?.unacknowledged ?? 0) === 0;
}

/** Returns what keeps us from knowing that the letter has survived, if anything. */
export async function doubtAbout(
  following: Following,
  { queue, deadLetterQueue }: { queue: string; deadLetterQueue: string | undefined },
  { view: { survey }, depthOf }: Broker,
): Promise<Hazard | undefined> {
  const depth = await depthOf(queue, performance.now());
  if (depth === 'missing')
    return hazard('refuse', `queue ${queue} was deleted, possibly with the letter`, CHECK_SERVICE);
  // Once the TTL has passed, an empty queue proves nothing.
  const hasExpired = Date.now() > (following.dropsAt ?? Infinity);
  if (!isTaken(following, hasExpired || depth === 'down' ? Infinity : depth?.ready, survey?.queues.get(queue)))
    return hasExpired
      ? mayHaveExpired(queue)
      : hazard(
          'wait',
          `queue ${queue} still holds a letter that we sent, so its outcome is unknown`,
          'Make sure that its service runs',
        );
  if (deadLetterQueue === undefined) return undefined;
  const unread = await depthOf(deadLetterQueue, performance.now());
  const isShared = isServed(survey?.queues.get(deadLetterQueue));
  if (!isShared && (typeof unread === 'object' ? unread.ready === 0 : unread === undefined)) return undefined;
  return hazard(
    'wait',
    `queue ${queue} may have dead-lettered the canary, but we have not read all of ${deadLetterQueue}`,
    'Run status to see whether that queue is being read',
  );
}

const CHECK_SERVICE = 'Check whether its service has got it before you redrive it again';

export const mayHaveExpired = (queue: string): Hazard =>
  hazard('refuse', `queue ${queue} did not deliver it in time, and drops what expires`, CHECK_SERVICE);

/** How long a sender waits for a service to take a letter, and how often it looks, in milliseconds. */
const LONGEST_WAIT = 10_000;
const INTERVAL = 10;

/** Resolves with true if the queue is empty before the letter expires at `dropsAt`, a value of `performance.now()`. */
export async function isTakenInTime(queue: string, dropsAt: number, { depthOf, deadline }: Broker): Promise<boolean> {
  const sentAt = performance.now();
  const end = Math.min(dropsAt, sentAt + LONGEST_WAIT, (sentAt + deadline) / 2);
  for (;;) {
    const depth = await depthOf(queue, performance.now());
    if (performance.now() > end) return false;
    if (typeof depth === 'object' && depth.ready === 0 && depth.at >= sentAt) return true;
    await sleep(INTERVAL);
  }
}

/** How long a canary needs at least, in milliseconds: the time that the letter has spent in delay queues, and that for statistics. */
export function timeToFail({ headers }: KeptLetter, queue: string, survey: Survey | undefined): number {
  const delays = Object.values(fieldsOf(headers?.['x-death']))
    .map(fieldsOf)
    .filter((death) => death.reason === 'expired' && death.queue !== queue)
    .map(
      ({ queue: name, count, 'original-expiration': own }) =>
        Number(count) * Number(own ?? survey?.queues.get(String(name))?.ttl),
    );
  return (
    STATISTICS_LAG +
    Math.min(
      LONGEST_DETOUR,
      delays.reduce((sum, delay) => sum + (delay || 0), 0),
    )
  );
}

/** A letter may also have expired from a dead-letter queue after days. In milliseconds. */
const LONGEST_DETOUR = 3_600_000;
