// Reads how a project builds its own code, so that `init` and our compiler treat its files in the same way.
import { getTsconfig, type TsConfigResult } from 'get-tsconfig';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { ConfigurationError } from '../runtime/configuration.ts';

/** Returns the path of the nearest file with this name, in `folder` or above it. */
function findUp(folder: string, name: string): string | undefined {
  if (existsSync(join(folder, name))) return join(folder, name);
  return dirname(folder) === folder ? undefined : findUp(dirname(folder), name);
}

/** Throws a `ConfigurationError` if the file is invalid. */
export function readManifest(path: string): Record<string, unknown> {
  try {
    return JSON.parse(readFileSync(path, 'utf8').trim()) as Record<string, unknown>;
  } catch (error) {
    throw new ConfigurationError(`${path} is not valid JSON: ${(error as Error).message}`);
  }
}

/** Whether the file's extension or its package.json makes it an ES module. */
export function isModule(file: string): boolean {
  if (/\.[cm][jt]s$/.test(file)) return /\.m[jt]s$/.test(file);
  const manifest = findUp(dirname(file), 'package.json');
  return manifest !== undefined && readManifest(manifest).type === 'module';
}

/** Returns the nearest tsconfig.json, merged with those that it extends. */
export function tsconfigOf(folder: string): TsConfigResult | undefined {
  const path = findUp(folder, 'tsconfig.json');
  if (path === undefined) return undefined;
  try {
    return getTsconfig(dirname(path)) ?? undefined;
  } catch {
    // A deployment may lack the package that the file extends. Only this option is unsafe to miss.
    const emitDecoratorMetadata = /^[^/\n]*"emitDecoratorMetadata"\s*:\s*true/m.test(readFileSync(path, 'utf8'));
    return { path, config: { compilerOptions: { emitDecoratorMetadata } } };
  }
}

/**
 * How the project runs a file: as an ES module, compiled to CommonJS, or through a framework's bundler. `init` sets `module` to `preserve` in
 * projects that have no build of their own.
 */
export function buildOf(file: string): 'module' | 'commonjs' | 'bundler' {
  const tsconfig = isModule(file) ? undefined : tsconfigOf(dirname(file));
  const module = tsconfig?.config.compilerOptions?.module?.toLowerCase() ?? 'commonjs';
  if (!tsconfig || module === 'preserve') return 'module';
  return module.startsWith('es') ? 'bundler' : 'commonjs';
}

/** Whether the code uses a variable that only CommonJS and our compiler define. */
export const needsCommonJs = (code: string): boolean =>
  /\b(__dirname|__filename|require\()/.test(code) && !code.includes('import.meta');

/** Returns the subfolder to which `rootDir` confines a project's code, if any. */
export function rootDirOf(folder: string): string | undefined {
  const { path = '', config } = tsconfigOf(folder) ?? {};
  const rootDir = config?.compilerOptions?.rootDir;
  const inside = rootDir && relative(folder, resolve(dirname(path), rootDir));
  return inside && !inside.startsWith('..') ? inside : undefined;
}

/** Returns the `outDir` of the project's own tsconfig.json. One in a folder above may build another project. */
function outDirOf(folder: string): string | undefined {
  const path = join(folder, 'tsconfig.json');
  if (!existsSync(path)) return undefined;
  // `tsconfigOf` omits the option if a deployment lacks the package that the file extends.
  const [, written] = /^[^/\n]*"outDir"\s*:\s*"([^"]+)"/m.exec(readFileSync(path, 'utf8')) ?? [];
  const outDir = tsconfigOf(folder)?.config.compilerOptions?.outDir ?? written;
  return outDir && relative(folder, resolve(folder, outDir));
}

/** The folders that may hold the config, relative to the project and in order of precedence. */
export function configPlaces(folder: string): Record<'source' | 'compiled', string[]> {
  const outputs = [outDirOf(folder) ?? [], 'dist', 'build'].flat();
  return {
    source: [...new Set(['.', 'src', rootDirOf(folder) ?? '.'])],
    compiled: [...new Set(outputs.flatMap((output) => [join(output), join(output, 'src')]))],
  };
}

const JAVASCRIPT = ['js', 'mjs', 'cjs'];

const pathsIn = (places: string[], extensions: string[]): string[] =>
  places.flatMap((place) => extensions.map((extension) => join(place, `ingestion.config.${extension}`)));

/** The possible paths of the config that the user writes, relative to the project and in order of precedence. */
export const configPaths = (folder: string): string[] =>
  pathsIn(configPlaces(folder).source, ['ts', 'mts', ...JAVASCRIPT]);

/** Ignores the output of a build, which may be left over from a deleted config. */
export const findSourceConfig = (folder: string): string | undefined =>
  configPaths(folder).find((path) => existsSync(join(folder, path)));

/** Returns the config to load. A compiled one is the last resort, for deployments without sources. */
export const findConfig = (folder: string): string | undefined =>
  findSourceConfig(folder) ??
  pathsIn(configPlaces(folder).compiled, JAVASCRIPT).find((path) => existsSync(join(folder, path)));
