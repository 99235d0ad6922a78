import { beginVersions, raiseVersions } from '../db/endput/versions.ts';
import type { Pool } from '../db/pool.ts';
import { logPublications, written } from '../rabbitmq/attempt-records.ts';
import { type FollowUpContext, recordsOf } from './follow-ups.ts';
import type { Named } from './in-hand.ts';
import { isSameVersion, type News } from './judge.ts';
import type { OutageHold } from './outage-hold.ts';

/** Milliseconds that the record of an attempt may take to reach the attempt log, even if its consumer crashed. */
const ON_ITS_WAY = 10 * 60_000;

/**
 * Takes over newer versions of source rows. If the content has changed, the message starts a new cycle and waits for its first attempt, and
 * otherwise only the number of its version rises. Resolves with the messages that have to be judged again: all of them, because another
 * consumer may have been faster.
 */
export async function takeOver(
  news: readonly News[],
  context: Pick<FollowUpContext, 'kinds' | 'maxAttemptsOf' | 'publish'> & { pool: Pool; hold: OutageHold; ttl: number },
): Promise<Named[]> {
  const { pool, hold, ttl } = context;
  const changed = news.filter(({ row, arrived }) => !isSameVersion(row, arrived));
  const same = news.filter(({ row, arrived }) => isSameVersion(row, arrived));
  // Their rows are about to forget the last attempt, and its consumer may have crashed before it was on record.
  const recent = Date.now() - Math.min(ttl, ON_ITS_WAY);
  const records = recordsOf(
    changed.flatMap(({ row }) => (row.settledAt.getTime() > recent ? row : [])),
    context,
  );
  if (records.length > 0) await context.publish(logPublications(written(records), ttl));
  if (same.length > 0) await hold(() => raiseVersions(pool, same));
  if (changed.length > 0) await hold(() => beginVersions(pool, changed));
  return news.map(({ named, row, arrived }) => {
    if (isSameVersion(row, arrived)) return named;
    // The delivery goes on from the beginning of the new cycle.
    const { messageId } = row;
    const members = [...named.members, { messageId, cycle: row.cycle + 1, attempt: 0 }];
    return { ...named, members, redelivered: true };
  });
}
