// Decides whether a table is safe to publish, based on where its data may have come from.
import type { ColumnOrigin, KnownColumn, KnownTable, TableOrigin } from '../../capture/inventory.ts';
import { baseNameOf } from '../../../messages/secret-names.ts';
import { TableProblem } from '../problems.ts';
import { hasOwnName } from './lineage.ts';
import { type Rules, type View, viewsOf } from './rules.ts';

/** One kind's column restrictions for a published table. */
export interface Clearance {
  /** The columns that are withheld until an operator allows or hides them, and why. */
  waiting: { name: string; reason: string }[];
  /** Columns to watch for values copied from hidden columns. */
  watched: { column: KnownColumn; hidden: KnownColumn[] }[];
  /** New columns that are still empty. Once they get values, we must check those for copies of hidden data before publishing them. */
  awaited: KnownColumn[];
}

export const toAllow = (what: string) => `add '${what}' to the option allow of the source. Then restart the source`;

const OF_TABLES: Record<TableOrigin['how'], (from: string, to: string) => string> = {
  renamed: (from, to) => `${from} has been renamed to ${to}`,
  detached: (from, to) => `${to} was a partition of ${from}`,
  attached: (from, to) => `Rows of ${from} have become a partition of ${to}`,
  similar: (from, to) => `${to} looks like a copy of ${from}`,
  copied: (from, to) => `${to} has values of ${from}`,
};

export const waitsAsSecret = ({ name, isSecret = false }: KnownTable, rules: Rules): boolean =>
  isSecret && rules.holdsSecrets && !rules.of(name).isExact && !rules.allows(name);

/** If the whole table is withheld pending an operator's decision, returns the problem. */
export function doubtOfTable(table: KnownTable, rules: Rules): TableProblem | undefined {
  const { name, origins = [] } = table;
  const { isExact } = rules.of(name);
  // Builds the `allow` entry that lets this table publish rows that came from another table. If a pattern excludes that other table, the
  // entry names the pattern, so that one entry covers all its matches, such as monthly tables that become partitions.
  const textOf = (origin: TableOrigin) => {
    const { isLeftOut, pattern = origin.name } = rules.of(origin.name);
    return `${name} from ${isLeftOut ? pattern : origin.name}`;
  };
  const open = origins.filter((one) => !rules.allows(textOf(one)));
  const [origin] = open;
  if (origin) {
    const what = [...new Set(open.map(textOf))].join("', '");
    const entry =
      origin.how === 'renamed' && rules.of(origin.name).isExact ? 'Rename its entry in the config, or give' : 'Give';
    const remedy =
      isExact || origin.how === 'attached'
        ? `Hide the same in the entry of ${name}`
        : `${entry} it an entry of its own`;
    return new TableProblem(
      'unusable',
      `${OF_TABLES[origin.how](origin.name, name)}, so what the config has hidden of ${origin.name} could be published. ${remedy}. Or, to publish it, ${toAllow(what)}`,
    );
  }
  if (!waitsAsSecret(table, rules)) return undefined;
  const reason = `The name of ${name} suggests secrets. Leave it out with '${name}': [] in the config. Or, to publish it, ${toAllow(name)}`;
  return new TableProblem('unusable', reason, { advisesLeavingOut: true });
}

const OF_COLUMNS: Record<Exclude<ColumnOrigin['how'], 'key' | 'filter'>, string> = {
  renamed: 'has been renamed to',
  computed: 'is used to compute',
  similar: 'may be copied to the new column',
  replaced: 'may have been moved to',
  copied: 'has been copied to',
};

/**
 * For each kind, works out which columns to withhold, and which to check for values copied from hidden columns. Returns a `TableProblem` if
 * a column makes the whole table unsafe to publish.
 */
