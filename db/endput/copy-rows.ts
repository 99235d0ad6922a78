import type { Row } from '../../messages/kind.ts';
import { copyIn } from '../bulk.ts';
import { type PoolClient, rowsOf } from '../pool.ts';

/** For fewer rows, checking the table takes longer than COPY saves. */
export const FEWEST_COPIED = 50;

/** A row that a handler returned. `messageId` is undefined if the table has no such column. */
export interface NewRow {
  messageId: string | undefined;
  row: Row;
}

/**
 * Inserts rows into a user's table with COPY, and resolves with their number. Resolves with undefined and writes nothing if COPY would not
 * be faster than an insert from JSON, or if its result could differ.
 */
export async function copyRows(
  client: PoolClient,
  table: string,
  columns: readonly string[],
  rows: readonly NewRow[],
): Promise<number | undefined> {
  if (rows.length < FEWEST_COPIED) return undefined;
  const names = rows[0]?.messageId === undefined ? columns : ['message_id', ...columns];
  const text = (await isPlainTable(client, table, names)) ? linesOf(columns, rows) : undefined;
  if (text === undefined) return undefined;
  return copyIn(client, `copy ${table} (${names.join(', ')}) from stdin`, Buffer.from(text));
}

/**
 * COPY ignores rules, refuses views and row-level security, and overrides identity columns. It also parses a string for a JSON column, which
 * an insert stores as a JSON string. The answer is not cached, because the table can change at any time.
 */
async function isPlainTable(client: PoolClient, table: string, columns: readonly string[]): Promise<boolean> {
  const [plain] = await rowsOf<{ columns: number }>(client, {
    name: 'count_plain_columns',
    text: `
      select count(*)::int as columns
        from pg_class c join pg_attribute a on a.attrelid = c.oid join pg_type t on t.oid = a.atttypid
       where c.oid = to_regclass($1) and c.relkind in ('r', 'p') and not c.relhasrules and not c.relrowsecurity
         and a.attname = any ($2::name[]) and a.attidentity <> 'a' and a.attgenerated = ''
         and t.typtype in ('b', 'e') and t.typcategory <> 'A' and t.typname not in ('json', 'jsonb')`,
    values: [table, columns],
  });
  return plain?.columns === columns.length;
}

function linesOf(columns: readonly string[], rows: readonly NewRow[]): string | undefined {
  let text = '';
  for (const { messageId, row } of rows) {
    let line = messageId;
    for (const name of columns) {
      const field = fieldOf(row[name]);
      if (field === undefined) return undefined;
      line = line === undefined ? field : `${line}\t${field}`;
    }
    text += `${line ?? ''}\n`;
  }
  // UTF-8 would silently replace half of a surrogate pair.
  return text.isWellFormed() ? text : undefined;
}

const SPECIAL = /[\\\t\n\r]/;
const ESCAPES: Record<string, string> = { '\\': '\\\\', '\t': '\\t', '\n': '\\n', '\r': '\\r' };

function fieldOf(value: Row[string] | undefined): string | undefined {
  if (typeof value === 'string')
    return SPECIAL.test(value) ? value.replaceAll(new RegExp(SPECIAL, 'g'), (one) => ESCAPES[one] ?? one) : value;
  if (value === null) return '\\N';
  return typeof value === 'boolean' || Number.isFinite(value) ? String(value) : undefined;
}
