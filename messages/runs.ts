// A run is a message that a schedule has created. That is a kind's own `schedule`, or a keyed one from `scheduleIn`.
import { randomUUID } from 'node:crypto';
import { ConfigurationError } from '../runtime/configuration.ts';
import { idOfName, parsedOf } from './body.ts';
import { writeBody } from './content.ts';
import { textOf } from './failure.ts';
import { type AnyKind, firstNameOf, type Kinds, type Schedule } from './message-kind.ts';
import type { Arrived } from './message.ts';
import { envelopeOf, SCHEDULE_SOURCE } from './outgoing.ts';
import { placementOfRunBody } from './placement.ts';
import { keptTitleOfBody } from './title.ts';

export type RecurringKind = AnyKind & { schedule: Schedule };

export const isRecurring = (kind: AnyKind | undefined): kind is RecurringKind => Boolean(kind?.schedule);

export const idOfSchedule = (kind: AnyKind, key: string): string =>
  idOfName(JSON.stringify(['schedule', firstNameOf(kind), key]));

/**
 * Returns the body from which the runs of a schedule are made, and throws a `BodyError` if the data is invalid. `id` is that of a keyed
 * schedule. It is part of `origin`, which an edit keeps.
 */
export function templateOf(kind: AnyKind, data: unknown, id?: string): Buffer {
  const envelope = envelopeOf({ id: id ?? randomUUID(), source: SCHEDULE_SOURCE, data, scheduledAt: new Date(0) });
  return writeBody(kind, { ...envelope, origin: { system: SCHEDULE_SOURCE, schedule: id } });
}

/** Returns a run of a keyed schedule, or else of the kind's own. Stored data is not validated again, so a run can become a dead letter. */
export function runOf(kind: AnyKind, lane: string, scheduledAt: Date, keyed?: { id: string; body: Buffer }): Arrived {
  const { data = {} } = kind.schedule ?? {};
  const id = randomUUID();
  // The ID is the first field, and the time the last. Parsing the data would turn large numbers into strings.
  const middle = (keyed?.body ?? templateOf(kind, data)).toString().replace(/^[^,]*/, '');
  const start = `{"message_id":"${id}"${middle.slice(0, middle.lastIndexOf('"scheduled_at"'))}`;
  const body = Buffer.from(`${start}"scheduled_at":"${scheduledAt.toISOString()}"}`);
  const parsed = parsedOf(body);
  return {
    messageId: id,
    kind: kind.name,
    source: SCHEDULE_SOURCE,
    traceparent: undefined,
    body: () => body,
    keptTitle: keptTitleOfBody(kind, parsed),
    placement: { lane, ...placementOfRunBody(kind, keyed?.id, parsed) },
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
