import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { writeChangedFunctions } from './sql-functions.ts';

const define = (signature: string, body: string) =>
  `create or replace function ingestion.${signature} returns text language plpgsql as $$ begin ${body}; end $$;\n`;

test('only functions whose code differs from their last migration are written to the next one', async () => {
  const migrations = await mkdtemp(join(tmpdir(), 'functions-'));
  onTestFinished(() => rm(migrations, { recursive: true }));
  const sources = join(migrations, 'sources');
  await mkdir(sources);
  const [reverted, added] = [define('f(a text)', `return '-- 1'`), define('g()', 'return 3')];
  await writeFile(join(migrations, '0001_first.sql'), reverted + define('f(a int)', 'return a'));
  await writeFile(join(migrations, '0009_second.sql'), define('f(a text)', `return '-- 2'`));
  await writeFile(join(sources, 'all.sql'), reverted + define('f(a int)', `-- It's the same.\n return a`) + added);

  const file = join(migrations, '0010_generated_functions.sql');
  expect(await writeChangedFunctions(sources, migrations)).toBe(file);
  expect((await readFile(file, 'utf8')).replace(/^-- Generated .*\n\n/, '')).toBe(`${reverted}\n${added}`);
  expect(await writeChangedFunctions(sources, migrations)).toBeUndefined();
});
