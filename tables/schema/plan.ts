// Plans the DDL that makes a destination table match its source's description. The DDL never loses data.
import type { Collation, DataType, DescribedColumn, Description, Named } from '../../messages/description.ts';
import { TEXT } from '../capture/describe.ts';
import { type Existing, keptSql } from './catalog.ts';
import { additionSql, createCollationSql, createTypeSql, literal, nameSql, quote, retypeSql, typeSql } from './sql.ts';
import { additions, areUnrelated, freeName, isString, namesNeededBy, widen, withSuffix } from './types.ts';

export interface Plan {
  /** DDL that creates the table, and creates or extends shared objects such as types. */
  create: string[];
  /** DDL that alters an existing table's columns. May rewrite the table. */
  alter: string[];
}

export interface History {
  /** The descriptions that were applied to the table. */
  earlier: readonly Description[];
  /** True if the source has since started over with a new key, which allows the table to be rebuilt. */
  hasNewKey?: boolean;
  /** Instructions for switching to a different key, for cases where renaming the table is not enough. */
  remedy?: string;
}

/** Returns the DDL to run, or a refusal if operator action is required. */
export function planTable(
  description: Description,
  existing: Existing,
  history: History = { earlier: [] },
): Plan | { refusal: string } {
  const plan = existing.columns ? planChange(description, existing, history) : planCreation(description, existing);
  if ('refusal' in plan) return plan;
  const { create, alter, created } = plan;
  const names = new Set(created.map(({ schema, name }) => `(${literal(schema)}, ${literal(name)})`));
  if (names.size > 0)
    create.push(
      `insert into ingestion.created_objects values ${[...names].join(', ')} on conflict (schema, name) do update set follows_row_security = true`,
    );
  // We enable row-level security only once, so that an operator can disable it again.
  const isDue = !existing.columns || (existing.awaitsRowSecurity && !history.earlier.some((one) => one.hasRowSecurity));
  if (description.hasRowSecurity && isDue) (existing.columns ? alter : create).push(secureSql(nameSql(existing.table)));
  return { create, alter };
}

/** A plan, and the tables and types that it creates. */
type Creating = Plan & { created: Named[] };

const secureSql = (table: string): string => `alter table ${table} enable row level security`;

function planCreation(description: Description, existing: Existing): Creating | { refusal: string } {
  const plan = planColumns(description, existing);
  const occupants = existing.occupants.filter(isNamed(existing.table));
  const table = nameSql(existing.table);
  const renames = occupants.map(
    ({ is, name, id }) => `alter ${is} ${table} rename to ${quote(withSuffix(name, `_old_${id}`))}`,
  );
  if (occupants.every(({ isCreated }) => isCreated)) return { ...plan, create: [...renames, ...plan.create] };
  return {
    refusal: `another object has the name of table ${table}. Set "table" of copyOf to another name, or run: ${renames.join('; ')}`,
  };
}

function planChange(
  description: Description,
  existing: Existing,
  { earlier, hasNewKey, remedy }: History,
): Creating | { refusal: string } {
  // If there are earlier descriptions, the copy may hold rows under a previous key. The `retire` command deletes descriptions, however, so we
  // also check whether we created the table with a key that differs from the source's.
  const hasOldRows = earlier.length > 0 || (existing.isCreated && faultOfKey(description, existing) !== undefined);
  if (hasNewKey && hasOldRows && !existing.isRebuilt) return planRebuild(description, existing, earlier);
  const { renames, nameOf } = renamesOf(description, existing, earlier);
  const renamed: Existing = {
    ...existing,
    columns: existing.columns?.map((column) => ({ ...column, name: nameOf(column.name) })),
    keys: existing.keys.map((key) => ({ ...key, columns: key.columns.map(nameOf) })),
  };
  const refusal = faultOfKey(description, renamed, remedy);
  if (refusal !== undefined) return { refusal };
  const plan = planColumns(description, renamed);
  const start = `alter table ${nameSql(existing.table)} rename column`;
  return { ...plan, alter: [...renames.map(([from, to]) => `${start} ${quote(from)} to ${quote(to)}`), ...plan.alter] };
}

/**
 * Plans a key change: moves the rows to a backup table, then gives the emptied table its new key. Renaming the table would be faster, but its grants,
 * policies, indexes and views would move to the backup. The backup gets row-level security, so that default grants do not expose it.
 */
