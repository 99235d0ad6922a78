/** https://docs.bullmq.io/guide/parallelism-and-concurrency recommends a concurrency of 100 to 300. */
import { timingSafeEqual } from 'node:crypto';
import { FlowProducer, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import {
  centsOf,
  checkSum,
  env,
  familiesOf,
  jobOf,
  merging,
  NAME,
  PARENT,
  PATH,
  Payment,
  signatureOf,
  workload,
} from './workload.js';

const connection = new Redis(env.REDIS_URL, { maxRetriesPerRequest: null });

export async function consume(handle) {
  const job = jobOf(handle);
  let completed = 0;
  const work = (name, run) =>
    new Worker(name, run, { connection, concurrency: 200 }).on('completed', () => (completed += 1)).waitUntilReady();
  await work(NAME, ({ data }) => job(data));
  if (workload.joins)
    await work(PARENT, async (parent) => {
      if (workload.joins === 'results') checkSum(Object.values(await parent.getChildrenValues()), parent.data.cents);
    });
  return { isCompleted: ({ total }) => completed === total };
}

function connectFlows(opts) {
  const flows = new FlowProducer({ connection });
  const nodeOf = (name, data, children) => ({ name, queueName: name, data, opts, children });
  const flowOf = (payments) =>
    nodeOf(
      PARENT,
      { cents: centsOf(payments) },
      payments.map((payment) => nodeOf(NAME, payment)),
    );
  return { sendMany: (payments) => flows.addBulk(familiesOf(payments).map(flowOf)) };
}

/** Removing completed jobs is faster, but the routes keep them to recognize repeated requests. */
export function connect({ removeOnComplete = true } = {}) {
  const defaultJobOptions = { attempts: 5, removeOnComplete };
  if (workload.joins) return connectFlows(defaultJobOptions);
  const queue = new Queue(NAME, { connection, defaultJobOptions });
  // Merging pays with 100 calls in flight, but not with 10.
  const add =
    workload.senders >= 100
      ? merging((jobs) => queue.addBulk(jobs))
      : ({ name, data, opts }) => queue.add(name, data, opts);
  return {
    send: (data, jobId) => add({ name: NAME, data, opts: { jobId } }),
    sendMany: (payments) => queue.addBulk(payments.map((data) => ({ name: NAME, data }))),
  };
}

/** A route on the same version of Fastify as ours. It responds once Redis has the job. */
export async function serve() {
  const { send } = connect({ removeOnComplete: false });
  const app = (await import('fastify')).fastify();
  if (workload.via === 'webhook') {
    app.addContentTypeParser('application/json', { parseAs: 'buffer' }, (_, body, done) => done(null, body));
    app.post(PATH, async ({ body, headers }, reply) => {
      if (!timingSafeEqual(Buffer.from(headers['x-hub-signature-256']), Buffer.from(signatureOf(body))))
        return reply.code(401).send();
      await send(JSON.parse(body), headers['x-github-delivery']);
      return reply.code(202).send();
    });
  } else {
    app.post(PATH, async ({ body, headers }, reply) => {
      const id = headers['idempotency-key'];
      await send(Payment.parse(body), id);
      return reply.code(202).send({ id });
    });
  }
  await app.listen({ host: '127.0.0.1', port: Number(env.WEB_HTTP_PORT) });
}
