import type { Plugin } from 'esbuild';
import { createHash } from 'node:crypto';
import { accessSync, constants, existsSync } from 'node:fs';
import { mkdir, readFile, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ROOT } from '../runtime/data-folder.ts';
import { CodedError } from '../runtime/errors.ts';
import { replaceFile } from '../runtime/replace-file.ts';
import { compileModules } from './modules.ts';
import { OWN_COPY, ownIndex } from './own-copy.ts';
import { installCommand } from './package-manager.ts';
import { tsconfigOf } from './toolchain.ts';

/** Whether Node runs TypeScript natively (22.18 and later). */
export const RUNS_TYPESCRIPT = Boolean((process.features as { typescript?: string | false }).typescript);

/** Compiled output goes under `node_modules` so that package imports resolve. Each project gets its own folder, in case `node_modules` is shared. */
const project = createHash('sha256').update(ROOT).digest('hex').slice(0, 12);
const COMPILED = isReadOnly(join(ROOT, 'node_modules'))
  ? join(ROOT, '.local', 'compiled')
  : join(ROOT, 'node_modules', '.cache', 'order-ingestion', project);

/** Whether a folder exists but is not writable, for example because root installed the packages. */
function isReadOnly(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    return false;
  } catch {
    return existsSync(folder);
  }
}

const compiled = new Map<string, Promise<string>>();

/**
 * Compiles a TypeScript file and its local imports when Node cannot run them natively. Resolves with the output path, or rejects on a
 * compile error. The result is cached, whereas a loader would use more memory and add a second to every startup.
 */
export function compile(file: string): Promise<string> {
  const path = resolve(ROOT, file);
  const before = compiled.get(path) ?? Promise.resolve('');
  // Recompile if the last attempt failed, or if a package install deleted the output.
  const program = before.catch(() => '').then((result) => (existsSync(result) ? result : write(path)));
  compiled.set(path, program);
  return program;
}

/** Clears the in-memory cache. Until this is called, `compile` returns the same output even if the sources change. */
export const forgetCompiled = (): void => compiled.clear();

/** Builds a cache key from the source files' modification times. The compiled output is reused until the key changes. */
const timesOf = async (files: readonly string[]): Promise<string> =>
  JSON.stringify(
    await Promise.all(files.map(async (file) => [file, (await stat(file).catch(() => undefined))?.mtimeMs])),
  );

async function isCurrent(program: string, inputs: string): Promise<boolean> {
  try {
    const known = await readFile(inputs, 'utf8');
    const files = (JSON.parse(known) as [string, number][]).map(([file]) => file);
    return existsSync(program) && (await timesOf(files)) === known;
  } catch {
    return false;
  }
}

/**
 * The folder for compiled output. The hash covers this package's path, which the output embeds and an upgrade can change (as with pnpm),
 * and the options of tsconfig.json, which may come from other files.
 */
function folderOf(file: string): string {
  const key = JSON.stringify([file, ownIndex(), tsconfigOf(dirname(file))]);
  return join(COMPILED, createHash('sha256').update(key).digest('hex').slice(0, 12));
}

/** Loads the compiler, which is an optional dependency. Rejects with a `CodedError` if it is missing. */
export const requireCompiler = (purpose: string) =>
  import('esbuild').catch((cause: unknown) => {
    const what = `Node ${process.versions.node} cannot run ${purpose} without a compiler: run ${installCommand(ROOT, 'esbuild')}`;
    throw new CodedError('ESBUILD_MISSING', what, { cause });
  });

/** Lists the entry files that exist, plus their local imports. If compiling fails, the list may be partial, and `isComplete` is false. */
export async function listImports(entries: readonly string[]): Promise<{ files: string[]; isComplete: boolean }> {
  const { build } = await requireCompiler('--watch');
  const entryPoints = entries.map((file) => resolve(ROOT, file)).filter((file) => existsSync(file));
  const files = new Set([...entryPoints, join(ROOT, 'tsconfig.json')]);
  const listing: Plugin = {
    name: 'listing',
    setup: (compiler) => compiler.onLoad({ filter: /./ }, ({ path }) => void files.add(path)),
  };
  const isComplete = await build({
    ...{ absWorkingDir: ROOT, entryPoints, outdir: COMPILED, write: false, bundle: true, packages: 'external' },
    ...{ platform: 'node', format: 'esm', logLevel: 'silent', plugins: [listing, OWN_COPY] },
  }).then(
    () => entryPoints.length > 0,
    () => false,
  );
  return { files: [...files], isComplete };
}

const compileInMemory = async (file: string) =>
  compileModules(file, folderOf(file), (await requireCompiler(file)).build);

/** Like `compile`, but returns the files if it cannot write them, as in a read-only container. Rejects with a `CodedError` if the compiler is missing. */
export async function compileAnywhere(file: string) {
  const { stop } = await requireCompiler(file);
  try {
    if (!isReadOnly(ROOT) && !isReadOnly(COMPILED)) return { program: await compile(file), files: [] };
  } catch (error) {
    if (!Object.hasOwn(error as object, 'syscall')) throw error;
  } finally {
    // esbuild runs as a child process. Stopping it frees its memory.
    await stop();
  }
  const { files } = await compileInMemory(file).finally(stop);
  return { program: join(folderOf(file), 'main.mjs'), files };
}

async function write(file: string): Promise<string> {
  const program = join(folderOf(file), 'main.mjs');
  const inputs = join(folderOf(file), 'inputs.json');
  if (await isCurrent(program, inputs)) return program;
  const { files, read } = await compileInMemory(file);
  const times = await timesOf(read);
  // Another process may be using these files, so replace each one atomically. Write the main file after its imports, and the cache key last.
  const isMain = ({ path }: { path: string }) => Number(path === program);
  files.sort((a, b) => isMain(a) - isMain(b));
  for (const { path, text } of [...files, { path: inputs, text: times }]) {
    // Keep `.local` private to its owner, because it also holds data.
    await mkdir(dirname(path), { recursive: true, mode: path.includes('node_modules') ? 0o777 : 0o700 });
    await replaceFile(path, text);
  }
  return program;
}
