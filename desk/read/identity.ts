// How we identify another program's dead letter: by hashes, and by a header that we add when we send it back.
import { hash } from 'node:crypto';
import type { Message } from 'amqplib';
import type { LetterHashes } from '../letter.ts';
import type { Incoming } from '../../messages/incoming.ts';
import { hashOf, idOfBytes, UUID_TEXT } from '../../messages/body.ts';
import {
  joinProperties,
  rawPropertiesOf,
  type SplitProperties,
  splitProperties,
} from '../../rabbitmq/raw-properties.ts';
import type { Death } from './death.ts';
import { firstAnswer, frameworksOf } from '../frameworks/all.ts';
import type { FailedMessage, Identity } from '../frameworks/framework.ts';

/** The header we add to a redriven dead letter. It contains our message ID and the redrive's cycle. */
export const LETTER_HEADER = 'x-ingestion-letter';

const MARK = new RegExp(`^(${UUID_TEXT}):(\\d{1,9})$`);

export const writeMark = (messageId: string, cycle: number): string => `${messageId}:${cycle}`;

export function readMark(headers: Readonly<Record<string, unknown>>): { messageId: string; cycle: number } | undefined {
  const value = headers[LETTER_HEADER];
  const [, messageId, cycle] = (typeof value === 'string' && MARK.exec(value)) || [];
  return messageId === undefined ? undefined : { messageId, cycle: Number(cycle) };
}

/** A quorum queue adds these headers to its deliveries. They are not part of the message. */
export const isDeliveryCount = (header: string): boolean =>
  header === 'x-delivery-count' || header === 'x-acquired-count';

/** A `user_id` that we may not use moves to this header. */
export const ORIGINAL_USER = 'x-original-user-id';

/** A `message_id` that we have to replace moves to this header. */
export const ORIGINAL_ID = 'x-original-message-id';

function hashOfDelivery(content: Buffer, properties: SplitProperties, route: readonly string[]) {
  const { headers = [] } = properties;
  // Sort the headers for a stable hash, because the broker reorders them when it adds one.
  const sorted = headers.filter(([name]) => !isDeliveryCount(name)).sort(([a], [b]) => (a < b ? -1 : Number(a > b)));
  const rest = hash('sha256', joinProperties({ ...properties, headers: sorted }), 'hex');
  return hashOf(JSON.stringify([idOfBytes(content), ...route, rest]));
}

export function hashesOf(delivery: Message, message: FailedMessage): LetterHashes {
  const { content, fields } = delivery;
  const properties = splitProperties(rawPropertiesOf(delivery));
  const death = hashOfDelivery(content, properties, [fields.exchange, fields.routingKey]);
  return { ...contentHashesOf(message, properties.messageId), death };
}

/** Identifies a letter that we give back to this queue, whether or not we may keep its `user_id`. */
export function returnHashOf(content: Buffer, properties: SplitProperties, queue: string): string {
  const { userId: _, headers = [], ...others } = properties;
  return hashOfDelivery(content, { ...others, headers: headers.filter(([name]) => name !== ORIGINAL_USER) }, [queue]);
}

export const identityOf = (message: FailedMessage): Identity =>
  firstAnswer(frameworksOf(message), (framework) => framework.identityOf?.(message)) ?? {};

/** The hashes that stay the same from one death to the next. `messageId` has the exact bytes of that property, which may not be UTF-8. */
export function contentHashesOf(message: FailedMessage, messageId: Buffer | undefined): Omit<LetterHashes, 'death'> {
  const { id: ownId, content = message.body } = identityOf(message);
  const text = ownId ?? (message.wrapper && message.properties.messageId);
  const id = text === undefined ? messageId : Buffer.from(text);
  return { body: idOfBytes(content), id: id?.length ? idOfBytes(id) : undefined };
}

/** The broker or the original consumer has already given up on the message, so treat its attempts as exhausted. */
export const deadOf = ({ message, stack, diedAt }: Death): NonNullable<Incoming['dead']> => ({
  at: diedAt,
  reason: 'attempts_exhausted',
  error: { kind: 'transient', message, ...(stack !== undefined && { stack }) },
});
