import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { findProcess } from './process.ts';

/** Starts a server that ignores SIGINT, and prints the PID of that server's child. */
const PARENT = `
  import { startProcess } from '${new URL('process.ts', import.meta.url).href}';
  import { startWatchdog } from '${new URL('watchdog.ts', import.meta.url).href}';
  startWatchdog(process.argv[1]);
  const args = ['-c', 'trap "" INT; sleep 600 & echo $!; wait'];
  startProcess({ name: 'server', file: 'sh', args, onLine: (line) => console.log(line) });`;

test('servers and their folder do not outlive a parent whose process group is killed', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'watchdog test-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const parent = spawn(process.execPath, ['--import', 'tsx', '--input-type=module', '--eval', PARENT, folder], {
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [pid] = (await once(createInterface(parent.stdout), 'line')) as [string];
  expect(await findProcess(Number(pid))).toBeDefined();

  process.kill(-Number(parent.pid), 'SIGKILL');
  await eventually(async () => expect(await findProcess(Number(pid))).toBeUndefined());
  await eventually(() => expect(existsSync(folder)).toBe(false));
});
