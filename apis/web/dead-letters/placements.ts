// Recomputes a dead letter's lane and group for a redrive, because its body or the config may have changed since it was accepted.
import { withLargeBody } from '../../../db/destination/messages/messages.ts';
import { fieldsOf, parsedOf } from '../../../messages/body.ts';
import { contentOf, diedReading } from '../../../messages/content.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { SCHEDULE_SOURCE } from '../../../messages/outgoing.ts';
import {
  groupOfContent,
  hasTiming,
  isPlacedByData,
  NO_GROUP,
  placementOfRunBody,
  placeUnreadable,
  usesScheduler,
} from '../../../messages/placement.ts';
import { type KeptMessage, newMessage, type Placement } from '../../../messages/message.ts';
import type { Services } from '../services.ts';

/** Returns the group and the timing that the dead letter would have with this `body`. */
export function placementOfLetter(
  letter: KeptMessage,
  body: Buffer | undefined,
  kinds: Kinds,
): Omit<Placement, 'lane'> {
  const kind = kinds.get(letter.kind);
  if (kind && letter.source === SCHEDULE_SOURCE) {
    const kept = body ?? letter.body();
    const parsed = kept && parsedOf(kept);
    return placementOfRunBody(kind, fieldsOf(fieldsOf(parsed).origin).schedule, parsed);
  }
  if (!isPlacedByData(kind)) return { group: NO_GROUP };
  const content = contentOf(newMessage({ ...letter, body: () => body }), kinds);
  const group = groupOfContent(content, letter.version && letter.placement?.group);
  return { group, ...('message' in content && content.timing) };
}

/**
 * Recomputes each dead letter's lane and group, and returns the ones that may have changed, keyed by message ID. `body` is the operator's edited
 * body, if any. `ownIds` maps old IDs to new IDs for dead letters that are about to get a new ID.
 */
export async function placementsOf(
  letters: readonly KeptMessage[],
  { body, ownIds }: { body: Buffer | null; ownIds: ReadonlyMap<string, string> },
  { kinds, lanes, pool }: Pick<Services, 'kinds' | 'lanes' | 'pool'>,
): Promise<Map<string, Placement>> {
  const placements = new Map<string, Placement>();
  for (const letter of letters) {
    const { messageId, placement } = letter;
    const kind = kinds.get(letter.kind);
    const ofUnknown = !kind && !placement && placeUnreadable(letter.kind, lanes);
    if (ofUnknown) placements.set(messageId, ofUnknown);
    if (!kind || !(placement || usesScheduler(kind, lanes))) continue;
    // Reading it could crash this process. It keeps its group, or gets one from the consumer.
    if (!body && diedReading(letter)) continue;
    const bytes = body ?? (isPlacedByData(kind) ? (await withLargeBody(pool, letter)).body() : undefined);
    const placed = placementOfLetter({ ...letter, messageId: ownIds.get(messageId) ?? messageId }, bytes, kinds);
    const lane = lanes.of(kind.name);
    if (hasTiming(kind) || lane !== placement?.lane || placed.group !== placement.group)
      placements.set(messageId, { lane, ...placed });
  }
  return placements;
}
