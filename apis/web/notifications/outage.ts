// Notifies a channel that the destination is down or takes no writes. Notifications are normally queued in the destination, so for these,
// each web process tracks the outage in memory and posts directly.
import { randomUUID } from 'node:crypto';
import type { ConfiguredChannel } from '../../../messages/channels.ts';
import { overIf } from '../status/rule.ts';
import { decide, timingOf, type Tracked } from './decide.ts';
import { type DeliveryContext, type Queued, send } from './deliver.ts';

export interface Outage {
  type: 'destination_unavailable' | 'destination_unwritable';
  detail?: string;
}

/** Returns a task's `runOnce` function. */
export function watchDestination(
  context: DeliveryContext,
  channel: ConfiguredChannel,
  probe: () => Promise<Outage | undefined>,
) {
  let tracked = new Map<string, Tracked>();
  let queue: Queued[] = [];
  let outage: Outage | undefined;
  return async () => {
    if (queue.length === 0) {
      outage = await probe();
      const found = outage ? [{ problem: { type: outage.type, key: outage.type, kinds: [] } }] : [];
      const absence = overIf(outage?.type !== 'destination_unavailable');
      const observation = { now: Date.now(), isFirst: false, found, absenceOf: () => absence };
      const { after, notifications } = decide(tracked, observation, timingOf(channel.every));
      tracked = after;
      queue = notifications.map((content) => ({
        id: randomUUID(),
        createdAt: new Date(),
        content,
        failures: 0,
        rejections: 0,
      }));
    }
    const [queued] = queue;
    if (!queued) return undefined;
    const { isDone, isRejected, wait } = await send(
      context,
      channel,
      queued,
      outage && { details: new Map([[outage.type, outage]]) },
    );
    queued.failures += 1;
    queued.rejections += Number(isRejected);
    if (isDone) queue.shift();
    return { nextIn: wait };
  };
}
