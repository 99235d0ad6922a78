// Finds the dead-letter queues of a virtual host, and the queues that lose rejected messages. It is a pure function of the survey.
import { feedersOf } from '../../../rabbitmq/dead-lettering.ts';
import { describeHazard, type Hazard, hazard, isOurs, isServed, obstacleIn } from '../../../rabbitmq/hazards/hazard.ts';
import { readingHazards } from '../../../rabbitmq/hazards/reading.ts';
import type { RetriesOf } from '../../../rabbitmq/hazards/retries.ts';
import { MARKER } from '../../../rabbitmq/markers.ts';
import type { Survey, SurveyedQueue } from '../../../rabbitmq/survey.ts';
import { isOwnQueue } from '../../../rabbitmq/topology.ts';
import { type Losses, lossesIn } from './losing.ts';

export interface DeadLetterQueue {
  queue: string;
  /** The queues that dead-letter to it. */
  from: string[];
  /** Null if the broker collects no statistics. */
  messages: number | null;
  /** Why we would leave it alone, or null if we can take it. */
  obstacle: string | null;
  /** The risks that would not keep us from reading it. */
  notes: string[];
}

export interface Plan extends Losses {
  dead_letter_queues: DeadLetterQueue[];
}

/** Facts about a dead-letter queue that the survey lacks. */
export interface Circumstances {
  retriesOf?: RetriesOf;
  /** Whether our user may not read it. */
  isForbidden?: (queue: string) => boolean;
  /** Whether the user has named it exactly, or we have read it before. */
  isAccepted?: (queue: string) => boolean;
}

/** Lists the queues that are not ours, and which of them get dead letters from which others. */
export function queuesIn(survey: Survey) {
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

export function planOf(survey: Survey, circumstances: Circumstances = {}): Plan {
  const { queues, fed } = queuesIn(survey);
  return {
    dead_letter_queues: fed.map(({ queue, from }) => {
      const hazards = hazardsOf(survey, queue, from, circumstances);
      const obstacle = obstacleIn(hazards);
      return {
        ...{ queue: queue.name, from, messages: queue.statistics?.ready ?? null },
        obstacle: obstacle ? describeHazard(obstacle) : null,
        notes: obstacle ? [] : hazards.map(describeHazard),
      };
    }),
    ...lossesIn(survey, queues, new Set(fed.map(({ queue }) => queue))),
  };
}

/** The queues that an operator can send a letter to, which are not ours and hold no dead letters. */
export function targetsIn(survey: Survey | undefined): string[] {
  if (!survey) return [];
  const { queues, fed } = queuesIn(survey);
  const dead = new Set(fed.map(({ queue }) => queue));
  return queues.flatMap((queue) => (queue.isExclusive || dead.has(queue) ? [] : queue.name));
}

/** Each installation marks its virtual host with an exchange that has its prefix. */
function ownQueuesIn({ exchanges }: Survey): (name: string) => boolean {
  const prefixes = [...exchanges.keys()].flatMap((name) =>
    name.endsWith(MARKER) ? name.slice(0, -MARKER.length) : [],
  );
  return (name) => prefixes.some((prefix) => name.startsWith(prefix) && isOwnQueue(name.slice(prefix.length)));
}

/**
 * A delay queue dead-letters to its service, whose queue is not a dead-letter queue. Its messages may have their own TTL, or the service
 * may be down, so two of three signs are enough.
 */
const isDelayFor = (feeder: SurveyedQueue, queue: SurveyedQueue): boolean =>
  !isServed(feeder) &&
  [feeder.ttl !== undefined, isServed(queue), queue.deadLettering !== undefined].filter(Boolean).length >= 2;

export function hazardsOf(
  survey: Survey,
  queue: SurveyedQueue,
  from: readonly string[],
  known: Circumstances,
): Hazard[] {
  const { name, type, isAutoDelete, consumers } = queue;
  const { retriesOf = () => undefined, isForbidden, isAccepted } = known;
  const mayBeDelay = (feeder: SurveyedQueue | undefined) => feeder?.ttl !== undefined && !isServed(feeder);
  return [
    isForbidden?.(name) &&
      hazard('refuse', `our user may not read queue ${name}`, 'Allow it with rabbitmqctl set_permissions'),
    ...readingHazards(
      { survey },
      {
        name,
        type,
        isAutoDelete,
        major: survey.major,
        retriesOf,
        purpose: 'dead letters',
        consumers: consumers?.length,
      },
    ),
    consumers?.some(isOurs) &&
      hazard('wait', `another of our consumers reads queue ${name}`, 'Let only one installation read it'),
    !isAccepted?.(name) &&
      from.every((one) => mayBeDelay(survey.queues.get(one))) &&
      hazard(
        'wait',
        `only queues with a TTL and without a consumer feed ${name}, so it may be the queue of a stopped service`,
        'Start the service, or name this queue exactly',
      ),
  ].filter((one) => typeof one === 'object');
}
