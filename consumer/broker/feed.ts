import type { ConsumeMessage } from 'amqplib';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { type Read, readContent } from '../../messages/content.ts';
import type { Message } from '../../messages/message.ts';
import type { Subscription } from '../../rabbitmq/subscription.ts';
import type { LaneContext, OpenFeed } from '../lane.ts';
import type { OtherKinds } from '../other-kinds.ts';
import { dueOf } from '../pipeline/after-settling.ts';
import { type Feed, idOf } from '../pipeline/feed.ts';
import { screenBodies } from '../quarantine/reading.ts';
import { receiveChunk } from './chunks.ts';
import { type Delivery, readDelivery } from './deliveries.ts';
import type { Link } from './link.ts';
import { lacksTrust, setAsideUntrusted } from './untrusted.ts';
import { timestampOf } from './intake-lag.ts';

export interface QueueOptions {
  subscription: Pick<Subscription, 'next' | 'acknowledge' | 'fail'>;
  link?: Pick<Link, 'isReturned' | 'onLost'>;
  /** How long a partial batch waits for more deliveries, in milliseconds. */
  batchWait: number;
}

/** Feeds a lane's pipeline from its queue. A delivery is acknowledged once all of its messages are done. */
export const queueFeed =
  ({ subscription, link, batchWait }: QueueOptions): OpenFeed =>
  (pipeline, context, scheduler) => {
    const { lane, lanes, pool, hold, batchSize } = context;
    const { inFlight, activities } = pipeline;
    link?.onLost(pipeline.dropReturned);

    /** A separate function, because local variables in the main loop would keep the messages in memory until the next deliveries arrive. */
    async function receive(raw: readonly ConsumeMessage[]): Promise<void> {
      const deliveries = await openDeliveries(raw, context);
      deliveries.forEach(notePublishTime);
      await scheduler.removeLeased(deliveries.filter(({ chunk }) => !chunk));
      subscription.acknowledge(deliveries.flatMap((one) => (one.members.length === 0 ? one.raw : [])));
      await pipeline.take(deliveries, feed);
    }

    async function sendTickets(messages: readonly Message[]): Promise<void> {
      const fresh = messages.filter(({ state }) => state === 'new');
      const inserted = new Set(fresh.length > 0 ? await hold(() => insertAllWaiting(pool, fresh)) : []);
      // If an insert was skipped, another consumer inserted that message first, possibly at an older version.
      const isKnown = ({ state, messageId }: Message) => state === 'new' && !inserted.has(messageId);
      if (messages.some(isKnown)) await pipeline.again(messages.filter(isKnown).map(idOf));
      const sent = messages.filter((message) => !isKnown(message));
      await context.announce(sent.map((one) => ({ ...dueOf(one, lanes), redelivered: inFlight.isRedelivered(one) })));
      pipeline.done(sent.map(idOf));
    }

    const feed: Feed<ConsumeMessage> = {
      isRationed: false,
      needsClaims: true,
      async run() {
        for (;;) {
          await pipeline.ready();
          const raw = await subscription.next(batchSize.limit(), batchWait, () => pipeline.load() - scheduler.size());
          if (raw.length === 0) return;
          await receive(raw);
        }
      },
      belongsHere: ({ kind }) => lanes.of(kind) === lane.name,
      isReturned: (delivery) => link?.isReturned(delivery) === true,
      done: (deliveries) => subscription.acknowledge(deliveries),
      giveBack({ messageId }) {
        // When the lane shuts down, the broker requeues the delivery.
        if (!context.cutOff.aborted) activities.run(pipeline.again([messageId]));
      },
      retryLater: (messages) => activities.run(sendTickets(messages)),
      stop: (failure) => failure && subscription.fail(failure),
    };
    return feed;
  };

/** Uses the most precise time that the sender has left. The first two are in microseconds. */
function notePublishTime({ raw, members }: Delivery): void {
  const stamped = timestampOf(raw) ?? Date.now();
  for (const { message, issued = 0 } of members)
    if (message) message.publishedAt = (message.version?.number ?? issued) / 1_000 || stamped;
}

/** Parses deliveries, and stores what is not a message to run: descriptions, chunks, and whatever lacks trust. */
export async function openDeliveries(
  raw: readonly ConsumeMessage[],
  context: LaneContext & { otherKinds: OtherKinds },
): Promise<Delivery[]> {
  const { kinds, trust, otherKinds, hold, tables } = context;
  await otherKinds.refreshFor(raw);
  const parse = (read: Read) => raw.map((one) => readDelivery(one, kinds, trust.sources, otherKinds.has, read));
  const deliveries = parse(context.isQuarantine ? await screenBodies(parse, context) : readContent);
  for (const one of deliveries) if (lacksTrust(one.raw, trust)) one.members = await setAsideUntrusted(one, context);
  const descriptions = deliveries.flatMap(({ description }) => description ?? []);
  if (descriptions.length > 0) await hold(() => tables.receive(descriptions));
  for (const delivery of deliveries) if (delivery.chunk) await receiveChunk(delivery, context);
  return deliveries;
}
