import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { defineConfig } from './config.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { CodedError, isError, reasonOf } from '../../runtime/errors.ts';
import { compile } from '../../config/compile.ts';
import type { Config, ConfigDefinition } from '../../config/define.ts';
import { importFile } from '../../config/import-file.ts';
import { installCommand } from '../../config/package-manager.ts';
import { configPlaces, findConfig } from '../../config/toolchain.ts';

/**
 * Loads the given config, or else `ingestion.config.ts` in the project folder or its compiled form. Throws a `ConfigurationError`
 * if it is missing or invalid.
 */
export async function loadConfig(given?: string): Promise<Config> {
  const name = given ?? findConfig(ROOT);
  if (name === undefined) throw new ConfigurationError(explainAbsence());
  const file = given === undefined ? join(ROOT, name) : resolve(given);
  if (!existsSync(file)) throw new ConfigurationError(`There is no file ${file}. Check its path`);
  try {
    const found = defaultOf(await importFile(file)) as Config | ConfigDefinition | undefined;
    if (found === undefined)
      throw new ConfigurationError('it has no default export: use export default defineConfig(...)');
    return found.kinds instanceof Map ? (found as Config) : defineConfig(found as ConfigDefinition);
  } catch (error) {
    const isOurs = isError(error) && 'code' in error && error.code === 'CONFIGURATION_INVALID';
    const place = isOurs ? undefined : placeOf(error);
    const isUnplaced = error instanceof SyntaxError && place === undefined;
    const reason = isUnplaced ? await explainSyntax(file, error) : adviseOnPackage(reasonOf(error));
    throw new ConfigurationError(`${name} cannot be used:\n${reason}${place ? `\n    ${place}` : ''}`, {
      cause: error,
    });
  }
}

function explainAbsence(): string {
  const { source, compiled } = configPlaces(ROOT);
  return (
    `There is no ingestion.config.ts in ${ROOT} or in its folder ${source.slice(1).join(' or ')}, ` +
    `and no compiled ingestion.config.js in ${compiled.join(', ')}.\n` +
    'Run this command in the folder of your project, or create the file with\nnpx order-ingestion init'
  );
}

/** If a module was compiled to CommonJS, Node takes all of `exports` as its default export. */
function defaultOf(imported: unknown): unknown {
  const { default: found } = imported as { default?: { __esModule?: boolean; default?: unknown } };
  return found?.__esModule ? found.default : found;
}

/** Returns the first stack frame in the user's project. Also matches the location line at the top of a syntax error's stack. */
const placeOf = (error: unknown): string | undefined =>
  (isError(error) ? (error.stack ?? '') : '')
    .split('\n')
    .map((line) => line.trim())
    .find((line) => /^(at |file:)/.test(line) && line.includes(ROOT) && !line.includes('node_modules'));

/** Node does not report the location of a JavaScript syntax error, so compile the file to find it. */
async function explainSyntax(file: string, error: SyntaxError): Promise<string> {
  try {
    await compile(file);
  } catch (found) {
    if (!(found instanceof CodedError)) return reasonOf(found);
  }
  return `${error.message}. If it uses import and export, set "type": "module" in package.json, or name it ingestion.config.mjs`;
}

/** Appends advice to a "Cannot find package" error. Omits the importer's path if it is a compiled file. */
const adviseOnPackage = (reason: string): string =>
  reason.replace(
    /^(Cannot find package '([^']+)')(?: imported from \S*\/(?:node_modules|compiled)\/\S*)?(.*)$/m,
    (_, start: string, name: string, rest: string) =>
      // Do not suggest npm install for a path alias, because that could install an unrelated, untrusted package.
      isInProject(name)
        ? `${start}${rest}. This looks like a file of your project. Check that it exists, and that paths in tsconfig.json leads to it. Paths only apply to a config in TypeScript`
        : `${start}${rest}. Run ${installCommand(ROOT, name)} if it is a package, or else check paths in tsconfig.json`,
  );

/** Whether an unresolved import looks like a path alias: it is not a valid package name, or it matches a tsconfig `paths` key. */
function isInProject(name: string): boolean {
  const configs = readdirSync(ROOT).filter((file) => /^tsconfig.*\.json$/.test(file));
  const text = configs.map((file) => readFileSync(join(ROOT, file), 'utf8')).join();
  const paths = [...text.matchAll(/"paths"\s*:\s*\{([^}]*)/g)].flatMap(([, body = '']) => [
    ...body.matchAll(/"([^"*]+)(\*?)[^"]*"\s*:/g),
  ]);
  return (
    /^(@\/|[~$])/.test(name) ||
    paths.some(([, key = '', star]) => `${key}/`.startsWith(`${name}/`) || (star === '*' && name.startsWith(key)))
  );
}
