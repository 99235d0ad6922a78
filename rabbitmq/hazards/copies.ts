// One death can reach several dead-letter queues. If we read two of them, a redrive would deliver the message twice.
import { claimsIn, type Desk, isOfDesk, isOlder, rivalOf } from '../claims.ts';
import { feedersOf } from '../dead-lettering.ts';
import { deadLetterRouteOf } from '../routing.ts';
import type { Survey, SurveyedQueue } from '../survey.ts';
import type { Hazard } from './hazard.ts';

/** A message that `feeder` dead-letters certainly reaches `other`, too. */
interface Copy {
  feeder: string;
  other: string;
}

const copiesByQueue = new WeakMap<SurveyedQueue, Copy[]>();

function copiesOf(survey: Survey, name: string): Copy[] {
  const queue = survey.queues.get(name);
  if (queue && !copiesByQueue.has(queue)) copiesByQueue.set(queue, findCopies(survey, name));
  return (queue && copiesByQueue.get(queue)) ?? [];
}

function findCopies(survey: Survey, name: string): Copy[] {
  const { bindings = [] } = survey.queues.get(name) ?? {};
  /** If no binding shows the keys of a feeder's messages, those that arrive here have a key with which this queue is bound. */
  function likelyKeysOf({ name: feeder, deadLettering }: SurveyedQueue): string[] {
    if (deadLettering?.routingKey !== undefined) return [feeder];
    return [feeder, ...bindings.flatMap(({ source, key }) => (source === deadLettering?.exchange ? key : []))];
  }
  return feedersOf(survey, name).flatMap(([queue, { keys }]) =>
    (keys ?? likelyKeysOf(queue)).flatMap((key) => {
      const route = deadLetterRouteOf(survey, queue, { keys: [key], headers: {} });
      if (route === 'unknown' || !route.includes(name)) return [];
      // A policy for all queues makes dead-letter queues feed each other, but nothing dies in them.
      if (route.includes(queue.name)) return [];
      return route.flatMap((other) => (other === name ? [] : { feeder: queue.name, other }));
    }),
  );
}

/** Sorts the queue that gets the deaths of more queues first, because reading it leaves fewer letters behind. */
export function byCoverage(survey: Survey): (a: string, b: string) => number {
  const feeders = (name: string) => new Set(feedersOf(survey, name).map(([queue]) => queue)).size;
  return (a, b) => feeders(b) - feeders(a) || (a < b ? -1 : 1);
}

/** Chooses each of these queues unless it shares deaths with one that was chosen before it. */
export function chooseAmong(survey: Survey, names: readonly string[]): Set<string> {
  const chosen = new Set<string>();
  for (const name of names) if (!copiesOf(survey, name).some(({ other }) => chosen.has(other))) chosen.add(name);
  return chosen;
}

/** Returns a hazard if the same deaths reach a queue that we read instead, or that another desk has claimed first. */
export function ofCopies(
  survey: Survey,
  name: string,
  { desk, isReadInstead }: { desk: Desk; isReadInstead: (queue: string) => boolean },
): Hazard | undefined {
  const ownClaim = claimsIn(survey)
    .get(name)
    ?.find((claim) => isOfDesk(claim, desk));
  function isReadByRival(queue: string): boolean {
    const rival = rivalOf(survey, queue, desk);
    return rival !== undefined && (!ownClaim || isOlder(rival, ownClaim));
  }
  const copy = copiesOf(survey, name).find(({ other }) => isReadByRival(other) || isReadInstead(other));
  if (!copy) return undefined;
  const { feeder, other } = copy;
  const reader = isReadByRival(other) ? 'another desk reads' : 'we read only';
  return {
    verdict: 'wait',
    text: `the dead letters of queue ${feeder} reach both ${name} and ${other}, and ${reader} ${other}, so that no message is sent back twice`,
    remedy: `To read ${name} instead, give its exact name, and don't name ${other}`,
    topic: 'copies',
  };
}
