import type { PublishableRow } from '../../db/attached/pages.ts';
import type { SourceIdentity } from '../../db/source/identity.ts';
import type { SourceOrder } from '../../db/source/orders.ts';
import { MAX_BODY_BYTES, MOST_IN_LIST, timeOrderedId, traceparentOf } from '../../messages/body.ts';
import { orderMessageId, type Origin } from '../../messages/order/message.ts';
import { HEADERS } from '../../rabbitmq/headers.ts';
import type { Publication } from '../../rabbitmq/publisher.ts';
import { laneKey, ORDERS_EXCHANGE } from '../../rabbitmq/topology.ts';
import { inParts } from '../../runtime/parts.ts';
import { rememberingLast } from '../../runtime/remembering.ts';

/** A message as JSON text. */
export interface Written {
  messageId: string;
  text: string;
}

/** Properties shared by all messages of a page. */
export interface Envelope {
  /** The name of the source. */
  system: string;
  type: string;
  lane: string;
  /** The RabbitMQ user of the source. Only with a user can a version count. */
  user?: string;
  version?: number;
  /** The rows were read because all of them are published again, and not because they have changed. */
  isWalk?: boolean;
}

/** Makes one publication for each message, or lists, which cost a third less. */
export function toPublications(messages: readonly Written[], envelope: Envelope, inLists: boolean): Publication[] {
  const { system, type, lane, user, version, isWalk } = envelope;
  const common = {
    ...{ exchange: ORDERS_EXCHANGE, routingKey: laneKey(lane), mandatory: true, type, appId: system },
    ...(user !== undefined && { userId: user }),
  };
  const headers = {
    ...(version !== undefined && { [HEADERS.version]: version }),
    ...(isWalk && { [HEADERS.walk]: 1 }),
  };
  if (!inLists)
    return messages.map(({ messageId, text }) => ({
      ...common,
      ...{ messageId, body: Buffer.from(text) },
      headers: { ...headers, [HEADERS.traceparent]: traceparentOf(messageId) },
    }));
  const listsOf = (some: readonly Written[]): Publication[] => {
    const body = Buffer.from(`[${some.map(({ text }) => text).join(',')}]`);
    if (body.length <= MAX_BODY_BYTES || some.length === 1)
      return [{ ...common, body, headers: { ...headers, [HEADERS.members]: some.length } }];
    const middle = some.length >> 1;
    return [...listsOf(some.slice(0, middle)), ...listsOf(some.slice(middle))];
  };
  return inParts(messages, MOST_IN_LIST).flatMap(listsOf);
}

export interface OrderStamp {
  system: string;
  identity: SourceIdentity;
  simulation: { enabled: boolean; maxAttempts: number };
}

export const messageIdOf = (
  { id, created_at }: Pick<SourceOrder, 'id' | 'created_at'>,
  { system, identity }: Pick<OrderStamp, 'system' | 'identity'>,
): string => orderMessageId(identity.namespace, { id, system, table: identity.table_resource, createdAt: created_at });

/** The same order always produces the same text. Only the product can contain characters that JSON has to escape. */
export function writeOrder(order: SourceOrder, stamp: OrderStamp): Written {
  const { id, product, price, created_at, security_check } = order;
  const json = `{"id":${id},"product":${JSON.stringify(product)},"price":"${price}","created_at":"${created_at}","security_check":${String(security_check)}}`;
  const messageId = messageIdOf(order, stamp);
  const times = processingTimes({ messageId, securityCheck: security_check }, stamp.simulation);
  const text = `{"schema_version":1,"message_id":"${messageId}","processing":{"processing_times":${times}},"origin":${originOf(stamp)},"order":${json}}`;
  return { messageId, text };
}

const originOf = rememberingLast(({ system, identity }: OrderStamp): string => {
  const { database_resource, schema_resource, table_resource } = identity;
  return JSON.stringify({ system, database_resource, schema_resource, table_resource } satisfies Origin);
});

/** Simulated failures: the attempt at which a row succeeds. Derived from the message ID, so it stays the same. */
export function processingTimes(
  row: { messageId: string; securityCheck: boolean },
  { enabled, maxAttempts }: OrderStamp['simulation'],
): number {
  if (!enabled) return 1;
  return row.securityCheck ? 1 + (Number.parseInt(row.messageId.slice(-8), 16) % maxAttempts) : maxAttempts + 1;
}

/** Where rows come from, and what to do in the destination when they are deleted. */
export interface RowStamp {
  system: string;
  /** The name of the table. */
  table: string;
  /** The names of the columns of the primary key. */
  key: readonly string[];
  deletes: 'keep' | 'follow';
}

/** Writes the message of a row in an attached table. */
export function writeRow({ key, text: json, tooLarge }: PublishableRow, stamp: RowStamp, messageId: string): Written {
  const origin = { system: stamp.system, table: stamp.table };
  const head = { message_id: messageId, origin, key: Object.fromEntries(stamp.key.map((name, n) => [name, key[n]])) };
  const text = JSON.stringify(head).slice(0, -1);
  if (json !== undefined) return { messageId, text: `${text},"data":${json}}` };
  if (tooLarge === undefined) return { messageId, text: `${text},"deleted":"${stamp.deletes}"}` };
  const refused = `the row has ${tooLarge} bytes as JSON, which do not fit into a message. Publish fewer of its columns`;
  return { messageId, text: `${text},"refused":${JSON.stringify(refused)}}` };
}

/** 2^48, the first number that does not fit into the beginning of a message ID. */
const TOO_LARGE = 281_474_976_710_656;

/** The same row always gets the same ID. Those of numbered rows ascend, because random ones would cost the destination more. */
export function rowMessageId(namespace: string, key: readonly string[]): string {
  const number = Number(key[0]);
  const isNumbered = Number.isSafeInteger(number) && number >= 0 && number < TOO_LARGE;
  return timeOrderedId(isNumbered ? number : 0, JSON.stringify([namespace, ...key]));
}
