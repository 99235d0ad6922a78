import { expect, test } from 'vitest';
import { createInFlight } from './in-flight.ts';

const deliveryOf = (raw: string, ...ids: string[]) => ({
  raw,
  redelivered: false,
  members: ids.map((messageId) => ({ messageId, cycle: 0, attempt: 0 })),
});

test('the backlog counts a message once, and leaves out those that are done or wait in the destination', () => {
  const inFlight = createInFlight<string>(() => undefined);
  const counts = () => Object.fromEntries(inFlight.countWithoutRows());
  inFlight.take([deliveryOf('list', 'a', 'b', 'c'), deliveryOf('duplicate', 'a')]);
  inFlight.take([deliveryOf('change', 'b')]);
  expect(counts()).toEqual({ list: 3, duplicate: 0, change: 0 });
  inFlight.noteRow('a');
  expect(counts()).toEqual({ list: 2, duplicate: 0, change: 0 });
  inFlight.done(['b', 'c']);
  expect(counts()).toEqual({ list: 0, duplicate: 0, change: 1 });
});
