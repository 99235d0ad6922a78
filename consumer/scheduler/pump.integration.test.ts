import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { pollLane } from '../../db/destination/scheduler/poll.ts';
import { insertAllWaiting } from '../../db/destination/messages/accept.ts';
import { readMessages } from '../../db/destination/messages/messages.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { settle } from '../../db/destination/messages/settle.ts';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { inTransaction, rowsOf } from '../../db/pool.ts';
import {
  createPublisher,
  defineConfig,
  defineKind,
  InvalidMessageError,
  RetryLater,
  sendIn,
  startConsumer,
  Type,
  Unavailable,
} from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { envelopeOf, writeEnvelope } from '../../messages/outgoing.ts';
import { createDatabase, createDestination, queryOnce } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { recordingLogger } from '../../test/harness/recording-logger.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import { createVhost, installedBroker, publishByHand } from '../../test/harness/vhosts.ts';
import { attemptOf } from '../pipeline/handlers.ts';

const data = Type.Object({ group: Type.String(), n: Type.Integer() });
const group = (event: { group: string }) => event.group;
const retries = { attempts: 3, delays: ['20ms'] };

async function openSystem(...kinds: AnyKind[]) {
  const { logger } = recordingLogger();
  const [vhost, destination, log] = await Promise.all([
    createVhost(installedBroker()),
    createDestination(),
    createDatabase(),
  ]);
  const pool = createDestinationPool(destination.url, { name: 'test', logger });
  onTestFinished(async () => {
    await pool.end();
    await Promise.all([vhost.delete(), destination.drop(), log.drop()]);
  });
  const env = {
    RABBITMQ_URL: vhost.url,
    RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
    DESTINATION_DATABASE_URL: destination.url,
    ATTEMPT_LOG_URL: log.url,
  };
  const config = defineConfig({ kinds, settings: { LEASE_TIME: '10m', HANDLER_TIMEOUT: '10m', STOP_TIMEOUT: '2m' } });
  return {
    env,
    pool,
    async start(settings: Record<string, string> = {}) {
      const consumer = await startConsumer(config, { env: { ...env, ...settings }, logger });
      onTestFinished(() => consumer.stop());
      return consumer;
    },
    /** Accepts messages as a sender would that has no wake-up. Resolves with their IDs. */
    accept: (kind: string, events: { group: string; n: number }[]) =>
      insertAllWaiting(
        pool,
        events.map((event) => {
          const id = randomUUID();
          const body = Buffer.from(writeEnvelope({ kind, id, source: 'test', data: event }));
          const placement = { lane: 'primary', group: event.group };
          return { messageId: id, kind, source: 'test', traceparent: undefined, body: () => body, placement };
        }),
      ),
    /** Waits until the messages have these states and numbers of attempts, and no lease is open. */
    reaches: (ids: string[], expected: string[]) =>
      eventually(async () => {
        const rows = await readMessages(pool, ids);
        const found = ids.map((id) => rows.get(id)).map((row) => row && `${row.reason ?? row.state} ${row.attempt}`);
        expect(found).toEqual(expected);
        expect(await rowsOf(pool, 'select from ingestion.line where lease is not null')).toEqual([]);
      }),
    recorded: (id: string) => queryOnce(log.url, 'select attempt from attempts where message_id = $1 order by 1', [id]),
  };
}

