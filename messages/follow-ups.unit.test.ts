import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from './define-kind.ts';
import { InvalidMessageError } from './failure.ts';
import { collectFollowUps, MAX_FOLLOW_UPS, sendingOf } from './follow-ups.ts';
import type { FollowUpOptions } from './send.ts';
import { kindsOf } from './message-kind.ts';
import { type Message, newMessage } from './message.ts';

const handle = () => undefined;
const first = defineKind({ name: 'first', data: Type.Object({}), handle });
const mail = defineKind({ name: 'mail', data: Type.Object({ to: Type.String() }), group: ({ to }) => to, handle });
const sending = sendingOf(kindsOf(first, mail));
const TRACE = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
const PARENT = newMessage({
  ...{ messageId: '01a1fe7f-7e03-8887-9a9f-c31986955353', kind: 'first', source: 'test' },
  ...{ traceparent: TRACE, body: () => undefined },
});
const collect = (parent: Partial<Message> = {}) => collectFollowUps({ ...PARENT, ...parent } as Message, sending);
const to = 'ana';

test('a follow-up is placed in the lane and group of its kind, and belongs to the trace of its parent', () => {
  const { send, followUps } = collect();
  const at = new Date(Date.now() + 60_000);
  const ids = [send(mail, { to }, { at }), send('first', {})];
  expect(followUps).toMatchObject([
    { messageId: ids[0], placement: { lane: 'mail', group: to, at }, traceparent: TRACE },
    { messageId: ids[1], placement: { lane: 'primary', group: '', at: undefined } },
  ]);
});

test('every attempt gives a call the same ID, but another call, step, cycle, life or parent does not', () => {
  const idOf = (parent?: Partial<Message>, options?: FollowUpOptions) => collect(parent).send(mail, { to }, options);
  const progressOf = (results: Record<string, unknown>) => ({
    progress: { results, steps: ['a'], step: 'a', cycle: 0, attempt: 1 },
  });
  expect([idOf({ attempt: 3 }), idOf(progressOf({ a: undefined }))]).toEqual([idOf(), idOf()]);
  const { send } = collect();
  const others = [{ cycle: 1 }, { life: 1 }, { messageId: crypto.randomUUID() }, progressOf({ a: null })];
  expect(new Set([send(mail, { to }), send(mail, { to }), ...others.map((one) => idOf(one))]).size).toBe(6);
  expect(new Set(others.map((one) => idOf(one, { key: 'k' }))).size).toBe(1);
  expect(send(first, {}, { key: 'k' })).not.toBe(idOf({}, { key: 'k' }));
});

test.each<[string, object, object, RegExp]>([
  ['sms', {}, {}, /kind "sms": the config has no such kind/],
  ['mail', { to: 5 }, {}, /data\.to must be string/],
  ['mail', { to: '' }, {}, /the function group/],
  ['mail', { to, text: 'x'.repeat(300_000) }, {}, /the limit is 262144/],
  ['mail', { to }, { delay: '2 months' }, /delay must be/],
  ['mail', { to }, { dealy: '1h' }, /Did you mean delay/],
  ['mail', { to }, { key: 5 }, /key must be a text/],
])('a mistake is refused at the call (%#)', (kind, data, options, error) => {
  const { send, followUps } = collect();
  expect(() => send(kind, data, options)).toThrow(InvalidMessageError);
  expect(() => send(kind, data, options)).toThrow(error);
  expect(followUps).toEqual([]);
});

test.each([
  [MAX_FOLLOW_UPS, ''],
  [16, 'x'.repeat(250_000)],
])('the handler and store of an attempt together can send %i messages of a size', (most, text) => {
  const { send, followUps } = collect();
  for (let n = 0; n < most; n += 1) send('first', { text });
  expect(() => collectFollowUps(PARENT, sending, followUps).send('first', { text })).toThrow(/at most 1000 messages/);
});
