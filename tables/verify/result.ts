import Type, { type Static } from 'typebox';
import type { Kinds } from '../../messages/message-kind.ts';
import type { ConfiguredSource } from '../../messages/source-table.ts';
import { nullable } from '../../runtime/nullable.ts';

/** The part of a config that `verify` and `republish` need. */
export interface Project {
  kinds: Kinds;
  sources: Readonly<Record<string, ConfiguredSource>>;
}

const count = (description: string) => Type.Integer({ description });

export const Difference = Type.Object({
  type: Type.Enum(['missing', 'different', 'surplus']),
  key: Type.Record(Type.String(), Type.String(), { description: 'The names and values of the primary key.' }),
  columns: Type.Array(Type.String(), { description: 'The columns that differ. Empty if they are not known.' }),
  is_dead: Type.Boolean({ description: 'Whether the current version of the row is a dead letter.' }),
});
export type Difference = Static<typeof Difference>;

/** The result of a table comparison. The latest result is stored in the destination. */
export const TableResult = Type.Object({
  compared: Type.Enum(['values', 'versions'], {
    description: 'For a handler, only the versions that it has processed are compared.',
  }),
  rows: count('Rows of the source that were compared.'),
  missing: count('Rows that only the source has.'),
  different: count('Rows with other values, or whose last processed version is not the current one.'),
  surplus: count('Rows that only the destination has, except for those that it keeps after their deletion.'),
  dead: count('How many of these differences are dead letters, which the balance accounts for.'),
  kept: count("Deleted rows that the destination has kept because of deletes: 'keep'."),
  overruled: count('Rows that differ because an operator has edited or discarded their current version.'),
  in_flight: count('Rows that were not judged, because a change of them is on its way, or may be.'),
  waited_for: nullable(Type.String(), 'Why it is not known whether some of the rows in flight will arrive.'),
  examples: Type.Array(Difference, { description: 'The first differences.' }),
  problem: nullable(Type.String(), 'Why the comparison did not finish.'),
});
export type TableResult = Static<typeof TableResult>;

export const emptyResult = (): TableResult => ({
  compared: 'values',
  rows: 0,
  missing: 0,
  different: 0,
  surplus: 0,
  dead: 0,
  kept: 0,
  overruled: 0,
  in_flight: 0,
  waited_for: null,
  examples: [],
  problem: null,
});

export const differencesIn = ({ missing, different, surplus }: TableResult): number => missing + different + surplus;

/** The differences that the balance does not account for. */
export const unaccountedIn = (result: TableResult): number => differencesIn(result) - result.dead;

/** Whether every row was compared. */
export const isConclusive = ({ problem, waited_for: waitedFor }: TableResult): boolean =>
  problem === null && waitedFor === null;

/** Describes a result in a few words, such as "2 missing, 1 different (1,000 rows)". */
export function summaryOf(result: TableResult): string {
  const { rows, missing, different, surplus, dead, kept, overruled, in_flight: inFlight, problem } = result;
  const named = (counts: Record<string, number>) =>
    Object.entries(counts).flatMap(([what, n]) => (n > 0 ? `${n.toLocaleString('en-US')} ${what}` : []));
  const found = named({ missing, different, surplus }).join(', ');
  if (problem !== null) return `${found && `${found} so far, but `}NOT VERIFIED: ${problem}`;
  const notes = [
    `${rows.toLocaleString('en-US')} ${rows === 1 ? 'row' : 'rows'}`,
    ...named({
      'of the differences at the desk as dead letters': dead,
      'kept after their deletion': kept,
      'left out because an operator has edited or discarded them': overruled,
      [result.waited_for === null ? 'in flight' : `NOT COMPARED because ${result.waited_for}`]: inFlight,
    }),
    ...(result.compared === 'versions' ? ['what the handler has stored is not compared'] : []),
  ];
  const isWhole = result.waited_for === null && overruled === 0;
  const fine = result.compared === 'versions' ? 'processed' : 'equal';
  return `${found || (isWhole ? fine : 'no difference found')} (${notes.join('; ')})`;
}

/** Returns the table name, plus the kind if the table appears in `all` more than once. */
export const labelOf = ({ table, kind }: { table: string; kind: string }, all: readonly { table: string }[]): string =>
  kind !== '' && all.filter((other) => other.table === table).length > 1 ? `${table} (${kind})` : table;
