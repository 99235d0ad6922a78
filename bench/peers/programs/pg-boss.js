/** Fetches large batches without a pause for throughput. Only `work` needs NOTIFY, which serializes the commits of senders. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PgBoss } from 'pg-boss';
import { connectionString, jobOf, merging, NAME, NAMES, pool, priorityOf, valueOf, workload } from './workload.js';

const batchSize = 1_000;
const { isOrdered } = workload;
const isBulk = workload.via === 'bulk' || workload.perTransaction >= batchSize;
const isLowLoad = Boolean(workload.isLowLoad || workload.rate || workload.isCounted);
const start = (options) => new PgBoss({ connectionString, schedule: false, ...options }).start();

/** A worker commits the inserts of a batch together with its completion. */
async function consumeInTransactions(handle) {
  const boss = await start({ useListenNotify: true });
  const job = jobOf(handle);
  await boss.createQueue(NAME, { notify: true });
  const options = { transactional: true, batchSize: 250, localConcurrency: 4, burstWhenBatchFull: true };
  await boss.work(NAME, options, async (jobs, transaction) => {
    // `executeSql` passes the statement on to `pg`, so it is prepared, as ours is.
    const client = { query: (statement) => transaction.executeSql(statement) };
    for (const { data } of jobs) await job(data, client);
  });
  return { isCompleted: async ({ total }) => (await valueOf('select count(*)::int from payments')) === total };
}

/** Two workers share the slots, so that one runs its batch while the other one fetches. */
async function consumeWithSlots(handle) {
  const boss = await start({ useListenNotify: true });
  const job = jobOf(handle);
  await boss.createQueue(NAME, { notify: true });
  const options = { batchSize: workload.slots / 2, localConcurrency: 2, burstWhenBatchFull: true };
  await boss.work(NAME, options, (jobs) => Promise.all(jobs.map(({ data }) => job(data))));
  return {
    isCompleted: () => valueOf(`select not exists (select from pgboss.job where state < 'completed')`),
    stop: () => boss.stop(),
  };
}

export async function consume(handle) {
  if (workload.slots) return consumeWithSlots(handle);
  if (workload.isTransactional) return consumeInTransactions(handle);
  const boss = await start({ useListenNotify: isLowLoad });
  const job = jobOf(handle);
  let completed = 0;
  let isStopping = false;

  /** Unlike `work`, this loop does not wait half a second after a batch that is not full. */
  async function keepFetching() {
    while (!isStopping) {
      const jobs = await boss.fetch(NAME, { batchSize });
      const results = await Promise.allSettled(jobs.map(({ data }) => job(data)));
      const idsOf = (status) => jobs.filter((_, index) => results[index].status === status).map(({ id }) => id);
      const [succeeded, failed] = [idsOf('fulfilled'), idsOf('rejected')];
      await Promise.all([
        succeeded.length > 0 && boss.complete(NAME, succeeded),
        failed.length > 0 && boss.fail(NAME, failed),
      ]);
      completed += succeeded.length;
      // With single sends, a pause lets batches form and leaves the CPU to the senders.
      if (!isBulk && jobs.length < batchSize) await sleep(100);
      else if (jobs.length === 0) await sleep(20);
    }
  }

  for (const name of NAMES) {
    await boss.createQueue(name, isOrdered ? { policy: 'key_strict_fifo', partition: true } : { notify: isLowLoad });
    if (isLowLoad)
      await boss.work(name, { batchSize, burstWhenBatchFull: true }, (jobs) =>
        Promise.all(jobs.map(({ data }) => job(data))),
      );
  }
  // Latency is measured only up to the handler.
  if (isLowLoad) return { isCompleted: () => true, stop: () => boss.stop() };
  // A second loop fetches while the first one handles its batch. In an ordered queue, one batch has the heads of all groups.
  const loops = Array.from({ length: isBulk && !isOrdered ? 2 : 1 }, keepFetching);
  return {
    isCompleted: ({ total }) => completed === total,
    async stop() {
      isStopping = true;
      await Promise.all(loops);
      await boss.stop();
    },
  };
}

const through = (client) => ({ db: { executeSql: (text, values) => client.query(text, values) } });
const specOf = (data) => ({
  data,
  ...(isOrdered && { singletonKey: data.account }),
  ...(workload.hasPriorities && { priority: priorityOf(data) }),
});

export async function connect() {
  const boss = await start({ supervise: false });
  let calls = 0;
  async function sendMany(payments, options) {
    await boss.insert(NAME, payments.map(specOf), options);
    // Without statistics, an ordered fetch takes three times as long. Autovacuum would come too late, so the warm-up collects them.
    calls += 1;
    if (isBulk && (calls === 1 || calls === 3)) await pool.query('analyze pgboss.job');
  }
  return {
    send: workload.senders > 1 ? merging(sendMany) : (data) => boss.send(NAME, data),
    sendMany,
    sendIn: (client, data) => boss.send(NAME, data, through(client)),
    sendManyIn: (client, payments) => sendMany(payments, through(client)),
  };
}
