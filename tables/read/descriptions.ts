// Decides when the descriptions of copied tables are published. Each one precedes the rows that need it.
import type { Lanes } from '../../messages/lanes.ts';
import { publicationsOfDescription, type TableDescription } from '../../rabbitmq/descriptions.ts';
import type { Publication, PublisherSession } from '../../rabbitmq/publisher.ts';
import type { SourceBatch } from './inlet.ts';
import type { Target } from './targets.ts';

/** After this many milliseconds, the description is sent again with the next rows, because the destination may have been restored or replaced. */
const REPEATED_AFTER = 10_000;

export const descriptionsOf = (targets: readonly Target[]): TableDescription[] =>
  targets.flatMap(({ description }) => description ?? []);

type Tables = readonly { targets: readonly Target[] }[];

/** Publishes each description once, even if its table is empty or has no changes. */
export function createAnnouncements() {
  /** The ID of the latest description of each kind. */
  const announced = new Map<string, string>();
  const newIn = (tables: Tables) =>
    tables.flatMap(({ targets }) => descriptionsOf(targets)).filter(({ id, kind }) => announced.get(kind) !== id);
  return {
    areDue: (tables: Tables): boolean => newIn(tables).length > 0,
    /** Returns the batch of the descriptions that have not been published yet, if there are any. */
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

/** The descriptions that each session has sent. A new session starts with none, because the broker may have lost its data. */
const sentIn = new WeakMap<PublisherSession, Map<string, { id: string; at: number }>>();

/** The descriptions that have to precede a batch. They count as sent, because a session ends if one of its publications fails. */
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
