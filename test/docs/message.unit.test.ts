import Type, { type TSchema } from 'typebox';
import { describe, expect, test } from 'vitest';
import { Reason } from '../../apis/web/dead-letters/filter.ts';
import { readDelivery } from '../../consumer/broker/deliveries.ts';
import { AttemptOutcome, AttemptRecord } from '../../messages/attempt-record.ts';
import { recordOf } from '../../messages/record.ts';
import { MAX_BODY_BYTES, MAX_IN_LIST } from '../../messages/body.ts';
import { eventOf, TOPIC } from '../../kafka-relay/relay.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import type { KeptMessage } from '../../messages/message.ts';
import { MAX_PRODUCT_LENGTH, OrderMessage, readOrderMessage } from '../../plugins/orders/message.ts';
import { COMMAND_TYPE, readCommand } from '../../rabbitmq/commands.ts';
import { HEADERS } from '../../rabbitmq/headers.ts';
import { deadLetter } from '../../rabbitmq/publications.ts';
import { createPublisher } from '../../rabbitmq/publisher.ts';
import { MAX_NAMED, readTicket, TICKET_TYPE } from '../../rabbitmq/tickets.ts';
import { consumerTopology, kafkaRelayTopology, ORDER_ROUTING_KEY, ORDERS_EXCHANGE } from '../../rabbitmq/topology.ts';

import { blocksOf, documentAt, sectionOf, spansOf, tableOf } from './documents.ts';

const reading = defineKind({ name: 'reading', data: Type.Object({ sensor: Type.String() }), handle: () => undefined });
const message = documentAt('docs/rabbitmq/format.md');
const internal = documentAt('contributing/formats.md');
const firstSpans = (rows: string[][]) => rows.map(([cell = '']) => spansOf(cell)[0]);
const [envelope = '', command = ''] = blocksOf(message).map(({ code }) => code);
const [ticket = ''] = blocksOf(internal).map(({ code }) => code);
const withId = JSON.parse(envelope) as { message_id: string };

/** The messages that a consumer reads from a delivery with this content. */
const membersOf = (content: string, properties: object = {}) =>
  readDelivery({ content: Buffer.from(content), fields: { redelivered: false }, properties } as never, kindsOf(reading))
    .members;

test('lists exactly the headers in the code', () => {
  const documented = [message, internal].flatMap((page) => firstSpans(tableOf(page, 'header', 'on')));
  expect(documented.sort()).toEqual(Object.values(HEADERS).sort());
});

test('lists the properties that the publisher sets', async () => {
  let set: object = {};
  const channel = {
    on: () => undefined,
    prependListener: () => undefined,
    publish: (_: string, __: string, ___: Buffer, properties: object, onConfirm: () => void) => {
      set = properties;
      onConfirm();
    },
  };
  const connection = { model: { createConfirmChannel: () => Promise.resolve(channel) } };
  const publisher = await createPublisher(connection as never);
  const letter = {
    messageId: withId.message_id,
    kind: 'reading',
    source: 'weather',
    body: () => Buffer.from(envelope),
  };
  await publisher.publishAll([deadLetter(letter as unknown as KeptMessage)], 1_000);
  const ours = Object.keys(set).filter((name) => !['mandatory', 'headers', 'persistent', 'expiration'].includes(name));
  const documented = firstSpans(tableOf(message, 'property', 'value'));
  expect(new Set(documented)).toEqual(new Set([...ours, 'deliveryMode']));
});

test('shows a valid envelope, command and ticket, and states the limits', () => {
  expect(reading.read(withId)).toEqual(withId);
  expect(firstSpans(tableOf(message, 'field', 'type'))).toEqual(['message_id', 'origin.system', 'data', 'send_at']);
  expect(readTicket(JSON.parse(ticket))).toMatchObject([{ id: withId.message_id, attempt: 1 }]);
  expect(readCommand(Buffer.from(command))).toBeDefined();
  for (const sentence of [
    `${MAX_BODY_BYTES.toLocaleString('en')} bytes`,
    `up to ${MAX_IN_LIST} messages`,
    `type \`${COMMAND_TYPE}\``,
    `exchange \`${ORDERS_EXCHANGE.unprefixed}\` with routing key \`${ORDER_ROUTING_KEY}\``,
  ]) {
    expect(message.text.replaceAll(/\s+/g, ' ')).toContain(sentence);
  }
  expect(internal.text.replaceAll(/\s+/g, ' ')).toContain(
    `type \`${TICKET_TYPE}\`, and lists up to ${MAX_NAMED} messages`,
  );
});

test('demo/orders.md shows a valid order, and lists the fields of its schema', () => {
  const page = documentAt('demo/orders.md');
  const fieldsOf = (schema: TSchema, prefix = ''): string[] =>
    Object.entries((schema as { properties?: Record<string, TSchema> }).properties ?? {}).flatMap(([name, field]) => {
      const inner = fieldsOf(field, `${prefix}${name}.`);
      return inner.length > 0 ? inner : [`${prefix}${name}`];
    });
  expect(firstSpans(tableOf(page, 'field', 'type'))).toEqual(fieldsOf(OrderMessage));
  const order = blocksOf(page).find(({ language }) => language === 'json');
  expect(readOrderMessage(JSON.parse(order?.code ?? ''))).toBeDefined();
  expect(page.text).toContain(`at most ${MAX_PRODUCT_LENGTH.toLocaleString('en')} characters`);
});

