import type pg from 'pg';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Attempt } from '../../messages/message.ts';
import { StillReferencedError } from '../../db/errors.ts';
import { rowsOf } from '../../db/pool.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import {
  type Action,
  type ForeignKey,
  readForeignKeys,
  readUniqueIndexes,
  type Side,
  type UniqueIndex,
} from './catalog.ts';
import { copiesAmong, hasAll, isSameRow, type Part, POSITION, quoted, withChanges } from './parts.ts';

/**
 * Finds the dependencies between changes of copies. For a constraint, a value *arrives* when a change adds it to the table, and *leaves* when a
 * change removes it. There are three rules:
 * - A reference can only arrive if its parent exists.
 * - A parent can only leave once its references have left.
 * - A unique value can only arrive once it has left its previous row.
 */

/** One attempt's change must be written with or after another's. The `other` field is undefined if the required change is not in this batch. */
export interface Need {
  attempt: Attempt;
  other: Attempt | undefined;
  /** The error to report while the dependency is not met. */
  reason: string;
  /** If another row holds a unique value that we need, the column to change temporarily to free it. Only set for nondeferrable constraints. */
  spare: Spare | undefined;
}

export interface Spare {
  column: string;
  mayBeNull: boolean;
}

/** A query that finds dependencies between changes. Each row has two batch positions: `n` is the change, and `other` is the one it needs. */
type Question = Pick<Need, 'reason'> & { text: string; spare?: Spare | undefined };

export async function findNeeds(client: pg.ClientBase, parts: readonly Part[], kinds: Kinds): Promise<Need[]> {
  const ids = parts.map(({ table }) => table.id);
  const references = await referencesOf(client, parts, kinds);
  const indexes = await readUniqueIndexes(client, ids);
  return ask(client, parts, [
    ...references.flatMap((reference) => [
      ...needsParent(parts, reference),
      ...needsChildren(parts, reference, WAITING),
    ]),
    ...indexes.flatMap((index) => needsValue(parts, index, references)),
  ]);
}

/**
 * Rejects with a `StillReferencedError` if a foreign key would cascade these changes to other copied rows. The source never republishes
 * unchanged rows, so the damage would be permanent. Pass 'before parking' when rows are about to get temporary values to avoid unique
 * conflicts. The check then ignores child rows that this batch adds.
 */
export async function refuseCascades(
  client: pg.ClientBase,
  parts: readonly Part[],
  kinds: Kinds,
  when?: 'before parking',
): Promise<void> {
  const locks = parts.flatMap((part, n) =>
    [
      ...(part.gone.length > 0 && part.table.actsOnDelete ? [`gone${n}`] : []),
      ...(part.put.length > 0 && !hasAll(part.key, part.table.actsOnUpdateOf) ? [`put${n}`] : []),
    ].map(
      (changes) =>
        `(select count(*) from (select from ${tableOf(part.kind)} t join ${changes} s on ${isSameRow(part)} for update of t) l)`,
    ),
  );
  if (locks.length === 0) return;
  const guarded = (await referencesOf(client, parts, kinds)).filter(({ onDelete, onUpdate }) =>
    [onDelete, onUpdate].includes('guarded'),
  );
  const questions = guarded.flatMap((reference) => [
    ...needsChildren(parts, reference, ['guarded']),
    ...(when ? [] : getsChildren(parts, reference)),
  ]);
  if (questions.length === 0) return;
  // Lock first, so that no other transaction can add a child after the check.
  const { text, values } = withChanges(parts);
  await client.query(`${text} select ${locks.join(', ')}`, values);
  const unmet = (await ask(client, parts, questions)).find(({ other }) => !other);
  if (unmet) throw new StillReferencedError(unmet.reason);
}

/** A foreign key. Actions that would modify a copied table, such as a cascade, are marked as `guarded` and treated like `restrict`. */
type Reference = Omit<ForeignKey, 'onDelete' | 'onUpdate'> &
  Record<'onDelete' | 'onUpdate', Action | 'guarded'> & {
    /** Whether the referenced columns are those we use to recognize a parent row whose primary key has changed. See `withNaturalKeys`. */
    isNatural: boolean;
  };

