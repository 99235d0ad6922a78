// Moves messages from an intake queue into the scheduler, in delivery order. No handlers run here.
import type { ConsumeMessage } from 'amqplib';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { noteHeartbeat } from '../../db/destination/retention/horizons.ts';
import { refusalOf } from '../../db/errors.ts';
import { isolateRefused } from '../../db/pool.ts';
import { MAX_IN_LIST, parsedOf } from '../../messages/body.ts';
import { contentOf, crashesReaders, type Read } from '../../messages/content.ts';
import { writeJson } from '../../messages/json.ts';
import { laneOf, PRIMARY_LANE } from '../../messages/lanes.ts';
import type { Message } from '../../messages/message.ts';
import { placementOf } from '../../messages/placement.ts';
import { HEADERS } from '../../rabbitmq/headers.ts';
import { heartbeatIn } from '../../rabbitmq/heartbeats.ts';
import type { Publish } from '../../rabbitmq/publisher.ts';
import { TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { orderedKey } from '../../rabbitmq/topology.ts';
import type { Needs } from '../context.ts';
import type { LaneContext } from '../lane.ts';
import { type OtherKinds, placeUnread } from '../other-kinds.ts';
import { wakeUpsFor } from '../pipeline/after-settling.ts';
import { absorbAliased } from '../scheduler/aliases.ts';
import { readDelivery } from './deliveries.ts';
import { sendTimesOf, timestampOf } from './intake-lag.ts';
import { copyInLane } from './suspects.ts';
import { isFromSource, lacksTrust, setAsideUntrusted } from './untrusted.ts';

export interface IntakeContext
  extends Pick<LaneContext, 'kinds' | 'lanes' | 'trust' | 'announce'>, Needs<'pool' | 'wakeUps' | 'logger' | 'hold'> {
  publish: Publish;
  otherKinds: OtherKinds;
  mayWarn: (kind: string) => boolean;
}

/**
 * Resolves once the deliveries are safe to acknowledge. If a message cannot enter the scheduler, its whole delivery is copied to the lane's
 * queue, where invalid messages are dead-lettered as usual. Messages in the copy that were already accepted do not run twice.
 */
export async function acceptDeliveries(
  raws: readonly ConsumeMessage[],
  context: IntakeContext,
  read: Read,
): Promise<void> {
  const { kinds, lanes, trust, publish, pool, hold, otherKinds } = context;
  for (const { properties, content } of raws) {
    const heartbeat = properties.type === TICKET_TYPE && heartbeatIn(content);
    if (!heartbeat) continue;
    const user: unknown = properties.userId;
    if (trust.sources.has(user)) await hold(() => noteHeartbeat(pool, heartbeat));
    else
      context.logger.warn(
        { source: heartbeat.source, user },
        'retention waits for a source whose RabbitMQ user is not in SOURCE_USERS',
      );
  }
  const untrusted = new Set(raws.filter((raw) => lacksTrust(raw, trust) && isFromSource(raw)));
  for (const raw of untrusted) {
    const members = await setAsideUntrusted(readDelivery(raw, kinds, undefined, undefined, read), context);
    const unreadable = members.flatMap(({ message }) => message ?? []);
    if (unreadable.length > 0) await insertInOrder(unreadable, context);
    const due = members.map(({ messageId: id, cycle = 0, attempt = 0 }) => ({
      id,
      cycle,
      attempt,
      lane: PRIMARY_LANE,
    }));
    await context.announce(due);
  }
  // Skip tickets. Apart from heartbeats, they are just probes that senders use to check whether a kind is ordered.
  const parts = raws
    .filter((raw) => raw.properties.type !== TICKET_TYPE && !untrusted.has(raw))
    .flatMap(partsOf)
    .map((raw) => readDelivery(raw, kinds, trust.sources, otherKinds.has, read));
  const absorbed = await absorbAliased(
    parts.flatMap(({ members }) => members),
    context,
  );
  const deliveries = parts.map(({ raw, members }) => ({
    raw,
    messages: members.flatMap(({ message }) => message ?? []),
  }));
  const placed = deliveries.flatMap(({ raw, messages }) => {
    const times = sendTimesOf(raw);
    return messages.filter(
      (message, n) => !absorbed.has(message.messageId) && place(message, times[n] ?? timestampOf(raw), context),
    );
  });
  const { accepted, inserted } = await insertInOrder(placed, context);
  // Do not send tickets for duplicates. If the original ticket was lost in a crash, the sweeper recovers the message.
  const passedOn = placed.filter(({ kind, messageId }) => otherKinds.has(kind) && inserted.has(messageId));
  if (passedOn.length > 0) await otherKinds.sendTickets(passedOn);
  await publish(
    deliveries.flatMap(({ raw, messages }) => {
      const left = messages.find((message) => !accepted.has(message) && !absorbed.has(message.messageId));
      if (!left) return [];
      const copy = copyInLane(raw, { lane: laneOf(lanes.of(left.kind)), trust });
      // The lane passes a suspect on to its quarantine without reading it.
      const isSuspect = messages.some(({ content }) => crashesReaders(content));
      return isSuspect ? { ...copy, headers: { ...copy.headers, [HEADERS.suspect]: 1 } } : copy;
    }),
  );
  const wakeUps = wakeUpsFor([...accepted].filter(({ kind }) => !otherKinds.has(kind)));
  for (const { lane } of wakeUps) context.wakeUps.wakeUp(lane);
  // Wake the other consumers too, in case this one is full. Don't wait: a broker memory alarm blocks publishing, and we must keep draining
  // the intake queue. A lost wake-up only costs a second.
  context.announce(wakeUps).catch(() => undefined);
}

/** Splits a list of mixed kinds into one delivery per message. */
export function partsOf(raw: ConsumeMessage): ConsumeMessage[] {
  const header: unknown = raw.properties.headers?.[HEADERS.types];
  if (typeof header !== 'string') return [raw];
  const [types, list] = [parsedOf(Buffer.from(header)), parsedOf(raw.content)];
  const isList = Array.isArray(list) && list.length > 0 && list.length <= MAX_IN_LIST;
  if (!isList || !Array.isArray(types) || types.length !== list.length || !types.every(isType)) return [raw];
  const headers = { ...raw.properties.headers, [HEADERS.types]: undefined, [HEADERS.members]: undefined };
  const times = sendTimesOf(raw);
  return types.map((type, n) => ({
    fields: raw.fields,
    properties: {
      ...raw.properties,
      headers: { ...headers, [HEADERS.sentAt]: JSON.stringify([times[n]]) },
      type,
      messageId: undefined,
    },
    content: Buffer.from(writeJson(list[n])),
  }));
}

/** AMQP limits the type of a message to 255 bytes. */
const isType = (type: unknown): type is string =>
  typeof type === 'string' && type !== TICKET_TYPE && Buffer.byteLength(type) <= 255;

/** Returns true and sets `message.placement` if the message can enter the scheduler directly. Source rows need a version check in their lane first. */
function place(
  message: Message,
  sentAt: number | undefined,
  { kinds, lanes, otherKinds, mayWarn, logger }: IntakeContext,
): boolean {
  if (otherKinds.has(message.kind) && !message.version) {
    message.placement = placeUnread(message);
    return true;
  }
  const content = contentOf(message, kinds);
  if (!('message' in content)) return false;
  message.placement = message.version ? undefined : placementOf(content, lanes, content.sendAt);
  if (message.placement) message.placement.sentAt = sentAt;
  else if (mayWarn(message.kind))
    logger.warn(
      `messages of kind "${message.kind}" arrive through an intake queue, but continue without an order, because this config has none for them. ` +
        `If the kind is no longer ordered, restart its senders and remove the binding ${orderedKey(message.kind)}`,
    );
  return message.placement !== undefined;
}

/** Inserts messages in order, skipping any that the destination refuses. Resolves with the accepted messages and the IDs of those that were new. */
async function insertInOrder(messages: Message[], { pool, hold, logger }: IntakeContext) {
  const inserted = new Set<string>();
  const insert = async (some: readonly Message[]) => {
    for (const messageId of await hold(() => insertAllWaiting(pool, some))) inserted.add(messageId);
  };
  const accepted = new Set(messages);
  for (const { item, reason } of await isolateRefused(messages, insert, refusalOf)) {
    accepted.delete(item);
    logger.warn({ messageId: item.messageId, reason }, 'the destination refuses a message, which loses its place');
  }
  return { accepted, inserted };
}
