import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createClosers } from '../../runtime/lifecycle.ts';
import { describeLogin } from './login.ts';

const LINK = 'http://127.0.0.1:8000/#token=made-up';

async function surroundings() {
  const folder = await mkdtemp(join(tmpdir(), 'desk-login-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  return { folder, file: join(folder, 'login-link-8000'), closers: createClosers(pino({ level: 'silent' })) };
}

test('a terminal shows the link', async () => {
  const { folder, closers } = await surroundings();
  expect(await describeLogin(LINK, folder, { closers }, true)).toContain(LINK);
  expect(await readdir(folder)).toEqual([]);
});

test('without a terminal, the link is in a private file until the desk stops', async () => {
  const { folder, file, closers } = await surroundings();
  await writeFile(file, 'the link of a desk that was killed', { mode: 0o644 });
  const line = await describeLogin(LINK, folder, { closers }, false);
  expect(line).toContain(file);
  expect(line).not.toContain('made-up');
  expect(await readFile(file, 'utf8')).toBe(`${LINK}\n`);
  expect((await stat(file)).mode & 0o777).toBe(0o600);
  await closers.closeAll();
  expect(await readdir(folder)).toEqual([]);
});

test('if the file cannot be written, the output has a remedy instead of the link', async () => {
  const { file, closers } = await surroundings();
  await writeFile(file, '');
  const line = await describeLogin(LINK, join(file, 'desk'), { closers }, false);
  expect(line).toContain('Set DESK_OPERATOR_PASSWORD');
  expect(line).not.toContain('made-up');
});
