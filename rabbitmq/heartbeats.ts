// Heartbeats tell retention which messages a source will not publish again. They go through the broker, because consumers cannot call sources.
import { claimedSource, fieldsOf, parsedOf } from '../messages/body.ts';
import { NO_MESSAGE } from './descriptions.ts';
import type { Publication } from './publisher.ts';
import { TICKET_TYPE } from './tickets.ts';
import { INTAKE_KEY, ORDERS_EXCHANGE } from './topology.ts';

/** A source's promise not to resend anything it published before the given time (Unix milliseconds). */
interface Heartbeat {
  source: string;
  at: number;
}

/** Heartbeats are sent as tickets to an intake queue, which is consumed even while its lane is paused. */
export const publicationOfHeartbeat = (
  { source, at }: Heartbeat,
  expiration: number,
  userId?: string,
): Publication => ({
  exchange: ORDERS_EXCHANGE,
  routingKey: INTAKE_KEY,
  type: TICKET_TYPE,
  headers: {},
  mandatory: false,
  expiration,
  ...(userId !== undefined && { userId }),
  body: Buffer.from(JSON.stringify([{ ...NO_MESSAGE, origin: { system: source }, heartbeat: at }])),
});

export function heartbeatIn(ticket: Buffer): Heartbeat | undefined {
  const body = parsedOf(ticket);
  const fields = fieldsOf(Array.isArray(body) ? body[0] : undefined);
  const [source, at] = [claimedSource(fields), fields.heartbeat];
  return source && typeof at === 'number' && at >= 0 ? { source, at } : undefined;
}
