import { expect, onTestFinished, test } from 'vitest';
import { readLetterDetails } from '../../../db/destination/dead-letters/dead-letters.ts';
import { readMessages } from '../../../db/destination/messages/messages.ts';
import { startEdit, startOperation, type Command } from '../../../db/destination/dead-letters/commands.ts';
import { actOn, readNextLetters } from '../../../db/destination/dead-letters/act.ts';
import {
  changeOperation,
  noteWaiting,
  readOperation,
  type Operation,
} from '../../../db/destination/dead-letters/operations.ts';
import { inTransaction } from '../../../db/pool.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { startTcpProxy, through } from '../../../test/harness/tcp-proxy.ts';
import { drain, installedBroker, messagesIn } from '../../../test/harness/vhosts.ts';
import { editOf } from './edit.ts';
import { bodyOf, createDeskWithLetters, type DeskWithLetters, kinds } from './letters.fixture.ts';
import { closeGate } from '../../../test/harness/gate.ts';

async function setUp() {
  const desk = await createDeskWithLetters(installedBroker());
  onTestFinished(() => desk.stop());
  return desk;
}
async function order(desk: DeskWithLetters, more: Partial<Command> = {}): Promise<Operation> {
  const all: Command = {
    ...{
      act: 'redrive',
      selection: { scope: null, filter: {} },
      actor: 'ada',
      comment: null,
      rate: null,
      maxDeadShare: null,
    },
    ...more,
  };
  const operation = await startOperation(desk.pool, all);
  if (operation === undefined) throw new Error('nothing fits');
  return operation;
}
const until = (desk: DeskWithLetters, { id }: Operation, wanted: Partial<Operation>) =>
  eventually(async () => {
    const operation = await readOperation(desk.pool, id);
    expect(operation).toMatchObject(wanted);
    return operation;
  });
const takeLetters = ({ pool }: DeskWithLetters, operation: Operation, count: number) =>
  inTransaction(pool, async (client) =>
    actOn(client, operation, await readNextLetters(client, operation, count, 1_000_000), null),
  );
const states = (desk: DeskWithLetters) =>
  desk.query('select state, cycle, attempt, count(*)::int as n from messages group by 1, 2, 3 order by 1, 2, 3');
const historyOf = async (desk: DeskWithLetters, id = '') => (await readLetterDetails(desk.pool, id))?.events;

test('a redrive retries each letter that was dead at the start exactly once, and counts the outcomes', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(1_200);
  const redrive = await order(desk, { comment: 'the shop is open' });
  const later = await desk.addLetters(3);
  desk.start();
  await until(desk, redrive, { state: 'done', total: 1_200, taken: 1_200, underWay: 1_200, stored: 0, deadAgain: 0 });
  // The last attempt is recorded before its message changes.
  const records = (await drain(desk.vhost.url, 'attempt_log')).flatMap(
    ({ content }) => JSON.parse(content.toString()) as { message_id: string; outcome: string }[],
  );
  expect(new Set(records.map((record) => `${record.message_id} ${record.outcome}`))).toEqual(
    new Set(ids.map((id) => `${id} dead`)),
  );
  expect(await desk.takeTickets()).toEqual(expect.arrayContaining(ids.map((id) => ({ id, cycle: 1, attempt: 0 }))));
  expect(await states(desk)).toEqual([
    { state: 'dead', cycle: 0, attempt: 5, n: 3 },
    { state: 'waiting', cycle: 1, attempt: 0, n: 1_200 },
  ]);

  // Outcomes arrive after the operation is done. A second redrive does not change what it has counted.
  await desk.settle(ids.slice(0, 1_000), 'stored');
  await desk.settle(ids.slice(1_000), 'dead');
  await until(desk, redrive, { stored: 1_000, deadAgain: 200, underWay: 0 });
  const again = await order(desk, { selection: { scope: null, messageIds: ids.slice(1_100, 1_200) } });
  await until(desk, again, { state: 'done', taken: 100 });
  await until(desk, redrive, { stored: 1_000, deadAgain: 200 });
  expect(new Set((await desk.takeTickets()).map(({ id, cycle }) => `${id} ${cycle}`))).toEqual(
    new Set(ids.slice(1_100).map((id) => `${id} 2`)),
  );
  expect(await historyOf(desk, ids[1_150])).toMatchObject([
    { act: 'redrive', actor: 'ada', comment: 'the shop is open', operationId: redrive.id, cycle: 0, attempt: 5 },
    { act: 'redrive', operationId: again.id, cycle: 1, attempt: 1, errorMessage: 'the shop is closed' },
  ]);
  expect(await historyOf(desk, later[0])).toEqual([]);
  expect(await desk.query('select actor, action from audit order by id')).toEqual([
    { actor: 'ada', action: 'redrive' },
    { actor: 'ada', action: 'redrive' },
  ]);
});

