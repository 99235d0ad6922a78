// Selects and counts by kind. Stored messages keep the name that their kind had, which may be an alias by now.
import Type from 'typebox';
import { type Kinds, namesFor } from '../../messages/message-kind.ts';

export const KindAsked = Type.Optional(
  Type.String({ minLength: 1, maxLength: 255, description: 'The name of a kind of message. Its aliases match too.' }),
);
export const KindQuery = Type.Object({ kind: KindAsked });

/** All names under which the messages of a kind may be stored. Undefined if no kind was asked for. */
export const namesAsked = (kind: string | undefined, kinds: Kinds): string[] | undefined =>
  kind === undefined ? undefined : namesFor(kind, kinds);

export const currentName = (kind: string, kinds: Kinds): string => kinds.get(kind)?.name ?? kind;

/** Groups rows by a name. The result is sorted by that name. */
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
