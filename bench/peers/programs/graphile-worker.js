/** The settings are those of https://worker.graphile.org/docs/performance. */
import { Logger, makeWorkerUtils, run } from 'graphile-worker';
import { connectionString, jobOf, merging, NAME, NAMES, priorityOf, valueOf, workload } from './workload.js';

const logger = new Logger(() => () => undefined);

export async function consume(handle) {
  const worker = {
    connectionString,
    concurrentJobs: 24,
    maxPoolSize: 25,
    localQueue: { size: 500 },
    completeJobBatchDelay: 0,
    failJobBatchDelay: 0,
    ...(workload.slots && { concurrentJobs: workload.slots }),
    // Only jobs that run at the same time can share an insert.
    ...(workload.writes === 'storeMany' && { concurrentJobs: 1_000, localQueue: { size: 1_001 } }),
  };
  const job = jobOf(handle);
  const taskList = Object.fromEntries(NAMES.map((name) => [name, (payload) => job(payload)]));
  const runner = await run({ logger, noHandleSignals: true, taskList, preset: { worker } });
  return {
    isCompleted: () => valueOf('select not exists (select from graphile_worker._private_jobs)'),
    stop: () => runner.stop(),
  };
}

const ADD_JOBS =
  'select id from graphile_worker.add_jobs(array(select json_populate_recordset(null::graphile_worker.job_spec, $1)))';
// Graphile Worker starts the lowest number first.
const specOf = (payload) => ({
  identifier: NAME,
  payload,
  ...(workload.hasPriorities && { priority: -priorityOf(payload) }),
});

export async function connect() {
  const utils = await makeWorkerUtils({ connectionString, logger });
  const sendMany = (payments) => utils.addJobs(payments.map(specOf));
  return {
    send: workload.senders > 1 ? merging(sendMany) : (payload) => utils.addJob(NAME, payload),
    sendMany,
    sendIn: (client, payload) => client.query('select id from graphile_worker.add_job($1, $2)', [NAME, payload]),
    sendManyIn: (client, payments) => client.query(ADD_JOBS, [JSON.stringify(payments.map(specOf))]),
  };
}
