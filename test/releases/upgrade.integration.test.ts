import { pino } from 'pino';
import { expect, onTestFinished, test, type TestContext } from 'vitest';
import { openAttemptLog } from '../../db/attempt-log/open.ts';
import { mongo } from '../../db/attempt-log/stores.fixture.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { sqlOf } from '../harness/describe-schema.ts';
import { logIn } from '../harness/desk-login.ts';
import { embedSource, embedStorefront } from '../harness/embedded.ts';
import { eventually } from '../harness/eventually.ts';
import { startPaymentProvider } from '../harness/payment-provider.ts';
import { privateRedis } from '../harness/private-services.ts';
import { startConsumer } from '../harness/processes.ts';
import { call } from '../harness/system.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';
import { restoreBroker, restoreCollection, restoreRedis } from './other-stores.ts';
import { releases } from './released-files.ts';
import { keepCluster, keepPairing, readDump } from './restore.ts';

/** Everything that a release has stored, on servers of this run. */
async function restore(release: string, { onTestFinished }: TestContext) {
  const dump = readDump(release);
  const broker = installedBroker();
  const restoreDatabase = async (name: string) => {
    const database = await createDatabase();
    onTestFinished(() => database.drop());
    await queryOnce(database.url, dump.sql(name));
    return database.url;
  };
  const [vhost, redis, provider, endput, attemptLog, source1, source2] = await Promise.all([
    createVhost(broker),
    privateRedis(),
    startPaymentProvider(dump.payments),
    restoreDatabase('endput'),
    restoreDatabase('attempt-log'),
    restoreDatabase('system_1'),
    restoreDatabase('system_2'),
  ]);
  onTestFinished(async () => {
    await Promise.all([vhost.delete(), redis.remove(), provider.stop()]);
  });
  await keepPairing(endput);
  await restoreBroker({ ...vhost, management: broker.managementUrl }, dump.queues('rabbitmq'));
  await restoreRedis(redis.url, dump.redis);
  return { ...dump, rabbitmq: vhost.url, redisUrl: redis.url, provider, endput, attemptLog, source1, source2, broker };
}

/** Our tables and functions, and the names of our views. A restore rewrites the texts of views, and validates constraints. */
const schemaOf = async (url: string) =>
  (await sqlOf(url, 'ingestion')).replaceAll(' NOT VALID', '').replaceAll(/^CREATE VIEW (\S+)[^;]+;/gm, '$1');
const newSchema = await createDestination().then(({ url, drop }) => schemaOf(url).finally(drop));

interface Message {
  id: string;
  state: string;
  /** Whether an operation that is still running will redrive it. */
  redriven: boolean;
}

