import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import type { Placement } from '../../../messages/message.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { rowsOf } from '../../pool.ts';
import { hasUnclaimed, registerKinds } from '../kinds.ts';
import { insertAllWaiting } from '../messages/accept.ts';
import { readBacklogs } from './backlogs.ts';
import { registerRules } from './rules.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';

const { pool } = await openEndput();
/** More than two polls admit. */
const FLOOD = 4_500;
const debounced = (wait = 0) => ({ debounce: { key: randomUUID(), wait, maxWait: undefined } });

async function flood(placementOf: (n: number) => Partial<Placement>, rules = {}) {
  const name = randomUUID();
  await registerRules(pool, [{ ...laneOf(name), ...rules }]);
  const lane = scriptScheduler(pool, name);
  await lane.poll();
  await insertAllWaiting(
    pool,
    Array.from({ length: FLOOD }, (_, n) => lane.messageOf(`_${n}`, placementOf(n))),
  );
  const pending = async () => (await rowsOf(pool, 'select from ingestion.arrivals where lane = $1', [name])).length;
  return { ...lane, name, pending };
}

test.each([
  ['three', 3],
  ['more than the cursor tracks', 1_500],
])('a backlog starts in the first poll, and runs by priority and then in order: %s', async (_, priorities) => {
  const lane = await flood((n) => ({ priority: n % priorities }));
  const expected = [...Array(FLOOD).keys()].sort((a, b) => (b % priorities) - (a % priorities)).map((n) => `_${n}`);
  while (expected.length > 0) {
    const urgent = `_urgent ${expected.length}`;
    await lane.accept([urgent], { priority: 10_000 });
    expect((await readBacklogs(pool)).find((one) => one.lane === lane.name)?.queued).toBe(expected.length + 1);
    expect(await lane.poll({ room: 901 })).toEqual([urgent, ...expected.splice(0, 900)].sort());
  }
  expect(await lane.pending()).toBe(0);
});

test('an urgent message overtakes a backlog that is scheduled for the same time', async () => {
  const at = new Date(Date.now() + HOUR);
  const lane = await flood((n) => ({ at, priority: n === FLOOD - 1 ? 1 : 0 }));
  expect(await lane.poll()).toEqual([]);
  await lane.pass(HOUR);
  expect(await lane.poll({ room: 2 })).toEqual(['_0', `_${FLOOD - 1}`]);
});

test.each<[string, () => Partial<Placement>, string]>([
  ['a lower priority', () => ({ priority: -1 }), '_plain'],
  ['another group', () => ({ group: 'a', priority: 5 }), 'b'],
  ['debounced messages', () => debounced(HOUR), '_plain'],
])('a message does not wait for a flood of %s', async (_, placementOf, name) => {
  const lane = await flood(placementOf);
  await lane.accept([name]);
  expect(await lane.poll({ room: 2 })).toContain(name);
});

test('an urgent message replaces the older one of its debounce key that is still pending', async () => {
  const key = debounced();
  const lane = await flood((n) => (n === FLOOD - 1 ? key : debounced()));
  await lane.accept(['_urgent'], { ...key, priority: 1 });
  expect(await lane.poll({ room: 2 })).toEqual(['_0', '_urgent']);
  const replaced = `select message_id as id from ingestion.messages where lane = $1 and reason = 'replaced'`;
  expect(await rowsOf(pool, replaced, [lane.name])).toEqual([{ id: lane.idOf(`_${FLOOD - 1}`) }]);
});

test('debounce keys start one after the other during a flood, each only with its last message', async () => {
  const keys = Array.from({ length: 5 }, () => debounced());
  const lane = await flood((n) => ({ ...keys[n % 5] }));
  expect([await lane.poll(), await lane.poll()]).toEqual([
    ['_4495', '_4496', '_4497'],
    ['_4498', '_4499'],
  ]);
});

test('an ordered lane admits a backlog in the order of arrival', async () => {
  const lane = await flood((n) => ({ group: 'a', priority: n % 3 }), { ordered: true });
  expect([await lane.poll(), await lane.poll(), await lane.poll()]).toEqual([['_0'], [], []]);
  const queued = await rowsOf<{ id: string }>(
    pool,
    'select message_id as id from ingestion.line where lane = $1 order by place',
    [lane.name],
  );
  expect(queued.map(({ id }) => id)).toEqual([...lane.ids.values()]);
});

test('an urgent entry that the trigger has labeled overtakes more entries than a poll can survey', async () => {
  const lane = await flood(() => ({}));
  await pool.query(
    `insert into ingestion.arrivals (lane, message_id, stream)
     select $1, gen_random_uuid(), ingestion.stream_of('-infinity', '', 0, null) from generate_series(1, 50000)`,
    [lane.name],
  );
  await lane.accept(['_urgent'], { priority: 1 });
  await pool.query(
    `with new as (delete from ingestion.arrivals where message_id = $1 returning *)
     insert into ingestion.arrivals (lane, at, message_id, sent_at) select lane, at, message_id, sent_at from new`,
    [lane.idOf('_urgent')],
  );
  expect(await lane.poll({ room: 2 })).toEqual(['_0', '_urgent']);
  for (let n = 0; n < 27; n += 1) await lane.poll({ room: 0 });
  expect(await lane.pending()).toBe(0);
});

test.each([
  ['by priority, in several steps', {}, false, [true, '_5000']],
  ['at once if they are ordered', { group: 'a' }, true, [false, '_0']],
  ['at once if they are debounced', debounced(HOUR), false, [false]],
])(
  'messages that were sent before their kind was registered reach its lane %s',
  async (_, placement, ordered, expected) => {
    const name = randomUUID();
    await registerRules(pool, [{ ...laneOf(name), ordered }]);
    const lane = scriptScheduler(pool, name);
    await lane.poll();
    const messageOf = (n: number) =>
      lane.messageOf(`_${n}`, { ...placement, lane: `?${name}`, priority: Number(n === 5_000) });
    await insertAllWaiting(pool, [...Array(5_001).keys()].map(messageOf));
    const register = () =>
      registerKinds(pool, [{ name, lane: name, ordered, isServed: true }]).then(() => hasUnclaimed(pool, [name]));
    expect([await register(), ...(await lane.poll({ room: 1 }))]).toEqual(expected);
    expect(await register()).toBe(false);
  },
);