test('groups keep their order across retries, steps, holds, consumers and kinds, and a dead letter blocks only its own', async () => {
  const effects = new Map<string, string[]>();
  const note = (event: { group: string; n: number }, step = '') =>
    void effects.set(event.group, [...(effects.get(event.group) ?? []), `${event.n}${step}`]);
  let hasRefused = false;
  const handle = (event: { group: string; n: number }, { attempt }: { attempt: number }) => {
    if (event.n === 0) throw new InvalidMessageError('it is zero');
    if (event.n === 1 && attempt < 3) throw new Error('not yet');
    if (event.n === 3 && !hasRefused) {
      hasRefused = true;
      throw new Unavailable('bank');
    }
    note(event);
  };
  const common = { data, group, retries, ordered: true };
  const change = defineKind({ ...common, name: 'change', lane: 'accounts', handle });
  const transfer = defineKind({
    ...{ ...common, name: 'transfer', lane: 'accounts' },
    steps: { debit: (event) => note(event, ' debit'), credit: (event) => note(event, ' credit') },
  });
  const passing = defineKind({ ...common, name: 'passing', onDead: 'pass', handle });
  const system = await openSystem(passing, change, transfer);
  await system.start();
  await system.start();
  const publisher = createPublisher(system.env.RABBITMQ_URL);
  onTestFinished(() => publisher.close());
  const ids: string[] = [];
  const send = async (kind: AnyKind, group: string, n: number) =>
    ids.push(await publisher.send(kind.name, { group, n }, { key: `${group} ${n}` }));

  for (const n of [0, 4]) await send(change, 'blocked', n);
  for (const n of [0, 4]) await send(passing, 'passed', n);
  const groups = ['a', 'b', 'c', 'd'];
  for (const name of groups) for (const n of [1, 2, 3]) await send(n === 2 ? transfer : change, name, n);

  await system.reaches(ids, [
    ...['invalid_message 1', 'waiting 0', 'invalid_message 1', 'stored 1'],
    ...groups.flatMap(() => ['stored 3', 'stored 2', 'stored 1']),
  ]);
  expect(Object.fromEntries(effects)).toEqual({
    ...Object.fromEntries(groups.map((name) => [name, ['1', '2 debit', '2 credit', '3']])),
    passed: ['4'],
  });
});

test('a busy lane accepts what arrives through its queue, follows new versions, and leaves no lease when it stops', async () => {
  const handled: string[] = [];
  let open: () => void = () => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  const job = defineKind({
    ...{ name: 'job', data, group, lane: { concurrency: 1 } },
    handle: (event) => {
      handled.push(`${event.group} ${event.n}`);
      return opened;
    },
  });
  const system = await openSystem(job);
  const first = await system.start();
  const { RABBITMQ_URL: url } = system.env;
  const publish = async (event: object, id: string = randomUUID(), version = 0) => {
    const properties = { type: 'job', userId: new URL(url).username, headers: { version } };
    await publishByHand(url, 'primary_queue', envelopeOf({ id, source: 'test', data: event }), properties);
    return id;
  };
  const ids: string[] = [];
  for (const n of [1, 2, 3, 4, 5]) ids.push(await publish({ group: 'large', n }));
  const row = await publish({ group: 'small', n: 1 }, randomUUID(), 1);
  await eventually(async () => expect(await rowsOf(system.pool, 'select from ingestion.line')).toHaveLength(6));
  await eventually(() => expect(handled).toEqual(['large 1']));

  const stopping = first.stop();
  open();
  await stopping;
  await system.reaches(ids, ['stored 1', 'waiting 0', 'waiting 0', 'waiting 0', 'waiting 0']);
  await system.start();
  await system.reaches([...ids, row], Array<string>(6).fill('stored 1'));
  expect(handled.indexOf('small 1')).toBeLessThanOrEqual(2);

  await publish({ group: 'other', n: 2 }, row, 2);
  await eventually(() => expect(handled.at(-1)).toBe('other 2'));
  expect((await readMessages(system.pool, [row])).get(row)?.placement).toEqual({ lane: 'primary', group: 'other' });
});

