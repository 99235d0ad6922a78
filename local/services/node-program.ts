import { execFile } from 'node:child_process';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { compile, RUNS_TYPESCRIPT } from '../../config/compile.ts';
import { ownIndex } from '../../config/own-copy.ts';
import { resolvePrefixed } from '../../config/settings.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { freePort } from './ports.ts';
import { type Command, startProcess, untilReady } from './process.ts';

/** Caps V8's young generation to save memory. Newer Node versions let it grow to 100 MB, which gains nothing for a stream of small messages. */
export const NODE_OPTIONS: readonly string[] = ['--max-semi-space-size=16'];

export interface Program extends Omit<Command, 'file' | 'args'> {
  /** A CLI command such as `consumer`, or the path to a project file. */
  main: string;
  portName?: string;
  args?: readonly string[];
  nodeOptions?: readonly string[];
}

export async function startProgram({ main, args = [], nodeOptions = [], cwd = ROOT, ...command }: Program) {
  const program = await nodeProgram(main);
  return startProcess({ ...command, file: process.execPath, args: [...nodeOptions, ...program, ...args], cwd });
}

/** Maps each process command to its HTTP port setting. Other programs are assumed to be consumers unless they set `portName`. */
const PORT_NAMES: Record<string, string> = {
  consumer: 'CONSUMER_HTTP_PORT',
  source: 'HTTP_PORT',
  web: 'WEB_HTTP_PORT',
  storefront: 'WEB_HTTP_PORT',
  'kafka-relay': 'KAFKA_RELAY_HTTP_PORT',
};

/** Starts one of our processes on the port from `env`, or on a free port. Call `ready()` on the result to wait until its health check passes. */
export async function startServer(program: Program) {
  const { env = {}, portName = PORT_NAMES[program.main] ?? 'CONSUMER_HTTP_PORT' } = program;
  const settings = resolvePrefixed(env);
  const port = Number(settings[portName] || (await freePort()));
  const child = await startProgram({ ...program, env: { ...env, [portName]: String(port) } });
  const url = `http://${addressOf(settings.HTTP_HOST)}:${port}`;
  // With `partly=true`, a table that cannot be published does not block startup. The source's log and the balance still report it.
  const health = `${url}/health/ready${program.main === 'source' ? '?partly=true' : ''}`;
  const ready = (deadline = 300_000, onReason?: (reason: string) => void) =>
    untilReady(child, () => isHealthy(health), deadline, onReason);
  return { ...child, port, url, ready };
}

/** Converts a listen address to a host that clients can connect to. Wildcard addresses map to loopback. */
export function addressOf(host = '127.0.0.1'): string {
  if (host === '' || host === '0.0.0.0') return '127.0.0.1';
  if (host === '::') return '[::1]';
  return host.includes(':') ? `[${host}]` : host;
}

/** Probes a readiness endpoint. Returns false if it is unreachable, and throws with the reported reason if the process is not ready. */
async function isHealthy(url: string): Promise<boolean> {
  const answer = await fetch(url, { signal: AbortSignal.timeout(5_000) }).catch(() => undefined);
  if (answer === undefined) return false;
  const { reason } = (await answer.json()) as { reason?: string };
  if (!answer.ok) throw new Error(reason ?? `it answers with status ${answer.status}`);
  return true;
}

/** Returns the Node arguments for running one of our commands or a project's program. */
export async function nodeProgram(main: string): Promise<string[]> {
  if (!/\.[jt]s$/.test(main))
    return [...NODE_OPTIONS, '--enable-source-maps', join(dirname(ownIndex()), 'cli.js'), main];
  if (!main.endsWith('.ts')) return [...NODE_OPTIONS, main];
  // Early Node versions with TypeScript support print an experimental warning.
  if (RUNS_TYPESCRIPT && (await runsUncompiled(main)))
    return [...NODE_OPTIONS, '--disable-warning=ExperimentalWarning', main];
  return [...NODE_OPTIONS, '--enable-source-maps', await compile(main)];
}

/**
 * A script that tests whether Node can load a program and its imports, without running them. Node does not check the syntax of CommonJS
 * files at that stage, so the load hook rejects any that contain ESM syntax.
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

/** Whether Node can run a TypeScript program directly. For example, Node does not support enums or extensionless imports. */
const runsUncompiled = (main: string): Promise<boolean> =>
  new Promise((done) => {
    const args = ['--input-type=module', '--eval', LINK, pathToFileURL(resolve(ROOT, main)).href];
    execFile(process.execPath, args, (error) => done(error === null));
  });