test('two operations with the same letters redrive each letter once', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(700);
  const both = await Promise.all([order(desk), order(desk)]);
  desk.start();
  desk.start();
  const done = await Promise.all(both.map((one) => until(desk, one, { state: 'done' })));
  expect(done.reduce((sum, operation) => sum + (operation?.taken ?? 0), 0)).toBe(700);
  const named = await desk.takeTickets();
  expect(named.map(({ id }) => id).sort()).toEqual([...ids].sort());
  expect(await states(desk)).toEqual([{ state: 'waiting', cycle: 1, attempt: 0, n: 700 }]);
});

test('letters that change while they are being redriven are skipped', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(3);
  const redrive = await order(desk);
  const other = await desk.pool.connect();
  onTestFinished(() => other.release());
  await other.query('begin');
  await other.query(`update messages set state = 'discarded', revision = revision + 1 where message_id = $1`, [ids[1]]);
  desk.start();
  // The worker has read the old state and is waiting for the lock.
  await eventually(async () => {
    const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`;
    expect(await desk.query(waiting)).toHaveLength(1);
  });
  await other.query('commit');
  await until(desk, redrive, { state: 'done', total: 3, taken: 2 });
  expect(await states(desk)).toMatchObject([
    { state: 'discarded', cycle: 0, n: 1 },
    { state: 'waiting', cycle: 1, n: 2 },
  ]);
  expect(await historyOf(desk, ids[1])).toEqual([]);
});

test('an edited letter is processed with its new body, and the old one is kept', async () => {
  const desk = await setUp();
  const [id = ''] = await desk.addLetters(1, { body: () => Buffer.from('{"message_id": broken'), source: 'unknown' });
  const letter = (await readMessages(desk.pool, [id])).get(id);
  if (letter === undefined) throw new Error('no letter');
  const edited = await startEdit(desk.pool, {
    ...{ messageId: id, cycle: 0, actor: 'ada', comment: null },
    ...editOf(letter, bodyOf(id, '9.99'), kinds),
  });
  if ('refused' in edited) throw new Error(edited.refused);
  desk.start();
  await until(desk, edited, { state: 'done', taken: 1, underWay: 1 });
  expect(await desk.takeTickets()).toEqual([{ id, cycle: 1, attempt: 0 }]);
  const body = Buffer.from(JSON.stringify(bodyOf(id, '9.99')));
  const sent = (await readMessages(desk.pool, [id])).get(id);
  expect(sent).toMatchObject({ state: 'waiting', source: 'system_1' });
  expect(sent?.body()).toEqual(body);
  expect(await historyOf(desk, id)).toMatchObject([
    { act: 'edit', bodyBefore: Buffer.from('{"message_id": broken'), bodyAfter: body },
  ]);
});

test('a canary stops if too large a share of a step fails again, and resumes with the next step', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(150);
  const canary = await order(desk, { maxDeadShare: 0.2 });
  desk.start();
  await until(desk, canary, { taken: 1, state: 'running', canaryStep: 1 });
  await desk.settle(ids.slice(0, 1), 'dead');
  await until(desk, canary, { state: 'stopped', taken: 1, deadAgain: 1 });
  await changeOperation(desk.pool, canary.id, 'resume', 'ada');
  await until(desk, canary, { state: 'running', taken: 11, canaryStep: 10 });
  await desk.settle(ids.slice(1, 9), 'stored');
  await desk.settle(ids.slice(9, 11), 'dead');
  // 2 of 10 is not more than 20%.
  await until(desk, canary, { taken: 111, canaryStep: 100, stored: 8, deadAgain: 3 });
  await desk.settle(ids.slice(11, 111), 'stored');
  await until(desk, canary, { state: 'done', taken: 150, stored: 108 });
  expect(await desk.takeTickets()).toHaveLength(150);
});

test('a canary waits for the outcomes of a complete step, even if some letters were skipped', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(60);
  const canary = await order(desk, { maxDeadShare: 0 });
  await desk.query(`update messages set state = 'discarded' where message_id = any ($1::uuid[])`, [ids.slice(2, 20)]);
  desk.start();
  await until(desk, canary, { state: 'running', taken: 1, canaryStep: 1 });
  await desk.settle(ids.slice(0, 1), 'stored');
  await until(desk, canary, { taken: 11, canaryStep: 10 });
  await desk.settle([...ids.slice(1, 2), ...ids.slice(20, 28)], 'stored');
  await until(desk, canary, { state: 'running', taken: 11, stored: 10, underWay: 1, canaryStep: 10 });
  await desk.settle(ids.slice(28, 29), 'dead');
  await until(desk, canary, { state: 'stopped', taken: 11, deadAgain: 1 });
  expect(await desk.takeTickets()).toHaveLength(11);
});

test('an operation can be paused, resumed and cancelled', async () => {
  const desk = await setUp();
  await desk.addLetters(4_000);
  const slow = await order(desk, { rate: 20 });
  const change = async (what: 'pause' | 'resume' | 'cancel') =>
    (await changeOperation(desk.pool, slow.id, what, 'ada'))?.changed;
  /** Resolves with the number of redriven letters after the worker has released the operation. */
  const takenAtRest = async () => {
    await eventually(async () => {
      expect(await desk.query('select from ingestion.locks')).toEqual([]);
    });
    return (await readOperation(desk.pool, slow.id))?.taken ?? 0;
  };
  desk.start();
  await eventually(async () => expect((await readOperation(desk.pool, slow.id))?.taken).toBeGreaterThan(0));
  expect(await change('pause')).toBe(true);
  const rested = await takenAtRest();
  expect(rested).toBeLessThan(4_000);
  expect(await desk.takeTickets()).toHaveLength(rested);
  expect(await change('pause')).toBe(false);
  expect(await change('resume')).toBe(true);
  await eventually(async () => expect((await readOperation(desk.pool, slow.id))?.taken).toBeGreaterThan(rested));
  expect(await change('cancel')).toBe(true);
  const taken = await takenAtRest();
  expect(await readOperation(desk.pool, slow.id)).toMatchObject({ state: 'cancelled' });
  expect(await states(desk)).toEqual([
    { state: 'dead', cycle: 0, attempt: 5, n: 4_000 - taken },
    { state: 'waiting', cycle: 1, attempt: 0, n: taken },
  ]);
  expect(await change('resume')).toBe(false);
});

test('operations that are slow or wait for outcomes do not block others', async () => {
  const desk = await setUp();
  const groups: string[][] = [];
  for (let n = 0; n < 17; n += 1) groups.push(await desk.addLetters(200));
  const [last = [], ...others] = groups;
  const selected = (messageIds: string[]) => ({ selection: { scope: null, messageIds } });
  const canaries: Operation[] = [];
  for (const ids of others.slice(0, 8)) canaries.push(await order(desk, { ...selected(ids), maxDeadShare: 0 }));
  desk.start();
  for (const canary of canaries) await until(desk, canary, { state: 'running', taken: 1 });
  const slow: Operation[] = [];
  for (const ids of others.slice(8)) slow.push(await order(desk, { ...selected(ids), rate: 1 }));
  // Starts last, behind all of these.
  const quick = await order(desk, selected(last));
  await until(desk, quick, { state: 'done', taken: 200 });
  for (const { id } of slow) {
    const operation = await eventually(async () => {
      const read = await readOperation(desk.pool, id);
      expect(read?.taken).toBeGreaterThan(0);
      return read;
    });
    expect(operation).toMatchObject({ state: 'running' });
  }
  for (const { id } of canaries) expect(await readOperation(desk.pool, id)).toMatchObject({ taken: 1 });
});

test('an operation does not exceed its rate', async () => {
  const desk = await setUp();
  await desk.addLetters(60);
  const slow = await order(desk, { rate: 20 });
  desk.start();
  await until(desk, slow, { state: 'done', taken: 60 });
  // Measured with the database clock, so a slow machine only makes it longer. A tenth of the rate is sent at once.
  const [took] = await desk.query<{ seconds: number; most: number }>(
    `select extract(epoch from max(at) - min(at))::float as seconds, max(n)::int as most
       from (select at, count(*) over (order by at range between '500 milliseconds' preceding and current row) as n
               from acts) w`,
  );
  expect(took?.seconds).toBeGreaterThan(2);
  expect(took?.most).toBeLessThanOrEqual(20);
});

test('an operation waits during an outage of the broker, reports it, and continues without losing a letter', async () => {
  const desk = await setUp();
  const proxy = await startTcpProxy(Number(new URL(desk.vhost.url).port));
  onTestFinished(() => proxy.close());
  const ids = await desk.addLetters(300);
  const redrive = await order(desk, { rate: 200 });
  const gate = await closeGate(desk.url, 'insert on ingestion.acts', 'exists (select from ingestion.acts)');
  desk.start(through(proxy, desk.vhost.url), 3);
  await gate.reached();
  proxy.cut();
  await gate.open();
  const meanwhile = await eventually(async () => {
    const operation = await readOperation(desk.pool, redrive.id);
    expect(operation).toMatchObject({ state: 'running', waitsFor: expect.any(String) as string });
    return operation;
  });
  expect(meanwhile?.taken).toBeLessThan(300);
  proxy.restore();
  await until(desk, redrive, { state: 'done', taken: 300, waitsFor: null });
  expect(await states(desk)).toEqual([{ state: 'waiting', cycle: 1, attempt: 0, n: 300 }]);
  // The sweeper handles letters that changed right before the outage. The tickets there are have the right position.
  const named = await desk.takeTickets();
  const known = new Set<string>(ids);
  expect(named.every(({ id, cycle, attempt }) => known.has(id) && cycle === 1 && attempt === 0)).toBe(true);
  expect(new Set(named.map(({ id }) => id)).size).toBeGreaterThan(200);
});

test('letters of a crashed worker are not redriven twice, and are due for the sweeper', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(3);
  const redrive = await order(desk);
  await takeLetters(desk, redrive, 1);
  await desk.query(`insert into ingestion.locks values ('operation ${redrive.id}', gen_random_uuid(), now())`);
  desk.start();
  await until(desk, redrive, { state: 'done', taken: 3, underWay: 3 });
  expect((await desk.takeTickets()).map(({ id }) => id).sort()).toEqual(ids.slice(1).sort());
  expect(await desk.query('select from messages where due_at <= now()')).toHaveLength(3);
  expect(await historyOf(desk, ids[0])).toHaveLength(1);
});

test('a worker does not repeat a step that another process has made since its last read', async () => {
  const desk = await setUp();
  await desk.addLetters(3);
  const rebuild = await order(desk, { act: 'rebuild' });
  await takeLetters(desk, rebuild, 1);
  // The worker reads the operation, and then waits for the bodies.
  await inTransaction(desk.pool, async (other) => {
    await other.query('lock table ingestion.message_bodies');
    desk.start();
    const waiting = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`;
    await eventually(async () => expect(await desk.query(waiting)).toHaveLength(1));
    await other.query('update ingestion.operations set taken = 3, after_died_at = now()');
  });
  await until(desk, rebuild, { state: 'done', taken: 3 });
});

