// Looks up the config's hiding rules by table name.
import { columnsIn } from '../../capture/filter.ts';
import type { Catalog, KnownTable, TableOrigin } from '../../capture/inventory.ts';
import { fieldsOf } from '../../../messages/body.ts';
import type { AttachedTable, ConfiguredTables } from '../../../messages/source-table.ts';
import { identityOf, plainNameOf } from '../../../messages/table-names.ts';
import { patternOf, targetOf } from '../../../messages/table-patterns.ts';
import { asText } from '../map.ts';
import { rememberingAll } from '../../../runtime/remembering.ts';

interface Rule {
  /** Empty if the table is excluded or not covered by the config. */
  targets: readonly AttachedTable[];
  /** True if the table is excluded in order to hide it, which we assume unless `allow` has `* from` this table. */
  isLeftOut: boolean;
  isExact: boolean;
  pattern: string | undefined;
}

export function createRules(config: ConfiguredTables, { tables }: Catalog) {
  /** An unqualified name may resolve to a schema other than `public`, depending on the search path. */
  const resolve = (name: string): string => {
    const plain = name.replaceAll(/"[^"]*"/g, '').includes('.') ? undefined : plainNameOf(name);
    const found =
      plain === undefined ? undefined : tables.find((one) => one.isVisible && plainNameOf(one.name) === plain);
    return identityOf(found?.name ?? name);
  };
  const named = config.tables.map((target) => ({ target, identity: resolve(target.table) }));
  const leftOut = new Set(config.leftOut?.map(identityOf));
  const unquoted = (text: string) => text.replaceAll('"', '');
  const allowed = new Set(config.allow?.map(unquoted));
  const harmless = new Set(config.allow?.flatMap((entry) => /(?<=^\* from ).+/s.exec(entry)?.map(identityOf) ?? []));
  const hidesNothing = (name: string): boolean => harmless.has(identityOf(name)) && leftOut.has(identityOf(name));

  function find(name: string): Rule {
    const identity = identityOf(name);
    const own = named.flatMap((one) => (one.identity === identity ? one.target : []));
    const isExact = own.length > 0 || leftOut.has(identity);
    const { pattern, entries = [] } = (isExact ? undefined : patternOf(config, name)) ?? {};
    const targets = [...own, ...entries.map((entry) => ({ ...targetOf(name, entry), pattern }))];
    const isLeftOut = targets.length === 0 && (isExact || pattern !== undefined) && !hidesNothing(name);
    return { targets, isExact, pattern, isLeftOut };
  }

  return {
    resolve,
    hidesNothing,
    holdsSecrets: config.newSecrets !== 'publish',
    allows: (what: string): boolean => allowed.has(unquoted(what)),
    of: rememberingAll(find),
  };
}
export type Rules = ReturnType<typeof createRules>;

export const restricts = ({ where, map, columns, except = [] }: AttachedTable): boolean =>
  (where ?? map ?? columns ?? except[0]) !== undefined;

/** Describes which of a table's current and former columns one kind receives. */
export function viewOf(
  target: AttachedTable,
  { columns, formerNames = [] }: Pick<KnownTable, 'columns' | 'formerNames'>,
) {
  const { except = [], where = '', map } = target;
  const names = [
    ...columns.flatMap(({ name, origins = [] }) => [name, ...origins.map((one) => one.name)]),
    ...formerNames,
  ];
  const omits = (name: string) => except.includes(name) || target.columns?.includes(name) === false;
  const published = names.filter((name) => !omits(name));
  const masked = map ? maskedBy(map, published) : [];
  return {
    target,
    omits,
    masks: (name: string) => masked.includes(name),
    /** Whether the `except` or `map` option explicitly hides the column. Merely being left out of the `columns` option does not count. */
    conceals: (name: string) => except.includes(name) || masked.includes(name),
    hides: (name: string) => omits(name) || masked.includes(name),
    mayMap: (name: string) =>
      map !== undefined && (masked.length === 0 || new RegExp(`\\b${escaped(name)}\\b`).test(String(map))),
    filtersBy: (name: string) => columnsIn(where, [name]).length > 0,
  };
}
export type View = ReturnType<typeof viewOf>;

