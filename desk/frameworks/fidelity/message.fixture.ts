// Generates the messages of a publisher, in wire format, and sends a letter back without any server.
import fc from 'fast-check';
import { headerValueOf, wireNameOf, wireNumberOf, wireValueOf } from '../../../rabbitmq/field-tables.ts';
import { joinProperties, type SplitProperties } from '../../../rabbitmq/raw-properties.ts';
import type { Survey } from '../../../rabbitmq/survey.ts';
import type { StoredLetter } from '../../letter.ts';
import { messageOfLetter, propertiesOfLetter, withMessageInside } from '../message.ts';
import { deathOf } from '../../read/death.ts';
import { bodyFor, propertiesFor } from '../../send/properties.ts';
import { createPlanner } from '../../send/route.ts';
import { letterWith } from '../../store/letters.fixture.ts';

export type Properties = Partial<Record<Exclude<keyof SplitProperties, 'headers'>, string | number>>;

export interface Message {
  exchange: string;
  routingKey: string;
  properties: Properties;
  /** The values are in wire format. */
  headers: Record<string, Buffer>;
  body: Buffer;
}

export const withHeaders = (message: Message, headers: object): Message => ({
  ...message,
  headers: {
    ...message.headers,
    ...Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, wireValueOf(value)])),
  },
});

export const text = fc.string({ unit: 'grapheme', maxLength: 8 });
const bytes = fc.uint8Array({ maxLength: 24 }).map((array) => Buffer.from(array));
const numberOf = (type: string, value: unknown) => wireNumberOf(type, String(value)) ?? Buffer.alloc(0);

/** JSON holds these values without losing their types. */
export const jsonValues = fc.oneof(
  fc.oneof(text, fc.boolean(), fc.integer(), fc.constant(null)).map(wireValueOf),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map((value) => numberOf('l', value)),
  fc.record({ list: fc.array(text, { maxLength: 2 }), share: fc.constant(0.25) }).map(wireValueOf),
);

export const anyValues = fc.oneof(
  jsonValues,
  fc.tuple(bytes, fc.constantFrom<'S' | 'x'>('S', 'x')).map(([value, type]) => headerValueOf(value, type)),
  fc.tuple(fc.constantFrom('b', 'B', 's', 'I', 'i', 'f', 'd', 'T'), fc.nat(100)).map((one) => numberOf(...one)),
  fc.constant(Buffer.from('4402000004d3', 'hex')),
);

const json = fc.jsonValue({ maxDepth: 1 }).map((value) => Buffer.from(JSON.stringify(value)));

/** Many of these are valid Base64, some by accident. */
export const anyBodies = fc.oneof(
  json,
  bytes,
  text.map((value) => Buffer.from(value)),
  fc.oneof(json, bytes).map((value) => Buffer.from(value.toString('base64'))),
  fc.constantFrom('ORD12345', '9f86d081884c7d65', '1234', 'true', '{"n": 1.0}').map((one) => Buffer.from(one)),
);

/** A publisher can give its headers names that sound like those of a failure. */
export const LOOKALIKES = ['failure-reason', 'ErrorType', 'error', 'source_queue', 'stacktrace', 'exception-message'];

const id = fc.uuid();
const properties = fc.record(
  {
    contentType: fc.constantFrom('application/octet-stream', 'application/x-acme'),
    contentEncoding: fc.constant('identity'),
    deliveryMode: fc.constantFrom(1, 2),
    priority: fc.integer({ min: 1, max: 9 }),
    expiration: fc.integer({ min: 60_000, max: 2e8 }).map(String),
    timestamp: fc.integer({ min: 1, max: 2e9 }),
    ...{ messageId: id, correlationId: id, replyTo: id, type: id, userId: id, appId: id, clusterId: id },
  },
  { requiredKeys: [] },
);

export const messagesOf = (names: string[], values: fc.Arbitrary<Buffer>, bodies: fc.Arbitrary<Buffer>) =>
  fc.record<Message>({
    exchange: fc.constant('shop'),
    routingKey: fc.constantFrom('', 'north', 'invoice.7.paid', 'région', ' '),
    properties,
    headers: fc.dictionary(fc.constantFrom('tenant', 'größe', 'traceparent', ...names), values, { maxKeys: 6 }),
    body: bodies,
  });

const NUMBERS: Partial<Record<string, string>> = { deliveryMode: 'B', priority: 'B', timestamp: 'T' };

export function wireOf(message: Message): SplitProperties {
  const encoded = Object.entries(message.properties).map(([name, value]): [string, Buffer] => {
    const type = NUMBERS[name];
    return [name, type ? numberOf(type, value).subarray(1) : Buffer.from(String(value))];
  });
  const headers = Object.entries(message.headers).map(([name, value]): [string, Buffer] => [wireNameOf(name), value]);
  return { ...Object.fromEntries(encoded), headers };
}

function store(message: Message, queue: string, survey: Survey): StoredLetter {
  const { exchange, routingKey, body } = message;
  const letter = letterWith({
    queue,
    exchange,
    routingKey,
    body,
    rawProperties: joinProperties(wireOf(message)),
    death: {},
  });
  const opened = messageOfLetter(letter);
  return withMessageInside({ ...letter, death: deathOf(opened, { survey }) }, opened);
}

/** Reads a letter from `deadLetterQueue`, and returns what the sender would publish, or its refusal. */
export async function sendBack(
  letter: Message,
  deadLetterQueue: string,
  survey: Survey,
  { mark = 'letter:1', keepsCounters = false } = {},
) {
  const stored = store(letter, deadLetterQueue, survey);
  const plan = await createPlanner({
    ...{ view: { survey }, major: 3 },
    depthOf: (name) => Promise.resolve(survey.queues.has(name) ? { ready: 0, consumers: 1 } : 'missing'),
    missingPermissions: () => Promise.resolve([]),
  })(stored, { watch: 0, deadLetterQueue, isCanary: false });
  if ('refusal' in plan) return plan;
  const { queue, routingKey = queue, cc } = plan.route;
  const { expiration } = stored.death;
  const changes = { message: messageOfLetter(stored), mark, cc, expiration, errorHeader: undefined, keepsCounters };
  return {
    ...{ queue, routingKey, body: bodyFor(changes) },
    properties: propertiesFor(propertiesOfLetter(stored), { ...changes, keepsUser: true }),
  };
}
