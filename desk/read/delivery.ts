// Turns a delivery from a dead-letter queue into the message that we store.
import { randomUUID } from 'node:crypto';
import type { Message } from 'amqplib';
import { timeOrderedId } from '../../messages/body.ts';
import { foreignDeathOf } from '../../messages/foreign-death.ts';
import { type Incoming, type ReceivedMessage, receivedMessageOf } from '../../messages/incoming.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { groupOf } from '../../messages/placement.ts';
import { policyOf, type RetryPolicy } from '../../messages/retries.ts';
import { retriesIn } from '../../messages/retry-rules.ts';
import { rawPropertiesOf } from '../../rabbitmq/raw-properties.ts';
import { hashOfQueue } from '../../rabbitmq/foreign/queue.ts';
import { incomingOf, type StoreOptions } from '../../plugins/queues/store.ts';
import { type Death, deathOf } from './death.ts';
import { firstAnswer, frameworksOf } from '../frameworks/all.ts';
import type { StoredLetter } from '../letter.ts';
import { deadOf, hashesOf, identityOf, readMark } from './identity.ts';
import { messageOf, payloadOf } from '../frameworks/message.ts';
import type { Seen } from './recognize.ts';
import { type Decision, decideRetry, type Past } from './retry.ts';

export interface Letter extends Pick<Seen, 'hashes' | 'mark' | 'hasOwnId' | 'isFirstDelivery'> {
  delivery: Message;
  incoming: Incoming & { id: string };
  death: Death;
  /** Only set if its framework rejects every failed attempt. It says how many came before this one. */
  retries: number | undefined;
}

export function letterOf(delivery: Message, options: StoreOptions): Letter {
  const { kind } = options;
  const incoming = incomingOf(delivery, kind, options);
  const { payload } = incoming;
  const message = messageOf(incoming.metadata, delivery.content, {
    data: 'error' in payload ? undefined : payload.data,
  });
  if (message.wrapper) {
    const { headers, properties } = message;
    incoming.metadata = { ...incoming.metadata, type: properties.type, headers, properties };
    incoming.payload = payloadOf(message, kind);
  }
  const death = deathOf(message, {
    errorHeader: kind.sendsBack?.errorHeader,
    survey: options.survey,
    virtualHost: kind.virtualHost,
  });
  const hashes = hashesOf(delivery, message);
  return {
    delivery,
    // Separate messages can be identical, so nothing in a delivery makes its ID.
    incoming: { ...incoming, key: undefined, id: timeOrderedId(Date.now(), randomUUID()) },
    isFirstDelivery: !delivery.fields.redelivered,
    retries: firstAnswer(frameworksOf(message), (framework) => framework.retriesOf?.(message)),
    hashes,
    death,
    mark: readMark(message.headers),
    hasOwnId: identityOf(message).id !== undefined,
  };
}

/** Returns undefined in an import, and if the letters of this queue get no retries. */
export function policyFor({ queue, inferredQueue }: Death, options: StoreOptions): RetryPolicy | undefined {
  const { kind, policy, queueName, virtualHostName = '' } = options;
  const retries = retriesIn(kind.sendsBack?.retries, {
    name: queue ?? inferredQueue ?? queueName,
    virtualHost: virtualHostName,
  });
  return policy && retries && policyOf(retries, policy);
}

function decide(death: Death, past: Past, options: StoreOptions): Decision {
  const isCopied = death.last === 'copied';
  if (!options.kind.sendsBack?.retries) return { why: isCopied ? 'framework_has_copy' : undefined };
  const policy = policyFor(death, options);
  const isExempt = options.policy !== undefined && policy === undefined && !isCopied;
  return isExempt ? { why: 'exempt' } : decideRetry(death, past, policy, Date.now());
}

export const queueHashOf = ({ reads, sendsBack }: AnyKind, queue = ''): string | undefined =>
  reads && sendsBack?.retries && hashOfQueue(reads.queue, queue);

/** Builds a dead letter, or one that waits for its retry. `known` is the message whose next death this is. */
export function rowOf(
  { delivery, incoming, death, hashes }: Letter,
  past: Past,
  options: StoreOptions,
  known?: { messageId: string; source: string },
): ReceivedMessage {
  const { kind, lanes } = options;
  const { retry, why } = decide(death, past, options);
  const at = new Date(Date.now() + (retry?.delay ?? 0));
  const { queue, inferredQueue, basis, exchange, routingKey, cc, expiration } = death;
  const metadata: Omit<StoredLetter, 'bytes'> = {
    ...incoming.metadata,
    death: { queue, inferredQueue, basis, exchange, routingKey, cc, expiration, hashes },
    virtualHost: options.virtualHost,
    rawProperties: rawPropertiesOf(delivery).toString('base64'),
    retry: retry && { cycle: retry.cycle, dueAt: at.getTime() },
  };
  const row = receivedMessageOf({
    ...incoming,
    ...(known && { id: known.messageId, source: known.source }),
    metadata,
    // The data is only used for display at the desk, so a non-JSON body is not an error.
    payload: 'error' in incoming.payload ? { data: undefined } : incoming.payload,
    keepsBytes: true,
    redelivered: false,
    dead: {
      ...deadOf(death),
      foreign: { ...foreignDeathOf(queue ?? inferredQueue ?? options.queueName, death.how, kind), notRetried: why },
    },
  });
  // A letter that dies for good leaves the group of the retries.
  if (!retry && !known) return row;
  const group = groupOf(kind, { received: { ...metadata, bytes: '' } });
  // While the brake holds retries back, no letter spends another attempt before the others have had theirs.
  return {
    ...row,
    retry,
    placement: { lane: lanes.of(kind.name), group, at, ...(retry && { priority: -retry.cycle }) },
  };
}
