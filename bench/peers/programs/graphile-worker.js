/** The settings are those of https://worker.graphile.org/docs/performance. */
import { Logger, makeWorkerUtils, run } from 'graphile-worker';
import { connectionString, jobOf, NAME, NAMES, valueOf, workload } from './workload.js';

const logger = new Logger(() => () => undefined);

export async function consume(handle) {
  const worker = {
    connectionString,
    concurrentJobs: 24,
    maxPoolSize: 25,
    localQueue: { size: 500 },
    completeJobBatchDelay: 0,
    failJobBatchDelay: 0,
    // Only jobs that run at the same time can share an insert.
    ...(workload.writes === 'storeMany' && { concurrentJobs: 1_000, localQueue: { size: 1_001 } }),
  };
  const taskList = Object.fromEntries(NAMES.map((name) => [name, jobOf(handle)]));
  await run({ logger, noHandleSignals: true, taskList, preset: { worker } });
  return () => valueOf('select not exists (select from graphile_worker._private_jobs)');
}

export async function connect() {
  const utils = await makeWorkerUtils({ connectionString, logger });
  return {
    send: (payload) => utils.addJob(NAME, payload),
    sendIn: (client, payload) => client.query('select id from graphile_worker.add_job($1, $2)', [NAME, payload]),
    sendMany: (payments) => utils.addJobs(payments.map((payload) => ({ identifier: NAME, payload }))),
  };
}
