import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { defineKind, sendIn, Type } from 'order-ingestion';
import { expect, onTestFinished, test } from 'vitest';
import { rowsOf } from '../../db/pool.ts';
import { createDestinationPool } from '../../db/destination/pool.ts';
import { nodeProgram } from '../../local/services/node-program.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { recordingLogger } from '../../test/harness/recording-logger.ts';

const PROGRAM = await nodeProgram('test/harness/poisoned-consumer.ts');
const job = defineKind({ name: 'job', data: Type.Object({ n: Type.Integer() }), handle: () => undefined });

test.each([
  ['a child process', ''],
  ['the application', '1'],
])('without a broker, a job that crashes its consumers is isolated in %s, and dies alone', async (_, EMBEDDED) => {
  const { url, drop } = await createEndput();
  const pool = createDestinationPool(url, { name: 'test', logger: recordingLogger().logger });
  await pool.query('create table public.done (n integer)');
  for (const n of [1, 2, 0, 3, 4]) await sendIn(pool, job, { n });
  const env = { DESTINATION_DATABASE_URL: url, LEASE_TIME: '3s', CONSUMER_HTTP_PORT: '0', EMBEDDED };
  const run = () => spawn(process.execPath, PROGRAM, { env, stdio: 'ignore' }).once('exit', () => (child = run()));
  let child = run();
  onTestFinished(async () => {
    child.removeAllListeners('exit').kill('SIGKILL');
    await once(child, 'exit');
    await pool.end();
    await drop();
  });

  await eventually(async () => expect(await rowsOf(pool, 'select from messages where deaths > 0')).not.toEqual([]));
  const { pid } = child;
  await eventually(async () => {
    const states = 'select state, reason, attempt, count(*)::integer from messages group by 1, 2, 3 order by 4';
    expect(await rowsOf(pool, states)).toEqual([
      { state: 'dead', reason: 'consumer_crashed', attempt: 1, count: 1 },
      { state: 'stored', reason: null, attempt: 1, count: 4 },
    ]);
    expect(await rowsOf(pool, 'select from line')).toEqual([]);
  });
  expect(await rowsOf(pool, 'select n from public.done order by n')).toEqual([1, 2, 3, 4].map((n) => ({ n })));
  expect(await rowsOf(pool, 'select from ingestion_log.attempts')).toHaveLength(5);
  expect(child.pid === pid).toBe(!EMBEDDED);
});