export const viewsOf = (rules: Rules, table: KnownTable): View[] =>
  rules.of(table.name).targets.map((target) => viewOf(target, table));

const escaped = (text: string): string => text.replaceAll(/\W/g, '\\$&');

/** Test values that most masking functions accept and modify. */
const PROBES = ['1234567890123456', 'Ana.Example@example.org'];

const rowOf = (names: readonly string[], value: string) => Object.fromEntries(names.map((name) => [name, value]));

function probe(map: (row: Record<string, string>) => unknown, row: Record<string, string>): Record<string, unknown> {
  try {
    const result = map(row);
    if (result instanceof Promise) result.catch(() => undefined);
    return { ...fieldsOf(result) };
  } catch {
    return {};
  }
}

/** Guesses which columns `map` masks by scanning its source for assignments and running it on dummy rows. May miss some columns. */
function maskedBy(map: (row: Record<string, string>) => unknown, names: readonly string[]): string[] {
  const changed = PROBES.flatMap((value) => {
    const row = probe(map, rowOf(names, value));
    return names.filter((name) => name in row && asText(row[name]) !== value);
  });
  // The pattern skips `name: row.name`, which leaves the value unchanged.
  const assignment = (name: string) =>
    new RegExp(`[{,]\\s*['"]?${name}['"]?\\s*:(?!\\s*\\w+\\.${name}\\s*[,}])|\\.${name}\\s*(&&)?=[^=]`);
  return names.filter((name) => changed.includes(name) || assignment(escaped(name)).test(String(map)));
}

/** Finds the names that `map` reads, tests or deletes although its row lacks them. May miss some. */
export function missedBy(map: (row: Record<string, string>) => unknown, names: readonly string[]): string[] {
  const missed = new Set<string>();
  const noting = (trap: 'get' | 'has' | 'deleteProperty') => (row: Record<string, string>, name: string | symbol) => {
    if (typeof name === 'string' && !(name in row)) missed.add(name);
    return Reflect[trap](row, name) as boolean;
  };
  const traps = { get: noting('get'), has: noting('has'), deleteProperty: noting('deleteProperty') };
  for (const value of PROBES) probe(map, new Proxy(rowOf(names, value), traps));
  return [...missed].filter((name) => name !== 'toJSON' && name !== 'then');
}

/** Whether the config hides any of a table's data. A pattern's `except` only counts if it lists one of this table's columns. */
export function hidesData(rules: Rules, { name, columns, formerNames = [] }: KnownTable): boolean {
  const { isLeftOut, targets } = rules.of(name);
  const has = (one: string) => formerNames.includes(one) || columns.some((column) => column.name === one);
  return isLeftOut || targets.some((target) => restricts({ ...target, except: target.except?.filter(has) }));
}

/** For a table whose rows came from another table (`origin`): whether the config already says what to hide, so that no operator has to decide. */
export function isCovered(rules: Rules, table: KnownTable, origin: TableOrigin): boolean {
  if (origin.name === table.name || rules.hidesNothing(origin.name)) return true;
  const [own, other] = [rules.of(table.name), rules.of(origin.name)];
  if (own.targets.length === 0) return false;
  if (own.isExact && !table.isSuccessor && origin.how !== 'attached') return true;
  if (origin.how === 'copied') return false;
  if (!own.isExact && own.pattern === other.pattern) return true;
  // This table must hide at least as much as the table that its rows came from. If that table has no hiding rules, we cannot assume that
  // the rows are public: an operator may have removed the rules because the table seemed to be gone.
  const strict = other.targets.filter(restricts);
  return strict.length > 0 && own.targets.every((one) => strict.every((model) => hidesAsMuch(one, model)));
}

const hidesAsMuch = (one: AttachedTable, { except = [], columns, where, map }: AttachedTable): boolean =>
  except.every((name) => one.except?.includes(name) === true || one.columns?.includes(name) === false) &&
  (!columns || one.columns?.every((name) => columns.includes(name)) === true) &&
  (where === undefined || where === one.where) &&
  (!map || String(map) === String(one.map));