function planRebuild(description: Description, existing: Existing, earlier: readonly Description[]): Creating {
  const { keys } = existing;
  const [table, kept] = [nameSql(existing.table), keptSql(existing.table, description)];
  const old = keys.filter(({ columns, isPrimary }) =>
    earlier.length === 0 ? isPrimary : earlier.some(({ key }) => haveSameNames(key, columns)),
  );
  const freed = [...new Set(old.flatMap(({ columns }) => columns))].filter((name) => !description.key.includes(name));
  const sort = keys.some((one) => one.isPrimary && !old.includes(one)) ? 'unique' : 'primary key';
  const plan = planColumns(description, existing, true);
  const alter = [
    ...old.map(({ name, isConstraint }) =>
      isConstraint
        ? `alter table ${table} drop constraint ${quote(name)}`
        : `drop index ${nameSql({ ...existing.table, name })}`,
    ),
    `create table ${kept} as table ${table}`,
    secureSql(kept),
    `truncate ${table}`,
    ...freed
      .map(quote)
      .map((name) => `alter table ${table} alter ${name} drop identity if exists, alter ${name} drop not null`),
    ...plan.alter,
    `alter table ${table} add ${sort} (${listOf(description.key)})`,
  ];
  return { ...plan, alter };
}

/** Plans renames of key columns. For other columns, we add the new name and stop filling the old one, but a key column cannot be left null. */
function renamesOf(
  { key, keyId, columns: wanted }: Description,
  { keys, columns = [] }: Existing,
  earlier: readonly Description[],
) {
  const before =
    earlier.find((one) => one.keyId === keyId && haveSameNames(one.key, keys[0]?.columns ?? []))?.key ?? [];
  const renames: [from: string, to: string][] = [];
  const nameOf = (name: string) => renames.reduce((now, [from, to]) => (now === from ? to : now), name);
  for (const [n, from] of haveSameNames(before, key) ? [] : before.entries()) {
    const to = key[n] ?? from;
    if (nameOf(from) === to) continue;
    const taken = columns.map(({ name }) => nameOf(name));
    if (taken.includes(to))
      renames.push([to, freeName(withSuffix(to, '_old'), [...taken, ...wanted.map(({ name }) => name)])]);
    renames.push([nameOf(from), to]);
  }
  return { renames, nameOf };
}

const haveSameNames = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((name) => b.includes(name));

/** Renders a plan as a script for an operator. Sets the time zone if needed, because timestamp conversions depend on it. */
export function scriptOf({ create, alter }: Plan): string {
  const needsZone = alter.some((one) => one.includes(' type timestamp'));
  return [...create, ...(needsZone ? ['begin', `set local timezone to 'UTC'`, ...alter, 'commit'] : alter)].join('; ');
}

/** Like `planTable`, but does not validate the existing table's key. If `isEmpty` is set, the new types do not need to fit the old values. */
export function planColumns({ key, columns }: Description, existing: Existing, isEmpty = false): Creating {
  const table = nameSql(existing.table);
  const needs = createNeeds(existing);
  const definitionOf = ({ name, type: wanted, collation }: DescribedColumn): string =>
    `${quote(name)} ${typeSql(needs.type(wanted))}${needs.collate(collation)}`;

  if (!existing.columns) {
    needs.schema(existing.table.schema);
    const parts = [...columns.map(definitionOf), `primary key (${listOf(key)})`];
    // Default privileges would otherwise open a copy of private rows to the internet.
    const revokes = existing.publicRoles.map((role) => `revoke all on ${table} from ${quote(role)}`);
    return {
      create: [...needs.statements, `create table ${table} (${parts.join(', ')})`, ...revokes],
      alter: [],
      created: [...needs.created, existing.table],
    };
  }
  const clauses = columns.flatMap((column) => {
    const old = existing.columns?.find(({ name }) => name === column.name);
    if (!old) return `add column ${definitionOf(column)}`;
    const wide = widen(old.type, column.type);
    const isOtherKey =
      key.includes(column.name) &&
      (typeSql(old.type) !== typeSql(column.type) || old.collation?.name !== column.collation?.name);
    if (isEmpty && (wide !== old.type || isOtherKey))
      return `alter column ${quote(column.name)} type ${typeSql(needs.type(column.type))}${needs.collate(column.collation)} using null`;
    // Keys that are distinct in the source must not compare equal in the destination.
    const losesKeys = key.includes(column.name) && isLenient(old) && !isLenient(column);
    if (wide === old.type) needs.extend(old.type, column.type);
    if (wide === old.type && !losesKeys) return [];
    const type = wide === old.type ? wide : needs.type(wide);
    const collation = losesKeys ? column.collation : old.collation;
    return retypeSql(column.name, old.type, type, isString(type) ? needs.collate(collation) : '');
  });
  return {
    create: [...needs.statements],
    created: needs.created,
    alter: clauses.length > 0 ? [`alter table ${table} ${clauses.join(', ')}`] : [],
  };
}

const listOf = (names: readonly string[]): string => names.map(quote).join(', ');

