import { spawn } from 'node:child_process';
import { defineKind, sendIn } from 'order-ingestion';
import { expect, onTestFinished, test } from 'vitest';
import { nodeProgram } from '../local/services/node-program.ts';
import { createApplicationPool } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { openConsumers } from './consumers.fixture.ts';
import { data, RESULTS } from './scheduler/jobs.fixture.ts';

const PROGRAM = ['--inspect=127.0.0.1:0', ...(await nodeProgram('test/harness/paused-application.ts'))];
const CLOCKS = {
  HANDLER_TIMEOUT: '2s',
  STORE_TIMEOUT: '4s',
  OUTAGE_HOLD: '3s',
  LEASE_TIME: '4s',
  RABBITMQ_HEARTBEAT: '2',
};

test.each([
  ['a breakpoint in store keeps its delivery and its transaction', 'store', 10, 'SIGCONT'],
  ['a breakpoint in a handler keeps its lease', 'handle', 6, 'SIGCONT'],
  ['another consumer takes over from one that is killed at a breakpoint', 'handle', 2, 'SIGKILL'],
] as const)('%s', async (_, name, seconds, signal) => {
  const { urls, env, query, start, publisher, untilStates } = await openConsumers();
  await query(RESULTS);
  const pool = createApplicationPool({ connectionString: urls.endput });
  onTestFinished(() => pool.end());
  const child = spawn(process.execPath, PROGRAM, { env: { ...process.env, ...env, ...CLOCKS, BREAKPOINTS: 'on' } });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text: Buffer) => (output += text.toString()));
  await eventually(() => expect(output).toMatch(/a debugger can pause this process.*"consuming"/s));

  const elsewhere: string[] = [];
  const job = defineKind({ name: 'job', data, handle: (message) => void elsewhere.push(message.name) });
  await (name === 'store' ? publisher.send(job, { name }) : sendIn(pool, job, { name }));
  await eventually(() => expect(output).toContain('pausing'));
  await start([job]);
  // The poll that grants this job comes after all clocks have run out.
  await sendIn(pool, job, { name: 'witness' }, { delay: `${seconds}s` });
  await eventually(() => expect(elsewhere).toContain('witness'));
  expect(elsewhere).toEqual(['witness']);

  child.kill(signal);
  await untilStates({ stored: 2 });
  expect(await query('select distinct attempt from messages')).toEqual([{ attempt: 1 }]);
  expect(elsewhere).toEqual(signal === 'SIGKILL' ? ['witness', name] : ['witness']);
  expect(await query('select name from public.results')).toEqual(signal === 'SIGKILL' ? [] : [{ name }]);
});
