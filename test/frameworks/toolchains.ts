// Builds the programs in `services/`, in the user's cache. A build is reused until its source changes.
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { cp, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { installByApt, thisMachine } from '../../local/install.ts';
import { runToEnd } from '../../local/services/process.ts';

export type Words = [program: string, ...args: string[]];

export interface Toolchain {
  /** Resolves with the reason why this machine cannot build the service, if there is one. */
  whyMissing: () => Promise<string | undefined>;
  /** These commands run in a copy of the service's folder. */
  build: Words[];
}

const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'order-ingestion-tests', 'frameworks');

const succeeds = (...[program, ...args]: Words) => spawnSync(program, args).status === 0;
const needs =
  (what: string, ...checks: Words[]) =>
  () =>
    Promise.resolve(checks.every((check) => succeeds(...check)) ? undefined : `${what} is not installed`);

export const PYTHON: Toolchain = {
  whyMissing: needs('python3 with pip', ['python3', '-m', 'pip', '--version']),
  build: [['python3', '-m', 'pip', 'install', '--quiet', '--target', '.', '--requirement', 'requirements.txt']],
};

export const GO: Toolchain = {
  whyMissing: needs('Go', ['go', 'version']),
  build: [
    ['go', 'mod', 'tidy'],
    ['go', 'build', '-o', 'service'],
  ],
};

export const JAVA: Toolchain = {
  whyMissing: needs('a JDK with Maven', ['javac', '--version'], ['mvn', '--version']),
  build: [
    ['mvn', '-B', '-q', 'dependency:copy-dependencies', '-DincludeScope=runtime', '-DoutputDirectory=libs'],
    ['javac', '-parameters', '-cp', 'libs/*', '-d', '.', 'Billing.java'],
  ],
};

const SYMFONY_PACKAGES = [
  ...['cli', 'xml', 'mbstring', 'amqp'].map((name) => `php-${name}`),
  ...['messenger', 'amqp-messenger', 'framework-bundle', 'console', 'yaml', 'serializer', 'property-access'].map(
    (name) => `php-symfony-${name}`,
  ),
];
const hasSymfony = () => succeeds('dpkg', '--status', ...SYMFONY_PACKAGES);

export const PHP: Toolchain = {
  async whyMissing() {
    if (hasSymfony()) return undefined;
    const { isRoot, packageManager } = thisMachine();
    if (isRoot && packageManager === 'apt-get')
      return installByApt(SYMFONY_PACKAGES, hasSymfony, { say: () => undefined });
    return `it needs these packages of Debian: ${SYMFONY_PACKAGES.join(' ')}`;
  },
  build: [],
};

const builds = new Map<string, Promise<string>>();

/** Resolves with the folder of the build. */
export function build(service: string, toolchain: Toolchain): Promise<string> {
  const folder = builds.get(service) ?? buildIfChanged(service, toolchain);
  builds.set(service, folder);
  return folder;
}

async function buildIfChanged(service: string, toolchain: Toolchain): Promise<string> {
  const source = join(import.meta.dirname, 'services', service);
  const files = readdirSync(source).map((file) => readFileSync(join(source, file), 'utf8'));
  const version = hash('sha256', JSON.stringify([files, toolchain.build]), 'hex').slice(0, 12);
  const cwd = join(CACHE, `${service}-${version}`);
  if (existsSync(join(cwd, 'ready'))) return cwd;
  // An interrupted build starts over.
  await rm(cwd, { recursive: true, force: true });
  await cp(source, cwd, { recursive: true });
  for (const [file, ...args] of toolchain.build) await runToEnd({ name: `the build of ${service}`, file, args, cwd });
  await writeFile(join(cwd, 'ready'), '');
  return cwd;
}