async function referencesOf(client: pg.ClientBase, parts: readonly Part[], kinds: Kinds): Promise<Reference[]> {
  const copies = copiesAmong(kinds);
  const ids = parts.map(({ table }) => table.id);
  const references = (await readForeignKeys(client, ids, copies.map(tableOf))).map(
    (key): Omit<Reference, 'isNatural'> => {
      const children = copies.filter((_, n) => key.childCopies.includes(n));
      const isCopied = children.some(
        ({ columns, copying }) =>
          copying?.hasAllColumns === true || key.child.columns.some((name) => columns.includes(name)),
      );
      const guard = (action: Action, isHarmful: boolean) => (action === 'changes' && isHarmful ? 'guarded' : action);
      // If the child table is a copy, treat any cascading update as harmful, even to columns that the config does not list. They may be
      // part of the source table's key, which is always copied, and we cannot tell from here.
      return {
        ...key,
        onDelete: guard(key.onDelete, key.deletes ? children.length > 0 : isCopied),
        onUpdate: guard(key.onUpdate, children.length > 0),
      };
    },
  );
  const natural = parts.flatMap((part) => {
    const { table, key, columns, put, gone } = part;
    const isAlone = parts.every((other) => other === part || other.table.id !== table.id);
    if (!isAlone || put.length === 0 || gone.length === 0) return [];
    if (key.some(({ sequence, isGenerated }) => sequence !== null || isGenerated)) return [];
    const found = references.find(
      ({ parent, onDelete }) =>
        parent.id === table.id &&
        (onDelete === 'guarded' || onDelete === 'restrict') &&
        hasAll(columns, parent.columns) &&
        !key.every(({ name }) => parent.columns.includes(name)),
    );
    return found?.parent ?? [];
  });
  return references.map((one) => ({
    ...one,
    isNatural: natural.some(({ id, columns }) => id === one.parent.id && columns.join() === one.parent.columns.join()),
  }));
}

/**
 * A primary key change arrives as a delete plus an insert. Children that reference the row by other columns (its *natural key*) do not
 * change, so they would block the delete. A delete and an insert with the same natural key are therefore written as one update.
 */
export async function withNaturalKeys(client: pg.ClientBase, parts: readonly Part[], kinds: Kinds): Promise<Part[]> {
  if (!parts.some(({ put, gone }) => put.length > 0 && gone.length > 0)) return [...parts];
  const references = await referencesOf(client, parts, kinds);
  return parts.map((part) => {
    const { parent } = references.find(({ isNatural, parent }) => isNatural && parent.id === part.table.id) ?? {};
    return { ...part, naturalKey: part.columns.filter(({ name }) => parent?.columns.includes(name)) };
  });
}

async function ask(client: pg.ClientBase, parts: readonly Part[], questions: readonly Question[]): Promise<Need[]> {
  if (questions.length === 0) return [];
  const { text, values } = withChanges(parts);
  const selects = questions.map((one, n) => `select distinct ${n}, n::int, other::int from (${one.text}) q`);
  const rows = await rowsOf<[number, number, number | null]>(client, {
    text: `${text} ${selects.join(' union all ')}`,
    values,
    rowMode: 'array',
  });
  const attempts = parts.flatMap(({ put, gone }) => [...put, ...gone]);
  return rows.map(([question, n, other]) => {
    const { reason, spare } = questions[question] as Question;
    return { attempt: attempts[n] as Attempt, other: other === null ? undefined : attempts[other], reason, spare };
  });
}

function needsParent(parts: readonly Part[], { name, child, parent }: Reference): Question[] {
  const children = arriving(parts, child);
  if (children === undefined) return [];
  const text = `
    select a.n, b.n as other from ${outerJoin(children, arriving(parts, parent), valuesOf(child))}
       and (b.n is not null or not exists (select from ${stored(parent)} t where ${areEqual('t', 'a', valuesOf(child))}))`;
  const reason = `it violates foreign key constraint "${name}", because its parent is not in table ${parent.table}`;
  return [{ text, reason }];
}

const WAITING: readonly Reference['onDelete'][] = ['no action', 'restrict', 'guarded'];

