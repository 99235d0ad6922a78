import { randomUUID } from 'node:crypto';
import { type Attempt, type DeadLetterReason, type Message, newMessage, type Outcome } from '../../messages/message.ts';
import { orderRow } from '../../plugins/orders/handler.ts';
import { order } from '../../plugins/orders/kind.ts';
import type { Order } from '../../plugins/orders/message.ts';
import { orderMessage } from './deliveries.ts';

interface Given {
  messageId?: string;
  source?: string;
  /** The message's position before this attempt. Undefined for a new message. */
  at?: { cycle: number; attempt: number };
  body?: Buffer;
}

function messageOf({ messageId = randomUUID(), source = 'system_1', at, body }: Given): Message {
  const bodyOf = () => body ?? Buffer.from(JSON.stringify({ message_id: messageId }));
  const message = newMessage({ messageId, kind: 'order', source, traceparent: undefined, body: bodyOf });
  if (at === undefined) return message;
  return { ...message, ...at, state: 'waiting', dueAt: new Date(), settledAt: new Date(), reason: undefined };
}

function attemptOf(outcome: Outcome, given: Given): Attempt & { messageId: string } {
  const message = messageOf(given);
  return { messageId: message.messageId, message, outcome, endedAt: new Date(), durationMs: 1 };
}

/** A successful attempt, with the order's row. */
export function stored({ order: fields = {}, ...given }: Given & { order?: Partial<Order> } = {}) {
  const messageId = given.messageId ?? randomUUID();
  const message = orderMessage({ messageId, system: given.source ?? 'system_1', order: fields });
  return attemptOf({ state: 'stored', kind: order, row: orderRow(message) }, { ...given, messageId });
}

const error = (message = 'why') => ({ kind: 'transient' as const, message });

/** A failed attempt that is retried after `delay` ms. */
export const waiting = ({ delay = 10_000, ...given }: Given & { delay?: number } = {}) =>
  attemptOf({ state: 'waiting', delay, error: error() }, given);

/** The last attempt of a dead letter. */
export const dead = ({
  reason = 'attempts_exhausted',
  why,
  title,
  ...given
}: Given & { reason?: DeadLetterReason; why?: string; title?: string } = {}) =>
  attemptOf({ state: 'dead', reason, error: error(why), title }, given);

/** For a consumer whose kinds have no `store`. */
export const NO_STORES = { run: () => Promise.reject(new Error('no kind of this test has a store')) };