test('a deletion waits in the group of its row, and never holds the lane', async () => {
  let isDown = true;
  const onDelete = () => {
    if (isDown) throw new Unavailable('the endpoint', { scope: 'group' });
  };
  const system = await openSystem(defineKind({ name: 'row', data, group, handle: () => undefined, onDelete }));
  await system.start();
  const { RABBITMQ_URL: url } = system.env;
  const publish = (id: string, version: number, fields: object) =>
    publishByHand(
      url,
      'primary_queue',
      { ...envelopeOf({ id, source: 'test' }), key: { id }, ...fields },
      { type: 'row', userId: new URL(url).username, headers: { version } },
    );
  const [known, unknown, healthy] = [randomUUID(), randomUUID(), randomUUID()];
  await publish(known, 1, { data: { group: 'down', n: 1 } });
  await system.reaches([known], ['stored 1']);
  for (const id of [known, unknown]) await publish(id, 2, { deleted: 'follow' });
  const held = 'select key from ingestion.groups where held_since is not null order by key';
  await eventually(async () =>
    expect(await rowsOf(system.pool, held)).toEqual([{ key: '(deleted rows)' }, { key: 'down' }]),
  );
  await publish(healthy, 1, { data: { group: 'healthy', n: 1 } });
  await system.reaches([healthy], ['stored 1']);

  isDown = false;
  await system.reaches([known, unknown], ['deleted 1', 'deleted 1']);
  expect(await rowsOf(system.pool, `select from ingestion.messages where group_key = 'down'`)).toEqual([]);
});

test('after a lease expiry the last attempt is recorded, and after two a message runs in the quarantine without losing its place', async () => {
  const handled: string[] = [];
  const kind = defineKind({
    ...{ name: 'event', data, group, ordered: true, onDead: 'pass' },
    handle: (event) => void handled.push(`${event.group} ${event.n}`),
  });
  const system = await openSystem(kind);
  const { pool } = system;
  await (await system.start()).stop();
  /** Takes back the leases that have expired, and takes others like a consumer that crashes at once. */
  const crash = async (leases: number) => {
    const request = { lane: 'primary', room: leases, leaseTime: 0, countsExpiriesUntil: new Date('2100-01-01') };
    expect((await pollLane(pool, request)).granted).toHaveLength(leases);
  };
  const twice = (name: string) => [1, 2].map((n) => ({ group: name, n }));
  const suspects = await system.accept('event', [...twice('poison'), ...twice('innocent')]);
  await crash(2);
  const expired = await system.accept('event', twice('expired'));
  await crash(3);
  await crash(0);
  const [poison = '', settled = ''] = [suspects[0], expired[0]];
  await pool.query('update ingestion.messages set deaths = 3 where message_id = $1', [poison]);
  const error = { kind: 'transient', message: 'busy' } as const;
  const rows = [...(await readMessages(pool, [settled])).values()];
  await settle(
    pool,
    rows.map((message) => attemptOf(message, { state: 'waiting', delay: 0, error })),
  );
  // The first suspect has been in the quarantine before.
  await pool.query('update ingestion.line set lapses = 3 where message_id = $1', [poison]);

  const consumer = await system.start();
  await system.reaches(
    [...suspects, ...expired],
    ['consumer_crashed 1', 'stored 1', 'stored 1', 'stored 1', 'stored 2', 'stored 1'],
  );
  const inGroup = (name: string) => handled.filter((text) => text.startsWith(name));
  expect(['poison', 'innocent', 'expired'].flatMap(inGroup)).toEqual([
    'poison 2',
    'innocent 1',
    'innocent 2',
    'expired 1',
    'expired 2',
  ]);
  expect(await consumer.metrics()).toMatch(/consumer_quarantined_total(\{.*\})? 2\n/);
  await eventually(async () => expect(await system.recorded(settled)).toEqual([{ attempt: 1 }, { attempt: 2 }]));
});

