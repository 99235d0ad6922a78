import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpus } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { ROOT } from '../../runtime/data-folder.ts';
import { installByApt, thisMachine } from '../../local/install.ts';
import { runChecks } from './checks.ts';
import { findBrowserForTests } from '../harness/chromium.ts';
import { outputOf } from '../../local/services/process.ts';
import { withoutSettings } from '../harness/environment.ts';

/** The projects of `vitest.config.ts` that each command runs. Each project belongs to exactly one command. */
export const PROJECTS = {
  test: ['unit', 'integration'],
  'test-more': ['e2e', 'random-faults'],
  'test-frameworks': ['frameworks'],
  'test-matrix': ['third-party', 'other-brokers', 'faults'],
  'test-docker': ['docker'],
} as const;

/** With `files`, only the test files whose paths contain one of these texts. */
interface Selection {
  projects: readonly string[];
  files?: readonly string[];
}

/**
 * What `make test-matrix` repeats on another version of Node: the unit tests, which are quick, and those that load configs and programs
 * of users, install the package, or follow the main path.
 */
export const ON_OTHER_NODE: Selection = {
  projects: ['unit', 'integration', 'e2e', 'third-party'],
  files: ['.unit.test.ts', 'config/', 'cli/words.', 'test/package/', 'test/e2e/examples.', 'test/journeys/main-job.'],
};
/** Node 24, which the containers use, or the oldest supported version. */
const OTHER_NODE = process.version.startsWith('v24.') ? '20.19' : '24';

type Form = keyof typeof PROJECTS | 'check' | 'lint';

const VITEST = join(ROOT, 'node_modules', 'vitest', 'vitest.mjs');

/** The Makefile's commands for checks and tests run this file after installing the requirements. */
if (import.meta.filename === process.argv[1]) {
  const form = process.argv[2] as Form;
  const before = busySeconds();
  const code = await runTests(form);
  console.log(
    `\nmake ${form} took ${process.uptime().toFixed()} s, and ${(busySeconds() - before).toFixed()} s of CPU on the whole machine.`,
  );
  process.exit(code);
}

/** The CPU time of the whole machine, because servers and containers are not always our children. */
function busySeconds(): number {
  return cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0) / 1_000;
}

/**
 * Runs the checks of a command, and then its tests. Resolves with the exit code, which is 1 if anything failed. If
 * TEST_RESULT_FILE is set, vitest also writes its results there as JSON, and those of the other version of Node to a file
 * next to it.
 */
async function runTests(form: Form): Promise<number> {
  if (form === 'test-more') await installBrowser();
  // Settings for a running system must not affect the tests.
  const env = withoutSettings(process.env);
  // These two are meant for the tests: they name a server, and plugins for another one.
  for (const name of ['KAFKA_URL', 'RABBITMQ_PLUGINS_DIR']) if (process.env[name]) env[name] = process.env[name];
  const withOneBroker = { ...env, TEST_RABBITMQ_DIRS: undefined };
  const otherNode = form === 'test-matrix' ? findOtherNode(env) : undefined;

  let vitest: ChildProcess | undefined;
  let stoppedBy: NodeJS.Signals | undefined;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      stoppedBy = signal;
      // Running checks end with this process.
      if (!vitest) process.exit(130);
      // The terminal sends Ctrl-C to vitest too.
      if (signal !== 'SIGINT') vitest.kill(signal);
    });
  }
  if (form === 'lint') return (await runChecks(env)) ? 0 : 1;
  if (form === 'check' && !(await runChecks(env))) return 1;
  const passes = async (node: string, { projects, files = [] }: Selection, env: NodeJS.ProcessEnv, file?: string) => {
    const result = file ? ['--reporter=json', `--outputFile.json=${file}`] : [];
    const args = [
      'run',
      '--reporter=default',
      '--reporter=./test/runners/times-reporter.ts',
      '--reporter=./test/runners/unhandled-reporter.ts',
      ...projects.map((project) => `--project=${project}`),
      ...result,
      ...files,
    ];
    vitest = spawn(node, [VITEST, ...args], { cwd: ROOT, env, stdio: 'inherit' });
    const [code] = (await once(vitest, 'exit')) as [number | null];
    return code === 0;
  };
  const file = env.TEST_RESULT_FILE;
  const projects = form === 'check' ? ['unit'] : PROJECTS[form];
  const usesAllBrokers = form === 'test-matrix' || form === 'test-frameworks';
  let hasPassed = await passes(process.execPath, { projects }, usesAllBrokers ? env : withOneBroker, file);
  const node = stoppedBy ? undefined : await otherNode;
  if (node === '') console.log(`\nnpm could not install Node ${OTHER_NODE}, so the tests on it are SKIPPED.`);
  if (node) {
    console.log(`\nRepeating some tests on Node ${OTHER_NODE}.`);
    // The command of the installed package finds Node on the PATH.
    const there = { ...withOneBroker, TEST_TYPESCRIPT: '6', PATH: `${dirname(node)}${delimiter}${env.PATH ?? ''}` };
    hasPassed = (await passes(node, ON_OTHER_NODE, there, file && `${file}.other-node`)) && hasPassed;
  }
  if (stoppedBy) return 130;
  return hasPassed ? 0 : 1;
}

/** Returns the path of the other version of Node, which npm downloads, or an empty string if that fails. */
async function findOtherNode(env: NodeJS.ProcessEnv): Promise<string> {
  const args = ['--yes', `--package=node@${OTHER_NODE}`, 'node', '-p', 'process.execPath'];
  return (await outputOf('npx', args, { env, timeout: 600_000 })).trim();
}

/**
 * Installs Chromium for the browser tests, on Debian as root. Otherwise tells the user that these tests are skipped. A missing
 * browser is not an error, because nothing else needs one.
 */
async function installBrowser(): Promise<void> {
  if (findBrowserForTests() !== undefined) return;
  const { isRoot, packageManager } = thisMachine();
  let why: string | undefined = 'Install it to run them; on Debian as root this happens automatically.';
  if (packageManager === 'apt-get' && isRoot)
    why = await installByApt(['chromium'], () => findBrowserForTests() !== undefined, { say: console.log });
  if (why !== undefined) console.log(`Chromium is not installed, so the browser tests will be SKIPPED. ${why}`);
}