// Most of the time, these tests wait for the retry delays in the dumps.
test.concurrent.for(releases)('everything that release %s stored goes on and balances', async (release, context) => {
  const { users, provider, endput, ...stores } = await restore(release, context);
  // One source stays in its cluster. The other one was restored into a new one, so it publishes all of its rows again.
  await keepCluster(stores.source1);
  const ask = <Row extends object>(text: string) => queryOnce<Row>(endput, text);
  const readMessages = () =>
    ask<Message>(
      `select message_id as id, state,
              exists (select from operations o where o.state = 'running' and m.message_id = any (message_ids)) as redriven
         from messages m order by 1`,
    );
  const before = await readMessages();
  const storedBefore = await ask<{ row: object }>(
    'select to_jsonb(o) as row from orders o union all select to_jsonb(p) from purchases p',
  );

  const shared = {
    RABBITMQ_URL: stores.rabbitmq,
    RABBITMQ_MANAGEMENT_URL: stores.broker.managementUrl,
    MAX_ATTEMPTS: '2',
    // Some messages in the dumps have lost their tickets. The tickets of the others are due before the sweeper takes over.
    SWEEP_OVERDUE: '15s',
    SWEEP_INTERVAL: '1s',
  };
  const destination = { ...shared, DESTINATION_DATABASE_URL: endput, ATTEMPT_LOG_URL: stores.attemptLog };
  const startSystem = (system: string, url: string) =>
    embedSource({ ...shared, SYSTEM: system, SOURCE_DATABASE_URL: url, REDIS_URL: stores.redisUrl });
  const [source1, source2, consumer] = await Promise.all([
    startSystem('system_1', stores.source1),
    startSystem('system_2', stores.source2),
    startConsumer({ ...destination, RETRY_TRANSPORT: 'ttl', RETRY_DELAYS: '100ms', PAYMENT_URL: provider.url }),
  ]);
  const storefront = await embedStorefront({
    ...destination,
    SOURCE_API_URLS: `system_1=${source1.url},system_2=${source2.url}`,
  });
  context.onTestFinished(async () => {
    await Promise.all([source1, source2, consumer, storefront].map((child) => child.stop()));
  });

  expect(await schemaOf(endput)).toBe(newSchema);

  // Users log in with the passwords they had.
  const [operator, customer] = await Promise.all(users.map((user) => logIn(storefront, user)));
  expect([operator?.status, customer?.status]).toEqual([200, 200]);

  // The cursor is honored: only new rows are published.
  const state = await call(source1, 'GET', '/v0/process');
  const { unpublished } = state.body as { unpublished: number };
  expect(unpublished).toBeGreaterThan(0);
  const runs = await Promise.all([source1, source2].map((api) => call(api, 'POST', '/v0/process/run?wait=true')));
  expect(runs[0]?.body).toMatchObject({ state: 'finished', published: unpublished });

  const untilBalanced = () =>
    eventually(async () => {
      // The balance may be half a second old, so it can miss an operation that has just finished.
      const [open] = await ask(
        `select (select count(*)::int from operations where state = 'running') as operations,
                (select count(*)::int from messages where state = 'waiting') as messages`,
      );
      expect(open).toEqual({ operations: 0, messages: 0 });
      const { body } = await call(storefront, 'GET', '/v0/balance');
      expect(body).toMatchObject({ quiet: true, balanced: true });
    });
  await untilBalanced();

  // Nothing is lost or done twice, and what had ended stays as it was.
  const after = new Map((await readMessages()).map(({ id, state }) => [id, state]));
  for (const { id, state, redriven } of before) {
    if (state === 'waiting' || redriven) expect(['stored', 'dead'], id).toContain(after.get(id));
    else expect(after.get(id), id).toBe(state);
  }
  const stored = await ask('select to_jsonb(o) as row from orders o union all select to_jsonb(p) from purchases p');
  // Migrations may have added columns.
  for (const { row } of storedBefore) expect(stored).toContainEqual({ row: expect.objectContaining(row) as object });

  /** Each paid purchase has one payment, and its goods have left the stock. */
  const expectPaidOnce = async () => {
    const paid = await ask<{ payment: string }>(`select payment_id as payment from purchases where status = 'paid'`);
    const taken = (await provider.payments()).filter((payment) => payment.state === 'taken');
    expect(paid.map(({ payment }) => payment).sort()).toEqual(taken.map(({ id }) => id).sort());
    const [goods] = await ask(
      `select stock::int + (select sum(quantity)::int from reservations where product = id and not released) as all
         from catalogue where id = 1`,
    );
    expect(goods).toEqual({ all: 1000 });
    return paid.length;
  };
  const paid = await expectPaidOnce();
  expect(paid).toBeGreaterThan(0);

  // Customers see their purchases, and operators what was done with dead letters.
  const mine = await call(storefront, 'GET', '/v0/my-orders', undefined, customer?.token);
  const { orders } = mine.body as { orders: { message_id: string; result: { status: string } }[] };
  expect(orders.map(({ result }) => result.status)).toEqual(orders.map(() => 'paid'));
  const invoice = await fetch(`${storefront.url}/v0/my-orders/${orders.at(-1)?.message_id}/document`, {
    headers: { authorization: `Bearer ${customer?.token}` },
  });
  expect({ status: invoice.status, orders: orders.length }).toEqual({ status: 200, orders: 4 });
  const history = await call(storefront, 'GET', '/v0/operations', undefined, operator?.token);
  const { operations } = history.body as { operations: { kind: string }[] };
  expect(new Set(operations.map(({ kind }) => kind))).toEqual(new Set(['redrive', 'edit', 'discard', 'restore']));

  // Dead letters of every kind can be redriven. The purchase among them is paid now.
  const everything = { selection: { filter: {} } };
  const redrive = await call(storefront, 'POST', '/v0/dead-letters/redrive', everything, operator?.token);
  expect(redrive.status).toBe(202);
  await untilBalanced();
  expect(await expectPaidOnce()).toBe(paid + 1);
});

test.skipIf(mongo.skipped).each(releases)(
  `the attempts that release %s logged in ${mongo.title} can be read`,
  async (release) => {
    const { mongodb } = readDump(release);
    const database = await mongo.createDatabase();
    onTestFinished(() => database.drop());
    await restoreCollection(database.url, 'message', mongodb);
    const log = await openAttemptLog(database.url, 3_600_000, pino({ level: 'silent' }));
    onTestFinished(() => log.close());
    await log.prepare();
    const ids = new Set([...mongodb.matchAll(/"message_id":"([^"]+)"/g)].map(([, id = '']) => id));
    for (const id of ids) expect(await log.attemptsOf(id)).toContainEqual(expect.objectContaining({ message_id: id }));
  },
);
