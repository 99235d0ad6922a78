// Migrations that build an index while reads and writes continue. PostgreSQL cannot do that in a transaction.
import type pg from 'pg';
import { rowsOf } from './pool.ts';

/** `name` and `table` are SQL identifiers, as the statement spells them. */
interface ConcurrentIndex {
  sql: string;
  name: string;
  table: string;
}

const NAME = String.raw`(?:"[^"]+"|[^\s"(.]+)`;
// `if not exists` is required, because a process may crash after the build and before it has recorded the migration.
const STATEMENT = new RegExp(
  String.raw`^\s*create\s+(?:unique\s+)?index\s+concurrently\s+if\s+not\s+exists\s+(${NAME})\s+on\s+(?:only\s+)?(${NAME}(?:\.${NAME})?)`,
  'i',
);

export const withoutComments = (sql: string): string => sql.replaceAll(/--.*|\/\*[^]*?\*\//g, ' ');

/** Recognizes a file that begins with `create index concurrently if not exists`. PostgreSQL refuses it if another statement follows. */
export function concurrentIndexOf(sql: string): ConcurrentIndex | undefined {
  const [, name, table] = STATEMENT.exec(withoutComments(sql)) ?? [];
  return name && table ? { sql, name, table } : undefined;
}

/** Builds the index, unless a valid one has its name. Call it outside a transaction. */
export async function buildIndex(client: pg.Client, index: ConcurrentIndex, searchPath?: string): Promise<void> {
  // The build waits for all older transactions, which blocks no reads or writes. A timeout would only discard its work.
  const previous = await changeSettings(client, {
    lock_timeout: '0',
    statement_timeout: '0',
    transaction_timeout: '0',
    ...(searchPath !== undefined && { search_path: searchPath }),
  });
  try {
    await dropIfInvalid(client, index);
    await client.query(index.sql);
  } catch (error) {
    // An invalid index can slow down writes, and a unique one can reject them. If the connection is lost, the next run drops it.
    await dropIfInvalid(client, index).catch(() => undefined);
    await changeSettings(client, previous).catch(() => undefined);
    throw error;
  }
  await changeSettings(client, previous);
}

/** An interrupted build leaves an invalid index behind, which `if not exists` would accept. */
async function dropIfInvalid(client: pg.Client, { name, table }: ConcurrentIndex): Promise<void> {
  const [invalid] = await rowsOf<{ name: string }>(
    client,
    `select indexrelid::regclass::text as name from pg_index join pg_class c on c.oid = indexrelid
      where indrelid = to_regclass($1) and relname = (parse_ident($2))[1]::name and not indisvalid`,
    [table, name],
  );
  if (invalid) await client.query(`drop index concurrently ${invalid.name}`);
}

/** Changes settings of the session, and resolves with their previous values. Skips those that this version of PostgreSQL lacks. */
async function changeSettings(client: pg.Client, settings: Record<string, string>): Promise<Record<string, string>> {
  const rows = await rowsOf<{ name: string; setting: string }>(
    client,
    'select name, setting, set_config(name, value, false) from pg_settings join json_each_text($1) on key = name',
    [settings],
  );
  return Object.fromEntries(rows.map(({ name, setting }) => [name, setting]));
}
