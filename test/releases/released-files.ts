import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The releases that have a dump. */
export const releases = readdirSync(import.meta.dirname, { withFileTypes: true }).flatMap((entry) =>
  entry.isDirectory() ? [entry.name] : [],
);

/** The releases whose dump has this file. */
export const releasesWith = (file: string): string[] =>
  releases.filter((release) => existsSync(join(import.meta.dirname, release, file)));

/** The SQL that has built the databases of users: migrations, and the tables of the kinds of messages. By path. */
export const hashSqlFiles = (): Record<string, string> =>
  Object.fromEntries(
    ['db', 'plugins', 'demo']
      .filter((folder) => existsSync(folder))
      .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((file) => join(folder, file)))
      .filter((file) => file.endsWith('.sql') && !file.endsWith('/schema.sql') && !file.includes('/functions/'))
      .sort()
      .map((file) => [file, createHash('sha256').update(readFileSync(file)).digest('hex')]),
  );
