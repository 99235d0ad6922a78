/**
 * Usage: `main.js <contender> consumer|web|sender <workload as JSON>`, forked by `../session.ts`. The module of a contender exports:
 *
 * - `consume(handle)`, which calls `handle(payment)` for each attempt. It resolves with `isCompleted(round)`, which is polled once all
 *   handlers have succeeded, and says whether their results are saved. A contender that uses PostgreSQL adds `stop()`.
 * - `connect()`, which resolves with `send(payment)` and `sendMany(payments)`. A contender that can join a transaction adds
 *   `sendIn(client, payment)` and `sendManyIn(client, payments)`.
 * - `serve()`, if it accepts HTTP requests.
 */
import { Agent, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ACCOUNTS,
  contender,
  countTransactions,
  env,
  isOurs,
  now,
  parentsOf,
  PATH,
  paymentOf,
  pool,
  PRIORITIES,
  priorityOf,
  role,
  signatureOf,
  workload,
} from './workload.js';

const load = (name = isOurs ? 'ours' : contender) => import(`./${name}.js`);

/** Ends this process unless `progress()` changes within each interval. Returns a function that stops watching. */
function watch(progress, minutes = 1) {
  let last = progress();
  const timer = setInterval(() => {
    if (progress() === last) throw new Error(`No progress for ${minutes} min: ${last}`);
    last = progress();
  }, minutes * 60_000);
  return () => clearInterval(timer);
}

async function runConsumer() {
  const [NEW, FAILED, HANDLED] = [0, 1, 2];
  // The offset spreads the failures over all accounts.
  const mustFail = (id) => workload.failEvery && (id + Math.floor(id / ACCOUNTS)) % workload.failEvery === 0;
  let round;
  let total = 0;

  function countOvertaken(priority) {
    round.waiting[priority] -= 1;
    let overtaken = 0;
    for (let higher = priority + 1; higher < PRIORITIES; higher += 1) overtaken += round.waiting[higher];
    round.overtaken = Math.max(round.overtaken, overtaken);
  }

  function handle(payment) {
    const index = payment.id - round.first;
    if (index < 0 || round.states[index] === HANDLED) return payment;
    round.firstAt ??= now();
    if (round.latencies) round.latencies[index] = now() - payment.sentAt;
    round.attempts += 1;
    if (round.states[index] === NEW && mustFail(payment.id)) {
      round.states[index] = FAILED;
      throw new Error('simulated failure');
    }
    if (workload.hasPriorities) countOvertaken(priorityOf(payment));
    round.states[index] = HANDLED;
    round.handled += 1;
    if (round.handled === round.count) round.onHandled();
    return payment;
  }

  const { consume } = await load();
  let consumer = await consume(handle);
  return {
    stop: () => consumer.stop(),

    async restart() {
      if (round.handled > 0) throw new Error('The consumer has handled messages while it was stopped');
      const startedAt = now();
      consumer = await consume(handle);
      return { startedAt, readyAt: now() };
    },

    expect({ first, count }) {
      const parents = workload.joins ? parentsOf(count) : 0;
      total += count + parents;
      round = {
        first,
        count,
        parents,
        total,
        since: new Date(),
        // One byte per message keeps this bookkeeping out of the memory figures.
        states: new Uint8Array(count),
        handled: 0,
        attempts: 0,
        latencies: workload.isLowLoad || workload.rate ? new Float64Array(count) : undefined,
        waiting: new Uint32Array(PRIORITIES),
        overtaken: 0,
      };
      for (let id = first; id < first + count; id += 1) round.waiting[priorityOf({ id })] += 1;
      round.allHandled = new Promise((resolve) => (round.onHandled = resolve));
    },

    progress: ({ from, to }) => ({
      handled: round.handled,
      latencies: [...round.latencies.subarray(from, to)].filter((_, index) => round.states[from + index] === HANDLED),
    }),

    async finish() {
      // A consumer may go through its whole backlog before it starts a message.
      const stopWatching = watch(
        () => `${round.handled} of ${round.count} messages handled`,
        workload.name === 'backlog' ? 5 : 1,
      );
      await round.allHandled;
      let endedAt = now();
      for (; !(await consumer.isCompleted(round)); endedAt = now()) await sleep(15);
      stopWatching();
      return { firstAt: round.firstAt, endedAt, overtaken: round.overtaken };
    },
  };
}

async function runSender() {
  const { via, senders = 1, perTransaction, rate } = workload;
  const isBulk = via === 'bulk' || via === 'queue';
  // A bulk call has one message per account, because pg-boss does not order the jobs of one insert.
  const perCall = isBulk ? ACCOUNTS : (perTransaction ?? 1);
  const client =
    via === 'http' || via === 'webhook'
      ? connectHttp()
      : await (await (via === 'queue' ? load('amqplib') : load())).connect();

  function call(payments) {
    if (isBulk || (perTransaction && !client.sendManyIn)) return client.sendMany(payments);
    if (perTransaction) return inTransaction(client.sendManyIn, payments);
    return via === 'transaction' && client.sendIn
      ? inTransaction(client.sendIn, payments[0])
      : client.send(payments[0]);
  }

  async function send({ first, count, pause }) {
    let sent = 0;
    const stopWatching = watch(() => `${sent} of ${count} messages sent`);
    const startedAt = now();
    const sendAll = async () => {
      while (sent < count) {
        if (pause > 0) await sleep(pause * (0.5 + Math.random()));
        // At a fixed rate, a message carries the time when it was due, so a slow send counts as a delay.
        const sentAt = rate ? startedAt + (sent * 1_000) / rate : now();
        const payments = [];
        while (payments.length < perCall && sent < count) payments.push(paymentOf(first + sent++, sentAt));
        while (rate && now() < sentAt) await sleep(Math.max(1, sentAt - now()));
        await call(payments);
      }
    };
    await Promise.all(Array.from({ length: senders }, sendAll));
    stopWatching();
    return { startedAt };
  }
  return { send };
}

async function inTransaction(send, data) {
  const connection = await pool.connect();
  await connection.query('begin');
  await send(connection, data);
  await connection.query('commit');
  connection.release();
}

/** Uses `node:http`, because `fetch` would take most of the CPU. */
function connectHttp() {
  // Idle connections close before the server closes them, which could reset a request.
  const agent = new Agent({ keepAlive: true, timeout: 30_000 });
  const send = (payment) =>
    new Promise((resolve, reject) => {
      const body = JSON.stringify(payment);
      const key = `payment-${payment.id}`;
      const identity =
        workload.via === 'webhook'
          ? { 'x-github-event': 'payment', 'x-github-delivery': key, 'x-hub-signature-256': signatureOf(body) }
          : { 'idempotency-key': key };
      const headers = { 'content-type': 'application/json', ...identity };
      request(
        { host: '127.0.0.1', port: env.WEB_HTTP_PORT, method: 'POST', path: PATH, agent, headers },
        (response) => {
          if (response.statusCode >= 300) reject(new Error(`The response had status ${response.statusCode}`));
          response.resume().on('end', resolve);
        },
      )
        .on('error', reject)
        .end(body);
    });
  return { send };
}

process.on('disconnect', () => process.exit(0));
const stopWatching = watch(() => 'still starting');
const ROLES = { consumer: runConsumer, sender: runSender, web: async () => (await load()).serve().then(() => ({})) };
const commands = { ...(await ROLES[role]()), countTransactions };
stopWatching();
process.on('message', async ({ command, request }) =>
  process.send({ command, reply: await commands[command](request) }),
);
process.send({ command: 'start' });
