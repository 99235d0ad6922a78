import { pino } from 'pino';
import { describe, expect, onTestFinished, test } from 'vitest';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createPool, withClient } from '../../db/pool.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { copyOf } from '../../messages/source-table.ts';
import { userOf } from '../../rabbitmq/connection.ts';
import { brokerOf } from '../../rabbitmq/declare.ts';
import { createDatabase } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createSourceUser, createVhost, drain, eachBroker, type RunningBroker } from '../../test/harness/vhosts.ts';
import { attachedSource } from './attached.ts';
import { publishInlet, type PublishOptions } from './publish.ts';
import { openSession } from './session.ts';

const logger = pino({ level: 'silent' });

/** A source that copies the column `id` of some tables, one row per page. */
async function createSource(broker: RunningBroker | undefined, names: string[], sql: string) {
  if (!broker) throw new Error('the test should have been skipped');
  const [database, vhost] = await Promise.all([createDatabase(), createVhost(broker)]);
  const pool = createPool(database.url, { name: 'test', logger });
  onTestFinished(async () => {
    await pool.end();
    await Promise.all([database.drop(), vhost.delete()]);
  });
  await pool.query(sql);
  await withClient(pool, async (client) => runPlan(client, await planAttach(client, names)));
  const given = names.map((table) => ({
    table,
    kind: copyOf({ columns: ['id'] })(table),
    deletes: 'keep' as const,
    columns: undefined,
  }));
  const lanes = lanesOf(kindsOf(...given.map(({ kind }) => kind)));
  const context = { system: 'shop', pool, lanes, logger, migrates: true, pageSize: 1 };
  const { inlet, usedLanes } = attachedSource(context, { tables: given });
  const optionsFor = (url: string) => ({
    ...{ ...context, usedLanes, outageLimit: 180_000 },
    rabbitmq: brokerOf({
      RABBITMQ_URL: url,
      RABBITMQ_HEARTBEAT: 30,
      RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
      RABBITMQ_PREFIX: '',
      QUEUE_MEMBERS: 1,
    }),
    waits: () => undefined,
  });
  const connect = (url: string) => openSession(optionsFor(url), () => optionsFor(url));
  const { signal } = new AbortController();
  return {
    pool,
    createUser: () => createSourceUser(broker, vhost.url),
    connect,
    declare: async () => (await connect(vhost.url)).connection.close(),
    run: async (more: Partial<PublishOptions> = {}, url = vhost.url) =>
      publishInlet(inlet, {
        ...optionsFor(url),
        ...{ runId: 'test', isRequested: true, stop: signal, abort: signal },
        session: await connect(url),
        connect: () => connect(url),
        onEnd: ({ connection }) => void connection.close(),
        confirmed: () => undefined,
        ...more,
      }),
    published: () => drain(vhost.url, 'lane_copies'),
  };
}

const THREE_ROWS = 'create table t (id int primary key); insert into t values (1), (2), (3)';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    test('the session of a user who may only publish is intact until its connection closes', async () => {
      const source = await createSource(broker, ['t'], THREE_ROWS);
      await source.declare();
      const session = await source.connect(await source.createUser());
      expect(await session.isIntact()).toBe(true);
      await session.connection.close();
      expect(await session.isIntact()).toBe(false);
    });

    test('a user who may only publish waits until the queues are declared, and then publishes under its name', async () => {
      const source = await createSource(broker, ['t'], THREE_ROWS);
      const url = await source.createUser();
      const reasons: unknown[] = [];
      const running = source.run({ waits: (_, reason) => reasons.push(reason) }, url);
      await eventually(() => expect(reasons.join()).toContain("no exchange 'orders'"));
      await source.declare();
      expect(await running).toBe('finished');
      expect(await source.published()).toMatchObject(Array(3).fill({ properties: { userId: userOf(url) } }));
    });

    test('a message that is sent during a snapshot follows the current page', async () => {
      const source = await createSource(broker, ['t'], THREE_ROWS);
      await source.run({
        record: async (batch) => {
          if (batch?.lastKey?.[0] === '1') await source.pool.query(`select ingestion.send('t', '"urgent"')`);
        },
      });
      expect((await source.published()).map(({ content }) => content.includes('urgent'))).toEqual([
        false,
        true,
        false,
        false,
      ]);
    });

    test('an outbox that never becomes empty does not keep the tables waiting', async () => {
      const source = await createSource(broker, ['t'], THREE_ROWS);
      await source.pool.query(`
        create function send_another() returns trigger language plpgsql as $$ begin perform ingestion.send('t', '{}'); return null; end $$;
        create trigger endless after delete on ingestion.outbox for each row execute function send_another();
        select ingestion.send('t', '{}')`);
      expect(await source.run()).toBe('finished');
      expect((await source.published()).filter(({ content }) => content.includes('public.t'))).toHaveLength(3);
    });

    test('a table is published after those that it refers to', async () => {
      const source = await createSource(
        broker,
        ['a', 'b', 'c'],
        `create table c (id int primary key references c); create table b (id int primary key references c);
         create table a (id int primary key) partition by list (id); create table a_1 partition of a (id references b) default;
         insert into c values (1); insert into b values (1); insert into a values (1)`,
      );
      await source.run();
      expect((await source.published()).map(({ properties }) => properties.type as string)).toEqual(['c', 'b', 'a']);
    });
  });
}
