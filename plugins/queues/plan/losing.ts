// Finds the queues that lose rejected messages. It is a pure function of the survey.
import { waysOutOf } from '../../../rabbitmq/dead-lettering.ts';
import { isServed, listOf } from '../../../rabbitmq/hazards/hazard.ts';
import type { Survey, SurveyedQueue } from '../../../rabbitmq/survey.ts';
import { isNamedLikeErrorQueue } from './error-queues.ts';
import { type Fix, fixFor, targetIn } from './policies.ts';

export interface Losses {
  losing: { queue: string; why: string }[];
  /** The queues that a program seems to fill with its failed messages. They get no policy, and only their exact name takes them. */
  error_queues: string[];
  /** Null if no policy would help. */
  fix: Fix | null;
}

/** `queues` are all queues that are not ours. `deadLetterQueues` are those among them that get dead letters, and need no dead-letter exchange. */
export function lossesIn(
  survey: Survey,
  queues: readonly SurveyedQueue[],
  deadLetterQueues: ReadonlySet<SurveyedQueue>,
): Losses {
  const target = targetIn(survey);
  const candidates = queues.filter(
    (queue) => !deadLetterQueues.has(queue) && queue.name !== target && !queue.isExclusive && queue.type !== 'stream',
  );
  const losing = candidates.flatMap((queue) => {
    const why = isErrorQueue(queue) ? undefined : whyLosing(survey, queue);
    return why === undefined ? [] : { queue, why };
  });
  const unprotected = losing.flatMap(({ queue }) => (queue.deadLettering ? [] : queue));
  return {
    losing: losing.map(({ queue, why }) => ({ queue: queue.name, why })),
    error_queues: candidates.filter(isErrorQueue).map(({ name }) => name),
    fix: fixFor(survey, unprotected, target),
  };
}

/** Polling does not count as a service here, because we poll an error queue ourselves once we have taken it. */
const isErrorQueue = (queue: SurveyedQueue): boolean => isNamedLikeErrorQueue(queue.name) && !isServed(queue);

function whyLosing(survey: Survey, queue: SurveyedQueue): string | undefined {
  if (!queue.deadLettering) return 'it has no dead-letter exchange';
  const { exchange, routingKey } = queue.deadLettering;
  if (exchange !== '' && !survey.exchanges.has(exchange))
    return `its dead-letter exchange ${exchange} does not exist. Declare it, and bind a queue to it`;
  const ways = waysOutOf(survey, queue);
  const lost = ways.filter(({ route }) => route.length === 0);
  const certain = lost.length === ways.length ? lost : lost.filter(({ isCertain }) => isCertain);
  if (certain.length === 0) return undefined;
  const keys = listOf(certain.flatMap(({ address }) => routingKey ?? address.keys ?? []).map((key) => `"${key}"`));
  return exchange === ''
    ? `it dead-letters to the default exchange, but no queue has the name ${keys}. Declare that queue`
    : `its dead-letter exchange ${exchange} has no queue for the routing key ${keys}. Bind one`;
}
