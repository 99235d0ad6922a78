import { expect, onTestFinished, test, vi } from 'vitest';
import { defineKind, InvalidMessageError, sendIn, Type } from '../../client.ts';
import { tryKind } from '../../testing/index.ts';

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

test('an array that is the data of one message has to be wrapped', async () => {
  const data = Type.Unsafe<number[]>(Type.Array(Type.Number()));
  const sum = defineKind({ name: 'sum', data, handle: () => undefined });
  const database = databaseOf('destination');
  await expect(sendIn(database, sum, [1, 2] as never[])).rejects.toThrow('wrap it: [data]');
  await expect(sendIn(database, sum, [['a']] as never[])).rejects.toThrow('because of entry 0');
  expect(await sendIn(database, sum, [[1, 2]])).toHaveLength(1);
});

test('a key that equals the debounce key causes one warning for its kind', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const data = Type.Object({ id: Type.Integer() });
  const kindOf = (name: string) =>
    defineKind({ name, data, debounce: { key: ({ id }) => id, wait: '5s' }, handle: () => undefined });
  const database = databaseOf('destination');
  await sendIn(database, kindOf('quiet'), { id: 1 });
  await sendIn(database, kindOf('quiet'), { id: 1 }, { key: '1:v2' });
  await sendIn(database, kindOf('index'), [{ id: 1 }, { id: 2 }], { key: ({ id }) => String(id) });
  const parent = defineKind({
    name: 'edit',
    data,
    handle: (page, { send }) => send(kindOf('child'), page, { key: '1' }),
  });
  await tryKind(parent, { id: 1 });
  expect(warn.mock.calls.flat()).toEqual([
    expect.stringContaining('kind "index" has its debounce key as its key'),
    expect.stringContaining('kind "child" has its debounce key as its key'),
  ]);
});
