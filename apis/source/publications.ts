import { MAX_BODY_BYTES, MAX_IN_LIST, traceparentOf } from '../../messages/body.ts';
import type { Lanes } from '../../messages/lanes.ts';
import { type Outgoing, writeEnvelope } from '../../messages/outgoing.ts';
import { inChunks } from '../../rabbitmq/chunks.ts';
import { HEADERS } from '../../rabbitmq/headers.ts';
import type { Publication } from '../../rabbitmq/publisher.ts';
import { laneKey, ORDERS_EXCHANGE } from '../../rabbitmq/topology.ts';
import { inParts } from '../../runtime/parts.ts';
import type { SourceBatch } from '../../tables/read/inlet.ts';

/** If a batch has at least this many messages of one kind, we pack several of them into each AMQP message. */
const LIST_THRESHOLD = 200;

/** Converts a batch to AMQP messages. The RabbitMQ user is included because consumers accept row versions only from trusted users. */
export function publicationsOf(batch: SourceBatch, lanes: Pick<Lanes, 'of'>, user: string | undefined): Publication[] {
  const { version, isSnapshot, inLists = false } = batch;
  const kinds = new Map<string, Outgoing[]>();
  for (const message of batch.messages()) {
    const known = kinds.get(message.kind);
    if (known) known.push(message);
    else kinds.set(message.kind, [message]);
  }
  const versioned = version === undefined ? {} : { user, version, isSnapshot };
  return [...kinds].flatMap(([kind, messages]) =>
    // Messages that are packed together share their headers, so only pack those with the same `rerun` header.
    [...new Set(messages.map(({ rerun }) => rerun))].flatMap((rerun) =>
      toPublications(
        messages.filter((message) => message.rerun === rerun),
        { lane: lanes.of(kind), ...versioned },
        inLists || messages.length >= LIST_THRESHOLD,
      ),
    ),
  );
}

interface Properties {
  lane: string;
  user?: string | undefined;
  version?: number | undefined;
  isSnapshot?: boolean | undefined;
}

/**
 * Converts our messages to AMQP messages, either one to one or packed into lists. Lists are a third cheaper. All messages must have the
 * same kind, source and `rerun` value.
 */
export function toPublications(
  messages: readonly Outgoing[],
  { lane, user, version, isSnapshot }: Properties,
  inLists: boolean,
): Publication[] {
  const [first] = messages;
  if (!first) return [];
  const common = {
    exchange: ORDERS_EXCHANGE,
    routingKey: laneKey(lane),
    mandatory: true,
    type: first.kind,
    appId: first.source,
    ...(user !== undefined && { userId: user }),
  };
  const headers = {
    ...(version !== undefined && { [HEADERS.version]: version }),
    ...(isSnapshot && { [HEADERS.walk]: 1 }),
    ...(first.rerun !== undefined && { [HEADERS.rerun]: first.rerun }),
  };
  const alone = (message: Outgoing): Publication[] => {
    const whole = {
      ...common,
      messageId: message.id,
      body: Buffer.from(writeEnvelope(message)),
      headers: { ...headers, [HEADERS.traceparent]: traceparentOf(message.id) },
    };
    return whole.body.length > MAX_BODY_BYTES && version !== undefined ? inChunks(whole) : [whole];
  };
  if (!inLists) return messages.flatMap(alone);
  const listsOf = (some: readonly Outgoing[]): Publication[] => {
    if (some.reduce((sum, { json = '' }) => sum + json.length, 0) <= MAX_BODY_BYTES) {
      const body = Buffer.from(`[${some.map(writeEnvelope).join(',')}]`);
      if (body.length <= MAX_BODY_BYTES)
        return [{ ...common, body, headers: { ...headers, [HEADERS.members]: some.length } }];
    }
    if (some.length === 1) return some.flatMap(alone);
    const middle = some.length >> 1;
    return [...listsOf(some.slice(0, middle)), ...listsOf(some.slice(middle))];
  };
  return inParts(messages, MAX_IN_LIST).flatMap(listsOf);
}