function needsChildren(parts: readonly Part[], reference: Reference, actions: typeof WAITING): Question[] {
  const { child } = reference;
  const parents = leavingParents(parts, reference);
  if (parents === undefined) return [];
  const referring = `(
    select a.n, t.relation, t.place, a.successor from ${parents} a join ${stored(child)} t on ${areEqual('t', 'a', valuesOf(child))}
     where ${hasAction(reference, actions)})`;
  const text = `select a.n, coalesce(b.n, a.successor) as other from ${outerJoin(referring, leaving(parts, child), PLACE)}`;
  return [{ text, reason: stillReferenced(reference) }];
}

/**
 * SQL for the referenced keys that this batch removes from a parent table. If another change gives the same key to a different row, and
 * that keeps the child rows valid, the `successor` column identifies that change.
 */
function leavingParents(parts: readonly Part[], reference: Reference): string | undefined {
  const { parent, isNatural } = reference;
  const parents = leaving(parts, parent);
  if (parents === undefined) return undefined;
  const succeeds = `${hasAction(reference, ['no action'])} or (${String(isNatural)} and a.is_gone and b.is_new)`;
  const successors = arriving(parts, parent);
  return successors === undefined
    ? `(select *, null::bigint as successor from ${parents} a)`
    : `(select a.*, case when ${succeeds} then b.n end as successor from ${outerJoin(parents, successors, valuesOf(parent))})`;
}

/** Finds parent rows that a batch removes while also adding a child row. A cascade runs at the end of the statement, so it would hit the new child. */
function getsChildren(parts: readonly Part[], reference: Reference): Question[] {
  const [parents, children] = [leavingParents(parts, reference), arriving(parts, reference.child)];
  if (parents === undefined || children === undefined) return [];
  const text = `
    select a.n, null as other from ${outerJoin(parents, children, valuesOf(reference.parent))}
       and num_nulls(b.n) = 0 and a.successor is null and ${hasAction(reference, ['guarded'])}`;
  return [{ text, reason: stillReferenced(reference) }];
}

const stillReferenced = ({ name, child }: Reference): string =>
  `it violates foreign key constraint "${name}", because rows of table ${child.table} still refer to it`;

/** SQL that checks whether removing parent `a` triggers any of `actions`. */
const hasAction = ({ onDelete, onUpdate }: Reference, actions: typeof WAITING): string =>
  `case when a.is_gone then ${String(actions.includes(onDelete))} else ${String(actions.includes(onUpdate))} end`;

function needsValue(parts: readonly Part[], index: UniqueIndex, references: readonly Reference[]): Question[] {
  const part = parts.find(({ table }) => table.id === index.id);
  const arrivals = arriving(parts, index);
  if (!part || arrivals === undefined || hasAll(part.key, index.columns)) return [];
  const holders = `(select a.n, t.relation, t.place from ${arrivals} a join ${stored(index)} t on ${areEqual('t', 'a', valuesOf(index))})`;
  const text = `select a.n, b.n as other from ${outerJoin(holders, leaving(parts, index), PLACE)}`;
  const reason = `it violates unique constraint "${index.name}", because another row has the same value`;
  return [{ text, reason, spare: index.isDeferrable ? undefined : spareColumn(part, index, references) }];
}

/** Picks the unique index column where a temporary value does the least harm. */
function spareColumn({ columns, key }: Part, index: UniqueIndex, references: readonly Reference[]): Spare | undefined {
  const isIn = (side: 'parent' | 'child', name: string) =>
    references.some((one) => one[side].id === index.id && one[side].columns.includes(name));
  const candidates = columns.filter(
    (column) =>
      index.columns.includes(column.name) && !(key.includes(column) || column.isGenerated || column.sequence !== null),
  );
  // Never null a referenced column: the null would cascade and orphan the children.
  const nullable = candidates.find(({ name, isNullable }) => isNullable && index.allowsNulls && !isIn('parent', name));
  // Avoid foreign key columns, which only accept a temporary value if the constraint is deferred.
  const { name } = nullable ?? candidates.findLast((column) => !isIn('child', column.name)) ?? candidates[0] ?? {};
  return name === undefined ? undefined : { column: name, mayBeNull: nullable !== undefined };
}

