/** The built package, with its default settings and the config that `init` writes. */
import { createRequire } from 'node:module';
import {
  createPublisher,
  defineConfig,
  defineKind,
  sendIn,
  startConsumer,
  startWeb,
  Type,
  waitFor,
} from '../../../dist/index.js';
import { github } from '../../../dist/webhooks.js';
import {
  callService,
  centsOf,
  checkSum,
  contender,
  env,
  familiesOf,
  insertMany,
  insertOne,
  NAME,
  NAMES,
  PARENT,
  Payment,
  priorityOf,
  valueOf,
  watchTransactions,
  workload,
} from './workload.js';

// The package has its own copy of `pg`.
watchTransactions(createRequire(import.meta.resolve('../../../dist/index.js'))('pg'));

const resultOf = ({ result }) => result;
const WRITES = {
  store: { store: (payment, { client }) => insertOne(client, payment) },
  storeMany: { storeMany: (batch, { client }) => insertMany(client, batch.map(resultOf)) },
  table: { table: 'payments', columns: ['id', 'account', 'email', 'cents'], hasNoMessageId: true },
};
const existing = workload.via === 'queue' ? await import('./amqplib.js') : undefined;

const kindsOf = (handle) =>
  NAMES.map((name) =>
    defineKind({
      name,
      data: Payment,
      handle: async (payment) => {
        const { id, account, email, cents } = handle(payment);
        if (workload.slots) await callService();
        return workload.joins ? { cents } : { id, account, email, cents };
      },
      ...WRITES[workload.writes],
      ...(workload.via === 'http' && { http: { path: `/${name}`, role: 'anyone' } }),
      ...(workload.via === 'webhook' && {
        http: { path: `/${name}`, webhook: github({ secret: env.WEBHOOK_SECRET }) },
      }),
      ...(existing && { from: { queue: existing.QUEUE, key: ({ data }) => String(data.id) } }),
      ...(workload.slots && { lane: { concurrency: workload.slots } }),
      ...(workload.hasPriorities && { priority: priorityOf }),
      ...(workload.isOrdered && { group: ({ account }) => account, ordered: true }),
      ...(workload.joins === 'results' && { keep: { result: '1d' } }),
      ...(workload.failEvery && { retries: { delays: ['1ms'] } }),
    }),
  );
const parent = defineKind({
  name: PARENT,
  // `send` validates each payment.
  data: Type.Object({ payments: Type.Array(Type.Unknown()), cents: Type.Integer() }),
  steps: {
    split: ({ payments }, { send }) =>
      waitFor(
        payments.map((payment) => send(NAME, payment)),
        { timeout: '1d' },
      ),
    finish({ cents }, { results }) {
      if (workload.joins === 'results') checkSum(results.split.outcomes.map(resultOf), cents);
    },
  },
});
const configOf = (handle) =>
  defineConfig({
    kinds: kindsOf(handle).concat(workload.joins ? parent : []),
    ...(contender === 'no-broker' && { broker: false }),
    keep: { stored: '30d', discarded: '90d' },
  });

const STORED = `select sum(messages)::int from (table ingestion.totals union all table ingestion.totals_changes) t where state = 'stored'`;
const RECORDED = 'select count(*)::int from ingestion_log.attempts where processed_at >= $1';

export async function consume(handle) {
  await existing?.openQueue();
  const consumer = await startConsumer(configOf(handle), { env });
  const isCompleted = async ({ total, parents, since, attempts }) =>
    (await valueOf(STORED)) === total && (await valueOf(RECORDED, [since])) >= attempts + 2 * parents;
  return { isCompleted, stop: () => consumer.stop() };
}

export const serve = () => startWeb(configOf(), { env });

export function connect() {
  const [kind] = kindsOf();
  const send = (client, data) => sendIn(client, kind, data);
  if (workload.via === 'transaction') return { sendIn: send, sendManyIn: send };
  const publisher = createPublisher(env.RABBITMQ_URL);
  const parentOf = (payments) => ({ data: { payments, cents: centsOf(payments) } });
  if (workload.joins) return { sendMany: (payments) => publisher.sendMany(parent, familiesOf(payments).map(parentOf)) };
  const withKey = (data) => ({ data, key: String(data.id) });
  return {
    send: (data) => publisher.send(kind, data, { key: String(data.id) }),
    sendMany: (payments) => publisher.sendMany(kind, payments.map(withKey)),
  };
}
