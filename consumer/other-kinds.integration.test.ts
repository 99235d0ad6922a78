import { defineKind, Type } from 'order-ingestion';
import { expect, test } from 'vitest';
import { eventually } from '../test/harness/eventually.ts';
import { openConsumers } from './consumers.fixture.ts';

const data = Type.Object({ name: Type.String() });
const group = () => 'all';
const mail = defineKind({ name: 'mail', data, handle: () => undefined });

/** Its messages fail their first attempts. */
const newKind = (done: string[], options: object) =>
  defineKind({
    name: 'reminder',
    data,
    ...options,
    handle: ({ name }, { attempt }) => {
      if (attempt === 1) throw new Error('once');
      done.push(name);
    },
  });

test.each([
  ['its own lane', {}],
  ['a shared lane', { lane: 'primary' }],
  ['groups in a shared lane', { lane: 'primary', group }],
])('messages of a kind with %s wait for a consumer that has it, and those of no kind die', async (_, options) => {
  const { start, publisher, untilStates, query } = await openConsumers();
  const done: string[] = [];
  const reminder = newKind(done, options);
  await (await start([mail, reminder])).stop();
  await start([mail]);
  await publisher.send(reminder, { name: 'now' }, { key: 'now' });
  await publisher.send(reminder, { name: 'soon' }, { key: 'soon', delay: '1s' });
  for (const key of ['tomorrow', 'moved', 'hurried'])
    await publisher.send(reminder, { name: key }, { key, delay: '24h' });
  expect(await publisher.cancel(reminder, { key: 'moved' })).toBe('canceled');
  await publisher.send(reminder, { name: 'moved up' }, { key: 'moved', delay: '1s' });
  expect(await publisher.runNow(reminder, { key: 'hurried' })).toBe('due');
  await publisher.send('misspelled', {}, { key: 'typo', delay: '1s' });

  await start([mail, reminder]);
  await untilStates({ stored: 4, waiting: 1, dead: 1 });
  expect(done.sort()).toEqual(['hurried', 'moved up', 'now', 'soon']);
  expect(await query(`select distinct attempt from messages where state = 'stored'`)).toEqual([{ attempt: 2 }]);
});

test('a new kind keeps its order in a lane whose intake queue an older consumer has', async () => {
  const { start, publisher, query } = await openConsumers();
  const done: string[] = [];
  const ordered = { lane: 'steps', group, ordered: true } as const;
  const step = defineKind({ name: 'step', data, ...ordered, handle: ({ name }) => void done.push(name) });
  const reminder = newKind(done, ordered);
  await start([mail, step]);
  await start([mail, step, reminder]);
  const names = ['a', 'b', 'c', 'd'];
  for (const [n, name] of names.entries()) await publisher.send(n % 2 ? 'step' : 'reminder', { name }, { key: name });
  await eventually(() => expect(done).toHaveLength(4));
  expect(done).toEqual(names);
  expect(await query('select distinct group_key from messages')).toEqual([{ group_key: 'all' }]);
});

test('the consumer that has a kind validates the messages that have waited for it, including large ones', async () => {
  const { start, publisher, untilStates, query } = await openConsumers();
  const reminder = newKind([], {});
  await (await start([mail, reminder])).stop();
  await start([mail]);
  await publisher.send('reminder', { name: 'x'.repeat(40_000) }, { key: 'large', delay: '1s' });
  await publisher.send('reminder', {}, { key: 'invalid', delay: '1s' });
  await untilStates({ waiting: 2 });
  await start([mail, reminder]);
  await untilStates({ stored: 1, dead: 1 });
  expect(await query(`select from messages where state = 'dead' and error_message like '%name%'`)).toHaveLength(1);
});
