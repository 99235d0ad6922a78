// Applies the patterns of a kind to the plan.
import { type Hazard, hazard, isServed, obstacleIn } from '../../../rabbitmq/hazards/hazard.ts';
import type { Survey, SurveyedQueue } from '../../../rabbitmq/survey.ts';
import { matchesPattern, type ReadQueue, sourceOfQueue } from '../queue.ts';
import { hazardsOf, queuesIn } from './plan.ts';

/** After another program has read a queue, we leave it alone for this many milliseconds, because that program may only be restarting. */
const COURTESY = 600_000;

interface Matches {
  /** `isAccepted` is true if we may read the queue, have read it before, or if a pattern is its exact name. */
  matches: { queue: SurveyedQueue; hazards: Hazard[]; obstacle: Hazard | undefined; isAccepted: boolean }[];
  unmatched: string[];
}

/** Returns a function for successive surveys. It adds each queue that we may read to `sources`, the sources that we have accepted before. */
export function createMatcher({ kind, queue: { patterns = [] }, readerOf, retriesOf }: ReadQueue) {
  const servedAt = new Map<string, number>();
  return (survey: Survey, sources = new Set<string>()): Matches => {
    const fed = candidatesIn(survey, patterns);
    const isAccepted = (name: string) => patterns.includes(name) || sources.has(sourceOfQueue(name));
    const matches = fed.flatMap(({ queue, from }) => {
      const { name } = queue;
      if (readerOf(name)?.name !== kind.name) return [];
      const hazards = hazardsOf(survey, queue, from, { retriesOf, isAccepted });
      if (isServed(queue)) servedAt.set(name, survey.takenAt);
      else if (survey.takenAt - (servedAt.get(name) ?? -Infinity) < COURTESY)
        hazards.push(hazard('wait', `another program has read queue ${name}`, 'We take it ten minutes after that'));
      const obstacle = obstacleIn(hazards);
      if (!obstacle) sources.add(sourceOfQueue(name));
      return { queue, hazards, obstacle, isAccepted: isAccepted(name) };
    });
    return { matches, unmatched: unmatchedIn(fed, patterns) };
  };
}

/** The survey cannot show that a program fills a queue with its failed messages, so a pattern has to name such a queue exactly. */
export function candidatesIn(survey: Survey, patterns: readonly string[]) {
  const { fed } = queuesIn(survey);
  const named = [...new Set(patterns)].flatMap((name) => survey.queues.get(name) ?? []);
  // A queue with a dead-letter exchange or a consumer is a service's own, and was probably named by mistake.
  const unfed = named.filter(
    (queue) => !queue.deadLettering && !isServed(queue) && !fed.some((one) => one.queue === queue),
  );
  return [...fed, ...unfed.map((queue) => ({ queue, from: [] }))];
}

export const unmatchedIn = (fed: readonly { queue: SurveyedQueue }[], patterns: readonly string[]): string[] =>
  patterns.filter((pattern) => !fed.some(({ queue }) => matchesPattern(pattern, queue.name)));

export const matchesNothing = (pattern: string): string =>
  `the pattern ${JSON.stringify(pattern)} matches no dead-letter queue. "order-ingestion desk" lists them. Name the queue that holds the failed messages, and not the service's own. If a program fills it itself, give its exact name`;

export const needsManagement = (error = ''): string =>
  `patterns need the management API, but ${error}. Set RABBITMQ_MANAGEMENT_URL, and give our user the tag monitoring`;
