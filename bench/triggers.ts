/** `make bench WHAT=triggers`: runs the same bulk statements on a plain table and an attached one, and compares their CPU time and WAL. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { rowsOf } from '../db/pool.ts';
import { freePorts } from '../local/services/ports.ts';
import { startPostgres } from '../local/services/postgres.ts';
import { DATA_FOLDER_VARIABLE } from '../local/services/process.ts';
import { newPassword } from '../local/settings.ts';
import { planAttach } from '../tables/capture/attach.ts';
import { runPlan } from '../tables/capture/steps.ts';
import { inWords, keepResult } from './figures.ts';
import { describeSurroundings } from './machine.ts';
import { withFolder } from './system.ts';

const ROWS = 25_000;
const PAIRS = 5;
const WIDTHS = [20, 500];
const HEAD = ['per row', 'CPU µs, plain', 'attached', 'factor (range)', 'WAL bytes, plain', 'attached', 'factor'];
const STATEMENTS: Record<string, (table: string, width: number) => string> = {
  insert: (table, width) =>
    `insert into ${table} select n, 0, repeat('x', ${width}) from generate_series(1, ${ROWS}) n`,
  update: (table) => `update ${table} set amount = amount + 1`,
  delete: (table) => `delete from ${table}`,
};

type Cost = Record<'cpu' | 'wal', number>;
type Pair = Record<'plain' | 'attached', Cost>;

async function readCounters(client: pg.Client): Promise<Cost> {
  const text = `select pg_backend_pid() as pid, (pg_current_wal_insert_lsn() - '0/0')::float8 as wal`;
  const [row] = await rowsOf<{ pid: number; wal: number }>(client, text);
  if (!row || process.platform !== 'linux') throw new Error('this benchmark reads /proc, so it needs Linux');
  // `readCpu` counts in ticks of 10 ms, which is too coarse for one statement.
  const nanoseconds = parseInt(await readFile(`/proc/${row.pid}/schedstat`, 'utf8'), 10);
  return { cpu: nanoseconds / 1_000, wal: row.wal };
}

async function costOf(client: pg.Client, statement: string): Promise<Cost> {
  const before = await readCounters(client);
  await client.query(statement);
  const after = await readCounters(client);
  return { cpu: (after.cpu - before.cpu) / ROWS, wal: (after.wal - before.wal) / ROWS };
}

async function measure(client: pg.Client, width: number): Promise<string[][]> {
  const pairs = new Map<string, Pair[]>();
  for (let n = 0; n < PAIRS; n += 1) {
    await client.query(
      `create table plain (id bigint primary key, amount integer, note text); create table attached (like plain including all)`,
    );
    await runPlan(client, await planAttach(client, ['public.attached']));
    // No further checkpoint falls into a round, so neither side pays for full-page images.
    await client.query('checkpoint');
    for (const [name, statementOf] of Object.entries(STATEMENTS)) {
      const on = (table: string) => costOf(client, statementOf(table, width));
      const pair =
        n % 2
          ? { plain: await on('plain'), attached: await on('attached') }
          : { attached: await on('attached'), plain: await on('plain') };
      pairs.set(name, [...(pairs.get(name) ?? []), pair]);
    }
    await client.query('drop table plain, attached; drop schema ingestion cascade');
  }
  return [...pairs].map(([name, all]) => [
    `${name}, ${width} bytes of text`,
    ...cellsOf(all, 'cpu'),
    ...cellsOf(all, 'wal'),
  ]);
}

function cellsOf(pairs: readonly Pair[], what: keyof Cost): string[] {
  const median = (values: number[], digits: number) =>
    (values.toSorted((a, b) => a - b)[PAIRS >> 1] ?? NaN).toFixed(digits);
  const factors = pairs.map(({ plain, attached }) => attached[what] / plain[what]);
  const range = what === 'cpu' ? ` (${Math.min(...factors).toFixed(1)} to ${Math.max(...factors).toFixed(1)})` : '';
  const sides = (['plain', 'attached'] as const).map((side) => pairs.map((pair) => pair[side][what]));
  return [...sides.map((values) => median(values, what === 'cpu' ? 1 : 0)), median(factors, 1) + range];
}

const machine = await describeSurroundings();
await withFolder(async (folder) => {
  const [port = 0] = await freePorts(1);
  const server = await startPostgres({
    ...{ name: 'source', folder: join(folder, 'source'), port, password: newPassword() },
    env: { ...process.env, [DATA_FOLDER_VARIABLE]: folder },
    databases: ['source'],
    grants: ['pg_checkpoint'],
    settings: { autovacuum: 'off', max_wal_size: '8GB', checkpoint_timeout: '1h' },
  });
  const client = new pg.Client(server.url('source'));
  await client.connect();
  const [versions] = await rowsOf<object>(
    client,
    `select split_part(current_setting('server_version'), ' ', 1) as postgres`,
  );
  const rows: string[][] = [];
  for (const width of WIDTHS) rows.push(...(await measure(client, width)));
  await client.end();
  const of = `with statements of ${inWords(ROWS)} rows, as the median of ${PAIRS} pairs`;
  await keepResult(
    { name: 'triggers', of, surroundings: { ...machine, ...versions }, head: HEAD, rows },
    { name: 'latest-triggers', isLatest: true },
  );
});
process.exit(0);
