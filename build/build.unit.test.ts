import { rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { buildPrograms, DIST, LAST_BUILD } from './build.ts';

const statsOf = (names: string[]) =>
  Promise.all(
    names.map(async (name) => {
      const { ino, mtimeMs, mode } = await stat(join(DIST, name));
      return { name, ino, mtimeMs, isExecutable: (mode & 0o100) !== 0 };
    }),
  );

test('builds that run at the same time leave unchanged files alone, because other processes may be reading them', async () => {
  const names = await buildPrograms();
  const before = await statsOf(names);
  expect(before.filter(({ isExecutable }) => isExecutable).map(({ name }) => name)).toEqual(['cli.js']);
  await rm(LAST_BUILD, { force: true });
  await Promise.all([buildPrograms(), buildPrograms()]);
  expect(await statsOf(names)).toEqual(before);
});

test('a build removes an SQL file whose source is gone, because processes would still run it', async () => {
  await buildPrograms();
  // No process reads this folder, so the file cannot disturb other tests.
  const stale = join(DIST, 'db', 'gone.sql');
  await writeFile(stale, 'select 1');
  await rm(LAST_BUILD, { force: true });
  await buildPrograms();
  await expect(stat(stale)).rejects.toMatchObject({ code: 'ENOENT' });
});
