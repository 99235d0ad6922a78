import { execFile } from 'node:child_process';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { compile, ownIndex, RUNS_TYPESCRIPT } from '../../config/compile.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { nameIn } from '../../runtime/released-names.ts';
import { freePort } from './ports.ts';
import { type Command, startProcess, untilReady } from './process.ts';

/**
 * Newer versions of Node let the young generation grow to 100 MB, which does not help with a steady stream of small messages.
 */
export const NODE_OPTIONS: readonly string[] = ['--max-semi-space-size=16'];

export interface Program extends Omit<Command, 'file' | 'args'> {
  /** A command such as `consumer`, or a file of the project. */
  main: string;
  portName?: string;
  args?: readonly string[];
  nodeOptions?: readonly string[];
}

export async function startProgram({ main, args = [], nodeOptions = [], cwd = ROOT, ...command }: Program) {
  const program = await nodeProgram(main);
  return startProcess({ ...command, file: process.execPath, args: [...nodeOptions, ...program, ...args], cwd });
}

/** The commands that run a process, with the setting for its HTTP port. Other programs are consumers, unless they set `portName`. */
const PORT_NAMES: Record<string, string> = {
  consumer: 'CONSUMER_HTTP_PORT',
  source: 'HTTP_PORT',
  web: 'WEB_HTTP_PORT',
  storefront: 'WEB_HTTP_PORT',
  'kafka-relay': 'KAFKA_RELAY_HTTP_PORT',
};

/** Starts one of our processes on the port given in `env`, or on a free one. `ready` rejects like `untilReady`. */
export async function startServer(program: Program) {
  const { env = {}, portName = PORT_NAMES[program.main] ?? 'CONSUMER_HTTP_PORT' } = program;
  const port = Number(env[nameIn(env, portName)] || (await freePort()));
  const child = await startProgram({ ...program, env: { ...env, [nameIn(env, portName)]: String(port) } });
  const url = `http://${addressOf(env.HTTP_HOST)}:${port}`;
  // A stopped table must not keep the system from starting. The source logs it, and the balance shows it.
  const health = `${url}/health/ready${program.main === 'source' ? '?partly=true' : ''}`;
  const ready = (deadline = 300_000, onReason?: (reason: string) => void) =>
    untilReady(child, () => isHealthy(health), deadline, onReason);
  return { ...child, port, url, ready };
}

/** Returns the address at which to reach a server that listens on `host`. A wildcard address includes the loopback address. */
export function addressOf(host = '127.0.0.1'): string {
  if (host === '' || host === '0.0.0.0') return '127.0.0.1';
  if (host === '::') return '[::1]';
  return host.includes(':') ? `[${host}]` : host;
}

/** Whether one of our processes is ready. If it answers that it is not, throws with the reason that it gives. */
async function isHealthy(url: string): Promise<boolean> {
  const answer = await fetch(url, { signal: AbortSignal.timeout(5_000) }).catch(() => undefined);
  if (answer === undefined) return false;
  const { reason } = (await answer.json()) as { reason?: string };
  if (!answer.ok) throw new Error(reason ?? `it answers with status ${answer.status}`);
  return true;
}

/** Returns the arguments with which Node runs a command of ours, or a program of the project. */
export async function nodeProgram(main: string): Promise<string[]> {
  if (!/\.[jt]s$/.test(main))
    return [...NODE_OPTIONS, '--enable-source-maps', join(dirname(ownIndex()), 'cli.js'), main];
  if (!main.endsWith('.ts')) return [...NODE_OPTIONS, main];
  // The first versions that run TypeScript print a warning about it.
  if (RUNS_TYPESCRIPT && (await runsUncompiled(main)))
    return [...NODE_OPTIONS, '--disable-warning=ExperimentalWarning', main];
  return [...NODE_OPTIONS, '--enable-source-maps', await compile(main)];
}

/**
 * Links a program and its imports, and exits before any of them runs. Node does not check CommonJS files when it links them, so those that
 * contain the syntax of ES modules are refused here.
 */
const LINK = String.raw`
  import { registerHooks } from 'node:module';
  registerHooks({ load: (url, context, next) => {
    const loaded = next(url, context);
    if (loaded.format === 'commonjs-typescript' && /^(import|export) (?!type )/m.test(loaded.source)) process.exit(1);
    return loaded;
  } });
  const source = 'import "data:text/javascript,process.exit(0)"; import ' + JSON.stringify(process.argv[1]);
  await import('data:text/javascript,' + encodeURIComponent(source));`;

/** Whether Node can run a TypeScript program directly. It cannot run enums, for example, and does not find imports without extensions. */
const runsUncompiled = (main: string): Promise<boolean> =>
  new Promise((done) => {
    const args = ['--input-type=module', '--eval', LINK, pathToFileURL(resolve(ROOT, main)).href];
    execFile(process.execPath, args, (error) => done(error === null));
  });
