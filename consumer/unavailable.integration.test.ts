import { defineKind, Type, Unavailable } from 'order-ingestion';
import { expect, test } from 'vitest';
import { eventually } from '../test/harness/eventually.ts';
import { openConsumers } from './consumers.fixture.ts';

const data = Type.Object({ n: Type.Integer() });
const base = { name: 'index', data, retries: { attempts: 1 } };
const numbers = (length: number) => Array.from({ length }, (_, n) => ({ data: { n } }));
const FEEDS = [
  ['the broker', {}],
  ['the scheduler', { timeout: '1h' }],
] as const;

test.for(FEEDS)('Unavailable in store holds a lane that is fed by %s, and uses no attempt', async ([, options]) => {
  const { start, publisher, untilStates, query } = await openConsumers();
  let [isDown, probes] = [true, 0];
  const holds = (): number => consumer.timesLogged('its lane waits');
  const kind = defineKind({
    ...{ ...base, ...options },
    handle: () => void (probes += holds()),
    storeMany() {
      if (isDown) throw new Unavailable('the index');
    },
  });
  const consumer = await start([kind]);
  await publisher.sendMany('index', numbers(5));
  await eventually(() => expect(probes).toBeGreaterThanOrEqual(2));
  // The handler of a probe succeeds, which must not end the hold.
  expect(holds()).toBe(1);
  isDown = false;
  await untilStates({ stored: 5 });
  expect(await query('select distinct attempt from messages')).toEqual([{ attempt: 1 }]);
});

test.for([...FEEDS, ['a group', { group: ({ n }: { n: number }) => n }]] as const)(
  "with scope 'group', a message from %s waits while the others continue",
  async ([, options]) => {
    const { start, publisher, untilStates, query } = await openConsumers();
    const refused = new Set<number>();
    let isDown = true;
    function call(n: number, down: number) {
      if (!isDown || n !== down) return n;
      refused.add(n);
      throw new Unavailable('the endpoint', { scope: 'group' });
    }
    const kind = defineKind({ ...base, ...options, handle: ({ n }) => call(n, 0), store: (n) => call(n, 1) });
    const consumer = await start([kind]);
    await publisher.sendMany('index', numbers(2));
    await eventually(() => expect(refused.size).toBe(2));
    await publisher.send('index', { n: 2 });
    await untilStates({ waiting: 2, stored: 1 });
    expect(consumer.timesLogged('its lane waits')).toBe(0);
    isDown = false;
    await untilStates({ stored: 3 });
    expect(await query('select distinct attempt from messages')).toEqual([{ attempt: 1 }]);
  },
);
