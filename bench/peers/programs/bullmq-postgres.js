/** BullMQ on its PostgreSQL backend. It cannot join the sender's transaction, so each call commits separately. */
import { createPostgresBackend, Queue, Worker } from 'bullmq';
import { connectionString, jobOf, NAME, workload } from './workload.js';

const connection = { connectionString, migrate: true };

export async function consume(handle) {
  const job = jobOf(handle);
  let completed = 0;
  const options = { connection, concurrency: workload.slots ?? 200 };
  const worker = new Worker(NAME, ({ data }) => job(data), options, createPostgresBackend);
  await worker.on('completed', () => (completed += 1)).waitUntilReady();
  return {
    isCompleted: ({ total, count }) => completed === (workload.slots ? count : total),
    stop: () => worker.close(),
  };
}

export function connect() {
  const defaultJobOptions = { attempts: 5, removeOnComplete: true };
  const queue = new Queue(NAME, { connection, defaultJobOptions }, createPostgresBackend);
  return {
    send: (data) => queue.add(NAME, data),
    sendMany: (payments) => queue.addBulk(payments.map((data) => ({ name: NAME, data }))),
  };
}
