import type { OutputFile, Plugin } from 'esbuild';
import { createHash } from 'node:crypto';
import { accessSync, constants, existsSync } from 'node:fs';
import { mkdir, readFile, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { ROOT } from '../runtime/data-folder.ts';
import { CodedError } from '../runtime/logger.ts';
import { replaceFile } from '../runtime/replace-file.ts';

/** Whether Node runs TypeScript natively, as it does from version 22.18 on. */
export const RUNS_TYPESCRIPT = Boolean((process.features as { typescript?: string | false }).typescript);

/** Compiled programs go inside `node_modules`, so that they find their packages. Projects may share `node_modules`, so each gets a folder. */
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

/**
 * Returns the file that programs import as `order-ingestion`: `../index.js` in the package, or the one in `dist` when we run from source. We avoid
 * `import.meta.resolve`, because loaders and the hooks in `import-file.ts` change its result.
 */
export function ownIndex(): string {
  const [built, ofSources] = ['../index.js', '../dist/index.js'].map((path) => new URL(path, import.meta.url));
  return fileURLToPath((built && existsSync(built) ? built : ofSources) ?? '');
}

/** The entry points of this package, as programs import them. */
export const OWN_IMPORT = /^order-ingestion(?:\/(testing|webhooks))?$/;

/** Returns the URL of an entry point in the running copy of this package. */
export const ownEntry = (specifier: string): string =>
  new URL(`${OWN_IMPORT.exec(specifier)?.[1] ?? 'index'}.js`, pathToFileURL(ownIndex())).href;

const compiled = new Map<string, Promise<string>>();

/**
 * Compiles a TypeScript file and its project imports for when Node cannot run them, and returns the path of the result. This takes a tenth of a
 * second, whereas a loader costs memory and a second at each start. Rejects on a compile error.
 */
export function compile(file: string): Promise<string> {
  const path = resolve(ROOT, file);
  const before = compiled.get(path) ?? Promise.resolve('');
  // Compiles again if the last attempt failed, or if installing packages has deleted the result.
  const program = before.catch(() => '').then((result) => (existsSync(result) ? result : write(path)));
  compiled.set(path, program);
  return program;
}

/** Clears the cache of `compile`, which otherwise returns the same program even if its sources have changed. */
export const forgetCompiled = (): void => compiled.clear();

/** Serializes the modification times of a program's sources. The compiled program is reused as long as they stay the same. */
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

/** The hash includes the path of this package, because compiled programs contain it and an upgrade can change it, as with pnpm. */
const folderOf = (file: string): string =>
  join(COMPILED, createHash('sha256').update(`${file}\n${ownIndex()}`).digest('hex').slice(0, 12));

/** Loads the compiler, which is an optional dependency. Rejects with a `CodedError` if it is missing. */
export const requireCompiler = (purpose: string) =>
  import('esbuild').catch((cause: unknown) => {
    const what = `Node ${process.versions.node} cannot run ${purpose} without a compiler: run npm install esbuild`;
    throw new CodedError('ESBUILD_MISSING', what, { cause });
  });

/** Lists the existing `entries` and the project files that they import. If a file does not compile, the list includes it but is incomplete. */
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
    ...{ platform: 'node', format: 'esm', logLevel: 'silent', plugins: [listing, PROJECT_PLUGIN] },
  }).then(
    () => entryPoints.length > 0,
    () => false,
  );
  return { files: [...files], isComplete };
}

async function bundle(file: string) {
  const { build } = await requireCompiler(file);
  return build({
    ...{ absWorkingDir: ROOT, entryPoints: { main: file }, outdir: folderOf(file), outExtension: { '.js': '.mjs' } },
    ...{ write: false, metafile: true },
    // Dynamic imports stay separate files.
    ...{ bundle: true, splitting: true, packages: 'external' },
    ...{ platform: 'node', format: 'esm', target: `node${process.versions.node}`, logLevel: 'silent' },
    ...{ sourcemap: 'inline', sourcesContent: false },
    define: {
      'import.meta.url': 'urlOfSource',
      'import.meta.dirname': 'folderOfSource',
      'import.meta.filename': 'pathOfSource',
    },
    plugins: [PROJECT_PLUGIN],
  });
}

/** Like `compile`, but writes nothing, because containers may be read-only. Rejects with a `CodedError` if the compiler is missing. */
export async function compileInMemory(file: string): Promise<{ program: string; files: OutputFile[] }> {
  const { outputFiles } = await bundle(file);
  // esbuild runs as a child process. Stopping it frees its memory.
  await (await import('esbuild')).stop();
  return { program: join(folderOf(file), 'main.mjs'), files: outputFiles };
}

async function write(file: string): Promise<string> {
  const program = join(folderOf(file), 'main.mjs');
  const inputs = join(folderOf(file), 'inputs.json');
  if (await isCurrent(program, inputs)) return program;
  const { outputFiles, metafile } = await bundle(file);
  // The compiler also reads tsconfig.json, but does not list it.
  const read = [...Object.keys(metafile.inputs), 'tsconfig.json'];
  const times = await timesOf(read.map((path) => resolve(ROOT, path)));
  // Another process may run or compile the same program, so each file is replaced atomically, with the main file and inputs.json last.
  const isMain = ({ path }: { path: string }) => Number(path === program);
  const files = outputFiles.toSorted((a, b) => isMain(a) - isMain(b));
  for (const { path, contents } of [...files, { path: inputs, contents: times }]) {
    // `.local` also stores data, which only its owner may read.
    await mkdir(dirname(path), { recursive: true, mode: path.includes('node_modules') ? 0o777 : 0o700 });
    await replaceFile(path, contents);
  }
  return program;
}

const PROJECT_PLUGIN: Plugin = {
  name: 'ours',
  setup: (compiler) => {
    // A constant in the first line holds the path of the source, so that compiled code still finds the files next to it.
    compiler.onLoad({ filter: /\.m?ts$/ }, async ({ path }) => {
      const [url, folder] = [pathToFileURL(path).href, dirname(path)].map((text) => JSON.stringify(text));
      const constants = `const urlOfSource = ${url}, folderOfSource = ${folder}, pathOfSource = ${JSON.stringify(path)};`;
      return { contents: `${constants}${await readFile(path, 'utf8')}`, loader: 'ts' };
    });
    // Resolves to the running copy of this package, so that a process never loads two copies.
    compiler.onResolve({ filter: OWN_IMPORT }, ({ path }) => ({ path: ownEntry(path), external: true }));
  },
};
