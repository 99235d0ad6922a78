// Builds the plan of a virtual host. The plan says what some patterns would do with each dead-letter queue, and which queues lose
// rejected messages.
import { describeHazard, obstacleIn } from '../../rabbitmq/hazards/hazard.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { errorQueuePatternOf } from '../frameworks/all.ts';
import { queuesIn } from './candidates.ts';
import { namesErrorQueue } from './error-queues.ts';
import { type Losses, lossesIn } from './losing.ts';
import { type Match, matchesIn, type Selection } from './matches.ts';
import type { EvidenceOf, Verdict } from './verdict.ts';

export interface DeadLetterQueue {
  queue: string;
  /** The queues that dead-letter to it. Empty for an error queue. */
  from: string[];
  verdict: Verdict['is'];
  /** The number of ready messages, or null if the broker does not count them for us. */
  messages: number | null;
  /** Why we would leave it alone, or null if we can take it. */
  obstacle: string | null;
  /** Whether its exact name would remove the obstacle. */
  needs_answer: boolean;
  /** The risks that would not keep us from reading it. */
  notes: string[];
}

/** A queue to which a program seems to publish its failed messages. We propose no policy for it, and the pattern `*` does not take it. */
export interface ErrorQueue extends Pick<DeadLetterQueue, 'queue' | 'messages'> {
  /** The value for `--take`: the pattern of its framework, or its name. */
  take: string;
  /** Why we would leave it alone even with that `--take`, or null. */
  obstacle: string | null;
}

export interface Plan extends Losses {
  dead_letter_queues: DeadLetterQueue[];
  error_queues: ErrorQueue[];
  /** False if the broker collects no statistics on deliveries. */
  sees_pollers: boolean;
}

export const selectAll = (desk: Selection['desk']): Selection => ({
  desk,
  patterns: ['*'],
  namedIn: () => new Set(),
  isNamed: () => false,
  retriesOf: () => undefined,
});

function errorQueueOf({ queue, verdict, evidence, objection, hazards }: Match): ErrorQueue {
  const { name } = queue;
  const pattern = errorQueuePatternOf(queue) ?? name;
  const needsName =
    evidence.wasUsed ||
    evidence.givenBack?.neverDied === true ||
    verdict.is !== 'ask' ||
    !namesErrorQueue(pattern, queue);
  const obstacle = obstacleIn(hazards.filter((one) => one !== objection || verdict.is !== 'ask'));
  return {
    queue: name,
    messages: evidence.ready ?? null,
    take: needsName ? name : pattern,
    obstacle: obstacle ? describeHazard(obstacle) : null,
  };
}

export function planOf(survey: Survey, selection: Selection, evidenceOf: EvidenceOf): Plan {
  const { queues, fed } = queuesIn(survey);
  const matches = matchesIn(survey, selection, evidenceOf);
  // An error queue that the selection names, or matches by its suffix, is listed like a dead-letter queue instead of with advice.
  const isConfirmed = ({ from, isExact, isConventional }: Match) => from.length > 0 || isExact || isConventional;
  return {
    error_queues: matches.filter((match) => !isConfirmed(match)).map(errorQueueOf),
    dead_letter_queues: matches
      .filter(isConfirmed)
      .map(({ queue, from, verdict, evidence, objection, hazards, obstacle }) => ({
        ...{ queue: queue.name, from, verdict: verdict.is, messages: evidence.ready ?? null },
        obstacle: obstacle ? describeHazard(obstacle) : null,
        needs_answer: verdict.is === 'ask' && obstacle !== undefined && obstacle === objection,
        notes: obstacle ? [] : hazards.map(describeHazard),
      })),
    sees_pollers: survey.seesPollers,
    ...lossesIn(survey, queues, new Set(fed.map(({ queue }) => queue))),
  };
}