export function clear(table: KnownTable, rules: Rules, canKeep: boolean): Map<string, Clearance> | TableProblem {
  const clearances = new Map<string, Clearance>();
  const doubts = new Set<string>();
  for (const view of viewsOf(rules, table)) {
    const clearance: Clearance = { waiting: [], watched: [], awaited: [] };
    const comparable = table.columns.filter(
      (one) =>
        (view.hides(one.name) || waits({ table, column: one, view, rules })) &&
        !one.isKey &&
        !'BE'.includes(one.category ?? 'S'),
    );
    for (const column of table.columns) {
      const doubtOf = (origin: ColumnOrigin) => doubtOfColumn({ table, column, view, rules }, origin);
      for (const doubt of column.origins?.flatMap((origin) => doubtOf(origin) ?? []) ?? []) doubts.add(doubt);
      const reason = whyWaiting({ table, column, view, rules });
      if (reason === undefined && !view.hides(column.name)) {
        if (column.sample) clearance.awaited.push(column);
        for (const from of column.copiedFrom ?? []) {
          const what = `${table.name}.${column.name} from ${from}`;
          if (!view.target.columns && !rules.allows(what) && !rules.hidesNothing(from))
            doubts.add(
              `Column ${column.name} of ${table.name} has values that ${from} does not publish. Hide ${column.name}, too. Or, to publish it, ${toAllow(what)}`,
            );
        }
      }
      // Stop publishing the whole table if we cannot withhold just this column. That happens if it is part of the key, which every message
      // contains, or if we cannot save that it is withheld, so a restart would publish it.
      if (reason !== undefined && (column.isKey || !canKeep)) doubts.add(reason);
      else if (reason !== undefined) clearance.waiting.push({ name: column.name, reason });
      else if (column.isWatched) {
        const hidden = comparable.filter((one) => one !== column && doubtOf({ name: one.name, how: 'copied' }));
        if (hidden.length > 0) clearance.watched.push({ column, hidden });
      }
    }
    clearances.set(view.target.kind.name, clearance);
  }
  if (doubts.size === 0) return clearances;
  for (const { pattern, columns, except = [] } of rules.of(table.name).targets)
    for (const name of pattern === undefined && !columns ? except : [])
      if (!table.columns.some((one) => one.name === name))
        doubts.add(`In either case, remove ${name} from except, because the table has no such column`);
  return new TableProblem('column', [...doubts].join('. '));
}

interface Place {
  table: KnownTable;
  column: KnownColumn;
  view: View;
  rules: Rules;
}

function doubtOfColumn({ table, column, view, rules }: Place, { name: from, how }: ColumnOrigin): string | undefined {
  const { name } = column;
  const { columns: listed, map } = view.target;
  const unlessAllowed = (suffix: string, text: string) => {
    const what = `${table.name}.${name} ${suffix}`;
    return rules.allows(what) ? undefined : `Column ${from} of ${table.name}${text} ${toAllow(what)}`;
  };
  if (how === 'filter')
    return view.filtersBy(name)
      ? unlessAllowed(
          'in where',
          ' has been replaced, so where may no longer hide the same rows. Correct where. Or, if it still does,',
        )
      : undefined;
  if (how === 'key')
    // Key columns listed in `except` are already rejected when the table is opened.
    return column.isKey && view.hides(name) && !view.target.except?.includes(name)
      ? unlessAllowed(
          'as key',
          ', which the config hides, has become part of the key, which every message contains. Leave the table out. Or, to publish it,',
        )
      : undefined;

  if (view.omits(name) && !column.isKey) return undefined;
  // Listing a column in `columns` or `mask` allows us to publish it, unless the user meant a different column that used to have this name.
  const isMeant = hasOwnName(column) || (baseNameOf(from) === baseNameOf(name) && !view.conceals(from));
  if ((listed || view.masks(name)) && isMeant) return undefined;
  if (listed && how === 'replaced' && !view.conceals(from)) return undefined;
  const other = table.columns.find((one) => one.name === from);
  const hides = [
    view.hides(from) && 'the config hides',
    how === 'copied' && (!other || waits({ table, column: other, view, rules })) && 'has been withheld',
    how === 'renamed' && map && (other !== undefined || view.mayMap(from)) && 'map may hide',
  ].find(Boolean);
  if (!hides) return undefined;
  return unlessAllowed(
    `from ${from}`,
    `, which ${hides}, ${OF_COLUMNS[how]} ${name}. Hide ${name}, too. Or, to publish it,`,
  );
}

export const waits = (place: Place): boolean => whyWaiting(place) !== undefined;

function whyWaiting({ table, column, view, rules }: Place): string | undefined {
  const { name, isSecret, secretOf = name, hiddenIn, isKey, origins } = column;
  const what = `${table.name}.${name}`;
  if (hiddenIn === undefined && !(isSecret && rules.holdsSecrets)) return undefined;
  if (view.target.columns || view.hides(name) || rules.allows(what)) return undefined;
  // If an operator has already allowed the column's origin, do not ask again because of a suspicious name.
  if (origins?.some((from) => rules.allows(`${what} from ${from.name}`))) return undefined;
  const whose = secretOf === name ? 'its' : `it may have the values of ${secretOf}, whose`;
  const why =
    hiddenIn === undefined ? `${whose} name suggests a secret` : `the config hides such a column of ${hiddenIn}`;
  const remedy = isKey
    ? `It is part of the key, so leave the table out with '${table.name}': []`
    : `To hide it, add except: ['${name}'] to ${view.target.kind.copying ? 'copyOf in ' : ''}the entry of the table`;
  return `Column ${name} of ${table.name} is not published, because ${why}. ${remedy}. Or, to publish it, ${toAllow(what)}`;
}
