// The hazards of giving letters back to the dead-letter queue that they came from.
import ms from 'ms';
import type { Survey, SurveyedQueue } from '../survey.ts';
import { type Hazard, hazard, isServed } from './hazard.ts';
import { LONGEST_DELAY, readingHazards } from './reading.ts';
import { queueDown } from './sending.ts';

export interface Returning {
  name: string;
  /** The number and the size of the letters. */
  letters: number;
  bytes: number;
  /** The messages that the queue has now. */
  ready: number;
}

/** A short time is enough if another program is waiting for the letters. */
const verdictOnTime = (limit: number, queue: SurveyedQueue | undefined) =>
  limit > LONGEST_DELAY || isServed(queue) ? 'go on' : 'refuse';

/** A service that parks a message can leave its property `expiration` in place, which then applies in the dead-letter queue. */
export function whyWouldExpire(queue: SurveyedQueue | undefined, expiration: unknown): string | undefined {
  if (expiration === undefined || verdictOnTime(Number(expiration), queue) === 'go on') return undefined;
  return `their own expiration would delete them within ${ms(LONGEST_DELAY, { long: true })}. Redrive or discard them`;
}

export function returningHazards(survey: Survey, { name, letters, bytes, ready }: Returning): Hazard[] {
  const queue = survey.queues.get(name);
  if (!queue) return [hazard('refuse', `queue ${name} no longer exists`, 'Declare it again')];
  if (queue.isDown) return [queueDown(name)];
  const { type, ttl, expires, maxLength = Infinity, maxBytes = Infinity, statistics } = queue;
  const ofTime = (limit: number | undefined, what: string, setting: string) =>
    limit !== undefined &&
    hazard(
      verdictOnTime(limit, queue),
      `queue ${name} ${what} ${ms(limit, { long: true })}`,
      `Remove its ${setting}, so that it keeps the letters`,
    );
  return [
    // A queue that we would refuse to read does not keep dead letters. For example, a delay queue passes them on to its service.
    ...readingHazards({ survey }, { name, type, purpose: 'import', consumers: 0 })
      .filter(({ verdict }) => verdict === 'refuse')
      .map(({ text }) => hazard('refuse', text, 'Declare it as it was before')),
    (ready + letters > maxLength || (statistics?.readyBytes ?? 0) + bytes > maxBytes) &&
      hazard(
        'refuse',
        `they would exceed the length limit of queue ${name}`,
        'Raise the limit, or discard some letters',
      ),
    ofTime(ttl, 'lets messages expire after', 'message-ttl'),
    ofTime(expires, 'is deleted with its messages if it stays unused for', 'expires'),
  ].filter((one) => typeof one === 'object');
}
