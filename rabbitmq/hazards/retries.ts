// Finds topologies in which one rejection would lead to more than one retry, so that the deliveries double with each attempt.
import { type Address, addressAfterDeath, deadLetterRouteOf } from '../routing.ts';
import type { Survey, SurveyedQueue } from '../survey.ts';
import { type Hazard, hazard, isOurs, isServed, listOf } from './hazard.ts';

/** Says whether our config retries any letters of a dead-letter queue, or those that died in one queue. Undefined if it does not read that queue. */
export type RetriesOf = (deadLetterQueue: string, diedIn?: string) => boolean | undefined;

export const twoRetriers = (queue: string, deadLetterQueues: readonly string[]): Hazard =>
  hazard(
    'refuse',
    `queue ${queue} dead-letters to ${listOf(deadLetterQueues)}, so retries from each of them would multiply`,
    'Keep retries for only one of these dead-letter queues',
  );

/** Returns the hazard of retrying a message that `queue` has dead-lettered to `deadLetterQueue`, if there is one. */
export function multiplication(
  survey: Survey,
  queue: SurveyedQueue,
  address: Address,
  { deadLetterQueue, retriesOf }: { deadLetterQueue: string; retriesOf: RetriesOf },
): Hazard | undefined {
  const route = deadLetterRouteOf(survey, queue, address);
  if (route === 'unknown' || !route.includes(deadLetterQueue)) return undefined;
  const others = route.flatMap((name) => (name === deadLetterQueue ? [] : (survey.queues.get(name) ?? [])));
  const next = addressAfterDeath(survey, queue, address, 'rejected');
  const loop = others.find((other) => {
    const back = other.ttl === undefined ? 'unknown' : deadLetterRouteOf(survey, other, next, 'expired');
    return other === queue || (back !== 'unknown' && back.includes(queue.name));
  });
  if (loop)
    return hazard(
      'refuse',
      `queue ${queue.name} already gets its rejected messages back through ${loop.name}, so retries from ${deadLetterQueue} would multiply`,
      `Turn off our retries, or unbind ${loop.name} from the dead-letter exchange`,
    );
  // Our config reads only one of these queues, but we cannot see the config of another installation.
  const retriers = others.filter(
    (one) => !isServed(one) && retriesOf(one.name) === undefined && one.consumers?.some(isOurs),
  );
  return retriers.length > 0
    ? twoRetriers(queue.name, [deadLetterQueue, ...retriers.map(({ name }) => name)])
    : undefined;
}
