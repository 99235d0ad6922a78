// Each web process caches recent attempts for its feed, including titles and errors, so every process must check for erasures.
import { hasPending, readErasedCycles } from '../../../db/destination/erasure/pending.ts';
import type { Pool } from '../../../db/pool.ts';
import type { Feed } from '../feed/feed.ts';

/** Evicts cached attempts for erased messages and deleted source rows from the feed. */
export async function cleanFeed(pool: Pool, feed: Feed): Promise<void> {
  const messageIds = feed.messageIds();
  const erased = messageIds.length > 0 ? await readErasedCycles(pool, messageIds) : new Map<string, number>();
  feed.forgetAttempts(erased);
  if (await hasPending(pool)) feed.forgetFrames();
}
