/**
 * Usage: `node peers.js peer-publisher|peer-consumer <peer> <addresses> <orders> [store]`. Every peer does the same job: it moves rows from
 * two databases to table `orders`, retries failed attempts and records each attempt. Like `../load.ts`, this program reports events
 * as lines with a word and a number. With `store`, each row is inserted by a statement of its own, in a transaction.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'amqplib';
import { Queue, Worker } from 'bullmq';
import { Logger, makeWorkerUtils, run } from 'graphile-worker';
import { Redis } from 'ioredis';
import pg from 'pg';
import rascal from 'rascal';

const ATTEMPTS = 5;
/** Milliseconds. */
const DELAY = 1_000;
/** Orders in flight. Enough to write their rows in batches. */
const AT_ONCE = 500;
/** The limit of our own consumer. Only Graphile Worker is faster with it. */
const MORE_AT_ONCE = 3_000;

const quiet = new Logger(() => () => undefined);
/** `key_strict_fifo` came with version 12, which needs Node 22. The other jobs also run on Node 20. */
const startBoss = async (connectionString) =>
  new (await import('pg-boss-12')).PgBoss({ connectionString, schedule: false }).start();
const openChannel = async (url) => (await connect(url, { noDelay: true })).createConfirmChannel();

/**
 * Each library uses the settings that its documentation recommends for high throughput. `publish` creates the queues and resolves
 * with a function that publishes a page of orders. `work` calls `attempt(order, number)` up to five times, one second apart, until
 * it resolves. An order that fails five times is kept as a dead letter with its reason.
 */
