import { AsyncLocalStorage } from 'node:async_hooks';
import { MikroORM, RequestContext } from '@mikro-orm/postgresql';
import { drizzle } from 'drizzle-orm/node-postgres';
import knex from 'knex';
import { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect } from 'kysely';
import {
  cancelIn,
  countMessages,
  defineKind,
  findMessages,
  findSchedules,
  outcome,
  scheduleIn,
  sendIn,
  type SqlClient,
  Type,
  unscheduleIn,
} from 'order-ingestion';
import { Sequelize } from 'sequelize';
import { expect, onTestFinished, test } from 'vitest';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createApplicationPool, createDatabase, createEndput, queryOnce } from '../harness/databases.ts';

/** Each library would take a part of this for a placeholder or an escape. */
const text = `? ?? \\? $1 $$ $& :x :x: ' " \\ é😀`;
const data = Type.Object({ way: Type.String(), text: Type.String() });
const note = defineKind({ name: 'note', data, handle: () => undefined, title: ({ text }) => text });
const send = (client: SqlClient, way = 'late') => sendIn(client, note, { way, text });

async function open(create = createEndput) {
  const { url, drop } = await create();
  onTestFinished(drop);
  const db = knex({ client: 'pg', connection: url, postProcessResponse: () => 'reshaped' });
  const sequelize = new Sequelize(url, {
    logging: false,
    query: { plain: true },
    dialectOptions: { prependSearchPath: true },
  });
  const orm = await MikroORM.init({ clientUrl: url, discovery: { warnWhenNoEntities: false } });
  const parse = (value: string): unknown => (/^[[{]/.test(value) ? JSON.parse(value) : Buffer.from(value));
  const pool = createApplicationPool({ connectionString: url, types: { getTypeParser: () => parse } });
  const plugins = [new ParseJSONResultsPlugin(), new CamelCasePlugin()];
  const kysely = new Kysely({ dialect: new PostgresDialect({ pool }), plugins });
  onTestFinished(async () => {
    await Promise.all([db.destroy(), sequelize.close(), orm.close(), pool.end()]);
  });
  return { url, db, sequelize, em: orm.em, pool, kysely };
}

const contexts = new AsyncLocalStorage<Map<string, unknown>>();
Sequelize.useCLS({
  run: (work: (context: object) => void) => contexts.run(new Map(contexts.getStore()), work, {}),
  bind: (work: () => void) => AsyncLocalStorage.bind(work),
  get: (name: string) => contexts.getStore()?.get(name),
  set: (name: string, value: unknown) => contexts.getStore()?.set(name, value),
});

/** An instance without `useCLS`, which version 7 has removed. */
const otherVersionOf = (sequelize: Sequelize) => ({
  query: sequelize.query.bind(sequelize),
  getDialect: () => 'postgres',
});

type Transact = (work: (client: SqlClient) => Promise<unknown>) => Promise<unknown>;
const transactionsOf = ({ db, sequelize, em, pool, kysely }: Awaited<ReturnType<typeof open>>) =>
  Object.entries<Transact>({
    Knex: (work) => db.transaction(work),
    'Knex, nested': (work) => db.transaction((outer) => outer.transaction(work)),
    Sequelize: (work) => sequelize.transaction(work),
    'Sequelize, open savepoint': (work) =>
      sequelize.transaction(async (transaction) => work(await sequelize.transaction({ transaction }))),
    'Sequelize, CLS': (work) => sequelize.transaction(() => work(sequelize)),
    'Sequelize 7': (work) =>
      sequelize.transaction((current) =>
        work({ ...otherVersionOf(sequelize), ...{ getCurrentClsTransaction: () => current } }),
      ),
    Kysely: (work) => kysely.transaction().execute(work),
    Drizzle: (work) => drizzle(pool).transaction(work),
    MikroORM: (work) => em.transactional(work),
    'MikroORM, context': (work) => RequestContext.create(em, () => em.transactional(() => work(em))),
  });

async function createAttached() {
  const database = await createDatabase();
  const pool = createApplicationPool({ connectionString: database.url });
  const client = await pool.connect();
  await runPlan(client, await planAttach(client, []));
  client.release();
  await pool.end();
  return database;
}

const MESSAGES = `select convert_from(body, 'utf8')::json -> 'data' as data, title from ingestion.messages join ingestion.message_bodies using (message_id)`;

test.each([
  ['the destination', createEndput, MESSAGES, { title: text }],
  ['an outbox', createAttached, 'select data::json from ingestion.outbox', {}],
])('libraries send to %s if and only if they commit', async (_, create, select, more) => {
  const libraries = await open(create);
  const { url, db, sequelize, em } = libraries;
  for (const [way, transact] of transactionsOf(libraries)) {
    await transact((client) => send(client, way));
    const failing = transact((client) => send(client, way).then(() => Promise.reject(new Error('roll back'))));
    await expect(failing, way).rejects.toThrow('roll back');
  }
  const immediate = Object.entries({ db, sequelize, em, fork: em.fork() });
  for (const [way, client] of immediate) await send(client, way);

  const expected = [...transactionsOf(libraries), ...immediate].map(([way]) => ({ data: { way, text }, ...more }));
  const stored = await queryOnce(url, select);
  expect(stored).toEqual(expect.arrayContaining(expected));
  expect(stored).toHaveLength(expected.length);
});

test('libraries that transform results cancel, find and wait, each in its own transaction', async () => {
  const libraries = await open();
  const { db, sequelize, em } = libraries;
  for (const [way, transact] of transactionsOf(libraries)) {
    const id = await send(db, way);
    const waiting = [db, sequelize, em].map((client) => outcome(client, id, { wait: '1m' }));
    const failing = transact(async (client) => {
      await cancelIn(client, id);
      await outcome(client, await send(client), { wait: '1m' });
    });
    await expect(failing, way).rejects.toThrow('Wait after the commit');
    await transact(async (client) => {
      expect((await findMessages(client, { kind: note, state: 'waiting' })).messages).toEqual([
        await outcome(client, id),
      ]);
      const { messages } = await findMessages(client, { kind: note, state: 'waiting', withData: true });
      expect(messages[0]?.data).toHaveProperty('text');
      expect(await countMessages(client, { kind: note })).toMatchObject({ waiting: 1 });
      await cancelIn(client, { kind: note, id });
      await scheduleIn(client, note, { way, text }, { key: text, cron: '0 0 ? * *' });
      const { schedules } = await findSchedules(client, { kind: note, key: text, withData: true });
      expect(schedules).toMatchObject([{ key: text, data: { way, text } }]);
      expect(await unscheduleIn(client, note, { key: text })).toBe(true);
    });
    for (const ended of await Promise.all(waiting)) expect(ended.reason, way).toBe('canceled');
  }
});

test('an attached database cancels through its outbox, and has no outcomes', async () => {
  const { url, db } = await open(createAttached);
  const id = await send(db);
  await db.transaction(async (tx) => {
    await expect(outcome(tx, id)).rejects.toThrow('outcome needs a client of the destination');
    await expect(unscheduleIn(tx, note, { key: 'a' })).rejects.toThrow('needs a client of the destination');
    await expect(cancelIn(tx, id)).rejects.toThrow('Pass { kind, id }');
    await cancelIn(tx, { kind: note, id });
  });
  expect(await queryOnce(url, 'select kind, message_id as id from ingestion.outbox where cancels')).toEqual([
    { kind: 'note', id },
  ]);
});

test('a call that would miss its transaction is refused', async () => {
  const libraries = await open();
  for (const [way, transact] of transactionsOf(libraries))
    for (const end of [() => Promise.resolve(), () => Promise.reject(new Error('roll back'))]) {
      let sendLate = () => Promise.resolve('');
      await transact((client) => {
        sendLate = AsyncLocalStorage.bind(() => send(client));
        return end();
      }).catch(() => undefined);
      await expect(sendLate(), way).rejects.toThrow(/already (ended|committed|rolled back)/);
    }

  const { url, em, sequelize } = libraries;
  await expect(send(otherVersionOf(sequelize))).rejects.toThrow('Pass the transaction itself');
  const fork = em.fork();
  await expect(fork.transactional(() => send(fork))).rejects.toThrow('not part of the surrounding transaction');
  // The manager forgets its transaction between the two statements of this call.
  await fork.begin();
  await Promise.all([expect(send(fork)).rejects.toThrow(/already (ended|complete)/), fork.rollback()]);
  // @ts-expect-error A model knows its Sequelize, but not the transaction.
  await expect(send(sequelize.define('user', {}).build())).rejects.toThrow('the first argument');
  expect(await queryOnce(url, MESSAGES)).toEqual([]);
});
