// Helpers to filter and count by kind. Stored messages keep their original kind name, which may now be an alias.
import Type from 'typebox';
import { type Kinds, namesFor } from '../../messages/message-kind.ts';

export const KindAsked = Type.Optional(
  Type.String({ minLength: 1, maxLength: 255, description: 'The name of a kind of message. Its aliases match too.' }),
);
export const KindQuery = Type.Object({ kind: KindAsked });

/** Returns the kind's name and all its aliases, or undefined if `kind` is undefined. */
export const namesAsked = (kind: string | undefined, kinds: Kinds): string[] | undefined =>
  kind === undefined ? undefined : namesFor(kind, kinds);

export const currentName = (kind: string, kinds: Kinds): string => kinds.get(kind)?.name ?? kind;

/** Groups rows by `nameOf` and sorts the groups by name. */
export function groupedBy<Row>(rows: readonly Row[], nameOf: (row: Row) => string): [string, Row[]][] {
  const groups = new Map<string, Row[]>();
  for (const row of rows) {
    const name = nameOf(row);
    const group = groups.get(name) ?? [];
    if (group.push(row) === 1) groups.set(name, group);
  }
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1));
}

export const byKind = <Row extends { kind: string }>(rows: readonly Row[], kinds: Kinds): [string, Row[]][] =>
  groupedBy(rows, ({ kind }) => currentName(kind, kinds));

export const sumOf = <Field extends string>(rows: readonly Record<NoInfer<Field>, number>[], field: Field): number =>
  rows.reduce((sum, row) => sum + row[field], 0);
