import { randomUUID } from 'node:crypto';
import module from 'node:module';
import { isAbsolute } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ROOT } from '../runtime/data-folder.ts';
import { CodedError, reasonOf } from '../runtime/errors.ts';
import { compile, compileAnywhere, RUNS_TYPESCRIPT } from './compile.ts';
import { OWN_IMPORT, ownEntry } from './own-copy.ts';
import { installCommand } from './package-manager.ts';
import { importAsProject, tryLinking } from './project-loader.ts';
import { buildOf, needsCommonJs } from './toolchain.ts';

type Context = Record<string, unknown> & { parentURL?: string | undefined };
type Next<Result> = (name: string, context: Context) => Result;
interface Loaded {
  format: string;
  source?: string | Uint8Array | undefined;
  shortCircuit?: true;
}
interface Hooks {
  resolve: (specifier: string, context: Context, next: Next<{ url: string }>) => unknown;
  load: (url: string, context: Context, next: Next<Loaded>) => Loaded;
}
const { registerHooks } = module as unknown as { registerHooks?: (hooks: Hooks) => void };

/**
 * Imports a project file consistently across Node versions. For TypeScript, it prefers the project's loader, then Node itself, and then our
 * compiler. It chooses before any project code runs.
 */
export async function importFile(file: string): Promise<unknown> {
  const url = pathToFileURL(file).href;
  const loaded = file.endsWith('ts') && (await importAsProject(file));
  if (loaded) return loaded;
  const loader = createLoader();
  if (!file.endsWith('ts')) return import(url);
  if (!RUNS_TYPESCRIPT || !loader) return importCompiled(pathToFileURL(await compile(file)).href);

  const failure = await tryLinking(url);
  const isLinkedModule = failure === undefined && buildOf(file) !== 'commonjs';
  if (isLinkedModule && (await loader.linksLazyImports()) && !loader.hasCommonJs()) return import(url);
  let compiled;
  try {
    compiled = await compileAnywhere(file);
  } catch (error) {
    // If the static imports have linked, run the file natively anyway. What Node cannot load may be optional or type-only.
    if (failure === undefined) return import(url);
    if (!(error instanceof CodedError)) throw error;
    const advice = `If it uses enums, paths from tsconfig.json or imports without .ts, run ${installCommand(ROOT, 'esbuild')}`;
    throw new CodedError(error.code, `${reasonOf(failure)}\n${advice}`, { cause: failure });
  }
  await loader.finishLinking();
  for (const { path, text } of compiled.files) loader.provide(pathToFileURL(path).href, text);
  return importCompiled(pathToFileURL(compiled.program).href);
}

function importCompiled(url: string): Promise<unknown> {
  // Makes stack traces point to the TypeScript sources.
  process.setSourceMapsEnabled(true);
  return import(url);
}

const IN_PROJECT = /^file:(?!.*\/node_modules\/)/;
const LAZY_IMPORT = /(?<!typeof )\bimport\(\s*(['"])([^'"\\\n]+)\1\s*\)/g;

/**
 * Registers hooks that load the project's TypeScript files as ES modules, even if package.json has `"type": "commonjs"` (the `npm init` default). The
 * hooks also resolve this package to the running copy, so that it is never loaded twice. Returns undefined if Node is too old.
 */
function createLoader() {
  if (!registerHooks) return undefined;
  /** Maps in-memory module URLs to their source code. */
  const provided = new Map<string, string>();
  const lazyImports: { specifier: string; parent: string }[] = [];
  const imported = new Set<string>();
  let hasCommonJs = false;
  registerHooks({
    resolve: (specifier, context, next) => {
      const url = isAbsolute(specifier) ? pathToFileURL(specifier).href : specifier;
      if (provided.has(url)) return { url, shortCircuit: true };
      const found = OWN_IMPORT.test(specifier)
        ? { url: ownEntry(specifier), shortCircuit: true }
        : next(specifier, context);
      if (found.url.startsWith('file:') && IN_PROJECT.test(context.parentURL ?? '')) imported.add(found.url);
      return found;
    },
    load: (url, context, next) => {
      const source = provided.get(url);
      if (source !== undefined)
        return { format: url.endsWith('.cjs') ? 'commonjs' : 'module', source, shortCircuit: true };
      if (!IN_PROJECT.test(url) || !/\.m?ts$/.test(url)) return next(url, context);
      const loaded = next(url, { ...context, format: 'module-typescript' });
      const text = Buffer.from(loaded.source ?? '').toString();
      for (const [, , specifier = ''] of text.matchAll(LAZY_IMPORT)) lazyImports.push({ specifier, parent: url });
      hasCommonJs ||= needsCommonJs(text);
      return loaded;
    },
  });

  /** Evaluates `source` as a module, resolving its imports relative to `parent`. */
  const run = (source: string, parent: string): Promise<unknown> => {
    const url = `${parent}?${randomUUID()}`;
    provided.set(url, source);
    return import(url);
  };

  return {
    /** Whether a linked file uses a variable that only CommonJS and our compiler define. */
    hasCommonJs: (): boolean => hasCommonJs,
    provide: (url: string, source: string): void => void provided.set(url, source),
    /** A failed link leaves the modules that it has reached half loaded, and `require` refuses those. This runs none of them. */
    async finishLinking(): Promise<void> {
      for (const url of imported) await tryLinking(url);
    },
    /** Whether Node can also load the linked files' dynamic imports. Packages are only resolved, not parsed. */
    async linksLazyImports(): Promise<boolean> {
      // The list grows while we iterate, because linking a file can reveal more dynamic imports.
      for (const { specifier, parent } of lazyImports) {
        const url = await run(`export default import.meta.resolve(${JSON.stringify(specifier)});`, parent).then(
          (found) => (found as { default: string }).default,
          () => undefined,
        );
        if (url === undefined || (IN_PROJECT.test(url) && (await tryLinking(url)) !== undefined)) return false;
      }
      return true;
    },
  };
}
