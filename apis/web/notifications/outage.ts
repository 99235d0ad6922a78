// Notifies a channel that the destination is down. Notifications are normally queued in the destination, so for this one, each web process
// tracks the outage in memory and posts directly.
import { randomUUID } from 'node:crypto';
import type { ConfiguredChannel } from '../../../messages/channels.ts';
import { decide, timingOf, type Tracked } from './decide.ts';
import { type DeliveryContext, type Queued, send } from './deliver.ts';
import type { StoredProblem } from './select.ts';

const problem: StoredProblem = { type: 'destination_unavailable', key: 'destination_unavailable', kinds: [] };

/** Returns a task's `runOnce` function. `isDown` probes the destination. */
export function watchDestination(context: DeliveryContext, channel: ConfiguredChannel, isDown: () => Promise<boolean>) {
  let tracked = new Map<string, Tracked>();
  let queued: Queued | undefined;
  return async () => {
    if (!queued) {
      const found = (await isDown()) ? [{ problem }] : [];
      const observation = { now: Date.now(), isFirst: false, found, absenceOf: () => 'over' as const };
      const { after, notifications } = decide(tracked, observation, timingOf(channel.every));
      tracked = after;
      if (!notifications[0]) return undefined;
      queued = { id: randomUUID(), createdAt: new Date(), content: notifications[0], failures: 0, rejections: 0 };
    }
    const { isDone, isRejected, wait } = await send(context, channel, queued);
    queued.failures += 1;
    queued.rejections += Number(isRejected);
    if (isDone) queued = undefined;
    return { nextIn: wait };
  };
}
