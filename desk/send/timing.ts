// How long a letter may stay in its service's queues before it expires or fails.
import { setTimeout as sleep } from 'node:timers/promises';
import { fieldsOf } from '../../messages/body.ts';
import { waysOutOf } from '../../rabbitmq/dead-lettering.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import type { StoredLetter } from '../letter.ts';
import { messageOfLetter } from '../frameworks/message.ts';
import type { Broker } from './broker.ts';

export const mayHaveExpired = (queue: string): string =>
  `queue ${queue} did not deliver it in time, and drops what expires`;

/** How long a sender waits for a service to take a letter, and how often it checks, in milliseconds. */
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

/** A letter may also have expired from a dead-letter queue after days. In milliseconds. */
const LONGEST_DETOUR = 3_600_000;

/** The TTL of the queue to which this one dead-letters, in milliseconds. */
function delayAfterRejection(name: string, survey: Survey | undefined): number {
  const queue = survey?.queues.get(name);
  const next =
    survey && queue ? waysOutOf(survey, queue).flatMap(({ route }) => (route === 'unknown' ? [] : route)) : [];
  return Math.max(0, ...next.map((one) => survey?.queues.get(one)?.ttl ?? 0));
}

/** How many milliseconds the letter has spent in the delay queues of its service. Its next failure may take as long to reach us. */
export function detourOf(letter: StoredLetter, queue: string, survey: Survey | undefined): number {
  const { headers, wrapper } = messageOfLetter(letter);
  // A wrapper has no `x-death` of its own.
  let total = Math.max(0, (wrapper?.report.deliveries ?? 1) - 1) * delayAfterRejection(queue, survey);
  for (const death of Object.values(fieldsOf(headers['x-death'])).map(fieldsOf)) {
    if (death.reason !== 'expired' || death.queue === queue) continue;
    const ttl = death['original-expiration'] ?? survey?.queues.get(String(death.queue))?.ttl;
    total += Math.max(0, Number(death.count) * Number(ttl) || 0);
  }
  return Math.round(Math.min(LONGEST_DETOUR, total));
}
