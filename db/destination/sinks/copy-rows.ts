import pg from 'pg';
import type { Row } from '../../../messages/message-kind.ts';
import type { Statement } from '../../together.ts';
import { type NewRow, textOfScalar, unquoted } from './row-json.ts';

/** Below this many rows, checking whether the table is suitable for COPY takes more time than COPY saves. */
export const FEWEST_COPIED = 50;

/** Rows for a user's table. */
export interface NewRows {
  table: string;
  columns: readonly string[];
  rows: readonly NewRow[];
}

const namesOf = ({ columns, rows }: NewRows) =>
  (rows[0]?.messageId === undefined ? columns : ['message_id', ...columns]).map(unquoted);

/**
 * Returns a row if COPY is equivalent to an insert from JSON for this table. COPY ignores rules, rejects views and row-level security, and
 * overrides identity columns. It also parses every string bound for a JSON column, whereas the insert stores most as JSON strings. Do not
 * cache the result, because the table can change at any time.
 */
export const findPlainTable = (rows: NewRows): Statement => ({
  name: 'find_plain_table',
  text: `
    select from pg_class c join pg_attribute a on a.attrelid = c.oid join pg_type t on t.oid = a.atttypid
     where c.oid = to_regclass($1) and c.relkind in ('r', 'p') and not c.relhasrules and not c.relrowsecurity
       and a.attname = any (array(select json_array_elements_text($2::json))::name[]) and a.attidentity <> 'a' and a.attgenerated = ''
       and t.typtype in ('b', 'e') and t.typcategory <> 'A' and t.typname not in ('json', 'jsonb')
    having count(*) = $3`,
  values: [rows.table, JSON.stringify(namesOf(rows)), String(namesOf(rows).length)],
});

/** Builds a COPY for a plain table. Returns undefined if COPY might store any value differently than an insert from JSON would. */
export function copyRows(rows: NewRows, names: readonly string[] = namesOf(rows)): Statement | undefined {
  const lines = linesOf(rows);
  if (lines === undefined) return undefined;
  return {
    text: `copy ${rows.table} (${names.map(pg.escapeIdentifier).join(', ')}) from stdin`,
    data: () => Buffer.from(lines),
  };
}

function linesOf({ columns, rows }: NewRows): string | undefined {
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
  // Encoding to UTF-8 would silently replace lone surrogates.
  return text.isWellFormed() ? text : undefined;
}

const SPECIAL = /[\\\t\n\r]/;
const ESCAPES: Record<string, string> = { '\\': '\\\\', '\t': '\\t', '\n': '\\n', '\r': '\\r' };

function fieldOf(value: Row[string] | undefined): string | undefined {
  if (typeof value === 'string')
    return SPECIAL.test(value) ? value.replaceAll(new RegExp(SPECIAL, 'g'), (one) => ESCAPES[one] ?? one) : value;
  return value === null ? '\\N' : textOfScalar(value);
}
