// Builds order messages. Their format predates the common envelope and must not change.
import type { Outgoing } from '../../../messages/outgoing.ts';
import { rememberingLast } from '../../../runtime/remembering.ts';
import { ORDER_TYPE, orderMessageId, type Origin } from '../message.ts';
import type { SourceIdentity, SourceOrder } from './table.ts';

export interface OrderStamp {
  system: string;
  identity: SourceIdentity;
  simulation: { enabled: boolean; maxAttempts: number };
}

export const messageIdOf = (
  { id, created_at }: Pick<SourceOrder, 'id' | 'created_at'>,
  { system, identity }: Pick<OrderStamp, 'system' | 'identity'>,
): string => orderMessageId(identity.namespace, { id, system, table: identity.table_resource, createdAt: created_at });

/** Builds an order's message, which is always the same for the same row. The JSON is concatenated by hand, and only the product needs escaping. */
export function messageOfOrder(order: SourceOrder, stamp: OrderStamp): Outgoing & { body: string } {
  const { id, product, price, created_at, security_check } = order;
  const json = `{"id":${id},"product":${JSON.stringify(product)},"price":"${price}","created_at":"${created_at}","security_check":${String(security_check)}}`;
  const messageId = messageIdOf(order, stamp);
  const times = processingTimes({ messageId, securityCheck: security_check }, stamp.simulation);
  const body = `{"schema_version":1,"message_id":"${messageId}","processing":{"processing_times":${times}},"origin":${originOf(stamp)},"order":${json}}`;
  return { kind: ORDER_TYPE, id: messageId, source: stamp.system, body };
}

const originOf = rememberingLast(({ system, identity }: OrderStamp): string => {
  const { database_resource, schema_resource, table_resource } = identity;
  return JSON.stringify({ system, database_resource, schema_resource, table_resource } satisfies Origin);
});

/** Returns the attempt number that succeeds when failures are simulated. Derived from the message ID, so it is deterministic. */
export function processingTimes(
  row: { messageId: string; securityCheck: boolean },
  { enabled, maxAttempts }: OrderStamp['simulation'],
): number {
  if (!enabled) return 1;
  return row.securityCheck ? 1 + (Number.parseInt(row.messageId.slice(-8), 16) % maxAttempts) : maxAttempts + 1;
}
