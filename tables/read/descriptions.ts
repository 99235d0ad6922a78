// Decides when to publish the descriptions of copied tables. A description always precedes the rows that depend on it.
import type { Lanes } from '../../messages/lanes.ts';
import { publicationsOfDescription, type TableDescription } from '../../rabbitmq/descriptions.ts';
import type { Publication, PublisherSession } from '../../rabbitmq/publisher.ts';
import type { SourceBatch } from './inlet.ts';
import type { Target } from './targets.ts';

/** After this many milliseconds, resend the description with the next batch, in case the destination has been restored or replaced. */
const REPEATED_AFTER = 10_000;

export const descriptionsOf = (targets: readonly Target[]): TableDescription[] =>
  targets.flatMap(({ description }) => description ?? []);

type Tables = readonly { targets: readonly Target[] }[];

/** Publishes each description once, even if its table is empty or has no changes. */
export function createAnnouncements() {
  /** Maps each kind to the ID of its last published description. */
  const announced = new Map<string, string>();
  const newIn = (tables: Tables) =>
    tables.flatMap(({ targets }) => descriptionsOf(targets)).filter(({ id, kind }) => announced.get(kind) !== id);
  return {
    areDue: (tables: Tables): boolean => newIn(tables).length > 0,
    /** Returns one batch with all unpublished descriptions, or an empty array if there are none. */
    batchesOf(tables: Tables): SourceBatch[] {
      const descriptions = newIn(tables);
      const confirm = () => {
        for (const { id, kind } of descriptions) announced.set(kind, id);
        return Promise.resolve();
      };
      return descriptions.length > 0 ? [{ size: 0, messages: () => [], descriptions, confirm }] : [];
    },
    repeat: (): void => announced.clear(),
  };
}
export type Announcements = ReturnType<typeof createAnnouncements>;

/** Tracks sent descriptions per session. A new session resends everything, because the broker may have lost its data. */
const sentIn = new WeakMap<PublisherSession, Map<string, { id: string; at: number }>>();

/** Returns the descriptions to send ahead of a batch. Marking them as sent right away is safe, because a failed publish ends the session. */
export function describeBefore(
  { descriptions = [], size }: SourceBatch,
  session: PublisherSession,
  { lanes, user }: { lanes: Pick<Lanes, 'of'>; user: string | undefined },
): Publication[] {
  const sent = sentIn.get(session) ?? new Map<string, { id: string; at: number }>();
  sentIn.set(session, sent);
  const at = performance.now();
  return descriptions.flatMap((one) => {
    const last = sent.get(one.kind);
    if (size > 0 && last?.id === one.id && at - last.at < REPEATED_AFTER) return [];
    sent.set(one.kind, { id: one.id, at });
    return publicationsOfDescription({ ...one, sentAt: Date.now() }, lanes.of(one.kind), user);
  });
}
