// Reads the description of one of our schemas. It is generated from a migrated database, so new objects are covered automatically.
import { join } from 'node:path';
import { listSqlFolder, readSqlFile } from '../../runtime/package-files.ts';
import { rememberingAll } from '../../runtime/remembering.ts';

/** An object that belongs to a table. `sql` creates it. */
interface Part {
  name: string;
  table: string;
  sql: string;
}

/** All names include their schema, except those of columns and parts. */
export interface Description {
  tables: { name: string; columns: string[] }[];
  views: string[];
  /** The sequences that belong to no column. */
  sequences: { name: string; sql: string }[];
  constraints: Part[];
  indexes: Part[];
  /** `isAlways` is true if the trigger also fires with `session_replication_role = replica`. */
  triggers: (Part & { calls: string; isAlways: boolean })[];
}

export const readDescription = rememberingAll(async (schemaFile: string): Promise<Description> => {
  const text = await readSqlFile(schemaFile);
  const all = (pattern: RegExp, within = text) => [...within.matchAll(pattern)];
  const tables = all(/^CREATE TABLE ([\w.]+) \(\n([^]*?)\n\)/gm);
  const constraint = /^ +(CONSTRAINT (\w+) .*?),?$/gm;
  return {
    tables: tables.map(([, name = '', body = '']) => ({
      name,
      columns: all(/(?<=^ +|, )[a-z_]+(?= [a-z])/gm, body.replaceAll(constraint, '')).map(([column]) => column),
    })),
    views: all(/^-- VIEW ([\w.]+)/gm).map(([, name = '']) => name),
    sequences: all(/^CREATE SEQUENCE ([\w.]+)[^;]*/gm).map(([sql, name = '']) => ({ name, sql })),
    constraints: tables.flatMap(([, table = '', body = '']) =>
      all(constraint, body).map(([, sql = '', name = '']) => ({ name, table, sql: `ALTER TABLE ${table} ADD ${sql}` })),
    ),
    indexes: all(/^CREATE (?:UNIQUE )?INDEX (\w+) ON ([\w.]+).*(?=;)/gm).map(([sql, name = '', table = '']) => ({
      name,
      table,
      sql,
    })),
    triggers: all(/^CREATE (?:CONSTRAINT )?TRIGGER (\w+) .*? ON ([\w.]+) .* FUNCTION ([\w.]+).*(?=;)/gm).map(
      ([sql, name = '', table = '', calls = '']) => {
        const isAlways = text.includes(`ALTER TABLE ${table} ENABLE ALWAYS TRIGGER ${name};`);
        return { name, table, sql, calls, isAlways };
      },
    ),
  };
});

/** Joins the SQL files of a folder, in the order of their names. */
export async function readSqlFolder(folder: string): Promise<string> {
  const files = (await listSqlFolder(folder)).sort();
  return (await Promise.all(files.map((file) => readSqlFile(join(folder, file))))).join('\n');
}

/** Maps each view to its latest definition, in the order of their creation. `schema.sql` lacks them, because each server version prints them differently. */
export async function readViews(migrations: string): Promise<Map<string, string>> {
  const found = (await readSqlFolder(migrations)).matchAll(/^create (?:or replace )?view ([\w.]+)[^]*?(?=;$)/gm);
  return new Map([...found].map(([sql, name = '']) => [name, sql]));
}

/** One of our schemas, and the files that define it. */
export interface OwnSchema {
  schema: string;
  schemaFile: string;
  /** The folder of its migrations. */
  folder: string;
  functions?: Functions;
}

export interface Functions {
  /** Its files run in the order of their names, and each statement must be repeatable and name the schema of its objects. */
  folder: string;
  /** Grows with each change of the sources. A process leaves the functions of a higher version alone. */
  version: number;
  /** Describes the triggers and indexes that use the functions. */
  schemaFile: string;
}