const PEERS = {
  BullMQ: {
    async publish({ redis }) {
      const backoff = { type: 'fixed', delay: DELAY };
      const defaultJobOptions = { attempts: ATTEMPTS, backoff, removeOnComplete: true };
      const queue = new Queue('orders', { connection: new Redis(redis), defaultJobOptions });
      await queue.waitUntilReady();
      return (orders) => queue.addBulk(orders.map((data) => ({ name: 'order', data })));
    },
    async work({ redis }, attempt) {
      const connection = new Redis(redis, { maxRetriesPerRequest: null });
      const handle = (job) => attempt(job.data, job.attemptsMade + 1);
      await new Worker('orders', handle, { connection, concurrency: AT_ONCE }).waitUntilReady();
    },
  },

  /** The built-in backoff needs 85 s for five attempts, so a failed attempt adds a job for the next one. */
  'Graphile Worker': {
    async publish({ endput }) {
      const utils = await makeWorkerUtils({ connectionString: endput, logger: quiet });
      await utils.migrate();
      return (orders) => utils.addJobs(orders.map((payload) => ({ identifier: 'order', payload, maxAttempts: 1 })));
    },
    async work({ endput }, attempt) {
      const utils = await makeWorkerUtils({ connectionString: endput, logger: quiet });
      const add = together((jobs) => utils.addJobs(jobs));
      const order = async ({ number = 1, ...payload }) => {
        try {
          await attempt(payload, number);
        } catch (error) {
          if (number === ATTEMPTS) throw error;
          const runAt = new Date(Date.now() + DELAY);
          await add({ identifier: 'order', payload: { ...payload, number: number + 1 }, runAt, maxAttempts: 1 });
        }
      };
      const localQueue = { size: MORE_AT_ONCE, refetchDelay: { durationMs: 100, threshold: 100 } };
      const batches = { localQueue, completeJobBatchDelay: 0, failJobBatchDelay: 0 };
      const limits = { concurrentJobs: MORE_AT_ONCE, maxPoolSize: 25, pollInterval: 250 };
      const preset = { worker: { connectionString: endput, ...limits, ...batches } };
      await run({ logger: quiet, noHandleSignals: true, taskList: { order }, preset });
    },
  },

  /** Keeps the order within each `system`. Jobs of one insert have no order, so a page must not have two of the same key. */
  'pg-boss, ordered': {
    async publish({ endput }) {
      const boss = await startBoss(endput);
      await boss.createQueue('orders', { policy: 'key_strict_fifo', partition: true });
      let pages = 0;
      return async (orders) => {
        await boss.insert(
          'orders',
          orders.map((data) => ({ data, singletonKey: data.system })),
        );
        // Without statistics, a fetch takes three times as long, and autovacuum would come too late for a short run.
        pages += 1;
        if ([1, 4, 16, 64].includes(pages)) await boss.getDb().executeSql('analyze pgboss.job');
      };
    },
    /** Each fetch reads the whole backlog, so it takes the heads of all groups. Unlike `work`, this loop never waits while there are jobs. */
    async work({ endput }, attempt) {
      const boss = await startBoss(endput);
      const loop = async () => {
        for (;;) {
          const jobs = await boss.fetch('orders', { batchSize: 1_000 });
          await Promise.all(jobs.map(({ data }) => attempt(data, 1)));
          await (jobs.length > 0
            ? boss.complete(
                'orders',
                jobs.map(({ id }) => id),
              )
            : sleep(100));
        }
      };
      void loop();
    },
  },

  /** The queues of most tutorials: retries wait in a queue with a TTL that dead-letters back to the first one. */
  amqplib: {
    async publish({ rabbitmq }) {
      const channel = await openChannel(rabbitmq);
      const back = { deadLetterExchange: '', deadLetterRoutingKey: 'orders' };
      await channel.assertQueue('orders');
      await channel.assertQueue('orders.retry', { messageTtl: DELAY, ...back });
      await channel.assertQueue('orders.dead');
      return (orders) => {
        for (const order of orders)
          channel.sendToQueue('orders', Buffer.from(JSON.stringify(order)), { persistent: true });
        return channel.waitForConfirms();
      };
    },
    async work({ rabbitmq }, attempt) {
      const channel = await openChannel(rabbitmq);
      await channel.prefetch(AT_ONCE);
      await channel.consume('orders', async (message) => {
        const { attempt: number = 1 } = message.properties.headers;
        const done = () => channel.ack(message);
        await attempt(JSON.parse(message.content), number).then(done, (error) => {
          const headers = { attempt: number + 1, reason: error.message };
          const queue = number < ATTEMPTS ? 'orders.retry' : 'orders.dead';
          channel.sendToQueue(queue, message.content, { persistent: true, headers }, done);
        });
      });
    },
  },

  Rascal: {
    async publish({ rabbitmq }) {
      const broker = await openRascal(rabbitmq, {});
      const publish = async (order) => {
        const publication = await broker.publish('order', order);
        await new Promise((resolve, reject) => publication.on('success', resolve).on('error', reject));
      };
      return (orders) => Promise.all(orders.map(publish));
    },
    async work({ rabbitmq }, attempt) {
      const broker = await openRascal(rabbitmq, { orders: { queue: 'orders', prefetch: AT_ONCE } });
      const retry = { strategy: 'forward', attempts: ATTEMPTS - 1, publication: 'retry', xDeathFix: true };
      const recovery = [retry, { strategy: 'nack' }];
      const subscription = await broker.subscribe('orders');
      subscription.on('message', (message, order, ackOrNack) => {
        const { forwarded = 0 } = message.properties.headers.rascal?.recovery?.orders ?? {};
        const onError = (error) => ackOrNack(error, recovery);
        attempt(order, forwarded + 1).then(() => ackOrNack(), onError);
      });
    },
  },
};

/** Connections for the transactions of jobs. */
const TRANSACTIONS = 20;

/** The libraries that keep their jobs in PostgreSQL. `transact(order)` inserts an order. */
const IN_TRANSACTIONS = {
  /** It cannot complete a job in the transaction of its task, so the insert has to be idempotent. */
  async 'Graphile Worker'(addresses, transact) {
    await PEERS['Graphile Worker'].work(addresses, (order) => transact(order));
  },
};

