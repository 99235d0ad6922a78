import { randomUUID } from 'node:crypto';
import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import type { Message } from '../../messages/message.ts';
import { retryPolicyOf } from '../../messages/retries.ts';
import { createDecide } from './outcome.ts';

const error = { kind: 'transient', message: 'why' } as const;
const note = defineKind({
  name: 'note',
  data: Type.Object({ text: Type.String() }),
  title: ({ text }) => text,
  handle: () => undefined,
});
const decide = createDecide(kindsOf(note), () => retryPolicyOf(5, '1s,5s'));
const after = (attempt: number, progress?: Message['progress']) => {
  const body = Buffer.from(JSON.stringify({ message_id: randomUUID(), data: { text: 'Tea' } }));
  return { kind: 'note', cycle: 0, attempt: attempt - 1, progress, body: () => body } as Message;
};

test('a message is attempted five times and then dead-lettered under its title', () => {
  expect([1, 2, 3, 4].map((attempt) => decide(after(attempt), error))).toEqual(
    [1_000, 5_000, 5_000, 5_000].map((delay) => ({ state: 'waiting', delay, error })),
  );
  const dead = { state: 'dead', reason: 'attempts_exhausted', error, title: 'Tea' };
  expect(decide(after(5), error)).toEqual(dead);
  // A delay that the handler asks for does not buy another attempt.
  expect(decide(after(4), error, 77)).toEqual({ state: 'waiting', delay: 77, error });
  expect(decide(after(5), error, 77)).toEqual(dead);
  // Each step has its own attempts.
  const progress = { results: {}, steps: ['one'], step: 'one', cycle: 0, attempt: 4 };
  expect(decide(after(5, progress), error)).toMatchObject({ state: 'waiting', delay: 1_000 });
});

test.each(['invalid_message', 'refused_by_endput', 'consumer_crashed'] as const)(
  '%s is dead-lettered immediately',
  (kind) => {
    expect(decide(after(1), { kind, message: 'why' })).toMatchObject({ state: 'dead', reason: kind });
  },
);
