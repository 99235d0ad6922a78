import { expect, test } from 'vitest';
import type { Feed } from './feed.ts';
import { createInFlight } from './in-flight.ts';

const deliveryOf = (raw: string, ...ids: string[]) => ({
  raw,
  redelivered: false,
  members: ids.map((messageId) => ({ messageId, cycle: 0, attempt: 0 })),
});
const feedInto = (finished: unknown[]) => ({ done: (raw): void => void finished.push(...raw) }) as Feed;

test('the backlog counts a message once, and leaves out those that are done or wait in the destination', () => {
  const inFlight = createInFlight();
  const feed = feedInto([]);
  const counts = () => Object.fromEntries(inFlight.countWithoutRows() as Map<string, number>);
  inFlight.take([deliveryOf('list', 'a', 'b', 'c'), deliveryOf('duplicate', 'a')], feed);
  inFlight.take([deliveryOf('change', 'b')], feed);
  expect(counts()).toEqual({ list: 3, duplicate: 0, change: 0 });
  inFlight.noteRow('a');
  expect(counts()).toEqual({ list: 2, duplicate: 0, change: 0 });
  inFlight.done(['b', 'c']);
  expect(counts()).toEqual({ list: 0, duplicate: 0, change: 1 });
});

test('duplicates from two feeds are judged one feed at a time, and each feed gets its own work back', () => {
  const inFlight = createInFlight();
  const [acknowledged, released]: [unknown[], unknown[]] = [[], []];
  const [queue, scheduler] = [feedInto(acknowledged), feedInto(released)];
  expect(inFlight.take([deliveryOf('first', 'a')], queue)).toHaveLength(1);
  for (const raw of ['second', 'third']) expect(inFlight.take([deliveryOf(raw, 'a')], queue)).toEqual([]);
  expect(inFlight.take([deliveryOf('lease', 'a')], scheduler)).toEqual([]);
  expect(inFlight.done(['a'])).toMatchObject([{ feed: queue, members: { length: 2 } }]);
  expect(inFlight.done(['a'])).toMatchObject([{ feed: scheduler }]);
  expect([acknowledged, released]).toEqual([['first', 'second', 'third'], []]);
  expect(inFlight.done(['a'])).toEqual([]);
  expect(released).toEqual(['lease']);
});
