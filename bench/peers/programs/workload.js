/** The messages and statements that all contenders share. */
import { createHmac } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { z } from 'zod';

export const { env } = process;
export const [contender, role] = process.argv.slice(2);
export const isOurs = contender === 'ours' || contender === 'no-broker';
/** See `MessageRow` in `../plan.ts`. */
export const workload = JSON.parse(process.argv[4]);

export const ACCOUNTS = 1_000;
export const NAMES = Array.from({ length: workload.kinds ?? 1 }, (_, index) => `payment_${index}`);
export const [NAME] = NAMES;
export const PATH = `/${NAME}`;

/** Milliseconds on a clock that all processes share. */
export const now = () => Number(process.hrtime.bigint() / 1_000n) / 1_000;

export const Payment = z.object({
  id: z.int(),
  account: z.string(),
  email: z.email(),
  cents: z.int(),
  sentAt: z.number(),
});
export const paymentOf = (id, sentAt) => ({
  id,
  account: `account-${id % ACCOUNTS}`,
  email: `user${id}@example.com`,
  cents: id % 9_999,
  sentAt,
});
export const PRIORITIES = 3;
/** The highest number is the most urgent. */
export const priorityOf = ({ id }) => id % PRIORITIES;
export const signatureOf = (body) => `sha256=${createHmac('sha256', env.WEBHOOK_SECRET).update(body).digest('hex')}`;

export const connectionString = env.DESTINATION_DATABASE_URL;
export const pool = new pg.Pool({ connectionString, max: 24, idleTimeoutMillis: 0 });
export const valueOf = async (text, values) => (await pool.query({ text, values, rowMode: 'array' })).rows[0][0];

let transactions = 0;
export const countTransactions = () => transactions;

/** Counts the transactions of a copy of `pg`. After each request, PostgreSQL reports the status `I` unless a transaction is still open. */
export function watchTransactions({ Connection: { prototype } }) {
  const { connect } = prototype;
  prototype.connect = function (...args) {
    this.on('readyForQuery', ({ status }) => (transactions += status === 'I' ? 1 : 0));
    return connect.apply(this, args);
  };
}
watchTransactions(pg);

const INSERT = 'insert into payments (id, account, email, cents)';
// The peers may deliver a message twice. An idempotent insert spares them a transaction.
const ON_CONFLICT = isOurs || workload.isTransactional ? '' : 'on conflict do nothing';

export const insertOne = (client, { id, account, email, cents }) =>
  client.query({
    name: 'one',
    text: `${INSERT} values ($1, $2, $3, $4) ${ON_CONFLICT}`,
    values: [id, account, email, cents],
  });

export const insertMany = (client, payments) =>
  client.query({
    name: 'many',
    text: `${INSERT} select id, account, email, cents from json_populate_recordset(null::payments, $1) ${ON_CONFLICT}`,
    values: [JSON.stringify(payments)],
  });

export const callService = () => sleep(20);

/** Returns the job function of a peer, which validates and handles a message, and inserts its row if the workload has one. */
export function jobOf(handle) {
  const insert =
    workload.writes === 'store'
      ? (payment, client) => insertOne(client, payment)
      : merging((payments) => insertMany(pool, payments));
  return async (data, client = pool) => {
    // The route has already validated a request.
    const payment = handle(workload.via === 'http' ? data : Payment.parse(data));
    if (workload.slots) await callService();
    if (workload.writes) await insert(payment, client);
    return workload.joins === 'results' ? { cents: payment.cents } : undefined;
  };
}

/** Collects the calls of one turn of the event loop, or those during the previous write, and passes them to `writeMany` together. */
export function merging(writeMany) {
  const waiting = [];
  let written = Promise.resolve();
  return (item) => {
    if (waiting.push(item) === 1)
      written = written.then(() => new Promise(setImmediate)).then(() => writeMany(waiting.splice(0)));
    return written;
  };
}

const CHILDREN = 100;
export const PARENT = 'settlement';
export const parentsOf = (count) => Math.ceil(count / CHILDREN);
export const familiesOf = (payments) =>
  Array.from({ length: parentsOf(payments.length) }, (_, n) => payments.slice(n * CHILDREN, (n + 1) * CHILDREN));
export const centsOf = (payments) => payments.reduce((sum, { cents }) => sum + cents, 0);

/** A parent that throws never completes, which fails its row. */
export function checkSum(results, cents) {
  if (centsOf(results) !== cents) throw new Error('a parent got the wrong results');
}
