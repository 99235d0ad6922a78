// The catalog does not show where a migration has copied values to, so these statements compare the values themselves.
import pg from 'pg';
import { isDatabaseError } from '../errors.ts';

/** Shorter texts are often equal, or part of another one, by chance. */
const SHORTEST = { equal: 4, contained: 8 };
/** So are zeros, the null of JSON, and timestamps. */
const COMMON = '^([0.]*$|null$|[0-9-]{10} [0-9:]{8})';
/** Larger values are not compared, because a config may leave them out to save reading them. */
const LARGEST_BYTES = 10_000;
/** The rows of a new table that are looked for, and the rows of another one among which they are. */
const SAMPLE = { sought: 200, searched: 20_000 };

interface Column {
  number: number;
  name: string;
}

const textOf = ({ name }: Column) => `(t.${pg.escapeIdentifier(name)}::text collate "C")`;
const isSmall = ({ name }: Column) => `pg_column_size(t.${pg.escapeIdentifier(name)}) <= ${LARGEST_BYTES}`;

/** Wraps the SQL for a `value` of row `t`, so that reading it fails if its column has the value of a hidden one. See `copyIn`. */
export function unlessCopied(value: string, column: Column, hidden: readonly Column[]): string {
  const cases = hidden.map((one) => {
    const [own, other] = [textOf(column), textOf(one)];
    // Plain SQL cannot raise an error, except by a cast. The cast depends on the row, so that the planner does not evaluate it.
    return `when ${isSmall(one)} and (length(${other}) >= ${SHORTEST.equal} and ${own} = ${other}
                                      or length(${other}) >= ${SHORTEST.contained} and strpos(${own}, ${other}) > 0) and ${other} !~ '${COMMON}'
            then ('column ${column.number} has values of hidden column ${one.number}' || left(${own}, 0))::bool`;
  });
  return `case when case ${cases.join(' ')} else true end then ${value} end`;
}

/** Returns the numbers of the two columns if an error comes from `unlessCopied`. */
export function copyIn(error: unknown): { to: number; from: number } | undefined {
  const found = isDatabaseError(error) && /column (\d+) has values of hidden column (\d+)/.exec(error.message);
  return found ? { to: Number(found[1]), from: Number(found[2]) } : undefined;
}

interface Sampled {
  name: string;
  columns: readonly Column[];
}

const sampleOf = ({ name, columns }: Sampled, limit: number) => `
  select v from (select array[${columns.map((one) => `case when ${isSmall(one)} then ${textOf(one)} end`).join(', ')}] as texts
                   from ${name} t limit ${limit}) r, unnest(texts) v where length(v) >= ${SHORTEST.contained}`;

/** SQL that finds a row if the first rows of two tables have a value in common. */
export const findCommonValue = (table: Sampled, hidden: Sampled): string =>
  `select from (${sampleOf(table, SAMPLE.sought)} intersect ${sampleOf(hidden, SAMPLE.searched)}) common limit 1`;
