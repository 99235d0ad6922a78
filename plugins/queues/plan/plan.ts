// The plan of a virtual host: what the pattern `*` would do with each queue that gets dead letters, and which queues lose them.
import { describeHazard } from '../../../rabbitmq/hazards/hazard.ts';
import type { Survey } from '../../../rabbitmq/survey.ts';
import { queuesIn } from './candidates.ts';
import { type Losses, lossesIn } from './losing.ts';
import { matchesIn, type Selection } from './matches.ts';
import type { EvidenceOf, Verdict } from './verdict.ts';

export interface DeadLetterQueue {
  queue: string;
  /** The queues that dead-letter to it. */
  from: string[];
  verdict: Verdict['is'];
  /** Null if the broker does not count them for us. */
  messages: number | null;
  /** Why we would leave it alone, or null if we can take it. */
  obstacle: string | null;
  /** Whether its exact name would remove the obstacle. */
  needs_answer: boolean;
  /** The risks that would not keep us from reading it. */
  notes: string[];
}

export interface Plan extends Losses {
  dead_letter_queues: DeadLetterQueue[];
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

export function planOf(survey: Survey, selection: Selection, evidenceOf: EvidenceOf): Plan {
  const { queues, fed } = queuesIn(survey);
  const matches = matchesIn(survey, selection, evidenceOf);
  return {
    dead_letter_queues: matches.map(({ queue, from, verdict, evidence, objection, hazards, obstacle }) => ({
      ...{ queue: queue.name, from, verdict: verdict.is, messages: evidence.ready ?? null },
      obstacle: obstacle ? describeHazard(obstacle) : null,
      needs_answer: verdict.is === 'ask' && obstacle !== undefined && obstacle === objection,
      notes: obstacle ? [] : hazards.map(describeHazard),
    })),
    sees_pollers: survey.seesPollers,
    ...lossesIn(survey, queues, new Set(fed.map(({ queue }) => queue))),
  };
}
