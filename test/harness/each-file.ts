// Vitest runs this before each test file.
import fc from 'fast-check';
import { afterAll, beforeEach } from 'vitest';
import { findProcess } from '../../local/services/process.ts';
import type { FileTimes } from '../runners/times-reporter.ts';
import { takeRecentLogs } from './service-logs.ts';

// Property-based tests try the same values in every run, so that a failure can be repeated and no change fails by chance.
fc.configureGlobal({ seed: Number(process.env.TEST_SEED ?? 1) });

beforeEach(({ onTestFailed }) => {
  takeRecentLogs();
  onTestFailed(({ task }) => {
    const [error] = task.result?.errors ?? [];
    const logs = takeRecentLogs();
    if (error && logs !== '') error.message += `\n\nThe last log lines of its services:\n${logs}`;
  });
});

const before = await readClocks();
// Hooks run in reverse order, so this one also measures those of the test file.
afterAll(async ({}, file) => {
  const after = await readClocks();
  file.meta.times = { elapsed: after.elapsed - before.elapsed, cpu: after.cpu - before.cpu };
});

async function readClocks(): Promise<FileTimes> {
  const { user, system } = process.cpuUsage();
  const withChildren = process.platform === 'linux' ? (await findProcess(process.pid))?.cpu : undefined;
  return { elapsed: process.uptime(), cpu: (withChildren ?? user + system) / 1e6 };
}
