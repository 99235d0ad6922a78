import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { describe, expect, onTestFinished, test } from 'vitest';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createPool, withClient } from '../../db/pool.ts';
import { createPublisher, defineConfig, defineKind, startConsumer, startSource, Type } from '../../index.ts';
import { pause } from '../../runtime/abort.ts';
import { createDestination } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import {
  createSourceUser,
  createVhost,
  eachBroker,
  messagesIn,
  publishByHand,
  type RunningBroker,
  withChannel,
} from '../../test/harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const data = Type.Object({ account: Type.String(), n: Type.Integer() });
type Event = { account: string; n: number };

/** More than a consumer prefetches. */
const EVENTS = 500;
const ACCOUNTS = 25;
const eventsOf = (way: string): Event[] =>
  Array.from({ length: EVENTS }, (_, n) => ({ account: `${way} ${n % ACCOUNTS}`, n }));
/** The events of each account alternate between two kinds. */
const kindOf = ({ n }: Event) => (n % 2 === 0 ? 'opened' : 'closed');

async function setUp(broker: RunningBroker | undefined) {
  if (!broker) throw new Error('the test should have been skipped');
  const [vhost, database] = await Promise.all([createVhost(broker), createDestination()]);
  const pool = createPool(database.url, { name: 'test', logger });
  const running: { stop: () => Promise<void> }[] = [];
  onTestFinished(async () => {
    await Promise.all(running.map((one) => one.stop()));
    await pool.end();
    await Promise.all([vhost.delete(), database.drop()]);
  });
  const env = {
    ...{ RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: broker.managementUrl },
    ...{ DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url, HANDLER_TIMEOUT: '5m' },
  };
  const count = async (from: string) => (await pool.query(`select from ${from}`)).rowCount;
  return { broker, url: vhost.url, databaseUrl: database.url, pool, env, running, count };
}

