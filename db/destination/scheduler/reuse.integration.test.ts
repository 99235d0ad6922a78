import { randomUUID } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { laneOf } from '../../../messages/lanes.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { reportJobs } from './jobs.ts';
import { pollLane } from './poll.ts';
import { registerRules } from './rules.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';

const { pool } = await openEndput();
const keyOf = () => ({ debounce: { key: randomUUID(), wait: 0, maxWait: undefined } });

/** Starts job `a1` and cancels it. */
async function open(rules = {}, placement = {}) {
  const name = randomUUID();
  await registerRules(pool, [{ ...laneOf(name), ...rules }]);
  await pool.query('insert into kinds values ($1, $1, false)', [name]);
  const lane = scriptScheduler(pool, name);
  await lane.accept(['a1'], placement);
  await lane.poll();
  const lease = lane.leaseOf('a1');
  await reportJobs(pool, name, [{ ...lease, cycle: 0, attempt: 0, elapsed: 1, fraction: 0, isSteady: false }]);
  await pool.query(`select abort_job($1, 'ann', 'canceled', $1)`, [lease.messageId]);
  return {
    ...lane,
    reuse: (group: string, more = {}) =>
      pool.query('select send_in($1, $2, 1)', [
        name,
        JSON.stringify([{ id: lease.messageId, body: '', group: `"${group}"`, ...more }]),
      ]),
    renew: async () => (await pollLane(pool, { lane: name, room: 0, leaseTime: HOUR, renew: [lease] })).renewed,
    released: () => lane.poll({ release: [lease] }),
    'given back': () => lane.poll({ giveBack: [lease] }),
    expired: () => lane.pass(2 * HOUR).then(() => lane.poll({ takesBack: true })),
  };
}

describe.each(['released', 'given back', 'expired'] as const)('until the lease of a canceled job is %s', (end) => {
  test('it holds up its own group, and the message with its ID is in order in another one', async () => {
    const lane = await open({ ordered: true });
    await lane.accept(['a2', 'b0']);
    await lane.reuse('b');
    await lane.accept(['b2']);
    expect(await lane.poll()).toEqual(['b0']);
    expect(await lane.renew()).toEqual(new Set([lane.idOf('a1')]));
    expect(await lane.finish('b0')).toEqual(['a1']);
    expect(await lane.finish('a1')).toEqual(['b2']);
    expect(await lane.finish('b2')).toEqual([]);
    expect(await lane[end]()).toEqual(['a2']);
    await lane.finish('a2');
    expect(await lane.rows()).toBe(0);
  });

  test.each(['the same', 'another'])('it keeps its debounce key, if its ID is reused with %s one', async (which) => {
    const key = keyOf();
    const lane = await open({}, key);
    await lane.reuse('a', which === 'another' ? keyOf() : key);
    await lane.accept(['a2'], key);
    expect(await lane.poll()).toEqual(which === 'another' ? ['a1'] : []);
    if (which === 'another') await lane.finish('a1');
    expect(await lane[end]()).toEqual(['a2']);
    await lane.finish('a2');
    expect(await lane.rows()).toBe(0);
  });
});

test('a reused ID inherits neither the place nor the crashes of a job that has lost its lease', async () => {
  const lane = await open({}, { priority: 9 });
  await lane.pass(2 * HOUR);
  await lane.poll({ room: 0, takesBack: true, countsExpiriesUntil: new Date(Date.now() + HOUR) });
  await lane.accept(['a2']);
  await lane.reuse('a');
  expect([await lane.poll({ room: 1 }), await lane.poll()]).toEqual([['a2'], ['a1']]);
  expect(lane.leaseOf('a1')).toMatchObject({ redelivered: false, expiries: 0 });
});
