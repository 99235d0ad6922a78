// Finds the queues that lose rejected messages. It is a pure function of the survey.
import { waysOutOf } from '../../rabbitmq/dead-lettering.ts';
import { listOf } from '../../rabbitmq/hazards/hazard.ts';
import type { Survey, SurveyedQueue } from '../../rabbitmq/survey.ts';
import { adviceOn } from '../frameworks/all.ts';
import { isShared } from './candidates.ts';
import { isErrorQueue } from './error-queues.ts';
import { type Fix, fixFor, targetIn } from './policies.ts';

export interface Losses {
  losing: { queue: string; why: string }[];
  /** The queues whose framework needs a change to its config instead of a policy. */
  advice: { queue: string; text: string }[];
  /** Null if no policy would help. */
  fix: Fix | null;
}

/** `queues` are all queues of other programs. `deadLetterQueues` are those that receive dead letters, so they need no dead-letter exchange. */
export function lossesIn(
  survey: Survey,
  queues: readonly SurveyedQueue[],
  deadLetterQueues: ReadonlySet<SurveyedQueue>,
): Losses {
  const target = targetIn(survey);
  const candidates = queues.filter(
    (queue) => !deadLetterQueues.has(queue) && queue.name !== target && isShared(queue) && !isErrorQueue(queue),
  );
  const advice: Losses['advice'] = [];
  const losing: { queue: SurveyedQueue; why: string }[] = [];
  for (const queue of candidates) {
    const [text, why] = [adviceOn(queue, survey), whyLosing(survey, queue)];
    if (text !== undefined) advice.push({ queue: queue.name, text });
    else if (why !== undefined) losing.push({ queue, why });
  }
  const unprotected = losing.flatMap(({ queue }) => (queue.deadLettering ? [] : queue));
  return {
    losing: losing.map(({ queue, why }) => ({ queue: queue.name, why })),
    advice,
    fix: fixFor(survey, unprotected, target),
  };
}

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
