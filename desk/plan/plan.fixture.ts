import type { SeenQueue } from '../store/seen-queues.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import { type Sources, weigh } from './evidence.ts';
import { planOf, selectAll } from './plan.ts';
import type { EvidenceOf } from './verdict.ts';

export const DESK = { prefix: 'ingestion.', home: '%2F' };

/** The facts about a queue that a survey does not contain. */
export type Known = Partial<Omit<Sources, 'stored'> & SeenQueue>;

export function sourcesOf({ readerSeenAgo = null, wasUsed = false, oursUntil = null, ...known }: Known): Sources {
  const { isTaken = false } = known;
  return {
    ...{ givenBack: undefined, hasRival: false, usedOtherProtocol: false },
    ...{ counted: undefined, dead: 0, neverDied: 0, wasReadByDesk: isTaken, isTaken, ...known },
    stored: { readerSeenAgo, wasUsed, oursUntil },
  };
}

export const evidenceIn =
  (survey: Survey, known: Record<string, Known> = {}): EvidenceOf =>
  (name) =>
    weigh(survey.queues.get(name) ?? { name, type: '', bindings: [] }, sourcesOf(known[name] ?? {}), 0, undefined)
      .evidence;

/** Returns the plan for a first survey without a database. */
export const planIn = (survey: Survey) => planOf(survey, selectAll(DESK), evidenceIn(survey));
