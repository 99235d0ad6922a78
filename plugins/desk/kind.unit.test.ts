import { expect, test } from 'vitest';
import { receivedMessageOf } from '../../messages/incoming.ts';
import { hideInBody } from '../../messages/hide.ts';
import { deadLettersOf } from './kind.ts';
import { deadOf } from '../../desk/read/identity.ts';

test.each([
  ['tasks.charge', { task: 'tasks.charge' }, [[], {}, {}]],
  ['shop.Invoice', { __TypeId__: 'shop.Invoice' }, {}],
  ['App\\Invoice', { type: 'App\\Invoice' }, {}],
  ['Shop.Invoice', { 'NServiceBus.EnclosedMessageTypes': 'Shop.Invoice, Shop, Version=1.0' }, undefined],
  ['urn:message:Shop:Invoice', {}, { messageType: ['urn:message:Shop:Invoice'] }],
  ['user.created', {}, { pattern: 'user.created', data: {} }],
  ['{"cmd":"sum"}', {}, { pattern: { cmd: 'sum' }, data: [] }],
])('a title names %s', (type, headers, data) => {
  const received = { headers, death: { queue: 'work' }, properties: { correlationId: '7' } };
  expect(deadLettersOf('dead').title({ data, received })).toBe(`work ${type} 7`);
});

test.each([
  ['a field', { email: 'secret@example.com' }],
  ['a positional argument', [['secret@example.com'], {}, {}]],
  [
    'an argument that the data repeats',
    { args: ['secret@example.com'], options: { traceback: 'no secret@example.com' } },
  ],
  ['a body that is not JSON', undefined],
])('hide keeps %s out of errors and headers, and the original stays', (_, data) => {
  const kind = deadLettersOf('dead', { hide: ['email', 'authorization'] });
  const message = `no mailbox 'secret@example.com'`;
  const bytes = Buffer.from('secret@example.com');
  const headers = { error: message, authorization: 'secret' };
  const metadata = { headers, death: { queue: 'work' }, rawProperties: btoa('secret') };
  const { dead, body } = receivedMessageOf({
    ...{ kind, source: 'queue:dead', key: undefined, payload: { data }, bytes, keepsBytes: true, metadata },
    dead: deadOf({ message, stack: message, hasTime: false, isParked: true }),
  });
  const kept: unknown = JSON.parse(String(body()));
  expect(kept).toMatchObject({ received: { ...metadata, bytes: bytes.toString('base64') } });
  expect(dead?.error.message).toContain('no mailbox');
  expect(JSON.stringify([dead, hideInBody(kind.hide ?? [], kept)])).not.toMatch(new RegExp(`secret|${btoa('secret')}`));
});

test.each([
  [3, 'retries must be an object'],
  [{ attempts: 0 }, 'attempts must be an integer'],
  [{ delay: ['1s'] }, 'delays'],
  [{ delays: '1s' }, 'delays must be a list'],
  [{ delays: [1000] }, 'delays must be durations'],
  [{ delays: ['1s'], backoff: { first: '1s', max: '1m' } }, 'both delays and backoff'],
])('the retries %j are refused, with an example', (retries, fault) => {
  const define = () => deadLettersOf('dead', { retries: retries as never });
  expect(define).toThrow(fault);
  expect(define).toThrow('For example: retries: {');
});
