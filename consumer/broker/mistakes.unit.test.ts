import { randomUUID } from 'node:crypto';
import type { ConsumeMessage } from 'amqplib';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { mistakesOfSenders } from '../../messages/mistakes.ts';
import { inLists } from '../../rabbitmq/lists.ts';
import { readDelivery } from './deliveries.ts';

test('a consumer remembers the first option that a publisher has misspelled, also from a list', () => {
  const kinds = kindsOf(defineKind({ name: 'mail', data: Type.Object({}), handle() {} }));
  const deliver = (...names: unknown[]) => {
    const messages = names.map((misspelled) => ({
      ...{ exchange: 'orders', mandatory: true, type: 'mail', headers: { misspelled: misspelled as string } },
      body: Buffer.from(JSON.stringify({ message_id: randomUUID(), data: {} })),
    }));
    for (const { body, ...properties } of inLists(messages, 1))
      readDelivery({ content: body, fields: {}, properties } as unknown as ConsumeMessage, kinds);
  };
  for (const name of [undefined, 7, 'any other text']) deliver(name);
  expect(mistakesOfSenders(kinds)).toEqual([]);
  deliver(undefined, 'dealy');
  deliver('jobId');
  expect(mistakesOfSenders(kinds)).toEqual([
    'in a publisher of kind "mail", dealy is not an option, so it is ignored. Did you mean delay?',
  ]);
  expect(mistakesOfSenders(kinds, Date.now() + 600_000)).toEqual([]);
});
