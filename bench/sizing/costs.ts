import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { MongoClient } from 'mongodb';
import { pino } from 'pino';
import { openAttemptLog } from '../../db/attempt-log/open.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { say } from '../figures.ts';
import { numberOf, ordersOf, startOurs, withSystem } from '../groups/stage.ts';
import { sum } from '../machine.ts';
import type { Services, System } from '../system.ts';

export const MESSAGES = 20_000;
export const COSTS_HEAD = [
  'bytes per message',
  'destination',
  'RabbitMQ',
  'attempt log in PostgreSQL',
  'attempt log in MongoDB',
];

type Ours = Awaited<ReturnType<typeof startOurs>>;

interface State {
  label: string;
  /** A kind of `bench/groups/programs.ts`. */
  kind: string;
  /** Sends the messages, and resolves once all of them are in this state. */
  reach(ours: Ours, system: System): Promise<unknown>;
}

const untilRecorded = ({ until }: Ours, { urls }: System, attempts = 1) =>
  until(urls.attemptLog, 'select count(*) from ingestion_log.attempts', attempts * MESSAGES);

const processed = (label: string, kind: string, attempts = 1): State => ({
  label,
  kind,
  async reach(ours, system) {
    await ours.send(kind, MESSAGES);
    await untilRecorded(ours, system, attempts);
  },
});

const STATES: State[] = [
  {
    label: 'queued',
    kind: 'plain',
    async reach(ours, { urls }) {
      await ours.consumer.stop();
      await ours.send('plain', MESSAGES);
      await ours.until(urls.sources[0] ?? '', 'select (not exists (select from ingestion.outbox))::int', 1);
    },
  },
  {
    label: 'scheduled',
    kind: 'plain',
    async reach(ours) {
      await ours.send('plain', MESSAGES, { isScheduled: true });
      await ours.untilAccepted();
    },
  },
  processed('stored', 'plain'),
  processed('stored, with a title', 'titled'),
  {
    label: 'stored, as a row of a copy',
    kind: 'orders',
    async reach(ours, system) {
      await queryOnce(system.urls.sources[0] ?? '', `insert into orders ${ordersOf(MESSAGES)}`);
      await untilRecorded(ours, system);
    },
  },
  processed('dead after five attempts', 'failing', 5),
];

/** Brings messages into each state on an empty system, and returns how much each store has grown per message. */
export async function measureCosts(services: Services): Promise<(string | number)[][]> {
  const rows: (string | number)[][] = [];
  for (const state of STATES) {
    const bytes = await withSystem(services, (system) => measure(state, system, services), { RETRY_DELAYS: '1s' });
    const row = [state.label, ...bytes.map((all) => Math.max(0, Math.round(all / MESSAGES)) || '')];
    say(row.join(', '));
    rows.push(row);
  }
  return rows;
}

async function measure(state: State, system: System, { rabbitmq }: Services): Promise<number[]> {
  const { endput, attemptLog, sources } = system.urls;
  if (state.kind === 'orders')
    await promisify(execFile)(process.execPath, [...(await nodeProgram('attach')), sources[0] ?? '', 'orders']);
  const ours = await startOurs(system, state.kind);
  const read = () => Promise.all([compactedSize(endput, 'ingestion'), compactedSize(attemptLog, 'ingestion_log')]);
  const before = await read();
  await state.reach(ours, system);
  // The statistics of the broker lag by up to 10 s.
  await sleep(12_000);
  const queues = (await callManagement(rabbitmq.managementUrl, '/queues')) as { message_bytes?: number }[];
  const after = await read();
  return [
    after[0] - before[0],
    sum(queues.map(({ message_bytes = 0 }) => message_bytes)),
    after[1] - before[1],
    await sizeInMongodb(attemptLog),
  ];
}

/** The bytes of the tables in a schema with their indexes, without dead rows. */
async function compactedSize(url: string, schema: string): Promise<number> {
  await queryOnce(url, 'vacuum full');
  const tables = `pg_class where relkind = 'r' and relnamespace = '${schema}'::regnamespace`;
  return numberOf(url, `select sum(pg_total_relation_size(oid)) from ${tables}`);
}

/** Writes the same records to a new database on the server that MONGO_URL names. Resolves with 0 without that variable. */
async function sizeInMongodb(attemptLog: string): Promise<number> {
  const rows = await queryOnce<{ document: AttemptRecord }>(attemptLog, 'select document from ingestion_log.attempts');
  if (!process.env.MONGO_URL || rows.length === 0) return 0;
  const url = Object.assign(new URL(process.env.MONGO_URL), { pathname: `/sizing_${randomUUID()}` }).href;
  const log = await openAttemptLog(url, 3_600_000, pino({ level: 'silent' }));
  const client = new MongoClient(url);
  try {
    await log.prepare();
    await log.write(rows.map(({ document }) => document));
    await client.db('admin').command({ fsync: 1 });
    return Number((await client.db().stats()).totalSize);
  } finally {
    await log.close();
    await client.db().dropDatabase();
    await client.close();
  }
}
