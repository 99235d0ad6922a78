import { expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { letterWith } from '../store/letters.fixture.ts';
import { titleOfLetter } from './title.ts';

test.each([
  ['tasks.charge', { task: 'tasks.charge' }, [[], {}, {}]],
  ['shop.Invoice', { __TypeId__: 'shop.Invoice' }, {}],
  ['App\\Invoice', { type: 'App\\Invoice' }, {}],
  ['Shop.Invoice', { 'NServiceBus.EnclosedMessageTypes': 'Shop.Invoice, Shop, Version=1.0' }, undefined],
  ['urn:message:Shop:Invoice', {}, { messageType: ['urn:message:Shop:Invoice'] }],
  ['user.created', {}, { pattern: 'user.created', data: {} }],
  ['{"cmd":"sum"}', {}, { pattern: { cmd: 'sum' }, data: [] }],
  ['paid', {}, { specversion: '1.0', id: '1', source: '/shop', type: 'paid' }],
])('a title names %s', (type, headers, data) => {
  const body = data === undefined ? 'no JSON' : JSON.stringify(data);
  const letter = letterWith({ body, headers, death: { queue: 'work' }, properties: { correlationId: '7' } });
  expect(titleOfLetter(deadLettersOf('dead'), letter)).toBe(`work ${type} 7`);
});

const hiding = deadLettersOf('dead', { hide: ['email'] });

test('a title leaves out a hidden value', () => {
  const letter = letterWith({ body: '{"email":"ada@example.com"}', properties: { messageId: 'ada@example.com' } });
  expect(titleOfLetter(hiding, letter)).toBe('billing [hidden]');
});

test('a title keeps its ID if the kind hides fields and the body is binary', () => {
  const letter = letterWith({ body: Buffer.of(8, 1), properties: { messageId: '4711' } });
  expect(titleOfLetter(hiding, letter)).toBe('billing 4711');
});
