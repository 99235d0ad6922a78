import { expect, onTestFinished, test } from 'vitest';
import { USER } from '../../local/service.ts';
import { eventually } from '../harness/eventually.ts';
import { startConsumer, startSource, startStorefront, type OurProcess } from '../harness/processes.ts';
import { createSharedSystem } from '../harness/system.ts';
import { tellsSecret, withSecret } from '../harness/secret.ts';

/** Settings for all processes. Each URL contains a password. */
const nowhere = (port: number) => ({
  SYSTEM: 'system_1',
  SOURCE_DATABASE_URL: withSecret(`postgres://127.0.0.1:${port}/none`),
  REDIS_URL: withSecret(`redis://127.0.0.1:${port}`),
  RABBITMQ_URL: withSecret(`amqp://127.0.0.1:${port}`),
  DESTINATION_DATABASE_URL: withSecret(`postgres://127.0.0.1:${port}/none`),
  ATTEMPT_LOG_URL: withSecret(`postgres://127.0.0.1:${port}/none`),
});

function expectNothingTold(started: OurProcess, atLeast = 1): void {
  const lines = started.logLines();
  expect(lines.length).toBeGreaterThanOrEqual(atLeast);
  expect(lines.filter(tellsSecret)).toEqual([]);
}

test('a process that cannot reach its servers reports no password in logs, metrics and readiness', async () => {
  // No server listens on port 1.
  const processes = await Promise.all(
    [startConsumer, startSource, startStorefront].map((start) => start(nowhere(1), false)),
  );
  onTestFinished(async () => {
    await Promise.all(processes.map((started) => started.stop()));
  });
  for (const started of processes) {
    const answer = await eventually(async () => {
      const response = await fetch(`${started.url}/health/ready`);
      expect(response.status).toBe(503);
      expect(started.logLines().join()).toContain('ECONNREFUSED');
      return response.text();
    });
    const metrics = await (await fetch(`${started.url}/metrics`)).text();
    expect(tellsSecret(answer + metrics)).toBe(false);
    expectNothingTold(started);
  }
});

test('a process that its servers refuse does not log the refused password', async () => {
  const system = await createSharedSystem({ sources: 1 });
  onTestFinished(() => system.stop());
  const { sources, redis, rabbitmq, endput, attemptLog } = system.urls;
  const asNobody = (url = '') => url.replace(`//${USER}:`, '//nobody:').replace('//:', '//nobody:');
  const urls = {
    SYSTEM: 'system_1',
    SOURCE_DATABASE_URL: asNobody(sources[0]),
    REDIS_URL: asNobody(redis),
    RABBITMQ_URL: asNobody(rabbitmq),
    DESTINATION_DATABASE_URL: asNobody(endput),
    ATTEMPT_LOG_URL: asNobody(attemptLog),
  };
  const processes = await Promise.all([startConsumer, startSource, startStorefront].map((start) => start(urls, false)));
  onTestFinished(async () => {
    await Promise.all(processes.map((started) => started.stop()));
  });
  for (const started of processes) {
    await eventually(() => expect(started.logLines().join()).toMatch(/password authentication failed|ACCESS_REFUSED/));
    expectNothingTold(started);
  }
});

test('an invalid setting is refused without showing its value', async () => {
  const broken = Object.fromEntries(
    Object.entries(nowhere(1)).map(([name, url]) => [name, name === 'SYSTEM' ? url : url.replace('://', ':/ /')]),
  );
  for (const start of [startConsumer, startSource, startStorefront]) {
    const started = await start(broken, false);
    expect(await started.exited).toBe('ended with exit code 1');
    expect(started.lastLines()).toContain('RABBITMQ_URL');
    expectNothingTold(started);
  }
});
