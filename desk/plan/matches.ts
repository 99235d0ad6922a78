// Decides which queues the patterns of a config take. It is a pure function of the survey and the evidence.
import type { Desk } from '../../rabbitmq/claims.ts';
import { byCoverage, chooseAmong, ofCopies } from '../../rabbitmq/hazards/copies.ts';
import { type Hazard, hazard, isOurs, obstacleIn, remedyForManagement } from '../../rabbitmq/hazards/hazard.ts';
import { readingHazards } from '../../rabbitmq/hazards/reading.ts';
import type { RetriesOf } from '../../rabbitmq/hazards/retries.ts';
import { queueDown } from '../../rabbitmq/hazards/sending.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { matchesPattern } from '../../rabbitmq/foreign/queue.ts';
import { type Candidate, candidatesIn } from './candidates.ts';
import { namesErrorQueue } from './error-queues.ts';
import type { Evidence } from './evidence.ts';
import { type EvidenceOf, objectionTo, type Verdict, verdictOf } from './verdict.ts';

/** Describes the queues that a config wants to read in one virtual host. */
export interface Selection {
  desk: Desk;
  /** The patterns of all kinds in the config. */
  patterns: readonly string[];
  /**
   * Returns the dead-letter queues that kinds without patterns read. A pattern takes neither these, nor a queue that gets copies of their
   * letters.
   */
  namedIn: (survey: Survey) => ReadonlySet<string>;
  /** Whether a kind without patterns names the queue. */
  isNamed: (queue: string) => boolean;
  retriesOf: RetriesOf;
  /** Whether the option `leave` keeps a queue out of the patterns that match it. */
  isLeft?: (queue: string) => boolean;
  /** Whether our user may not read the queue. */
  isForbidden?: (queue: string) => boolean;
}

export interface Match extends Candidate {
  verdict: Verdict;
  evidence: Evidence;
  /** Whether one of the patterns is the queue's exact name. */
  isExact: boolean;
  /** Whether one of the patterns confirms that it is an error queue. See `namesErrorQueue`. */
  isConventional: boolean;
  /** Set if the verdict keeps us from reading it. */
  objection: Hazard | undefined;
  hazards: Hazard[];
  /** Why we leave it alone, or undefined if we take it. */
  obstacle: Hazard | undefined;
}

export function matchesIn(survey: Survey, selection: Selection, evidenceOf: EvidenceOf): Match[] {
  const { desk, patterns, isNamed, retriesOf } = selection;
  const judged = candidatesIn(survey, patterns)
    .filter(({ queue: { name } }) => !isNamed(name) && patterns.some((pattern) => matchesPattern(pattern, name)))
    .map((candidate) => judge(survey, candidate, selection, evidenceOf));

  const coverage = byCoverage(survey);
  const first = (a: boolean | undefined, b: boolean | undefined) => Number(b === true) - Number(a === true);
  const free = judged
    .filter(({ hazards }) => !obstacleIn(hazards))
    .sort(
      (a, b) =>
        first(a.isExact, b.isExact) ||
        first(retriesOf(a.queue.name), retriesOf(b.queue.name)) ||
        first(a.evidence.isTaken, b.evidence.isTaken) ||
        coverage(a.queue.name, b.queue.name),
    );
  const chosen = chooseAmong(survey, [...selection.namedIn(survey), ...free.map(({ queue }) => queue.name)]);

  return judged.map((match) => {
    const { name } = match.queue;
    // We check for an outage only after the choice. Otherwise, an outage of the chosen queue would make us take one with copies of its
    // letters.
    const later = obstacleIn(match.hazards)
      ? undefined
      : (ofCopies(survey, name, { desk, isReadInstead: (other) => chosen.has(other) }) ?? outageOf(match));
    const hazards = later ? [...match.hazards, later] : match.hazards;
    return { ...match, hazards, obstacle: obstacleIn(hazards) };
  });
}

function outageOf({ queue: { name, isDown }, evidence }: Pick<Match, 'queue' | 'evidence'>): Hazard | undefined {
  if (isDown) return queueDown(name);
  if (!evidence.hasUnknownConsumer) return undefined;
  return hazard(
    'wait',
    `queue ${name} has a consumer that RabbitMQ does not name, which is another program or a desk whose connection hangs`,
    'Reading continues once that consumer is gone',
  );
}

function judge(survey: Survey, candidate: Candidate, selection: Selection, evidenceOf: EvidenceOf) {
  const { queue } = candidate;
  const { name, type, isAutoDelete, consumers } = queue;
  const { desk, patterns, retriesOf, isLeft, isForbidden } = selection;
  const isExact = patterns.includes(name);
  const isConventional = patterns.some((pattern) => namesErrorQueue(pattern, queue));
  const [verdict, evidence] = [verdictOf(survey, candidate, evidenceOf, isConventional), evidenceOf(name)];
  const objection = objectionTo(survey, candidate, verdict, { ...evidence, isExact, isConventional });
  const hazards = [
    isLeft?.(name) && hazard('refuse', `queue ${name} matches --leave`, 'To take it, remove that pattern'),
    isForbidden?.(name) &&
      hazard('refuse', `our user may not read queue ${name}`, 'Allow it with rabbitmqctl set_permissions'),
    ...readingHazards(
      { survey },
      {
        ...{ name, type, isAutoDelete, retriesOf, major: survey.major },
        // The verdict covers other programs' consumers.
        consumers: 0,
        purpose: 'dead letters',
        readers: { desk, isReadInstead: () => false },
      },
    ),
    consumers?.some(isOurs) &&
      hazard('wait', `another of our consumers reads queue ${name}`, 'Let only one installation read it'),
    objection,
  ].filter((one) => typeof one === 'object');
  return { ...candidate, verdict, evidence, isExact, isConventional, objection, hazards };
}

export const matchesNothing = (pattern: string): string =>
  `the pattern ${JSON.stringify(pattern)} matches no dead-letter queue. "order-ingestion desk" lists them. Name the queue that holds the failed messages, and not the service's own. If a program fills it itself, give its exact name`;

export const needsManagement = (error = ''): string =>
  `patterns need the management API, but ${error}. ${remedyForManagement(error)}`;
