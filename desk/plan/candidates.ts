// Finds the queues of a virtual host that may hold dead letters. It is a pure function of the survey.
import { claimsIn } from '../../rabbitmq/claims.ts';
import { feedersOf } from '../../rabbitmq/dead-lettering.ts';
import { isServed } from '../../rabbitmq/hazards/hazard.ts';
import { MARKER } from '../../rabbitmq/markers.ts';
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';
import { isOwnQueue } from '../../rabbitmq/topology.ts';
import { matchesPattern } from '../../rabbitmq/foreign/queue.ts';
import { isErrorQueue } from './error-queues.ts';

export interface Candidate {
  queue: SurveyedQueue;
  /** The queues that dead-letter to it. */
  from: string[];
}

/** Lists the queues that are not ours, and which of them get dead letters from which others. */
export function queuesIn(survey: Survey): { queues: SurveyedQueue[]; fed: Candidate[] } {
  const isOwn = ownQueuesIn(survey);
  const queues = [...survey.queues.values()]
    .filter(({ name }) => !isOwn(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const fed = queues.flatMap((queue) => {
    const feeders = new Set(feedersOf(survey, queue.name).map(([feeder]) => feeder));
    const from = [...feeders].filter((one) => one !== queue && !isOwn(one.name) && !isDelayFor(one, queue));
    return from.length > 0 ? { queue, from: from.map(({ name }) => name).sort() } : [];
  });
  return { queues, fed };
}

/**
 * An installation with a broker marks its virtual host with an exchange that has its prefix. A desk that has left its broker may have left
 * its queues behind, so the prefix of its marker counts, too. Without a prefix, their names could be those of another program.
 */
export function ownQueuesIn({ exchanges }: Survey): (name: string) => boolean {
  const prefixes = [...exchanges.keys()].flatMap((name) =>
    name.endsWith(MARKER) || name.indexOf(`${MARKER}.`) > 0 ? name.slice(0, name.lastIndexOf(MARKER)) : [],
  );
  return (name) => prefixes.some((prefix) => name.startsWith(prefix) && isOwnQueue(name.slice(prefix.length)));
}

/**
 * A delay queue dead-letters to its service. This keeps the obvious cases out of the plan, where each would be a needless question. The
 * delay queue's messages may have their own TTL, or the service may be down, so two of three signs are enough.
 */
const isDelayFor = (feeder: SurveyedQueue, queue: SurveyedQueue): boolean =>
  !isServed(feeder) &&
  [feeder.ttl !== undefined, isServed(queue), queue.deadLettering !== undefined].filter(Boolean).length >= 2;

/** The survey cannot show that a program fills a queue with its failed messages, so such a queue needs a convention or its exact name. */
export function candidatesIn(survey: Survey, patterns: readonly string[]): Candidate[] {
  const { queues, fed } = queuesIn(survey);
  const named = patterns.flatMap((name) => survey.queues.get(name) ?? []);
  // A taken queue stays a candidate when another program begins to consume it, so that we can say why we leave it alone.
  const isContested = (queue: SurveyedQueue) => isServed(queue) && claimsIn(survey).has(queue.name);
  const conventional = queues.filter(
    (queue) =>
      isShared(queue) &&
      patterns.some((one) => matchesPattern(one, queue.name)) &&
      (isErrorQueue(queue) || isContested(queue)),
  );
  const isFed = new Set(fed.map(({ queue }) => queue));
  const unfed = [...new Set([...named, ...conventional])].filter(
    (queue) => (!isNamedByMistake(queue) || isContested(queue)) && !isFed.has(queue),
  );
  return [...fed, ...unfed.map((queue) => ({ queue, from: [] }))];
}

export const isShared = ({ isExclusive, type }: SurveyedQueue): boolean => !isExclusive && type !== 'stream';

/** A service consumes its own queue, or declares it with a dead-letter exchange. A policy may give one to an error queue, too. */
const isNamedByMistake = (queue: SurveyedQueue): boolean =>
  isServed(queue) || queue.deadLettering?.exchange !== queue.policy?.definition['dead-letter-exchange'];

export const unmatchedIn = (candidates: readonly Pick<Candidate, 'queue'>[], patterns: readonly string[]): string[] =>
  patterns.filter((pattern) => !candidates.some(({ queue }) => matchesPattern(pattern, queue.name)));

/** The queues that an operator can send a letter to, which are not ours and hold no dead letters. */
export function targetsIn(survey: Survey | undefined): string[] {
  if (!survey) return [];
  const { queues, fed } = queuesIn(survey);
  const dead = new Set(fed.map(({ queue }) => queue));
  return queues.flatMap((queue) => (dead.has(queue) ? [] : queue.name));
}
