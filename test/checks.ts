import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { startProcess, SUCCESS } from '../local/services/process.ts';
import { ROOT } from '../runtime/data-folder.ts';

type Check = [title: string, program: string, ...args: string[]];

const FORMAT = ['--check', '--log-level', 'warn', '--cache'];
const LINT = ['--max-warnings', '0'];
/** The compiler itself finds out which files a change affects. */
const TYPES: Check = ['types', 'tsc', '--noEmit', '--incremental', '--tsBuildInfoFile', 'node_modules/.cache/tsc'];
const IMPORTS: Check = ['imports', 'depcruise', '--output-type', 'err-long', '.'];
const PAGE_TYPES: Check = [
  ...(['types of the page', 'tsc', '-p', 'tsconfig.page.json'] as const),
  ...['--incremental', '--tsBuildInfoFile', 'node_modules/.cache/tsc-page'],
];

/**
 * The checks of `make lint`. Rows run in parallel, and the checks of a row one after the other. The linter has no cache, because the
 * result for one file may depend on the types of another.
 */
export const ALL_CHECKS: Check[][] = [
  [['lint', 'eslint', ...LINT, '.']],
  [['format', 'prettier', ...FORMAT, '.'], IMPORTS, TYPES, PAGE_TYPES],
];

/** Files that change the rules for all others. */
const RULES = /^(eslint\.config\.js|tsconfig.*\.json|\.prettier.*|package-lock\.json)$/;

/** The checks of `make check`, which look at the format and the style of these files only. */
export function checksOf(changed: readonly string[]): Check[][] {
  if (changed.some((file) => RULES.test(file))) return ALL_CHECKS;
  const code = changed.filter((file) => /\.[cm]?[jt]s$/.test(file));
  const lint: Check = ['lint', 'eslint', ...LINT, '--no-warn-ignored', '--', ...code];
  const format: Check = ['format', 'prettier', ...FORMAT, '--ignore-unknown', '--', ...changed];
  // Imports and types are always checked, because deleting a file can break others.
  return [[...(changed.length > 0 ? [format] : []), IMPORTS, TYPES, PAGE_TYPES, ...(code.length > 0 ? [lint] : [])]];
}

/** Returns the files that are new, or differ from the commit at which this branch left its upstream branch, or else `main`. */
export function changedFiles(cwd = ROOT): string[] {
  // Inside a hook of git, these variables would override `cwd`.
  const options = {
    cwd,
    encoding: 'utf8',
    env: { ...process.env, GIT_DIR: undefined, GIT_INDEX_FILE: undefined },
  } as const;
  const list = (...args: string[]) => execFileSync('git', args, options).split('\0');
  const forkedAt = (branch: string) => spawnSync('git', ['merge-base', 'HEAD', branch], options).stdout.trim();
  const base = forkedAt('@{upstream}') || forkedAt('main') || 'HEAD';
  const files = [
    ...list('diff', '-z', '--name-only', base),
    ...list('ls-files', '-z', '--others', '--exclude-standard'),
  ];
  return files.filter((file) => file !== '' && existsSync(join(cwd, file)));
}

/** Prints the output of each check that fails. Resolves with true if all have passed. */
export async function runChecks(rows: Check[][], env: NodeJS.ProcessEnv): Promise<boolean> {
  let hasPassed = true;
  const runRow = async (row: Check[]) => {
    for (const [title, name, ...args] of row) {
      const lines: string[] = [];
      const onLine = (line: string) => lines.push(line);
      const file = join(ROOT, 'node_modules', '.bin', name);
      const how = await startProcess({ name: title, file, args, cwd: ROOT, env, onLine }).exited;
      if (how === SUCCESS) continue;
      console.log(`\n${title} ${how}:\n${lines.join('\n')}`);
      hasPassed = false;
    }
  };
  await Promise.all(rows.map(runRow));
  return hasPassed;
}