function openRascal(url, subscriptions) {
  const bench = {
    ...{ connection: { url }, exchanges: ['retry', 'back', 'dead'], subscriptions },
    queues: {
      orders: { options: { arguments: { 'x-dead-letter-exchange': 'dead' } } },
      'orders.retry': { options: { arguments: { 'x-message-ttl': DELAY, 'x-dead-letter-exchange': 'back' } } },
      'orders.dead': {},
    },
    bindings: ['retry[#] -> orders.retry', 'back[#] -> orders', 'dead[#] -> orders.dead'],
    publications: { order: { queue: 'orders' }, retry: { exchange: 'retry' } },
    publicationChannelPools: { confirmPool: { min: 5, max: 10, autostart: true } },
  };
  return rascal.BrokerAsPromised.create(rascal.withDefaultConfig({ vhosts: { bench } }));
}

/** Collects items while a call of `act` is in progress and passes them to the next call. */
function together(act) {
  let waiting = [];
  let last = Promise.resolve();
  let next;
  return (item) => {
    waiting.push(item);
    next ??= last.then(async () => {
      // Includes items that are added in the same turn of the event loop.
      await new Promise(setImmediate);
      const items = waiting;
      [waiting, next] = [[], undefined];
      last = act(items);
      await last;
    });
    return next;
  };
}

const tell = (word, value = 0) => process.stdout.write(`${word} ${value}\n`);
const [half, peer, addresses, orders, store] = process.argv.slice(2);
const urls = JSON.parse(addresses);
if (half === 'peer-publisher') {
  const add = await PEERS[peer].publish(urls);
  process.once('SIGUSR2', () => {
    tell('start', Date.now());
    for (const url of urls.sources) void publishFrom(url, add);
  });
} else if (store) await IN_TRANSACTIONS[peer](urls, createTransactions());
else await PEERS[peer].work(urls, createHandler());
tell('ready');
// Keeps the process running until the benchmark has read its CPU usage.
setInterval(() => undefined, 60_000);

/** Publishes all rows page by page. The cursor advances after a page has been accepted. */
async function publishFrom(url, add) {
  const client = new pg.Client(url);
  await client.connect();
  const next = 'select * from orders where id > (select id from cursor) order by id limit 1000';
  for (let { rows } = await client.query(next); rows.length > 0; { rows } = await client.query(next)) {
    await add(rows);
    await client.query('update cursor set id = $1', [rows.at(-1).id]);
  }
  await client.end();
}

/** Creates the function that attempts an order. It reports `end` when all orders are stored or dead. */
function createHandler() {
  const store = writer(urls.endput, 'orders');
  const record = writer(urls.attemptLog, 'attempts');
  let settled = 0;
  return async (order, number) => {
    const { system, id, succeeds_at: succeedsAt } = order;
    const error = number < succeedsAt ? `simulated failure: succeeds at attempt ${succeedsAt}` : undefined;
    if (error === undefined) await store(order);
    await record({ system, id, attempt: number, error, processed_at: new Date() });
    if (error === undefined || number === ATTEMPTS) settled += 1;
    if (settled === Number(orders)) tell('end', Date.now());
    if (error !== undefined) throw new Error(error);
  };
}

/** Like `createHandler`, with a transaction for each order. No attempt fails. */
function createTransactions() {
  const pool = new pg.Pool({ connectionString: urls.endput, max: TRANSACTIONS });
  const record = writer(urls.attemptLog, 'attempts');
  const text = 'insert into orders values ($1, $2, $3, $4, $5, $6) on conflict do nothing';
  let settled = 0;
  return async ({ system, id, product, price, security_check, created_at }) => {
    const client = await pool.connect();
    await client.query('begin');
    await client.query({ name: 'order', text, values: [system, id, product, price, security_check, created_at] });
    await client.query('commit');
    client.release();
    await record({ system, id, attempt: 1, processed_at: new Date() });
    settled += 1;
    if (settled === Number(orders)) tell('end', Date.now());
  };
}

/** Inserts many rows with one statement, like our consumer. */
function writer(connectionString, table) {
  const pool = new pg.Pool({ connectionString });
  const text = `insert into ${table} select * from json_populate_recordset(null::${table}, $1) on conflict do nothing`;
  return together((rows) => pool.query({ name: table, text, values: [JSON.stringify(rows)] }));
}
