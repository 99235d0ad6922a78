import { randomUUID } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { openEndput } from '../../../test/harness/databases.ts';
import { laneOf } from '../../../messages/lanes.ts';
import { inTransaction, rowsOf } from '../../pool.ts';
import { countWaiting } from '../by-kind.ts';
import { eraseMessages } from '../erasure/erase.ts';
import { cancelMessage, runMessageNow } from './later.ts';
import { readQueuePosition } from './queue-position.ts';
import { registerRules } from './rules.ts';
import { HOUR, scriptScheduler } from './scheduler.fixture.ts';

const { pool } = await openEndput();
const many = (prefix: string, length: number) => Array.from({ length }, (_, n) => `${prefix}${n}`);
const keyOf = (wait = 0, maxWait?: number) => ({ debounce: { key: randomUUID(), wait, maxWait } });
const desk = { pool, kinds: new Map(), lanes: { of: String }, maxAttemptsOf: () => 5, record: () => Promise.resolve() };

async function open(rules = {}) {
  const name = randomUUID();
  await registerRules(pool, [{ ...laneOf(name), ...rules }]);
  const lane = scriptScheduler(pool, name);
  return {
    ...lane,
    async oneByOne() {
      const started = [];
      for (let next = await lane.poll({ room: 1 }); next.length > 0; next = await lane.poll({ room: 1 }))
        started.push(...next);
      return started;
    },
    async replaced() {
      const text = `select message_id as id from ingestion.messages where lane = $1 and state = 'deleted' and reason = 'replaced'`;
      const ids = new Set((await rowsOf<{ id: string }>(pool, text, [name])).map(({ id }) => id));
      return [...lane.ids].flatMap(([message, id]) => (ids.has(id) ? message : []));
    },
  };
}

describe('priority', () => {
  test('higher numbers start first, and equal ones in the order of arrival', async () => {
    const lane = await open();
    await lane.accept(['_low'], { priority: -10_000 });
    await lane.accept(['_plain']);
    await lane.accept(['_zero'], { priority: 0 });
    await lane.accept(['_z', '_y'], { priority: 1 });
    await lane.poll({ room: 0 });
    await lane.accept(['_x'], { priority: 1 });
    await lane.accept(['_top'], { priority: 10_000 });
    expect(await lane.oneByOne()).toEqual(['_top', '_z', '_y', '_x', '_plain', '_zero', '_low']);
  });

  test('applies within each group, and the groups still take turns', async () => {
    const lane = await open();
    await lane.accept(['a1', 'b1', 'b2'], { priority: 0 });
    await lane.accept(['a2', 'a3'], { priority: 5 });
    expect(await lane.poll({ room: 2 })).toEqual(['a2', 'b1']);
    expect(await lane.poll({ room: 2 })).toEqual(['a3', 'b2']);
  });

  test('a retry keeps its priority, and a changed message gets its new one', async () => {
    const lane = await open();
    await lane.accept(['_1', '_2', '_3'], { priority: 0 });
    await lane.accept(['_retry'], { priority: 1 });
    await lane.poll({ room: 1 });
    await lane.finish('_retry', 'retry', { room: 0 });
    await lane.pass(HOUR);
    await lane.operate('_3', 'priority = 2');
    await lane.operate('_1', 'priority = -1');
    expect(await lane.oneByOne()).toEqual(['_3', '_retry', '_2', '_1']);
  });

  test('has no effect while the lane is still ordered', async () => {
    const lane = await open({ ordered: true });
    await lane.accept(['a1']);
    await lane.accept(['a2'], { priority: 1 });
    expect(await lane.poll()).toEqual(['a1']);
  });
});

