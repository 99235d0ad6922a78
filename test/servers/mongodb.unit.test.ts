import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findOnPath } from '../../local/services/process.ts';

test('MongoDB comes from the PATH or is downloaded once, and otherwise the script says what to install', () => {
  const home = mkdtempSync(join(tmpdir(), 'order-ingestion-servers-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  for (const name of ['bash', 'cp', 'dirname', 'mkdir', 'rm', 'touch'])
    symlinkSync(findOnPath(name) ?? name, join(home, name));
  const provide = (name: string, code: string) =>
    writeFileSync(join(home, name), `#!/bin/sh\n${code}\n`, { mode: 0o755 });
  const env = { PATH: home, HOME: home };
  const start = () =>
    spawnSync(join(import.meta.dirname, 'mongodb'), ['1234', join(home, 'data')], { env, encoding: 'utf8' });

  expect(start().stderr).toContain('mongod is missing. Install it, or install micromamba');

  // The fifth argument is the folder to install into.
  provide('conda', 'mkdir "$5"; exit 3');
  expect(start().status).toBe(3);
  provide('download', 'echo downloaded "$@"');
  provide('conda', 'echo progress; mkdir "$5" "$5/bin" && cp ~/download "$5/bin/mongod"');
  expect(start().stdout).toMatch(/^downloaded .* --port 1234 --bind_ip 127\.0\.0\.1 /);
  provide('conda', 'exit 3');
  expect(start().stdout).toMatch(/^downloaded /);

  provide('mongod', 'echo installed');
  expect(start().stdout).toBe('installed\n');
});