const isLenient = ({ collation }: DescribedColumn): boolean => collation?.definition?.isDeterministic === false;

/** Returns a refusal if the destination and source keys differ, because rows with incompatible keys must not share a table. */
function faultOfKey(
  { key, columns }: Description,
  { table, keys, occupants, columns: own = [] }: Existing,
  remedy?: string,
): string | undefined {
  const name = nameSql(table);
  const id = occupants.find(isNamed(table))?.id ?? '';
  const startOver =
    remedy ??
    `To get a new table, set "table" of copyOf to another name, or run: alter table ${name} rename to ${quote(withSuffix(table.name, `_old_${id}`))}`;
  const first = keys[0]?.columns;
  if (!first)
    return `table ${name} has no key in the destination. If it is meant to be the copy, run: alter table ${name} add primary key (${listOf(key)}). Otherwise, set "table" of copyOf to another name`;
  if (!keys.some((one) => haveSameNames(one.columns, key))) {
    const start = `table ${name} has the key (${listOf(first)}) in the destination, and (${listOf(key)}) in the source`;
    const lost = first.filter((column) => !columns.some((one) => one.name === column));
    const found = key.filter((column) => !own.some((one) => one.name === column));
    const rename =
      lost.length === 1 && found.length === 1
        ? ` If that is the same column under a new name, run: alter table ${name} rename column ${listOf(lost)} to ${listOf(found)}.`
        : '';
    return `${start}.${rename} ${startOver}`;
  }
  for (const column of columns.filter((one) => key.includes(one.name))) {
    const old = own.find((one) => one.name === column.name)?.type ?? column.type;
    if (areUnrelated(old, column.type))
      return `the key ${quote(column.name)} of table ${name} has type ${typeSql(old)} in the destination, and ${typeSql(column.type)} in the source, so their rows cannot be matched. ${startOver}`;
  }
  return undefined;
}

const isNamed = (wanted: Named) => (one: Named) => one.schema === wanted.schema && one.name === wanted.name;

/** Collects the DDL for the columns' schemas, types and collations, in dependency order. */
function createNeeds(existing: Existing) {
  const statements = new Set<string>();
  const created: Named[] = [];

  function schema(name: string): void {
    if (!existing.schemas.includes(name)) statements.add(`create schema ${quote(name)}`);
  }

  function extend(have: DataType, want: DataType): void {
    for (const one of additions(have, want))
      statements.add(additionSql('field' in one ? { ...one, of: type(one.of) } : one));
  }

  /** Returns the destination type for a source type, and plans its creation. Falls back to `text` if the type cannot be created. */
  function type(wanted: DataType): DataType {
    if (wanted.is === 'array') return { is: 'array', of: type(wanted.of) };
    if (wanted.is === 'base') return wanted.extension === undefined ? wanted : ofExtension(wanted, wanted.extension);
    const found = existing.types.find(isNamed(wanted))?.type;
    if (found?.is === wanted.is && !isNamed(wanted)(existing.table) && widen(found, wanted) === found) {
      extend(found, wanted);
      return found;
    }
    // If the name is taken, fall back to the domain's base type or to `text`.
    if (namesNeededBy(wanted).some((name) => [existing.table, ...existing.occupants].some(isNamed(name))))
      return wanted.is === 'domain' ? type(wanted.of) : TEXT;
    schema(wanted.schema);
    const own = withOwnParts(wanted);
    statements.add(createTypeSql(own));
    created.push(own);
    return own;
  }

  function withOwnParts(wanted: Exclude<DataType, { is: 'base' | 'array' }>): typeof wanted {
    if (wanted.is === 'enum') return wanted;
    if (wanted.is !== 'composite') return { ...wanted, of: type(wanted.of) };
    return { ...wanted, fields: wanted.fields.map((field) => ({ ...field, type: type(field.type) })) };
  }

  function ofExtension(wanted: Extract<DataType, { is: 'base' }>, name: string): DataType {
    const extension = existing.extensions.find((one) => one.name === name);
    if (!extension) return TEXT;
    if (extension.schema !== null) return { ...wanted, schema: extension.schema };
    schema(wanted.schema);
    statements.add(`create extension if not exists ${quote(name)} schema ${quote(wanted.schema)} cascade`);
    return wanted;
  }

  /** Returns the COLLATE clause. A built-in collation that is missing in the destination is omitted, since it only affects sorting. */
  function collate(collation: Collation | undefined): string {
    if (!collation) return '';
    if (!existing.collations.some(isNamed(collation))) {
      if (!collation.definition) return '';
      schema(collation.schema);
      statements.add(createCollationSql(collation, collation.definition));
    }
    return ` collate ${nameSql(collation)}`;
  }

  return { statements, created, schema, type, extend, collate };
}
