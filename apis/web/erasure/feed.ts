// Each web process keeps the latest attempts for its feed, with their titles and errors, so each has to look for erasures itself.
import { hasPending, readErasedCycles } from '../../../db/destination/erasure/pending.ts';
import type { Pool } from '../../../db/pool.ts';
import type { Feed } from '../feed/feed.ts';

/** Makes the feed forget the attempts of erased messages, and those of source rows that were deleted since. */
export async function cleanFeed(pool: Pool, feed: Feed): Promise<void> {
  const messageIds = feed.messageIds();
  const erased = messageIds.length > 0 ? await readErasedCycles(pool, messageIds) : new Map<string, number>();
  feed.forgetAttempts(erased);
  if (await hasPending(pool)) feed.forgetFrames();
}
