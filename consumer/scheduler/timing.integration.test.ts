import { defineKind, Type } from 'order-ingestion';
import { expect, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { openConsumers } from '../consumers.fixture.ts';

const data = Type.Object({ n: Type.Integer() });

/** Records each start. The first handler runs until the test lets it finish. */
function recorder() {
  const started: number[] = [];
  let finish = (): void => undefined;
  const first = new Promise<void>((resolve) => (finish = resolve));
  const handle = ({ n }: { n: number }) => (started.push(n) === 1 ? first : undefined);
  return { started, handle, finish, untilStarted: () => eventually(() => expect(started).toHaveLength(1)) };
}

test.each(['kind', 'name'])('with two consumers, the last message that is sent by its %s wins', async (by) => {
  const { publisher, start, untilStates } = await openConsumers();
  const { started, handle, finish, untilStarted } = recorder();
  const index = defineKind({ name: 'index', data, handle, lane: 'pages', debounce: { key: () => 7, wait: '0s' } });
  await Promise.all([start([index]), start([index])]);
  const send = (n: number) => publisher.send(by === 'kind' ? index : 'index', { n }, { key: String(n) });
  await send(0);
  await untilStarted();
  await Promise.all(Array.from({ length: 300 }, (_, n) => send(n + 1)));
  await untilStates({ waiting: 2, deleted: 299 });
  expect(started).toEqual([0]);
  finish();
  await untilStates({ stored: 2, deleted: 299 });
  expect(started).toEqual([0, 300]);
});

test('a kind without a priority has 0 in a shared lane', async () => {
  const { publisher, start, untilStates } = await openConsumers();
  const { started, handle, finish, untilStarted } = recorder();
  const plain = defineKind({ name: 'plain', data, handle, lane: { name: 'work', concurrency: 1 } });
  const ranked = defineKind({ name: 'ranked', data, handle, lane: 'work', priority: ({ n }) => n });
  await start([plain, ranked]);
  await publisher.send(plain, { n: 100 }, { key: 'first' });
  await untilStarted();
  for (const n of [-1, 0, 1, 2]) await publisher.send(n === 0 ? plain : ranked, { n }, { key: String(n) });
  await untilStates({ waiting: 5 });
  finish();
  await untilStates({ stored: 5 });
  expect(started).toEqual([100, 2, 1, 0, -1]);
});
