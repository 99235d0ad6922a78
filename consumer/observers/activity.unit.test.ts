import { expect, test } from 'vitest';
import { kindsOf } from '../../messages/message-kind.ts';
import { order } from '../../plugins/orders/kind.ts';
import { dead, stored, waiting } from '../../test/harness/settlements.ts';
import { createActivity, type Held } from './activity.ts';

test('attempts count in the rate for ten seconds, and in the totals for a minute', () => {
  let now = 0;
  const activity = createActivity(kindsOf(order), () => now);
  const after = (seconds: number) => {
    for (let n = 2; n < seconds; n += 2) {
      now += 2_000;
      activity.take([]);
    }
    now += 2_000;
    return activity.take([]);
  };
  expect(after(10)).toMatchObject([{ kind: 'order', rate: 0, activeAt: null }]);
  const [stranger, last] = [dead(), dead()];
  stranger.message.kind = 'stranger';
  activity.listener.settled?.([...Array.from({ length: 20 }, () => stored()), waiting(), stranger, last]);
  expect(after(2)).toMatchObject([{ rate: 2, succeeded: 20, retrying: 1, dead: 1 }]);
  expect(after(10)).toMatchObject([{ rate: 0, succeeded: 20 }]);
  expect(after(50)).toMatchObject([{ succeeded: 0, activeAt: last.endedAt }]);
});

test('deliveries in flight are as old as their timestamps, unless these are implausible or belong to tickets', () => {
  const published = Math.floor(Date.now() / 1_000) - 600;
  const held = (messages: number, properties: object) => ({ messages, delivery: { properties } }) as Held;
  const deliveries = [
    held(50, { type: 'order', timestamp: published }),
    held(1, { timestamp: 0 }),
    held(1, { type: 'order', timestamp: Date.now() }),
    held(200, { type: 'ticket', timestamp: published - 600 }),
  ];
  expect(createActivity(kindsOf(order)).take(deliveries)).toMatchObject([
    { inFlight: 52, oldestAt: new Date(published * 1_000) },
  ]);
});
