// Messages that belong in the scheduler can also arrive through the queue of a lane. The consumer then only accepts them, and runs them later.
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { adoptMessages, withLargeBody } from '../../db/destination/messages/messages.ts';
import type { Pool } from '../../db/pool.ts';
import { contentOf } from '../../messages/content.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { NO_GROUP, placeInScheduler, placementOf, usesScheduler } from '../../messages/placement.ts';
import type { Message, Placement } from '../../messages/message.ts';
import { ticketsNow } from '../../rabbitmq/tickets.ts';
import { orderedKey } from '../../rabbitmq/topology.ts';
import type { Logger } from '../../runtime/logger.ts';
import type { PublishContext } from '../after-settling.ts';
import type { OutageHold } from '../outage/hold.ts';
import type { WakeUps } from './wake-ups.ts';
import { createWarningLimit } from './warnings.ts';

export interface AcceptContext extends Pick<PublishContext, 'kinds' | 'lanes' | 'trust' | 'publish'> {
  lane: { name: string };
  pool: Pool;
  hold: OutageHold;
  wakeUps: WakeUps;
  logger: Logger;
  /** Called for each message of an ordered kind that has joined its group without a defined order. */
  onUnordered?: (kind: string) => void;
}

/** Whether a message that is not in the scheduler has to join it before it runs. */
export function isForScheduler(message: Message, kinds: Kinds, lanes: Lanes): boolean {
  if (message.state === 'new') {
    const content = contentOf(message, kinds);
    return placementOf(content, lanes, sendTimeOf(content)) !== undefined;
  }
  const kind = kinds.get(message.kind);
  if (!kind) return false;
  // A consumer that lacks the kind stores a scheduled message outside the scheduler.
  if (!usesScheduler(kind, lanes))
    return isBeforeFirstAttempt(message) && sendTimeOf(contentOf(message, kinds)) !== undefined;
  return message.largeBytes !== undefined || 'kind' in contentOf(message, kinds);
}

/** False for large messages, whose bodies have not been read. They stay outside the scheduler, and a ticket brings them back when they are due. */
const isBeforeFirstAttempt = ({ attempt, largeBytes }: Message) => attempt === 0 && largeBytes === undefined;
const sendTimeOf = (content: ReturnType<typeof contentOf>) => ('message' in content ? content.sendAt : undefined);

/**
 * Returns a function that accepts messages into the scheduler: it inserts new ones, and adopts those that have waited since before their kind
 * used the scheduler. It resolves with the IDs of those that another process has inserted or moved meanwhile, which have to be judged again.
 */
export function createAccept(context: AcceptContext) {
  const { pool, hold, kinds, lanes, wakeUps, logger } = context;
  const mayWarn = createWarningLimit();

  async function place(message: Message): Promise<Message & { placement: Placement }> {
    // Large bodies are read one at a time, and freed at once.
    const whole = message.largeBytes === undefined ? message : await hold(() => withLargeBody(pool, message));
    const content = contentOf(whole, kinds);
    const at = message.attempt === 0 ? sendTimeOf(content) : undefined;
    return { ...message, placement: placeInScheduler(message.kind, content, lanes, at) };
  }

  function reportUnordered({ kind, messageId, state }: Message): void {
    context.onUnordered?.(kind);
    if (!mayWarn(kind)) return;
    logger.warn(
      { kind, message_id: messageId },
      state === 'new'
        ? `messages of an ordered kind have arrived through the queue of a lane, and may be out of order. Update their sender, or publish them with the routing key ${orderedKey(kind)}`
        : 'messages of an ordered kind were stored without a group, for example before the kind was ordered. They join the end of their groups, and may be out of order',
    );
  }

  return async function accept(messages: readonly Message[]): Promise<string[]> {
    if (messages.length === 0) return [];
    const placed: Awaited<ReturnType<typeof place>>[] = [];
    for (const message of messages) placed.push(await place(message));
    const fresh = placed.filter(({ state }) => state === 'new');
    const known = placed.filter(({ state }) => state !== 'new');
    const accepted = new Set([
      ...(known.length > 0 ? await hold(() => adoptMessages(pool, known)) : []),
      ...(fresh.length > 0 ? await hold(() => insertAllWaiting(pool, fresh)) : []),
    ]);
    /** One message of each lane, for its wake-up. */
    const firsts = new Map<string, Message>();
    for (const message of placed) {
      const { lane, group, at } = message.placement;
      if (!accepted.has(message.messageId)) continue;
      if (!firsts.has(lane)) firsts.set(lane, message);
      // A scheduled message has no order until it is due.
      if (kinds.get(message.kind)?.ordered && group !== NO_GROUP && !at) reportUnordered(message);
    }
    for (const lane of firsts.keys()) wakeUps.wakeUp(lane);
    firsts.delete(context.lane.name);
    const due = [...firsts].map(([lane, { messageId: id, cycle, attempt }]) => ({ id, cycle, attempt, lane }));
    await context.publish(ticketsNow(due, context.trust.user));
    return messages.flatMap(({ messageId }) => (accepted.has(messageId) ? [] : messageId));
  };
}
