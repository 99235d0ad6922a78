// The problem of a known cause that has escalated, and the note about the letters of the others.
import { listOf } from '../../../rabbitmq/hazards/hazard.ts';
import { counted } from '../../../runtime/progress.ts';
import { sumOf } from '../by-kind.ts';
import type { Facts } from './facts.ts';
import { overIf, rule } from './rule.ts';
import type { Overview } from './schema.ts';

export const knownEscalated = rule({
  severity: 'problem',
  section: 'groups',
  find: ({ known }) =>
    (known?.escalated ?? []).map(({ id, note, queues, kinds, since, limit, lastHour, usualRate }) => ({
      kinds,
      queues,
      known_cause: id,
      since: since.toISOString(),
      count: lastHour,
      limit,
      usual_per_hour: Number(usualRate.toPrecision(2)),
      detail: note,
    })),
  summary: ({ known_cause: id, queues, limit, count, usual_per_hour: usual }) =>
    `Known cause ${id.slice(0, 8)} of queue ${listOf(queues)} has escalated above ${limit}: ${counted(count, 'new letter')} in the last hour, after ${usual}/h before`,
  text: (found): string =>
    `${knownEscalated.summary(found)}. Its note is "${found.detail}". Its letters count again until you add it again.`,
  absence: (_, { known }) => overIf(known),
  over: ({ known_cause: id }) => `known cause ${id.slice(0, 8)} was added again, was removed, or has ended`,
  many: ['# known causes have escalated', '# known causes are no longer escalated'],
});

export const knownDeadOf = ({ known }: Facts, kind: string): number =>
  sumOf(known?.letters.filter((one) => one.kind === kind) ?? [], 'dead');

export function notesOfKnown(
  facts: Facts,
  isShown: (queue: string) => boolean = () => true,
): NonNullable<Overview['notes']> {
  const own = facts.known?.letters.filter(({ queue }) => isShown(queue)) ?? [];
  if (own.length === 0) return [];
  const letters = `${sumOf(own, 'dead').toLocaleString('en-US')} dead and ${counted(sumOf(own, 'retrying'), 'retrying letter')}`;
  const queues = listOf([...new Set(own.map(({ queue }) => queue))]);
  const text = `Known causes cover ${letters} of queue ${queues}. To see why, run: order-ingestion known list`;
  return [{ code: 'known_letters', text, since: facts.now.toISOString() }];
}
