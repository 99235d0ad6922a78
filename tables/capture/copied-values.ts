// Detects values that a migration has copied to another column. The catalog cannot show this, so these queries compare the data itself.
import pg from 'pg';
import { isDatabaseError } from '../../db/errors.ts';

/** Minimum lengths for a string to count as copied, by exact match or as a substring. Shorter strings often match by chance. */
export const SHORTEST = { equal: 4, contained: 8 };
/** Matches zeros, JSON null and timestamps. These are often equal by chance, so they are no evidence that a column was copied. */
const COMMON = '^([0.]*$|null$|[0-9-]{10}[ T][0-9:]{8})';
/** Matches values that unrelated tables often share: single words (such as statuses), dates, UUIDs, and JSON containing only flags. */
const ORDINARY = String.raw`^([A-Z]?[a-z_]{1,20}|[A-Z_]{1,20}|\d{4}-\d\d-\d\d|[0-9a-f]{8}-[0-9a-f-]{27}|([][{}, 0]|"\w+":|true|false|null)+)$`;
/** Matches a JSON string. A trailing colon marks it as an object key. */
const QUOTED = String.raw`("(?:[^"\\]|\\.)*")(\s*:)?`;
/** Larger values are not compared, because the user may have excluded their column to avoid reading it. */
const LARGEST_BYTES = 10_000;
/** Limits for detecting copied data: how many values of a new column to look for, and how many rows of another table to search for them. */
export const SAMPLE = { sought: 200, searched: 20_000 };

interface Column {
  number: number;
  name: string;
  category?: string;
}

function textOf({ name, category }: Column): string {
  const value = `t.${pg.escapeIdentifier(name)}`;
  const ofBytes = `case when pg_typeof(${value}) = 'bytea'::regtype then encode(${value}::text::bytea, 'escape') else ${value}::text end`;
  const text = category === 'U' ? ofBytes : `${value}::text`;
  return `(${text} collate "C")`;
}
const isSmall = ({ name }: Column) => `pg_column_size(t.${pg.escapeIdentifier(name)}) <= ${LARGEST_BYTES}`;

/** Wraps an SQL expression on row `t` so that the query fails if the column contains a hidden column's value. `copyIn` parses that error. */
export function unlessCopied(value: string, column: Column, hidden: readonly Column[]): string {
  const cases = hidden.map((one) => {
    const [own, other] = [textOf(column), textOf(one)];
    // Plain SQL has no RAISE, so use a failing cast. The cast references the row to prevent constant folding by the planner.
    return `when ${isSmall(one)} and (length(${other}) >= ${SHORTEST.equal} and ${own} = ${other}
                                      or length(${other}) >= ${SHORTEST.contained} and strpos(${own}, ${other}) > 0) and ${other} !~ '${COMMON}'
            then ('column ${column.number} has values of hidden column ${one.number}' || left(${own}, 0))::bool`;
  });
  return `case when case ${cases.join(' ')} else true end then ${value} end`;
}

/** If the error came from `unlessCopied`, returns the two column numbers. */
export function copyIn(error: unknown): { to: number; from: number } | undefined {
  const found = isDatabaseError(error) && /column (\d+) has values of hidden column (\d+)/.exec(error.message);
  return found ? { to: Number(found[1]), from: Number(found[2]) } : undefined;
}

/** A subset of a table's columns and rows. */
export interface Part {
  name: string;
  columns: readonly Column[];
  where?: string | undefined;
  /** If true, even commonplace values such as single words, dates and UUIDs count as copied, except inside JSON. */
  isSecret?: boolean;
  /** Set if a previous search took too long. Limits the scan to `SAMPLE.sought` rows. */
  isSlow?: boolean;
}

function textsOf({ name, columns, where = 'true', isSlow }: Part): string {
  const texts = columns.map((one) => {
    const isNested = one.category === 'A' || one.category === 'C';
    return `case when ${isSmall(one)} then ${isNested ? `to_json(t.${pg.escapeIdentifier(one.name)})::text` : textOf(one)} end`;
  });
  return `select whole from (select array[${texts.join(', ')}] as texts from ${name} t where ${where} limit ${isSlow ? SAMPLE.sought : SAMPLE.searched}) r, unnest(texts) whole
           where length(whole) >= ${SHORTEST.contained}`;
}

/** SQL that hashes each whole value, and each string inside a JSON value. Only hashes leave the database or appear in its log. */
const valuesOf = (texts: string) => `
  select v, v = whole as is_whole, hashtextextended(quoted, 0) as hash from (${texts}) texts, lateral (
    select whole, to_json(whole)::text union all
    select btrim(m[1], '"'), m[1] from regexp_matches(case when left(whole, 1) in ('{', '[', '"') then whole end, ${pg.escapeLiteral(QUOTED)}, 'g') m
     where m[2] is null and length(m[1]) >= ${SHORTEST.contained + 2}) parts (v, quoted)`;

/** SQL that hashes a sample of a column's values, so that we can search other tables for them. */
export const sampleOf = (name: string, column: Column, where?: string): string =>
  `select distinct hash::text from (${valuesOf(`${textsOf({ name, columns: [column], where })} limit ${SAMPLE.sought}`)}) sample`;

/** SQL that samples a table's rows and returns which of the given hashes occur there. Ignores values that are likely to match by chance. */
export const findAmong = (part: Part, hashes: readonly string[]): string => `
  select hash::text from (select * from (${valuesOf(textsOf(part))}) sample where hash in (select unnest('{${hashes.join()}}'::int8[])) offset 0) found
   where v !~ '${COMMON}' and (${part.isSecret ? `is_whole and v !~ '^[[{]' or` : ''} v !~ ${pg.escapeLiteral(ORDINARY)}) group by hash`;

export const findAnyValue = (table: string, { name }: Column): string =>
  `select from ${table} where num_nonnulls(${pg.escapeIdentifier(name)}) > 0 limit 1`;