test('a canary takes no lock while it waits for outcomes', async () => {
  const desk = await setUp();
  await desk.addLetters(3);
  await takeLetters(desk, await order(desk, { maxDeadShare: 0 }), 1);
  await desk.query(`create table taken (name text);
    create function note() returns trigger language plpgsql as $$ begin insert into taken values (new.name); return null; end $$;
    create trigger note after insert on ingestion.locks for each row execute function note()`);
  const discard = await order(desk, { act: 'discard' });
  desk.start();
  await until(desk, discard, { state: 'done' });
  expect(await desk.query('select distinct name from taken')).toEqual([{ name: `operation ${discard.id}` }]);
});

test('an outage that a crashed process reported is cleared', async () => {
  const desk = await setUp();
  await desk.addLetters(600);
  const slow = await order(desk, { rate: 1 });
  const client = await desk.pool.connect();
  await noteWaiting(client, slow.id, 'the broker is unavailable');
  client.release();
  desk.start();
  await eventually(async () => {
    const operation = await readOperation(desk.pool, slow.id);
    expect(operation?.taken).toBeGreaterThan(0);
    expect(operation).toMatchObject({ state: 'running', waitsFor: null });
  });
});

test('a discarded letter is not published, and a restored one is published as a dead letter again', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(3);
  desk.start();
  await until(desk, await order(desk, { act: 'discard', comment: 'test data' }), { state: 'done', taken: 3 });
  expect(await states(desk)).toEqual([{ state: 'discarded', cycle: 0, attempt: 5, n: 3 }]);
  expect(await messagesIn(desk.vhost.url, 'dlq_queue')).toBe(0);
  await until(desk, await order(desk, { act: 'restore' }), { state: 'done', taken: 3 });
  expect(await states(desk)).toEqual([{ state: 'dead', cycle: 0, attempt: 5, n: 3 }]);
  expect((await desk.takeDeadLetters()).sort()).toEqual([...ids].sort());
  expect((await historyOf(desk, ids[0]))?.map(({ act }) => act)).toEqual(['discard', 'restore']);
  expect(await messagesIn(desk.vhost.url, 'primary_queue')).toBe(0);
});

test('after a rebuild, dlq_queue has each current dead letter once', async () => {
  const desk = await setUp();
  const ids = await desk.addLetters(1_500);
  desk.start();
  const rebuild = { act: 'rebuild' } as const;
  await until(desk, await order(desk, rebuild), { state: 'done', taken: 1_500 });
  await until(desk, await order(desk, { selection: { scope: null, messageIds: ids.slice(0, 500) } }), {
    state: 'done',
  });
  expect(await messagesIn(desk.vhost.url, 'dlq_queue')).toBe(1_500);
  await until(desk, await order(desk, rebuild), { state: 'done', taken: 1_000 });
  expect(await desk.takeDeadLetters()).toEqual(ids.slice(500));
  expect(await historyOf(desk, ids[700])).toEqual([]);
});