/** The columns that identify a stored row. */
const PLACE = ['relation', 'place'];
const valuesOf = ({ values }: Side): string[] => values.map((_, n) => `v${n}`);
const keysOf = ({ key }: Part): string[] => key.map((_, n) => `k${n}`);
const areEqual = (a: string, b: string, names: readonly string[]): string =>
  names.map((name) => `${a}.${name} = ${b}.${name}`).join(' and ');
const listOf = (row: string, names: readonly string[]): string => names.map((name) => `${row}.${name}`).join(', ');

/**
 * SQL that acts as a left join. Callers can append to its WHERE clause. PostgreSQL has no statistics on the changes, and might run a real left join
 * as a slow nested loop. So we use a full join, and filter it with `num_nulls` so that the planner cannot turn it back into a left join.
 */
const outerJoin = (a: string, b: string | undefined, names: readonly string[]): string =>
  b === undefined
    ? `${a} a, (select null::bigint as n) b where true`
    : `${a} a full join ${b} b on ${areEqual('a', 'b', names)} where num_nulls(a.n) = 0`;

const selected = (side: Side, part?: Part): string =>
  [
    ...side.values.map((value, n) => `${value} as v${n}`),
    ...(part?.key ?? []).map((column, n) => `${quoted(column)} as k${n}`),
  ].join(', ');

/** SQL for the existing rows that a constraint covers. */
const stored = (side: Side, part?: Part): string =>
  `(select tableoid as relation, ctid as place, ${selected(side, part)} from ${side.table} where ${side.where})`;

/** SQL for the upserts and deletions that affect one side of a constraint. Column `n` is a change's position in the whole batch. */
function changesOf(parts: readonly Part[], side: Side): { part: Part; put?: string; gone?: string }[] {
  let before = -1;
  return parts.flatMap((part, n) => {
    const first = before;
    before += part.put.length + part.gone.length;
    if (part.table.id !== side.id) return [];
    const put = `(select ${POSITION} + ${first} as n, ${selected(side, part)}, coalesce(${side.where}, false) as applies from put${n})`;
    const gone = `(select ${POSITION} + ${first + part.put.length} as n, ${selected({ ...side, values: [] }, part)} from gone${n})`;
    return {
      part,
      ...(part.put.length > 0 && hasAll(part.columns, side.columns) && { put }),
      ...(part.gone.length > 0 && { gone }),
    };
  });
}

const unionOf = (selects: readonly string[]): string | undefined =>
  selects.length === 0 ? undefined : `(${selects.join(' union all ')})`;

/** SQL that selects the changes that put a new value in a constraint's columns. `is_new` marks inserts. Undefined if there can be no such changes. */
function arriving(parts: readonly Part[], side: Side): string | undefined {
  const values = valuesOf(side);
  return unionOf(
    changesOf(parts, side).flatMap(({ part, put }) =>
      put === undefined
        ? []
        : `select n, ${listOf('s', values)},
                  not exists (select from ${stored(side, part)} t where ${areEqual('t', 's', keysOf(part))}) as is_new from ${put} s
            where applies and num_nulls(${listOf('s', values)}) = 0
              and not exists (select from ${stored(side, part)} t where ${areEqual('t', 's', [...keysOf(part), ...values])})`,
    ),
  );
}

/** SQL for the changes that delete or overwrite a constrained value, with the old value and its row's location. Undefined if none can. */
function leaving(parts: readonly Part[], side: Side): string | undefined {
  const values = valuesOf(side);
  return unionOf(
    changesOf(parts, side).flatMap(({ part, put, gone }) => {
      const select = (changes: string, isGone: boolean) => `
        select n, ${String(isGone)} as is_gone, ${listOf('t', [...PLACE, ...values])}
          from ${changes} s join ${stored(side, part)} t on ${areEqual('t', 's', keysOf(part))}`;
      const differs = `not applies or row(${listOf('s', values)}) is distinct from row(${listOf('t', values)})`;
      return [
        ...(gone === undefined ? [] : [select(gone, true)]),
        ...(put === undefined || hasAll(part.key, side.columns) ? [] : [`${select(put, false)} where ${differs}`]),
      ];
    }),
  );
}
