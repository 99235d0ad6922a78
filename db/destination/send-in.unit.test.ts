import { expect, onTestFinished, test, vi } from 'vitest';
import { defineKind, InvalidMessageError, sendIn, Type } from '../../client.ts';

const reminder = defineKind({
  name: 'reminder',
  data: Type.Object({ when: Type.Optional(Type.String()) }),
  handle: () => undefined,
});

/** A client that answers the check of its database, and records the time of each entry that it gets. */
function databaseOf(target: string) {
  vi.useFakeTimers({ toFake: ['Date'], now: new Date('2030-01-01T00:00:00Z') });
  onTestFinished(() => void vi.useRealTimers());
  const times: unknown[] = [];
  const query = (_: string, [, entries = '[]']: unknown[]) => {
    times.push(...(JSON.parse(entries as string) as { at?: string }[]).map(({ at }) => at));
    return Promise.resolve([{ target }]);
  };
  return { times, query };
}

test.each(['destination', 'outbox'])('each entry of an array can have its own time in the %s', async (target) => {
  const database = databaseOf(target);
  await sendIn(database, reminder, [{ when: '2030-02-01T09:00:00+01:00' }, {}], { at: (row) => row.when });
  await sendIn(database, reminder, [{}, { when: '2h' }], { delay: (row) => row.when });
  await sendIn(database, reminder, [{}, {}], { delay: '1h' });
  expect(database.times).toEqual([
    ...['2030-02-01T08:00:00.000Z', undefined],
    ...[undefined, '2030-01-01T02:00:00.000Z'],
    ...['2030-01-01T01:00:00.000Z', '2030-01-01T01:00:00.000Z'],
  ]);
});

const whenOf = (row: { when?: string }) => row.when;

test.each([
  [{ at: whenOf }, 'tomorrow', 'at must be a valid date and time'],
  [{ at: whenOf }, '2032-01-01T00:00:00Z', 'at is more than a year ahead'],
  [{ delay: whenOf }, '5', 'delay must be a duration'],
  [{ at: whenOf, delay: '1h' }, '2030-02-01T00:00:00Z', 'delay and at are both set'],
])('a bad time sends nothing, and the error names its entry: %o, %s', async (options, when, fault) => {
  const database = databaseOf('destination');
  const sending = sendIn(database, reminder, [{}, { when }], options);
  await expect(sending).rejects.toThrow(InvalidMessageError);
  await expect(sending).rejects.toThrow(`none was sent because of entry 1: ${fault}`);
  expect(database.times).toEqual([]);
});
