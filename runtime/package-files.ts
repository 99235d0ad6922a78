// Finds the files of this package. In the bundle of an application they are missing, so the build also puts our SQL into the code.
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { ConfigurationError } from './configuration.ts';

/** The build defines this as JSON: a list with the path and the text of each SQL file. */
declare const EMBEDDED_SQL: string | undefined;
const json = typeof EMBEDDED_SQL === 'string' ? EMBEDDED_SQL : undefined;

/** This file is one folder below the package root, in the sources and in `dist`. In a CommonJS bundle, the URL is undefined. */
const here = import.meta.url;
const isBundled = json !== undefined && !(here && existsSync(new URL('../tables/capture/schema.sql', here)));

/** The build resolves the URL of each source against this one. In a bundle, it is fictitious, so that no file of the application is mistaken for ours. */
export const PACKAGE_URL = isBundled ? pathToFileURL('/bundled/order-ingestion/') : new URL('..', here);

const embedded = new Map(
  (isBundled ? (JSON.parse(json) as [string, string][]) : []).map(([path, text]) => [
    fileURLToPath(new URL(path, PACKAGE_URL)),
    text,
  ]),
);
const embeddedIn = (folder: string) =>
  [...embedded.keys()].filter((path) => dirname(path) === folder).map((path) => basename(path));

/** Reads an SQL file of this package or of a kind. */
export const readSqlFile = async (file: URL | string): Promise<string> =>
  embedded.get(typeof file === 'string' ? file : fileURLToPath(file)) ?? readFile(file, 'utf8');

export async function listSqlFolder(folder: string): Promise<string[]> {
  const names = embeddedIn(folder);
  return names.length > 0 ? names : readdir(folder);
}

/** Throws a `ConfigurationError` in a bundle. `what` names a function that needs package files other than SQL. */
export function refuseInBundle(what: string): void {
  if (isBundled)
    throw new ConfigurationError(
      `${what} cannot run in a bundle, because it needs the files of its package. Mark the package as external (in esbuild, --external:order-ingestion), and install it beside the bundle`,
    );
}

/** Throws a `ConfigurationError` if a bundle was deployed without the SQL files of its kinds. */
export function requireFilesInBundle(kinds: Iterable<{ name: string; schema?: URL; migrations?: URL }>): void {
  if (!isBundled) return;
  for (const { name, schema, migrations } of kinds)
    for (const url of [schema, migrations])
      if (url && !String(url).startsWith(PACKAGE_URL.href) && !existsSync(url))
        throw new ConfigurationError(
          `kind "${name}" needs ${String(url)}, which is missing. Bundlers leave out SQL files, so copy it there`,
        );
}