test('lists the reasons of dead letters', () => {
  const documented = tableOf(message, 'problem', 'reason').flatMap(([, reason = '']) => spansOf(reason));
  expect(new Set(documented)).toEqual(
    new Set(Reason.enum.filter((reason) => reason !== 'canceled' && reason !== 'erased')),
  );
});

describe('the section on Kafka', () => {
  const kafka = sectionOf(documentAt('docs/events.md'), 'Kafka');

  const [shown, ofSteps] = blocksOf(kafka)
    .filter(({ language }) => language === 'json')
    .map(({ code }) => JSON.parse(code) as object) as [{ data: AttemptRecord }, object];

  /** The event that the relay publishes for the attempt of the example. */
  function eventWith(state: 'stored' | 'waiting', more = {}) {
    const { message_id, kind, cycle, processing, processed_at, consumer, duration_ms, origin, title } = shown.data;
    const settled = {
      ...{ messageId: message_id, kind, cycle, attempt: processing.processing_attempts },
      state,
      settledAt: new Date(processed_at),
    } as KeptMessage;
    const recorded = { ...(origin && { origin }), ...(title !== undefined && { title }), ...more };
    return eventOf({ ...recordOf(settled, 5, recorded, duration_ms), consumer });
  }

  test('shows an event as the relay publishes it, and names its topic', () => {
    expect(eventWith('stored')).toEqual(shown);
    expect(kafka.text).toContain(`topic \`${TOPIC}\``);
  });

  test('shows the fields of a step', () => {
    expect(Object.keys(AttemptRecord.properties)).toEqual(expect.arrayContaining(Object.keys(ofSteps)));
    expect(eventWith('waiting', ofSteps)).toMatchObject({ type: 'attempt.advanced', data: ofSteps });
  });

  test('has a row for each outcome', () => {
    const types = AttemptOutcome.enum.map((outcome) => `attempt.${outcome}`);
    expect(firstSpans(tableOf(kafka, 'type', 'meaning'))).toEqual(types);
  });
});

test('names exchanges and queues that exist', () => {
  const { exchanges, queues } = consumerTopology({ major: 4, prefix: '' }, { ttlDelays: [], delayedExchange: true });
  const there = [...exchanges, ...queues, ...kafkaRelayTopology({ major: 4, prefix: '' }).queues].map(
    ({ name }) => name,
  );
  const text = `${message.text} ${internal.text} ${documentAt('docs/events.md').text}`.replaceAll(/\s+/g, ' ');
  const documented = [...text.matchAll(/(?:[Ee]xchange|[Qq]ueue) `(\w+)`/g)].map(([, name = '']) => name);
  expect(documented).toContain('dlq_queue');
  expect(documented.filter((name) => !there.includes(name))).toEqual([]);
});

test('a message needs no properties or headers, alone or in a list', () => {
  const { message_id: messageId } = withId;
  const read = { messageId, cycle: 0, attempt: 0, message: { kind: 'reading', source: 'weather' } };
  expect(membersOf(envelope)).toMatchObject([read]);
  expect(membersOf(`[${envelope}]`)).toMatchObject([read]);
  for (const members of [membersOf(envelope), membersOf(`[${envelope}]`)]) {
    expect(members[0]?.message?.content).toHaveProperty('message');
  }
});

test('an unreadable message is stored under a hash, with the source that it names', () => {
  const { message_id: messageId } = withId;
  const other = { ...withId, message_id: 'none' };
  const tooMany = Array.from({ length: MAX_IN_LIST + 1 }, () => withId);
  const cases: [string, object?][] = [
    ['{'],
    [JSON.stringify(other)],
    [envelope, { messageId: '00000000-0000-0000-0000-000000000000' }],
    [JSON.stringify({ ...withId, data: {} })],
    [envelope, { type: 'shipment' }],
    [JSON.stringify(tooMany)],
    [JSON.stringify([withId, other])],
  ];
  const found = cases.map(([content, properties]) => membersOf(content, properties));
  for (const [member, ...more] of found) {
    expect(more).toEqual([]);
    expect(member?.messageId).not.toBe(messageId);
    expect(member?.message?.content).toHaveProperty('unreadable');
  }
  expect(found.map(([member]) => member?.message?.source)).toEqual([
    'unknown',
    ...Array.from({ length: 4 }, () => 'weather'),
    ...['unknown', 'unknown'],
  ]);
  const [deep] = membersOf(`${'['.repeat(501)}${']'.repeat(501)}`);
  expect(deep?.message?.content).toEqual({ unreadable: 'the body is nested deeper than 500 levels' });
});
