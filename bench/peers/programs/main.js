/**
 * Usage: `main.js <contender> consumer|web|sender <workload as JSON>`, forked by `../session.ts`. The module of a contender exports:
 *
 * - `consume(handle)`, which calls `handle(payment)` for each attempt. It resolves with `isCompleted(round)`, which is polled once all
 *   handlers have succeeded, and says whether their results are saved.
 * - `connect()`, which resolves with `send(payment)` and `sendMany(payments)`, and `sendIn(client, payment)` if it uses PostgreSQL.
 * - `serve()`, if it accepts HTTP requests.
 */
import { Agent, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { ACCOUNTS, env, now, parentsOf, PATH, paymentOf, pool, signatureOf, workload } from './workload.js';

const [contender, role] = process.argv.slice(2);
const load = (name = contender) => import(`./${name}.js`);

/** Ends this process unless `progress()` changes every minute. Returns a function that stops watching. */
function watch(progress) {
  let last = progress();
  const timer = setInterval(() => {
    if (progress() === last) throw new Error(`No progress for a minute: ${last}`);
    last = progress();
  }, 60_000);
  return () => clearInterval(timer);
}

async function runConsumer() {
  const [NEW, FAILED, HANDLED] = [0, 1, 2];
  // The offset spreads the failures over all accounts.
  const mustFail = (id) => workload.failEvery && (id + Math.floor(id / ACCOUNTS)) % workload.failEvery === 0;
  let round;
  let total = 0;
  const { consume } = await load();
  const isCompleted = await consume((payment) => {
    const index = payment.id - round.first;
    if (index < 0 || round.states[index] === HANDLED) return payment;
    if (round.pause > 0) round.latencies.push(now() - payment.sentAt);
    round.attempts += 1;
    if (round.states[index] === NEW && mustFail(payment.id)) {
      round.states[index] = FAILED;
      throw new Error('simulated failure');
    }
    round.states[index] = HANDLED;
    round.handled += 1;
    if (round.handled === round.count) round.onHandled();
    return payment;
  });
  process.on('message', async ({ first, count, pause }) => {
    const parents = workload.joins ? parentsOf(count) : 0;
    total += count + parents;
    // One byte per message keeps this bookkeeping out of the memory figures.
    round = {
      first,
      count,
      parents,
      total,
      pause,
      since: new Date(),
      states: new Uint8Array(count),
      handled: 0,
      attempts: 0,
      latencies: [],
    };
    const stopWatching = watch(() => `${round.handled} of ${count} messages handled`);
    process.send('ready');
    await new Promise((resolve) => (round.onHandled = resolve));
    let endedAt = now();
    for (; !(await isCompleted(round)); endedAt = now()) await sleep(15);
    stopWatching();
    process.send({ endedAt, latencies: round.latencies });
  });
}

async function runSender() {
  const { via, senders = 1 } = workload;
  const isBulk = via === 'bulk' || via === 'queue';
  const client =
    via === 'http' || via === 'webhook'
      ? connectHttp()
      : await (await load(via === 'queue' ? 'amqplib' : contender)).connect();
  process.on('message', async ({ first, count, pause }) => {
    const end = first + count;
    let id = first;
    const next = () => paymentOf(id++);
    const stopWatching = watch(() => `${id - first} of ${count} messages sent`);
    const sendAll = async () => {
      while (id < end) {
        if (pause > 0) await sleep(pause * (0.5 + Math.random()));
        // A call has one message per account, because pg-boss does not order the jobs of one insert.
        if (isBulk) await client.sendMany(Array.from({ length: Math.min(ACCOUNTS, end - id) }, next));
        else if (via === 'transaction') await sendInTransaction(client, next());
        else await client.send(next());
      }
    };
    const startedAt = now();
    await Promise.all(Array.from({ length: senders }, sendAll));
    stopWatching();
    process.send({ startedAt });
  });
}

async function sendInTransaction({ sendIn }, payment) {
  const connection = await pool.connect();
  await connection.query('begin');
  await sendIn(connection, payment);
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
if (role === 'consumer') await runConsumer();
else if (role === 'sender') await runSender();
else await (await load()).serve();
stopWatching();
process.send('ready');
