import { expect, test } from 'vitest';
import config from '../../ingestion.config.ts';
import { contentOf } from '../../messages/content.ts';
import type { KeptMessage, MessageState } from '../../messages/message.ts';
import { deliveryOf, orderMessage, ticketOf } from '../../test/harness/deliveries.ts';
import { readDelivery } from '../broker/deliveries.ts';
import type { Feed } from './feed.ts';
import { createInFlight } from './in-flight.ts';
import { judge } from './judge.ts';

const ID = '0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55';
const ORDER = orderMessage({ messageId: ID });
const KEPT = Buffer.from(JSON.stringify({ ...ORDER, order: { ...ORDER.order, product: 'the stored one' } }));

const rowAt = (state: MessageState, cycle: number, attempt: number, dueIn = -5) =>
  ({
    ...{ messageId: ID, kind: 'order', source: 'system_1', state, cycle, attempt, settledAt: new Date(0) },
    ...(state === 'waiting' && { dueAt: new Date(Date.now() + dueIn) }),
    body: () => KEPT,
  }) as KeptMessage;

function verdictOn(row: KeptMessage | undefined, ...deliveries: ReturnType<typeof deliveryOf>[]) {
  const inFlight = createInFlight();
  const named = inFlight.take(
    deliveries.map((one) => readDelivery(one, config.kinds, new Set(['us']))),
    {} as Feed,
  );
  return judge(named, new Map(row ? [[ID, row]] : []));
}
function nameOf(verdicts: ReturnType<typeof judge>): string {
  const lists = Object.entries(verdicts) as [string, readonly unknown[]][];
  const [name, ...others] = lists.flatMap(([verdict, messages]) => messages.map(() => verdict));
  expect(others).toEqual([]);
  return name ?? 'none';
}

test('a message runs only if it waits where the delivery continues, and otherwise only a redelivery finishes it', () => {
  const range = (to: number) => Array.from({ length: to }, (_, n) => n);
  for (const state of ['waiting', 'stored', 'dead', 'discarded'] as const) {
    for (const [cycle, attempt] of range(3).flatMap((c) => range(4).map((a) => [c, a] as const))) {
      const row = rowAt(state, cycle, attempt);
      for (const earlier of [0, 1]) {
        const otherwise = earlier > 0 ? 'finish' : 'stale';
        const where = `${state} at ${cycle}, ${attempt}`;
        const isFirst = state === 'waiting' && cycle === 0 && attempt === 0;
        expect(nameOf(verdictOn(row, deliveryOf(ORDER, { earlier }))), where).toBe(isFirst ? 'run' : otherwise);
        for (const [c, a] of range(3).flatMap((c) => range(4).map((a) => [c, a] as const))) {
          const isThere = state === 'waiting' && c === cycle && a === attempt;
          expect(nameOf(verdictOn(row, ticketOf(ID, a, c, earlier))), where).toBe(isThere ? 'run' : otherwise);
        }
      }
    }
  }
});

test('the last attempt is recorded again if a foreign ticket continues it', () => {
  const foreign = (attempt: number) => deliveryOf([{ id: ID, cycle: 0, attempt }], { type: 'ticket' });
  const [due, later] = [rowAt('waiting', 0, 2), rowAt('waiting', 0, 2, 9_000)];
  expect(verdictOn(due, foreign(2))).toMatchObject({ run: [due], unrecorded: [due] });
  expect(verdictOn(later, foreign(2))).toMatchObject({ early: [later], unrecorded: [later] });
  expect(nameOf(verdictOn(due, foreign(1)))).toBe('stale');
  expect(nameOf(verdictOn(rowAt('waiting', 0, 0), foreign(0)))).toBe('run');
});

test('a ticket that arrives too early gets its message another one, and uses up no attempt', () => {
  const row = rowAt('waiting', 0, 2, 9_000);
  expect(nameOf(verdictOn(row, ticketOf(ID, 2)))).toBe('early');
  expect(nameOf(verdictOn(row, ticketOf(ID, 1)))).toBe('stale');
  expect(nameOf(verdictOn(row, ticketOf(ID, 2, 0, 1)))).toBe('finish');
  expect(nameOf(verdictOn(rowAt('waiting', 0, 2, 20), ticketOf(ID, 2)))).toBe('run');
});

test('without a row, an order runs and a ticket names an unknown message', () => {
  expect(nameOf(verdictOn(undefined, deliveryOf(ORDER)))).toBe('run');
  expect(nameOf(verdictOn(undefined, ticketOf(ID, 0)))).toBe('unknown');
  expect(nameOf(verdictOn(undefined, ticketOf(ID, 0), deliveryOf(ORDER)))).toBe('run');
});

test('a message that several deliveries name is judged once and runs with its stored body', () => {
  const row = rowAt('waiting', 0, 2);
  const forged = deliveryOf({ ...ORDER, order: { ...ORDER.order, product: 'forged' } }, { earlier: 1 });
  const [message, ...others] = verdictOn(row, forged, ticketOf(ID, 1), ticketOf(ID, 2), ticketOf(ID, 2)).run;
  expect(others).toEqual([]);
  expect(message).toMatchObject({ messageId: ID, cycle: 0, attempt: 2 });
  expect(message && contentOf(message, config.kinds)).toMatchObject({
    message: { order: { product: 'the stored one' } },
  });
  expect(nameOf(verdictOn(rowAt('stored', 0, 1), deliveryOf(ORDER), deliveryOf(ORDER, { earlier: 1 })))).toBe('finish');
});

test('a stored message without a body is finished with that of its delivery', () => {
  const row = { ...rowAt('stored', 0, 1), body: () => undefined };
  const [message] = verdictOn(row, deliveryOf(ORDER, { earlier: 1 })).finish;
  expect(message).toMatchObject({ state: 'stored', content: { message: ORDER } });
});

test.each([0, 1])('a ticket for a letter does nothing after %i earlier deliveries', (earlier) => {
  const letter = { ...rowAt('waiting', 0, 1), isLetter: true };
  expect(nameOf(verdictOn(letter, ticketOf(ID, 1, 0, earlier)))).toBe('stale');
});