for (const { title, broker: given } of eachBroker()) {
  describe.skipIf(given === undefined)(title, () => {
    test('a scheduled message that became due in the outbox or the intake queue joins its group at its time', async () => {
      const { url, databaseUrl, pool, env, running, count } = await setUp(given);
      const seen: number[] = [];
      const common = {
        data,
        ordered: true,
        lane: 'primary',
        group: ({ account }: Event) => account,
        handle: ({ n }: Event) => void seen.push(n),
      };
      const kinds = ['opened', 'closed'].map((name) => defineKind({ ...common, name }));
      const config = defineConfig({ kinds, sources: { app: { url: databaseUrl, port: 0, tables: {} } } });
      await withClient(pool, async (client) => runPlan(client, await planAttach(client, [])));
      await (await startConsumer(config, { env, logger })).stop();
      // In minutes from now. The number of an entry is the time at which it was sent. Message 3 had a time that was already past.
      for (const [n, sent, due] of [
        [0, -9],
        [2, -8, -6],
        [1, -7],
        [3, -5, -20],
        [4, -4],
      ] as const) {
        const event = { account: 'ana', n };
        await pool.query(
          `insert into ingestion.outbox (n, kind, data, send_at) overriding system value values ($1, $2, $3, now() + $4 * interval '1 min')`,
          [(Date.now() + sent * 60_000) * 1_000, kindOf(event), event, due],
        );
      }
      running.push(await startSource(config, 'app', { env: { ...env, RABBITMQ_URL: url, HTTP_PORT: '0' }, logger }));
      await eventually(async () => expect(await count('ingestion.outbox')).toBe(0));
      running.push(await startConsumer(config, { env, logger }));
      await eventually(() => expect(seen).toHaveLength(5));
      expect(seen).toEqual([0, 1, 2, 3, 4]);
    });

    test('a busy publisher whose clock is behind does not delay a scheduled message', async () => {
      const { url, env, running } = await setUp(given);
      const seen = new Set<string>();
      const group = ({ account }: Event) => account;
      const kind = defineKind({
        name: 'opened',
        data,
        ordered: true,
        group,
        handle: ({ account }) => void seen.add(account),
      });
      running.push(await startConsumer(defineConfig({ kinds: [kind] }), { env, logger }));
      const publisher = createPublisher(url, { timeout: 180_000 });
      running.push({ stop: () => publisher.close() });
      const done = new AbortController();
      const sending = withChannel(url, async (channel) => {
        while (!done.signal.aborted) {
          const body = JSON.stringify({ message_id: randomUUID(), data: { account: 'busy', n: 0 } });
          const headers = { issued: (Date.now() - 3_600_000) * 1_000 };
          channel.sendToQueue('intake_primary', Buffer.from(body), { type: 'opened', headers });
          await pause(50, done.signal);
        }
      });
      try {
        await eventually(() => expect(seen).toContain('busy'));
        await publisher.send(kind, { account: 'scheduled', n: 0 }, { key: '1', delay: '1s' });
        await eventually(() => expect(seen).toContain('scheduled'));
      } finally {
        done.abort();
        await sending;
      }
    });

    test('the publisher, the outbox and foreign queues keep their order while two consumers lose their connections', async () => {
      const { broker, url, databaseUrl, pool, env, running, count } = await setUp(given);
      const seen = new Map<string, number[]>();
      const common = {
        ...{ data, ordered: true, group: ({ account }: Event) => account },
        handle({ account, n }: Event) {
          const known = seen.get(account) ?? [];
          // An attempt that was interrupted runs again.
          if (known.at(-1) !== n) seen.set(account, [...known, n]);
        },
      };
      const queues = ['quorum', 'classic'];
      const opened = defineKind({ ...common, name: 'opened' });
      const config = defineConfig({
        kinds: [
          opened,
          defineKind({ ...common, name: 'closed', lane: 'primary' }),
          ...queues.map((queue) => defineKind({ ...common, name: queue, lane: 'foreign', from: { queue } })),
        ],
        sources: { app: { url: databaseUrl, port: 0, tables: {} } },
      });
      await withChannel(url, async (channel) => {
        for (const queue of queues) await channel.assertQueue(queue, { arguments: { 'x-queue-type': queue } });
      });
      await withClient(pool, async (client) => runPlan(client, await planAttach(client, [])));
      const proxy = await startTcpProxy(Number(new URL(url).port));
      onTestFinished(() => proxy.close());
      const startCutConsumer = () =>
        startConsumer(config, { env: { ...env, RABBITMQ_URL: through(proxy, url) }, logger });
      const consumers = [await startCutConsumer(), await startCutConsumer()];
      running.push(...consumers);

      // Every transaction that accepts messages waits for the test.
      await pool.query(`
        create function wait_for_test() returns trigger language plpgsql as $$ begin perform pg_advisory_xact_lock_shared(1); return null; end $$;
        create trigger wait_for_test before insert on ingestion.messages execute function wait_for_test()`);
      const gate = await pool.connect();
      running.push({ stop: () => Promise.resolve().then(() => gate.release(true)) });
      await gate.query('select pg_advisory_lock(1)');

      // This user may only publish. It knows one of the kinds by its name alone, and does not wait between its calls.
      const publisher = createPublisher(await createSourceUser(broker, url), { timeout: 180_000 });
      running.push({ stop: () => publisher.close() });
      await publisher.send('closed', { account: 'publisher 0' }, { key: 'invalid' });
      await Promise.all(
        eventsOf('publisher').map((event) =>
          publisher.send(kindOf(event) === 'opened' ? opened : 'closed', event, { key: String(event.n) }),
        ),
      );
      await withChannel(url, (channel) => {
        for (const queue of queues)
          for (const event of eventsOf(queue))
            channel.sendToQueue(queue, Buffer.from(JSON.stringify(event)), { messageId: String(event.n) });
        return channel.waitForConfirms();
      });
      running.push(...(await Promise.all([1, 2].map(() => startSource(config, 'app', { env, logger })))));
      const sent = eventsOf('outbox').map((event) => [kindOf(event), event]);
      sent.splice(10, 0, ['opened', { account: 'outbox 0' } as Event]);
      await pool.query('select ingestion.send(e ->> 0, e -> 1) from json_array_elements($1) e', [JSON.stringify(sent)]);
      await eventually(async () => expect(await count('ingestion.outbox')).toBe(0));

      // The readers lose the broker in the middle of their transactions, and commit these afterwards.
      const blocked = `pg_locks where locktype = 'advisory' and objid = 1 and not granted
                          and database = (select oid from pg_database where datname = current_database())`;
      await eventually(async () => expect(await count(blocked)).toBeGreaterThanOrEqual(3));
      proxy.reset();
      await gate.query('select pg_advisory_unlock(1)');

      await eventually(async () => expect(await count(`ingestion.messages where state = 'stored'`)).toBe(4 * EVENTS));
      const expected = new Map<string, number[]>();
      for (const { account, n } of ['publisher', 'outbox', ...queues].flatMap(eventsOf))
        expected.set(account, [...(expected.get(account) ?? []), n]);
      expect(seen).toEqual(expected);
      await eventually(async () => expect(await count(`ingestion.messages where reason = 'invalid_message'`)).toBe(2));
      await eventually(() => expect(consumers.map((one) => one.notReady())).toEqual([undefined, undefined]));
    });

    test('an ordered kind never uses an unordered queue, and its intake queue is emptied after it has stopped being ordered', async () => {
      const { broker, url, env, count } = await setUp(given);
      const plain = { name: 'account', lane: 'accounts', data, handle: () => undefined };
      const ordered = defineKind({ ...plain, ordered: true, group: ({ account }) => account });
      const publisher = createPublisher(url, { timeout: 180_000 });
      onTestFinished(() => publisher.close());

      // The permissions leave out the intake queues.
      const limited = await createSourceUser(broker, url);
      const { pathname, username } = new URL(limited);
      const permissions = { configure: '^(?!intake)', write: '^(?!intake)', read: '^(?!intake)' };
      await callManagement(broker.managementUrl, `/permissions${pathname}/${username}`, 'PUT', permissions);
      const run = async (kind: typeof ordered, use: () => Promise<unknown>, RABBITMQ_URL = url) => {
        const consumer = await startConsumer(defineConfig({ kinds: [kind] }), {
          env: { ...env, RABBITMQ_URL },
          logger,
        });
        await use().finally(() => consumer.stop());
      };
      const untilStored = (messages: number) => () =>
        eventually(async () => expect(await count(`ingestion.messages where state = 'stored'`)).toBe(messages));
      const event = { account: 'a', n: 1 };
      const body = { message_id: randomUUID(), data: event };
      await run(defineKind(plain), () => publishByHand(url, 'lane_accounts', body).then(untilStored(1)), limited);

      const sending = publisher.send(ordered, event, { key: '1' });
      await run(ordered, () => sending.then(untilStored(2)));
      await publisher.send(ordered, event, { key: '2' });
      await eventually(async () => expect(await messagesIn(url, 'intake_accounts')).toBeGreaterThan(0));
      await run(defineKind(plain), untilStored(3));
      expect(await count('ingestion.messages where lane is not null')).toBe(1);
    });
  });
}
