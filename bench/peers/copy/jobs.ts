import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type pg from 'pg';
import { runToEnd } from '../../../local/services/process.ts';
import { inWords, listOf, say } from '../../figures.ts';
import { cpuBetween, cpuOf, readCpu, readPeakMegabytes, sum, untilQuiet } from '../../machine.ts';
import { medianBy, quantile } from '../../result.ts';
import type { Contender, Plan } from '../plan.ts';
import type { Database, Stage } from '../stage.ts';
import type { Outcome } from '../table.ts';
import { initProject, native, ours } from './contenders.ts';
import { debezium } from './debezium.ts';

const TABLE = `
  create table items (
    id bigint primary key, revision integer not null, customer text not null, reference uuid not null,
    total numeric(14, 2), paid boolean, created_at timestamptz not null, details jsonb)`;
const ROWS = `
  insert into items
  select n, 0, 'Customer ' || left(md5(n::text), 8 + n % 24), md5('r' || n)::uuid, nullif(n % 100000, 7) / 100.0, n % 3 = 0,
         timestamptz '2025-01-01' + n * interval '1.000123 s', jsonb_build_object('channel', 'web', 'items', n % 9)
    from generate_series(1, $1::int) n`;

/** Transactions per second while the lag is measured. */
const RATE = 500;

/** Starts a PostgreSQL server whose table `items` has this number of rows. */
async function startWithItems(stage: Stage, name: string, rows: number, walLevel: 'replica' | 'logical') {
  const database = await stage.startDatabase(name, { wal_level: walLevel });
  await database.client.query(TABLE);
  if (rows > 0) {
    await database.client.query(ROWS, [rows]);
    await database.client.query('vacuum freeze analyze');
  }
  await database.client.query('checkpoint');
  return database;
}

/** Lets a contender copy the table, follow bulk updates of two in five rows, and follow single updates. Rejects if the tables differ after a job. */
export async function measureCopy(
  stage: Stage,
  contender: Contender,
  { tableRows: rows, seconds }: Plan,
): Promise<Outcome> {
  const [source, destination] = await Promise.all([
    startWithItems(stage, 'source', rows, contender === 'ours' ? 'replica' : 'logical'),
    startWithItems(stage, 'destination', 0, 'replica'),
  ]);
  const peer = contender === 'debezium' ? debezium : native;
  const { begin, workers } = await (contender === 'ours' ? ours : peer)(stage, source, destination);
  // A job may take a millisecond per row, but at least 200 seconds.
  const limit = Math.max(rows, 200_000);

  /** Times a job until `count` rows have the revision. CPU and WAL are per row, and include the work that goes on afterwards. */
  async function measure(job: string, start: () => Promise<unknown>, revision: number, lastId: number, count: number) {
    const readWal = () => destination.number(`select pg_current_wal_insert_lsn() - '0/0'`);
    const [walBefore, cpuBefore] = [await readWal(), await readCpu(stage.processes)];
    const startedAt = performance.now();
    await start();
    // Counting takes CPU time, so it waits for the last row.
    const hasLast = async () =>
      (await destination.number('select revision from items where id = $1', [lastId])) === revision;
    await stage.until('the last row', hasLast, 20, limit);
    let elapsed = 0;
    const hasAll = async () => {
      elapsed = (performance.now() - startedAt) / 1_000;
      return (await destination.number('select count(*) from items where revision = $1', [revision])) === count;
    };
    await stage.until('all rows', hasAll, 50, limit);
    await untilQuiet(stage.processes);
    const { cpu } = cpuBetween(cpuBefore, await readCpu(stage.processes), count);
    const wal = ((await readWal()) - walBefore) / count;
    const megabytes = await readPeakMegabytes(workers);
    const details = `${job}: CPU µs per row: ${listOf(cpu)}; ${inWords(wal)} bytes of WAL per row; peak MB: ${listOf(megabytes)}`;
    say(`${contender}, ${inWords(elapsed, 1)} s for the ${details}`);
    await requireEqual(source, destination, job);
    return { seconds: elapsed, cpu, megabytes, details };
  }

  const updated = await source.number('select count(*) from items where id % 5 < 2');
  await untilQuiet(stage.processes);
  const copy = await measure('first copy', begin, 0, rows, rows);
  const updates = await measure('updates', () => updateMany(source, rows), 1, Math.max(1, rows - (rows % 5)), updated);
  const lags = await measureLags(stage, source, destination, Math.min(rows, Math.ceil(RATE * seconds * 4.5)));
  await requireEqual(source, destination, 'lag');
  // Node writes a profile only if the process ends by itself.
  if (process.env.BENCH_PROFILE) await Promise.all(workers.map((worker) => worker.stop()));
  const figures = {
    [`first copy of ${inWords(rows)} rows, s`]: copy.seconds,
    'first copy, CPU µs per row': cpuOf(copy.cpu),
    [`copying ${inWords(updated)} updates, s`]: updates.seconds,
    [`lag of a copy at ${RATE} transactions/s, p50, ms`]: quantile(lags, 0.5),
    [`lag of a copy at ${RATE} transactions/s, p99, ms`]: quantile(lags, 0.99),
    ...(workers.length > 0 && { 'copying, peak memory without servers, MB': sum(Object.values(updates.megabytes)) }),
  };
  return { contender, figures, details: `${copy.details}; ${updates.details}` };
}

