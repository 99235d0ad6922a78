import { execFile } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { NOWHERE } from '../../doctor/complaints.fixture.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { type OurProcess, startConsumer, startSource } from '../harness/processes.ts';
import { call } from '../harness/system.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const PROJECT = 'test/changing-tables';

type Sources = Record<string, string[]>;

/** An application with two tables of three rows, and a destination with the same tables. */
async function createShop() {
  const [vhost, shop, destination] = await Promise.all([
    createVhost(installedBroker()),
    createDatabase(),
    createDestination(),
  ]);
  const running: OurProcess[] = [];
  const stop = () => Promise.all(running.splice(0).map((child) => child.stop()));
  onTestFinished(async () => {
    await stop();
    await Promise.all([vhost.delete(), shop.drop(), destination.drop()]);
  });
  const onBoth = (sql: string) => Promise.all([shop, destination].map(({ url }) => queryOnce(url, sql)));
  await onBoth('create table a (id int primary key, value int); create table b (id int primary key, value int)');
  await queryOnce(shop.url, 'insert into a select n, n from generate_series(1, 3) n; insert into b table a');
  const envOf = (sources: Sources) => ({
    ...{ ...NOWHERE, RABBITMQ_URL: vhost.url, RETRY_TRANSPORT: 'ttl' },
    ...{ DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: destination.url },
    ...{ SHOP_URL: shop.url, SHOP_SOURCES: JSON.stringify(sources) },
  });
  const run = async (sources: Sources, command: string, ...args: string[]) => {
    const program = await nodeProgram(command);
    return new Promise<{ code: unknown; text: string }>((resolve) => {
      const options = { cwd: PROJECT, env: { ...process.env, ...envOf(sources) } };
      execFile(process.execPath, [...program, ...args], options, (error, stdout, stderr) =>
        resolve({ code: error?.code ?? 0, text: stdout + stderr }),
      );
    });
  };
  const keep = async (starting: Promise<OurProcess>) => {
    const child = await starting;
    running.push(child);
    return child;
  };
  const startApi = (name: string, sources: Sources, waits = true) =>
    keep(startSource({ ...envOf(sources), SYSTEM: name }, waits, PROJECT));
  const inDestination = (sql: string) => queryOnce(destination.url, sql);
  return {
    ...{ url: shop.url, onBoth, inDestination, run, stop, startApi },
    sql: (text: string) => queryOnce(shop.url, text),
    /** Starts a consumer and the sources, whose APIs it returns. */
    async start(sources: Sources, names = Object.keys(sources)) {
      const consumer = keep(startConsumer({ ...envOf(sources), CONSUMER_HTTP_PORT: '' }, true, 'consumer', PROJECT));
      const [apis] = await Promise.all([Promise.all(names.map((name) => startApi(name, sources))), consumer]);
      return apis;
    },
    /** Waits until the sources count as many rows as the destination has messages, which are `expected` by source and kind. */
    untilBooks: (apis: OurProcess[], expected: Record<string, number>) =>
      eventually(async () => {
        const totals = await inDestination(
          `select source, kind, sum(messages)::int as messages from (table ingestion.totals union all table ingestion.totals_changes) t
            where state <> 'deleted' group by 1, 2 having sum(messages) <> 0`,
        );
        expect(Object.fromEntries(totals.map(({ source, kind, messages }) => [`${source} ${kind}`, messages]))).toEqual(
          expected,
        );
        for (const api of apis) {
          const { body } = await call(api, 'GET', '/v0/process');
          const own = totals.filter(({ source }) => source === (body as { system: string }).system);
          expect(body).toMatchObject({
            rows: own.reduce((sum, { messages }) => sum + Number(messages), 0),
            unpublished: 0,
          });
        }
      }),
  };
}

const says = (code: number, text: string) => ({ code, text: expect.stringContaining(text) as string });

