import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runToEnd } from '../../local/services/process.ts';
import { ROOT } from '../../runtime/data-folder.ts';

interface Options {
  /** Replaces the folder's tsconfig.json. */
  config?: object;
  version?: string | undefined;
}

/** Runs `tsc` in a folder, and rejects with its errors. TypeScript 6 takes six times as long as 7, so only `make test-all` uses it for everything. */
export async function compileProject(
  cwd: string,
  { config, version = process.env.TEST_TYPESCRIPT }: Options = {},
): Promise<void> {
  if (config) await writeFile(join(cwd, 'tsconfig.json'), JSON.stringify(config));
  const tsc = join(ROOT, 'node_modules', version === '6' ? 'typescript' : 'typescript-7', 'bin/tsc');
  await runToEnd({ name: 'tsc', file: process.execPath, args: [tsc], cwd });
}
