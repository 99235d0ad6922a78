import { execFile } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { NOWHERE } from '../doctor/complaints.fixture.ts';
import { createSharedSystem } from '../test/harness/system.ts';

/** Runs the command in this project, whose sources get no default address either. */
const run = (env: Record<string, string>, ...args: string[]) =>
  new Promise<{ code: unknown; text: string }>((resolve) => {
    const variables = { ...process.env, ...NOWHERE, SOURCE_API_URLS: 'none=http://127.0.0.1:1', ...env };
    execFile(process.execPath, ['dist/cli.js', 'doctor', ...args], { env: variables }, (error, stdout) =>
      resolve({ code: error?.code ?? 0, text: stdout }),
    );
  });

test('the exit code says whether something has to be fixed, and --json prints the same findings for scripts', async () => {
  const system = await createSharedSystem({ sources: 1 });
  onTestFinished(() => system.stop());
  const { rabbitmq, management, redis, endput, attemptLog, sources } = system.urls;
  const env = {
    ...{ RABBITMQ_URL: rabbitmq, RABBITMQ_MANAGEMENT_URL: management, REDIS_URL: redis },
    ...{ DESTINATION_DATABASE_URL: endput, ATTEMPT_LOG_URL: attemptLog, SOURCE_DATABASE_URL: sources[0] ?? '' },
  };
  const good = await run(env);
  expect(good).toMatchObject({ code: 0, text: expect.stringMatching(/\n0 problems, \d+ warnings?\n$/) as string });

  const bad = await run({ ...env, REDIS_URL: NOWHERE.REDIS_URL }, '--json');
  expect(bad.code).toBe(1);
  const { ok, findings } = JSON.parse(bad.text) as { ok: boolean; findings: { subject: string; status: string }[] };
  expect(ok).toBe(false);
  expect(findings.filter(({ status }) => status === 'problem')).toMatchObject([
    { subject: 'Redis', check: 'connection' },
  ]);
});