test('outages that are longer than a lease interrupt handlers, but spend no attempts and make no suspects', async () => {
  const running = new Set<AbortSignal>();
  let isHanging = true;
  const kind = defineKind({
    ...{ name: 'event', data, group, ordered: true, lane: { concurrency: 1 } },
    handle: async (_event, { signal }) => {
      if (!isHanging) return;
      running.add(signal);
      await once(signal, 'abort');
      running.delete(signal);
      throw new Error('interrupted');
    },
  });
  const system = await openSystem(kind);
  const { DESTINATION_DATABASE_URL: url } = system.env;
  const proxy = await startTcpProxy(Number(new URL(url).port));
  onTestFinished(() => proxy.close());
  const settings = { DESTINATION_DATABASE_URL: through(proxy, url), LEASE_TIME: '3s' };
  const consumers = [await system.start(settings), await system.start(settings)];
  const ids = await system.accept('event', [
    { group: 'a', n: 1 },
    { group: 'b', n: 1 },
  ]);

  for (const isLast of [false, true]) {
    await eventually(() => expect(running.size).toBe(2));
    proxy.cut();
    await eventually(async () => {
      expect(running.size).toBe(0);
      expect(await rowsOf(system.pool, 'select from ingestion.line where until > now()')).toEqual([]);
    });
    isHanging = !isLast;
    proxy.restore();
  }
  await system.reaches(ids, ['stored 1', 'stored 1']);
  for (const consumer of consumers) expect(await consumer.metrics()).toMatch(/consumer_quarantined_total(\{.*\})? 0\n/);
});

test('a held group spends no attempts and takes no slots, while other groups go on', async () => {
  let isDown = true;
  const kind = defineKind({
    name: 'call',
    data,
    group,
    lane: { concurrency: 1 },
    handle(event) {
      if (event.group === 'down' && isDown) throw new Unavailable('the endpoint', { scope: 'group' });
      if (event.group === 'busy') throw new RetryLater('1h', { scope: 'group' });
    },
  });
  const system = await openSystem(kind);
  await system.start();
  const accept = (name: string, ...numbers: number[]) =>
    system.accept(
      'call',
      numbers.map((n) => ({ group: name, n })),
    );
  const holds = () =>
    rowsOf(system.pool, 'select key, held_for from ingestion.groups where held_since is not null order by key');
  const down = await accept('down', 1, 2, 3);
  await system.reaches(await accept('busy', 1), ['waiting 1']);
  const busy = { key: 'busy', held_for: null };
  await eventually(async () => expect(await holds()).toEqual([busy, { key: 'down', held_for: 'the endpoint' }]));
  const later = [...(await accept('busy', 2)), ...(await accept('up', 1, 2))];
  await system.reaches(later, ['waiting 0', 'stored 1', 'stored 1']);
  isDown = false;
  await system.reaches(down, ['stored 1', 'stored 1', 'stored 1']);
  expect(await holds()).toEqual([busy]);
});

test('a slow store keeps a lane from leasing far ahead, where an urgent message could not overtake', async () => {
  let [started, stored, furthest] = [0, 0, 0];
  const kind = defineKind({
    name: 'slow',
    data,
    handle: () => void (furthest = Math.max(furthest, ++started - stored)),
    async store(_, { client }) {
      await client.query('select pg_sleep(0.02)');
      stored += 1;
    },
  });
  const system = await openSystem(kind);
  await system.start();
  await sendIn(
    system.pool,
    kind,
    Array.from({ length: 2_000 }, (_, n) => ({ group: '', n })),
  );
  await eventually(() => expect(stored).toBeGreaterThan(700));
  expect(furthest).toBeLessThanOrEqual(750);
});

test('the first consumer of a kind waits for a commit that is under way, so that later messages do not pass it', async () => {
  const order: number[] = [];
  const kind = defineKind({ name: 'event', data, group, ordered: true, handle: ({ n }) => void order.push(n) });
  const { pool, env, ...system } = await openSystem(kind);
  await prepareDestination(env.DESTINATION_DATABASE_URL, new Map(), recordingLogger().logger);
  const { starting } = await inTransaction(pool, async (client) => {
    await sendIn(client, kind, { group: 'a', n: 1 });
    await client.query('set constraints all immediate');
    const starting = system.start();
    await eventually(async () => expect(await rowsOf(pool, 'table ingestion.kinds')).toHaveLength(1));
    await sendIn(pool, kind, { group: 'a', n: 2 });
    return { starting };
  });
  await starting;
  await eventually(() => expect(order).toHaveLength(2));
  expect(order).toEqual([1, 2]);
});
