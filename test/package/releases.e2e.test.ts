// Releases before 1.1.0 had no package. The type check of this repository covers their programs, and `examples.e2e.test.ts` runs them.
import { existsSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { runToEnd } from '../../local/services/process.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { releases } from '../releases/released-files.ts';
import { installPackage } from './installed.ts';

const fileOf = (release: string, name: string) => join(ROOT, 'test/releases', release, name);
const packaged = releases.filter((release) => !existsSync(fileOf(release, 'main.ts')));

test('the program of each release compiles against the package, and runs', async () => {
  expect(packaged).toContain('1.1.0');
  const { folder, remove } = await installPackage();
  onTestFinished(remove);
  const node = (name: string, args: string[]) => runToEnd({ name, file: process.execPath, args, cwd: folder });
  for (const release of packaged) await cp(fileOf(release, 'program.ts'), join(folder, `${release}.mts`));

  const options =
    '--ignoreConfig --strict --noUncheckedIndexedAccess --skipLibCheck --module nodenext --target es2023 --types node';
  const sources = packaged.map((release) => `${release}.mts`);
  await node('tsc', [join(ROOT, 'node_modules/typescript/bin/tsc'), ...options.split(' '), ...sources]);
  for (const release of packaged) await node(`the program of ${release}`, [`${release}.mjs`]);
});
