// Locates this package's files. Application bundles do not include them, so the build also embeds our SQL in the code.
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { ConfigurationError } from './configuration.ts';

/** Defined at build time as a JSON array with a `[path, contents]` pair for each SQL file. */
declare const EMBEDDED_SQL: string | undefined;
const json = typeof EMBEDDED_SQL === 'string' ? EMBEDDED_SQL : undefined;

/** This file is one level below the package root, in both the source tree and `dist`. In a CommonJS bundle, the URL is undefined. */
const here = import.meta.url;
const isBundled = json !== undefined && !(here && existsSync(new URL('../tables/capture/schema.sql', here)));

/** The base URL for locating this package's files. Inside a bundle it is a dummy path, so that application files are never mistaken for ours. */
export const PACKAGE_URL = isBundled ? pathToFileURL('/bundled/order-ingestion/') : new URL('..', here);

const embedded = new Map(
  (isBundled ? (JSON.parse(json) as [string, string][]) : []).map(([path, text]) => [
    fileURLToPath(new URL(path, PACKAGE_URL)),
    text,
  ]),
);
const embeddedIn = (folder: string) =>
  [...embedded.keys()].filter((path) => dirname(path) === folder).map((path) => basename(path));

/** Reads an SQL file that belongs to this package or to a kind. */
export const readSqlFile = async (file: URL | string): Promise<string> =>
  embedded.get(typeof file === 'string' ? file : fileURLToPath(file)) ?? readFile(file, 'utf8');

/** Lists the SQL files of a folder, without the hidden ones that editors leave. */
export async function listSqlFolder(folder: string): Promise<string[]> {
  const names = embeddedIn(folder);
  return names.length > 0 ? names : (await readdir(folder)).filter((name) => /^[^.].*\.sql$/.test(name));
}

/** Guards features that need our non-SQL files, which bundles lack. In a bundle, throws a `ConfigurationError` that names the feature. */
export function refuseInBundle(what: string): void {
  if (isBundled)
    throw new ConfigurationError(
      `${what} cannot run in a bundle, because it needs the files of its package. Mark the package as external (in esbuild, --external:order-ingestion), and install it beside the bundle`,
    );
}

/** Throws a `ConfigurationError` if a bundle was deployed without its kinds' SQL files. */
export function requireFilesInBundle(kinds: Iterable<{ name: string; schema?: URL; migrations?: URL }>): void {
  if (!isBundled) return;
  for (const { name, schema, migrations } of kinds)
    for (const url of [schema, migrations])
      if (url && !String(url).startsWith(PACKAGE_URL.href) && !existsSync(url))
        throw new ConfigurationError(
          `kind "${name}" needs ${String(url)}, which is missing. Bundlers leave out SQL files, so copy it there`,
        );
}
