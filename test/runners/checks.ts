import { join } from 'node:path';
import { startProcess, SUCCESS } from '../../local/services/process.ts';
import { ROOT } from '../../runtime/data-folder.ts';

type Check = [title: string, program: string, ...args: string[]];

/** The types of these examples need their frameworks, so `test/package/frameworks.e2e.test.ts` checks them. */
const WITHOUT_TYPES = ['examples/nestjs', 'examples/nextjs'];

const CHECKS: Check[] = [
  [
    'types and style',
    'oxlint',
    '--type-aware',
    '--type-check',
    ...WITHOUT_TYPES.map((path) => `--ignore-pattern=${path}`),
  ],
  ['style of the examples for frameworks', 'oxlint', ...WITHOUT_TYPES],
  ['format', 'prettier', '--check', '--log-level', 'warn', '--cache', '.'],
  ['imports', 'depcruise', '--output-type', 'err-long', '.'],
];

/** Runs the checks of `make lint` in parallel, and prints the output of each that fails. Resolves with true if all have passed. */
export async function runChecks(env: NodeJS.ProcessEnv): Promise<boolean> {
  const passes = async ([title, name, ...args]: Check) => {
    const lines: string[] = [];
    const onLine = (line: string) => lines.push(line);
    const file = join(ROOT, 'node_modules', '.bin', name);
    const how = await startProcess({ name: title, file, args, cwd: ROOT, env, onLine }).exited;
    if (how !== SUCCESS) console.log(`\n${title} ${how}:\n${lines.join('\n')}`);
    return how === SUCCESS;
  };
  return (await Promise.all(CHECKS.map(passes))).every(Boolean);
}