describe('debounce', () => {
  test('only the last message of a key runs, after its own wait', async () => {
    const [lane, key] = [await open(), keyOf(2 * HOUR)];
    await lane.accept(['_1', '_2'], key);
    await lane.accept(['_other'], keyOf(2 * HOUR));
    expect(await lane.poll()).toEqual([]);
    await lane.pass(HOUR);
    await lane.accept(['a3'], key);
    await lane.poll();
    await lane.pass(HOUR);
    expect(await lane.poll()).toEqual(['_other']);
    await lane.pass(HOUR);
    expect(await lane.finish('_other')).toEqual(['a3']);
    await lane.finish('a3');
    expect([await lane.replaced(), await lane.rows()]).toEqual([['_1', '_2'], 0]);
  });

  test('maxWait counts from the first message, and starts over after a run', async () => {
    const [lane, key] = [await open(), keyOf(2 * HOUR, 2.5 * HOUR)];
    const started = [];
    for (const name of many('_', 7)) {
      await lane.accept([name], key);
      await lane.poll();
      await lane.pass(HOUR);
      for (const one of await lane.poll()) started.push(one, ...(await lane.finish(one)));
    }
    expect(started).toEqual(['_2', '_5']);
  });

  test.each(['stored', 'dead'] as const)(
    'a newer message waits through retries, until the earlier one is %s',
    async (end) => {
      const [lane, key] = [await open(), keyOf()];
      await lane.accept(['_1'], key);
      await lane.poll();
      await lane.accept(['_2'], key);
      expect(await lane.poll()).toEqual([]);
      expect(await readQueuePosition(pool, lane.idOf('_2'))).toMatchObject({
        status: 'behind',
        behind: lane.idOf('_1'),
      });
      await lane.finish('_1', 'retry');
      await lane.accept(['_3'], key);
      expect(await lane.poll()).toEqual([]);
      await lane.pass(HOUR);
      expect(await lane.poll()).toEqual(['_1']);
      await lane.finish('_1', end);
      expect([await lane.poll(), await lane.replaced()]).toEqual([['_3'], ['_2']]);
    },
  );

  test('a message that waits for an earlier one of its key is not late', async () => {
    const [lane, key] = [await open(), { ...keyOf(), kind: 'patient' }];
    const count = async () => (await countWaiting(pool)).find(({ kind }) => kind === key.kind);
    await lane.accept(['_1'], key);
    await lane.poll({ room: 0 });
    expect((await count())?.dueSince).toBeInstanceOf(Date);
    await lane.poll();
    await lane.accept(['_2'], key);
    await lane.finish('_1', 'retry');
    expect(await count()).toMatchObject({ due: 1, retries: 1, dueSince: null });
  });

  test('a message whose lease has expired is not replaced, because it may have half run', async () => {
    const [lane, key] = [await open(), keyOf()];
    await lane.accept(['_1'], key);
    await lane.poll();
    await lane.pass(HOUR);
    await lane.poll({ room: 0 });
    await lane.accept(['_2'], key);
    expect([await lane.poll(), await lane.replaced()]).toEqual([['_1'], []]);
  });

  test('in a backlog, the newer message inherits the place', async () => {
    const [lane, key] = [await open(), keyOf()];
    for (const name of ['_1', '_2', '_3']) {
      await lane.accept([name], key);
      await lane.poll({ room: 0 });
      await lane.accept([`${name} other`]);
    }
    expect(await lane.oneByOne()).toEqual(['_3', '_1 other', '_2 other', '_3 other']);
  });

  test('after downtime, a delayed message counts from its time', async () => {
    const [lane, first, second] = [await open(), keyOf(), keyOf()];
    const at = new Date(Date.now() + HOUR);
    await lane.accept(['_before'], first);
    await lane.accept(['_delayed'], { ...first, at });
    await lane.accept(['_outdated'], { ...second, at });
    await lane.pass(2 * HOUR);
    await lane.accept(['_after'], second);
    expect(await lane.poll()).toEqual(['_after', '_delayed']);
  });

  test('a burst that takes several polls to admit runs once', async () => {
    const lane = await open();
    await lane.accept(many('_', 2_100), keyOf());
    expect([...(await lane.poll()), ...(await lane.poll())]).toEqual(['_2099']);
  });

  const by = { actor: 'test', comment: '' };
  const erase = (id: string) =>
    eraseMessages(pool, { messageIds: [id], orphans: [], backlogged: [], withFollowUps: false, by });
  test.each<[string, (id: string) => Promise<unknown>]>([
    ['canceled', (id) => cancelMessage(id, 'test', desk)],
    ['erased', erase],
    ['deleted by hand', (id) => pool.query('delete from ingestion.messages where message_id = $1', [id])],
  ])('the key is free once a retry is %s', async (_, end) => {
    const [lane, key] = [await open(), keyOf()];
    await lane.accept(['_1'], key);
    await lane.poll();
    await lane.accept(['_2'], key);
    await lane.finish('_1', 'retry');
    await end(lane.idOf('_1'));
    expect([...(await lane.poll()), ...(await lane.poll())]).toEqual(['_2']);
  });

  test('an erased message still counts as replaced, and loses its key', async () => {
    const lane = await open();
    await lane.accept(['_1', '_2'], keyOf());
    await lane.poll();
    await erase(lane.idOf('_1'));
    const rows = await rowsOf(pool, 'select reason, debounce from ingestion.messages where message_id = $1', [
      lane.idOf('_1'),
    ]);
    expect(rows).toEqual([{ reason: 'replaced', debounce: null }]);
  });

  test('a redriven dead letter neither replaces nor overlaps', async () => {
    const [lane, key] = [await open(), keyOf()];
    await lane.accept(['_1'], key);
    await lane.poll();
    await lane.finish('_1', 'dead');
    await lane.accept(['_2'], key);
    await lane.operate(
      '_1',
      `state = 'waiting', due_at = now(), died_at = null, attempt = 0, operation = gen_random_uuid()`,
    );
    expect(await lane.poll()).toEqual(['_2']);
    await lane.finish('_2');
    expect([await lane.poll(), await lane.replaced()]).toEqual([['_1'], []]);
  });

  test.each([0, 1])('"run now" ends the wait after %i polls', async (polls) => {
    const lane = await open();
    await lane.accept(['_1'], keyOf(HOUR));
    if (polls > 0) await lane.poll();
    await runMessageNow(lane.idOf('_1'), 'test', desk);
    expect(await lane.poll()).toEqual(['_1']);
  });

  test('a locked message does not hold up the poll, and is replaced later', async () => {
    const [lane, key] = [await open(), keyOf(HOUR)];
    await lane.accept(['_1', '_2'], key);
    await inTransaction(pool, async (client) => {
      await client.query('select from ingestion.messages where message_id = $1 for update', [lane.idOf('_1')]);
      await lane.poll({ room: 0 });
    });
    await lane.accept(['_3'], key);
    await lane.poll();
    await lane.pass(HOUR);
    expect([await lane.poll(), await lane.replaced()]).toEqual([['_3'], ['_1', '_2']]);
  });
});

