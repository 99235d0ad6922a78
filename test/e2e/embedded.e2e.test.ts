import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, inject, onTestFinished, test } from 'vitest';
import { nodeProgram } from '../../local/services/node-program.ts';
import { createPublisher } from '../../rabbitmq/app-publisher.ts';
import { createDatabase } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { createSharedSystem } from '../harness/system.ts';
import { startTraceCollector } from '../harness/trace-collector.ts';

/** Creates empty servers, and returns a function that starts an application on them. */
async function openSystem(program: string) {
  const args = await nodeProgram(`test/harness/${program}.ts`);
  const system = await createSharedSystem({ sources: 1, createDestination: createDatabase });
  onTestFinished(() => system.stop());
  const { urls } = system;
  const start = (more: Record<string, string> = {}) => {
    const env = {
      ...process.env,
      LOCAL_DIR: join(inject('services').folder, 'application'),
      RABBITMQ_URL: urls.rabbitmq,
      RABBITMQ_MANAGEMENT_URL: urls.management,
      DESTINATION_DATABASE_URL: urls.endput,
      ATTEMPT_LOG_URL: urls.attemptLog,
      REDIS_URL: urls.redis,
      SYSTEM: system.systemName(0),
      SOURCE_DATABASE_URL: urls.sources[0],
      ...OPEN_DESK,
      STOP_TIMEOUT: '2m',
      ...more,
    };
    const child = spawn(process.execPath, args, { env });
    onTestFinished(() => void child.kill('SIGKILL'));
    const output = { stdout: '', stderr: '' };
    child.stdout.on('data', (chunk: Buffer) => (output.stdout += chunk.toString()));
    child.stderr.on('data', (chunk: Buffer) => (output.stderr += chunk.toString()));
    const ended = once(child, 'close').then(() => child.signalCode ?? child.exitCode);
    return { child, output, ended };
  };
  return { system, start };
}

test('services inside an application change nothing global, drain when they stop, and leave nothing open', async () => {
  const { system, start } = await openSystem('host-application');
  const collector = await startTraceCollector();
  onTestFinished(() => collector.close());
  const { output, ended } = start({ COLLECTOR: collector.url });
  expect(await ended, output.stderr).toBe(0);

  const report = JSON.parse(output.stdout) as Record<string, unknown>;
  expect(report.during).toEqual(report.before);
  expect(report.after).toEqual(report.before);
  expect(report).toMatchObject({
    statuses: [200, 200, 200],
    ports: [null, expect.any(Number)],
    takenPort: 'EADDRINUSE',
    aborted: Array(3).fill('START_ABORTED'),
    drained: ['ada'],
    handled: ['ada', 'grace'],
  });
  expect(report.stopped).toBeUndefined();
  expect(report.metrics).toContain('consumer_attempts_total{outcome="succeeded"} 1');
  expect(report.logged).toContainEqual(
    expect.objectContaining({ component: 'consumer', kind: 'mail', to: 'ada', msg: 'sent' }),
  );
  expect(await system.endput('select state from ingestion.messages')).toEqual(Array(2).fill({ state: 'stored' }));
});

test('a message that crashes the application becomes a dead letter, and one that ran beside it is not blamed', async () => {
  const { system, start } = await openSystem('crashing-application');
  let application = start();
  await eventually(() => expect(application.output.stdout).toContain('"consuming"'));
  const publisher = createPublisher(system.urls.rabbitmq, { timeout: 600_000 });
  for (const kind of ['innocent', 'deadly']) await publisher.send(kind, {}, { key: kind });
  await publisher.close();

  let crashes = 0;
  const ends = "select kind, state, reason from ingestion.messages where state <> 'waiting' order by kind";
  const hasCrashed = () => application.child.signalCode === 'SIGKILL';
  for (; crashes <= 6; crashes += 1) {
    await eventually(async () => {
      if (!hasCrashed()) expect(await system.endput(ends), application.output.stderr).toHaveLength(2);
    });
    if (!hasCrashed()) break;
    application = start();
  }
  expect(await system.endput(ends)).toEqual([
    { kind: 'deadly', state: 'dead', reason: 'consumer_crashed' },
    { kind: 'innocent', state: 'stored', reason: null },
  ]);
  // It crashes twice in its lane, three times in the quarantine, and once in storeDead.
  expect(crashes).toBeLessThanOrEqual(6);
  expect(
    await system.endput("select from ingestion.messages where error_message like '%storeDead failed: %crashed again'"),
  ).toHaveLength(1);
  application.child.kill('SIGTERM');
  expect(await application.ended, application.output.stderr).toBe(0);
});
