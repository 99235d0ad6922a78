// A run is a message that a kind's `schedule` has created.
import { randomUUID } from 'node:crypto';
import { ConfigurationError } from '../runtime/configuration.ts';
import { parseBody } from './body.ts';
import { writeBody } from './content.ts';
import { textOf } from './failure.ts';
import type { AnyKind, Kinds, Schedule } from './message-kind.ts';
import type { Arrived } from './message.ts';
import { envelopeOf, SCHEDULE_SOURCE } from './outgoing.ts';
import { groupOfRuns } from './placement.ts';
import { keptTitleOfBody } from './title.ts';

export type RecurringKind = AnyKind & { schedule: Schedule };

export const isRecurring = (kind: AnyKind | undefined): kind is RecurringKind => Boolean(kind?.schedule);

export function runOf(kind: RecurringKind, lane: string, scheduledAt: Date): Arrived {
  const { data = {} } = kind.schedule;
  const id = randomUUID();
  const body = writeBody(kind, envelopeOf({ id, source: SCHEDULE_SOURCE, data, scheduledAt }));
  return {
    messageId: id,
    kind: kind.name,
    source: SCHEDULE_SOURCE,
    traceparent: undefined,
    body: () => body,
    keptTitle: keptTitleOfBody(kind, parseBody(body)),
    placement: { lane, group: groupOfRuns(kind) },
  };
}

/** Throws a `ConfigurationError` if a kind would reject the data of its schedule. */
export function checkRuns(kinds: Kinds): void {
  for (const kind of [...kinds.values()].filter(isRecurring))
    try {
      runOf(kind, '', new Date());
    } catch (error) {
      throw new ConfigurationError(`kind "${kind.name}": schedule.data must be valid for this kind: ${textOf(error)}`);
    }
}