describe('unique', () => {
  const uniqueKey = () => ({ debounce: { ...keyOf().debounce, unique: true as const } });

  test('a message holds its key through its retries, until it is dead', async () => {
    const [lane, key] = [await open(), uniqueKey()];
    await lane.accept(['_1', '_2'], key);
    expect(await lane.poll()).toEqual(['_1']);
    await lane.finish('_1', 'retry');
    await lane.accept(['_3'], key);
    await lane.poll();
    await lane.pass(HOUR);
    expect(await lane.poll()).toEqual(['_1']);
    await lane.finish('_1', 'dead');
    await lane.accept(['_4'], key);
    expect(await lane.poll()).toEqual(['_4']);
    await lane.finish('_4');
    expect([await lane.replaced(), await lane.rows()]).toEqual([['_2', '_3'], 0]);
  });

  test('a redriven message takes its turn, and then holds the key', async () => {
    const [lane, key] = [await open(), uniqueKey()];
    await lane.accept(['_old'], key);
    await lane.poll();
    await lane.finish('_old', 'dead');
    await lane.accept(['_new'], key);
    await lane.poll();
    await lane.operate(
      '_old',
      `state = 'waiting', attempt = 0, died_at = null, due_at = now(), operation = message_id`,
    );
    expect(await lane.poll()).toEqual([]);
    expect([...(await lane.finish('_new')), ...(await lane.poll())]).toEqual(['_old']);
    await lane.accept(['_repeated'], key);
    await lane.poll();
    expect(await lane.replaced()).toEqual(['_repeated']);
  });

  test('a repeated message is dropped even if its row is locked when a poll first sees it', async () => {
    const [lane, key] = [await open(), uniqueKey()];
    await lane.accept(['_1', '_2'], key);
    await inTransaction(pool, async (client) => {
      await client.query('select from ingestion.messages where message_id = $1 for share', [lane.idOf('_2')]);
      expect(await lane.poll({ leaseTime: 2 * HOUR })).toEqual(['_1']);
    });
    await lane.pass(HOUR);
    await lane.poll();
    expect([await lane.finish('_1'), await lane.replaced(), await lane.rows()]).toEqual([[], ['_2'], 0]);
  });

  test('a message keeps its key when it is run now', async () => {
    const [lane, key] = [await open(), uniqueKey()];
    await lane.accept(['_first', '_later'], { ...key, at: new Date(Date.now() + HOUR) });
    for (const name of ['_later', '_first']) await runMessageNow(lane.idOf(name), 'test', desk);
    expect([await lane.poll(), await lane.replaced()]).toEqual([['_first'], ['_later']]);
  });
});