async function requireEqual(source: Database, destination: Database, job: string): Promise<void> {
  const text = `select count(*) || ' ' || sum(hashtextextended(items::text, 0)) as digest from items`;
  const read = async ({ client }: Database) => (await client.query<{ digest: string }>(text)).rows[0]?.digest;
  const [expected, found] = await Promise.all([read(source), read(destination)]);
  if (found !== expected) throw new Error(`${job}: the tables differ`);
}

/** Updates two in five rows, in transactions of 1,000. */
async function updateMany({ client }: Database, rows: number): Promise<void> {
  const text =
    'update items set revision = 1, total = total + 1, paid = not paid where id > $1 and id <= $1 + 2500 and id % 5 < 2';
  for (let id = 0; id < rows; id += 2_500) await client.query(text, [id]);
}

/** Updates one row per transaction at a fixed rate. A lag runs from the answer to the commit until a poll of the destination sees the row. */
async function measureLags(stage: Stage, source: Database, destination: Database, total: number): Promise<number[]> {
  const writers = await Promise.all([1, 2, 3, 4].map(source.connect));
  const committedAt = new Map<number, number>();
  const beganAt = performance.now();
  const write = async (client: pg.Client, first: number) => {
    const text = 'update items set revision = 2, total = total + 1 where id = $1';
    for (let id = first + 1; id <= total; id += writers.length) {
      const wait = beganAt + (id * 1_000) / RATE - performance.now();
      if (wait > 0) await sleep(wait);
      await client.query({ name: 'write', text, values: [id] });
      committedAt.set(id, performance.now());
    }
    await client.end();
  };
  const lags: number[] = [];
  let seen = 0;
  const look = async (ids: number[]) => {
    const text = 'select id::int from items where id = any ($1) and revision = 2';
    const { rows } = await destination.client.query<{ id: number }>({ name: 'look', text, values: [ids] });
    for (const { id } of rows) {
      // The first third is the warm-up.
      if (id > total / 3) lags.push(performance.now() - (committedAt.get(id) ?? NaN));
      committedAt.delete(id);
    }
    seen += rows.length;
    return rows.length > 0;
  };
  const poll = async () => {
    // The other rows are only looked up once one of the oldest has arrived.
    const waiting = [...committedAt.keys()];
    if (waiting.length > 0 && (await look(waiting.slice(0, 4))) && waiting.length > 4) await look(waiting.slice(4));
    return seen === total;
  };
  await Promise.all([...writers.map(write), stage.until('the changes', poll, 2, (total / RATE + 60) * 1_000)]);
  return lags;
}

const TURNS = 5;

/**
 * Measures the transactions per second of four writers that update single rows: without capture, with triggers, and with logical decoding.
 * Nothing reads the changes, because on one machine the reader would take the writers' CPU time.
 */
export async function measureWriters(
  stage: Stage,
  contenders: Contender[],
  { tableRows: rows, seconds }: Plan,
): Promise<Outcome[]> {
  const start = async (name: string, walLevel: 'replica' | 'logical') => {
    const database = await startWithItems(stage, name, rows, walLevel);
    // This writes each page once, so that images of full pages do not count, and leaves room for updates.
    await database.client.query('update items set revision = 1 where id % 10 = 0');
    await database.client.query('vacuum');
    return { ...database, rates: new Array<number>() };
  };
  const [plain, triggers, logical] = await Promise.all([
    start('plain', 'replica'),
    start('triggers', 'replica'),
    start('logical', 'logical'),
  ]);
  await initProject(stage, triggers);
  await logical.client.query('create publication items for table items');
  await logical.client.query(`select pg_create_logical_replication_slot('items', 'pgoutput')`);
  const script = join(stage.folder, 'update.sql');
  const update = 'update items set revision = revision + 1, total = total + 1 where id = :id;';
  await writeFile(script, `\\set id random(1, ${rows})\n${update}\n`);
  await untilQuiet(stage.processes);

  for (let turn = 0; turn < TURNS; turn += 1)
    for (const { url, rates } of [plain, triggers, logical]) {
      const args = ['-n', '-M', 'prepared', '-c', '4', '-T', String(Math.ceil(seconds / TURNS)), '-f', script, url];
      const onLine = (line: string) => rates.push(...(/^tps = ([\d.]+)/.exec(line)?.slice(1).map(Number) ?? []));
      await runToEnd({ name: 'pgbench', file: 'pgbench', args, onLine });
    }
  const median = ({ rates }: typeof plain) => medianBy(rates, Number) ?? NaN;
  return contenders.map((contender) => {
    const [without, captured] = [median(plain), median(contender === 'ours' ? triggers : logical)];
    // Noise can make a small loss negative.
    const loss = Math.max(0, Math.round(100 * (1 - captured / without)));
    return { contender, figures: { 'throughput that writers of a copied table lose, %': loss } };
  });
}
