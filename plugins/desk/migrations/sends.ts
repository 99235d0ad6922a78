// Releases up to 1.7.0 kept no record of a send. A letter that one of them has sent gets its record when its timer fires.
import { adoptSends, type Send } from '../../../desk/store/sends.ts';
import { fieldsOf } from '../../../messages/body.ts';
import type { Query } from '../../../messages/steps.ts';
import type { Due } from '../../../desk/send/due.ts';

/** Leaves the sends that have a record as they are. */
export async function recordOlderSends(query: Query, letters: readonly { due: Due; send: Send }[]): Promise<void> {
  const [undelivered, watched]: [Send[], Send[]] = [[], []];
  for (const { due, send } of letters) {
    // Release 1.7.0 saves `following` until it has seen the queue deliver the letter. Otherwise, the `watch` time is over.
    const { following } = fieldsOf(due.saved);
    const { dropsAt } = fieldsOf(following);
    const dropsAfter = typeof dropsAt === 'number' ? Math.round(dropsAt - Date.now()) : undefined;
    (following ? undelivered : watched).push({
      ...send,
      dropsAfter,
      canaryDetour: due.standing.isCanary ? 0 : undefined,
    });
  }
  await adoptSends(query, undelivered, 'queued');
  await adoptSends(query, watched, 'watching');
}
