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

/** Lists the queues of other programs. `fed` has those that receive dead letters, each with the queues that feed it. */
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
 * Returns a function that recognizes the queues of any installation of this package. Each installation declares a marker exchange that
 * begins with its prefix, so the markers show which prefixes are in use. A desk's marker only counts if it has a prefix, because unprefixed
 * names could belong to another program.
 */
export function ownQueuesIn({ exchanges }: Survey): (name: string) => boolean {
  const prefixes = [...exchanges.keys()].flatMap((name) =>
    name.endsWith(MARKER) || name.indexOf(`${MARKER}.`) > 0 ? name.slice(0, name.lastIndexOf(MARKER)) : [],
  );
  return (name) => prefixes.some((prefix) => name.startsWith(prefix) && isOwnQueue(name.slice(prefix.length)));
}

/**
 * A delay queue dead-letters to a service's queue, which then looks like a dead-letter queue. Recognizing the obvious cases saves the
 * operator needless questions. Two of the three signs are enough, because the TTL may be set on the messages, or the service may be down.
 */
const isDelayFor = (feeder: SurveyedQueue, queue: SurveyedQueue): boolean =>
  !isServed(feeder) &&
  [feeder.ttl !== undefined, isServed(queue), queue.deadLettering !== undefined].filter(Boolean).length >= 2;

/**
 * Lists the queues that others dead-letter to, and the error queues that the patterns match. The survey cannot show that a program
 * publishes its failed messages to a queue, so an error queue needs a conventional name, or a pattern that is its exact name.
 */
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

/**
 * Whether the queue looks like a service's own: it has a consumer, or was declared with a dead-letter exchange. An exchange from a policy
 * does not count, because a policy may also cover error queues.
 */
const isNamedByMistake = (queue: SurveyedQueue): boolean =>
  isServed(queue) || queue.deadLettering?.exchange !== queue.policy?.definition['dead-letter-exchange'];

export const unmatchedIn = (candidates: readonly Pick<Candidate, 'queue'>[], patterns: readonly string[]): string[] =>
  patterns.filter((pattern) => !candidates.some(({ queue }) => matchesPattern(pattern, queue.name)));

/** Lists the queues to which an operator can send a letter. That excludes our own queues and all dead-letter queues. */
export function targetsIn(survey: Survey | undefined): string[] {
  if (!survey) return [];
  const { queues, fed } = queuesIn(survey);
  const dead = new Set(fed.map(({ queue }) => queue));
  return queues.flatMap((queue) => (dead.has(queue) ? [] : queue.name));
}
