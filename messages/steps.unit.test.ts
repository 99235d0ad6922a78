import Type from 'typebox';
import { expect, test } from 'vitest';
import { attemptContext } from '../test/harness/attempt-context.ts';
import { readContent } from './content.ts';
import { defineKind } from './define-kind.ts';
import { recordedAttempt, recordedOf } from './record.ts';
import { kindsOf } from './message-kind.ts';
import type { KeptMessage } from './message.ts';
import { Ended, nextAttempt, notYet, NOT_YET_DELAY, StepDone } from './steps.ts';

const ID = '00000000-0000-8000-8000-000000000001';
const ROW = { text: 'a row' };
const trip = defineKind({
  name: 'trip',
  data: Type.Object({ to: Type.String() }),
  title: ({ to }) => to,
  steps: {
    book: ({ to }) => (to === 'nowhere' ? new Ended(ROW) : to === 'infinity' ? 1n : `seat to ${to}`),
    pack: ({ to }) => (to === 'the moon' ? notYet : undefined),
    leave: (_, { results }) => ({ text: results.book as string }),
  },
  table: 'trips',
  columns: ['text'],
});
const message = (to = 'Porto') => ({ message_id: ID, data: { to } });
const run = (results: Record<string, unknown>, to?: string) => trip.handle(message(to), attemptContext({ results }));

test('steps run in order and see earlier results; the last one returns the row, and a step may wait', async () => {
  expect(await run({})).toEqual(new StepDone('book', 'seat to Porto'));
  expect(await run({ book: 'seat to Porto' })).toEqual(new StepDone('pack', null));
  expect(await run({ book: 'seat to Porto', pack: null })).toEqual({ text: 'seat to Porto' });
  expect(await run({}, 'nowhere')).toEqual(ROW);
  await expect(run({}, 'infinity')).rejects.toThrow('BigInt');
  expect(await run({ book: 'a seat' }, 'the moon')).toEqual(new StepDone('pack', undefined, NOT_YET_DELAY));
});

test('attempts are counted from 1 for each step, and again after a redrive', () => {
  expect(nextAttempt({ cycle: 0, attempt: 0 }, undefined)).toBe(1);
  const progress = { results: {}, steps: ['book'], step: 'book', cycle: 0, attempt: 3 };
  expect(nextAttempt({ cycle: 0, attempt: 3 }, progress)).toBe(1);
  expect(nextAttempt({ cycle: 0, attempt: 5 }, progress)).toBe(3);
  expect(nextAttempt({ cycle: 1, attempt: 0 }, progress)).toBe(1);
});

test('the record of an attempt names its step, even if another process writes the record', () => {
  const content = readContent('trip', message(), kindsOf(trip));
  const first = { title: 'Porto', step: 'book', step_number: 1, steps: 3 };
  const second = { title: 'Porto', step: 'pack', step_number: 2, steps: 3, step_attempt: 3 };
  const progress = { results: { book: 'a seat' }, steps: ['book'], step: 'book', cycle: 0, attempt: 1 };
  expect(recordedAttempt(content, undefined, { cycle: 0, attempt: 0 })).toEqual({ ...first, step_attempt: 1 });
  expect(recordedAttempt(content, progress, { cycle: 0, attempt: 3 })).toEqual(second);
  const kept = { content, progress, cycle: 0, attempt: 4 } as unknown as KeptMessage;
  const error = { kind: 'transient', message: 'why' } as const;
  expect(recordedOf({ ...kept, state: 'waiting', error } as KeptMessage, kindsOf(trip))).toEqual(second);
  expect(recordedOf({ ...kept, state: 'waiting' } as KeptMessage, kindsOf(trip))).toEqual(first);
  // A version that has renamed the first step has saved this progress.
  const other = { ...progress, results: { renamed: null }, steps: ['renamed'] };
  expect(recordedOf({ ...kept, state: 'stored', progress: other } as KeptMessage, kindsOf(trip))).toEqual({
    title: 'Porto',
  });
});
