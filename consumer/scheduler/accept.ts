// Messages meant for the scheduler can also arrive on a lane's queue. The consumer adds them to the scheduler instead of running them right away.
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { adoptMessages, withLargeBody } from '../../db/destination/messages/messages.ts';
import { contentOf } from '../../messages/content.ts';
import type { Lanes } from '../../messages/lanes.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Message, Placement } from '../../messages/message.ts';
import { NO_GROUP, placeInScheduler, placementOf, usesScheduler } from '../../messages/placement.ts';
import { orderedKey } from '../../rabbitmq/topology.ts';
import type { Needs } from '../context.ts';
import { type PublishContext, wakeUpsFor } from '../pipeline/after-settling.ts';
import { createWarningLimit } from '../observers/warnings.ts';

export interface AcceptContext
  extends
    Pick<PublishContext, 'kinds' | 'lanes' | 'announce'>,
    Needs<'pool' | 'hold' | 'wakeUps' | 'logger' | 'metrics'> {
  lane: { name: string };
}

/** Whether the message must be moved into the scheduler before it can run. */
export function isForScheduler(message: Message, kinds: Kinds, lanes: Lanes): boolean {
  if (message.state === 'new') {
    const content = contentOf(message, kinds);
    return placementOf(content, lanes, sendTimeOf(content)) !== undefined;
  }
  const kind = kinds.get(message.kind);
  if (!kind) return false;
  // A scheduled message may have been stored outside the scheduler by a consumer that did not know its kind.
  if (!usesScheduler(kind, lanes))
    return isBeforeFirstAttempt(message) && sendTimeOf(contentOf(message, kinds)) !== undefined;
  return message.largeBytes !== undefined || 'kind' in contentOf(message, kinds);
}

/** Large messages are excluded, since we would have to load the body to read the send time. They wait for a ticket instead. */
const isBeforeFirstAttempt = ({ attempt, largeBytes }: Message) => attempt === 0 && largeBytes === undefined;
const sendTimeOf = (content: ReturnType<typeof contentOf>) => ('message' in content ? content.sendAt : undefined);

/**
 * Returns a function that adds messages to the scheduler. It inserts new messages and adopts any stored before their kind used the scheduler. It
 * resolves with the IDs of messages that another process inserted or moved concurrently. The caller must judge those messages again.
 */
export function createAccept(context: AcceptContext) {
  const { pool, hold, kinds, lanes, wakeUps, logger } = context;
  const mayWarn = createWarningLimit();

  async function place(message: Message): Promise<Message & { placement: Placement }> {
    // Load large bodies one at a time and release them immediately.
    const whole = message.largeBytes === undefined ? message : await hold(() => withLargeBody(pool, message));
    const content = contentOf(whole, kinds);
    const at = message.attempt === 0 ? sendTimeOf(content) : undefined;
    return { ...message, placement: placeInScheduler(message.kind, content, lanes, at) };
  }

  function reportUnordered({ kind, messageId, state }: Message): void {
    context.metrics.unordered.inc({ kind });
    if (!mayWarn(kind)) return;
    logger.warn(
      { kind, message_id: messageId },
      state === 'new'
        ? `messages of an ordered or debounced kind have arrived through the queue of a lane, and may be out of order. Update their sender, or publish them with the routing key ${orderedKey(kind)}`
        : 'messages of an ordered kind were stored without a group, for example before the kind was ordered. They join the end of their groups, and may be out of order',
    );
  }

  return async function accept(messages: readonly Message[]): Promise<string[]> {
    const placed: Awaited<ReturnType<typeof place>>[] = [];
    for (const message of messages) placed.push(await place(message));
    const fresh = placed.filter(({ state }) => state === 'new');
    const known = placed.filter(({ state }) => state !== 'new');
    const accepted = new Set([
      ...(known.length > 0 ? await hold(() => adoptMessages(pool, known)) : []),
      ...(fresh.length > 0 ? await hold(() => insertAllWaiting(pool, fresh)) : []),
    ]);
    const added = placed.filter(({ messageId }) => accepted.has(messageId));
    for (const message of added) {
      const { group, at, debounce } = message.placement;
      // Ordering does not apply to a scheduled message until it is due.
      const needsOrder = debounce ? message.state === 'new' : kinds.get(message.kind)?.ordered && group !== NO_GROUP;
      if (needsOrder && !at) reportUnordered(message);
    }
    for (const { placement } of added) wakeUps.wakeUp(placement.lane);
    await context.announce(wakeUpsFor(added).filter(({ lane }) => lane !== context.lane.name));
    return messages.flatMap(({ messageId }) => (accepted.has(messageId) ? [] : messageId));
  };
}