test('a renamed table keeps its messages and its waiting deletion, and a retired one leaves the books', async () => {
  const shop = await createShop();
  await shop.run({}, 'attach', shop.url, 'a', 'b');
  await shop.untilBooks(await shop.start({ shop: ['a', 'b'] }), { 'shop a': 3, 'shop b': 3 });
  await shop.stop();
  const readIds = () => shop.inDestination('select message_id from ingestion.messages order by 1');
  const ids = await readIds();
  await shop.sql('delete from a where id = 1; delete from b where id = 1');
  await shop.onBoth('alter table public.a rename to c');
  expect(await shop.run({ shop: ['a'] }, 'doctor')).toEqual(says(1, 'public.a has been renamed to public.c'));

  const config = { shop: ['c'] };
  const apis = await shop.start(config);
  expect(await shop.run(config, 'doctor')).toEqual(says(0, 'order-ingestion retire shop public.b'));
  expect(await shop.run(config, 'retire', 'shop', 'c')).toEqual(says(1, 'Remove c from source shop'));
  expect(await shop.run(config, 'detach', shop.url, 'b')).toEqual(says(0, '1, of which 1 are deletions'));
  const setState = (state: string) =>
    shop.inDestination(
      `update ingestion.messages set state = '${state}', died_at = now() where kind = 'b' and row_key = '{"id":"2"}'`,
    );
  await setState('dead');
  expect(await shop.run(config, 'retire', 'shop', 'b')).toEqual(says(1, 'dead letters: 1'));
  await setState('discarded');
  expect(await shop.run(config, 'retire', 'shop', 'b')).toEqual(says(0, 'were retired: 3'));
  await shop.untilBooks(apis, { 'shop c': 2 });
  expect(await shop.inDestination('select id from c order by 1')).toEqual([{ id: 2 }, { id: 3 }]);
  expect(await shop.inDestination('select from b')).toHaveLength(3);
  await shop.stop();

  // A retired table can return.
  await shop.sql('update b set value = 0');
  await shop.run({}, 'attach', shop.url, 'b');
  await shop.untilBooks(await shop.start({ shop: ['b', 'c'] }), { 'shop b': 2, 'shop c': 2 });
  await eventually(async () => expect(await shop.inDestination('select from b where value = 0')).toHaveLength(2));
  expect(await readIds()).toEqual(ids);
});

test('a table and the outbox belong to one source, until they are handed over', async () => {
  const shop = await createShop();
  await shop.run({}, 'attach', shop.url, 'a', 'b');
  // No kind has this name, so the message becomes a dead letter.
  const send = () => shop.sql(`select ingestion.send('note', '{}')`);
  await send();
  const [first] = await shop.start({ first: ['a'], second: ['b'] }, ['first']);
  const second = await shop.startApi('second', { second: ['b'] });
  const apis = [first, second].flatMap((api) => api ?? []);
  await shop.untilBooks(apis, { 'first a': 3, 'first note': 1, 'second b': 3 });

  const third = await shop.startApi('third', { third: ['a'] }, false);
  await eventually(async () =>
    expect(await call(third, 'GET', '/health/ready')).toMatchObject({
      status: 503,
      body: { reason: expect.stringContaining('public.a belongs to source first') as string },
    }),
  );
  expect(await shop.run({ third: ['a'] }, 'doctor')).toEqual(says(1, 'attach DATABASE_URL public.a --source third'));
  await first?.stop();
  await shop.run({}, 'attach', shop.url, 'a', '--source', 'third');
  await send();
  await shop.untilBooks([second, third], { 'third a': 3, 'third note': 1, 'first note': 1, 'second b': 3 });
  await shop.inDestination(`update ingestion.messages set state = 'discarded' where state = 'dead'`);
  expect(await shop.run({ third: ['a'] }, 'retire', 'first')).toEqual(says(0, 'were retired: 1'));
  await shop.untilBooks([second, third], { 'third a': 3, 'third note': 1, 'second b': 3 });
});
