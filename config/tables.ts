// Validates each source's `tables` config.
import { fieldsOf } from '../messages/body.ts';
import { hasDebounceKey, sinkNameOf } from '../messages/message-kind.ts';
import type { AttachedTable, Decisions, SourceTable, SourceTables } from '../messages/source-table.ts';
import { commonMatchOf, filledIn, identityOf, isPattern, nearlyFits } from '../messages/table-names.ts';
import { configuredTablesOf, entriesOf, patternOf, targetOf } from '../messages/table-patterns.ts';
import { ignoredOptions, optionsOf } from '../runtime/options.ts';

type Sources = Readonly<Record<string, Decisions & { url?: string | undefined; tables?: SourceTables }>>;

/** An entry in `tables`. If `name` is a pattern, `target` uses a placeholder table name that matches the pattern. */
interface Entry {
  place: string;
  source: string;
  name: string;
  given: SourceTable;
  target: AttachedTable;
}

const OPTIONS = optionsOf<SourceTable>({ kind: 1, deletes: 1, columns: 1, except: 1, where: 1 });

const GUARDS = ['columns', 'except', 'where', 'map', 'hide'];

const listEntries = (sources: Sources): Entry[] =>
  Object.entries(sources).flatMap(([source, { tables = {} }]) =>
    Object.entries(tables).flatMap(([name, entries]) =>
      entriesOf(entries).map((given) => ({
        ...{ place: `sources.${source}.tables["${name}"]`, source, name, given },
        target: targetOf(isPattern(name) ? filledIn(name, 'example') : name, given),
      })),
    ),
  );

const pairsOf = <Item>(all: readonly Item[]): [Item, Item][] =>
  all.flatMap((one, n) => all.slice(0, n).map((other): [Item, Item] => [other, one]));

export const warningsOfTables = (sources: Sources): string[] =>
  listEntries(sources).flatMap(({ place, given }) =>
    ignoredOptions(given, OPTIONS).map((warning) => `${place}: ${warning}`),
  );

export function faultsOfTables(sources: Sources): string[] {
  const entries = listEntries(sources);
  const hasKind = ({ target }: Entry) => typeof fieldsOf(target.kind).name === 'string';
  return [
    ...entries.flatMap((entry) => {
      const fault = hasKind(entry)
        ? (faultOfOrder(entry.target) ??
          faultOfDeletes(entry.target) ??
          faultOfFilters(entry) ??
          faultOfCopy(entry) ??
          faultOfIgnored(entry) ??
          faultOfPattern(entry) ??
          faultOfMissingDeletes(entry))
        : 'kind is missing. Use a kind of message, or copyOf()';
      return fault === undefined ? [] : `${entry.place}: ${fault}`;
    }),
    ...pairsOf(entries.filter(hasKind)).flatMap(([other, one]) => faultOfPair(other, one, sources) ?? []),
    ...faultsOfSharing(sources),
    ...Object.entries(sources).flatMap(([name, { newSecrets = 'wait', allow = [] }]) => [
      ...(['wait', 'publish'].includes(newSecrets) ? [] : [`sources.${name}: newSecrets must be "wait" or "publish"`]),
      ...(isListOfNames(allow)
        ? []
        : [`sources.${name}: allow must be a list of strings, such as ['public.users.shareToken']`]),
    ]),
  ];
}

const faultOfOrder = ({ kind }: AttachedTable): string | undefined =>
  kind.ordered
    ? `kind "${kind.name}" is ordered, but changes of a table are merged and have no order. Remove ordered, or send events with ingestion.send`
    : hasDebounceKey(kind)
      ? `kind "${kind.name}" has ${kind.debounce ? 'debounce' : 'unique'}, but one row cannot replace another. Let its handler send a follow-up to a kind with that option`
      : undefined;

function faultOfDeletes({ kind, deletes }: AttachedTable): string | undefined {
  if (!['keep', 'follow'].includes(deletes)) return 'deletes must be "keep" or "follow"';
  if (deletes === 'follow' && kind.table === undefined && !kind.onDelete && !kind.storeDeletion)
    return `kind "${kind.name}" has no table from which rows could be deleted. Give it one or an onDelete, or use deletes: 'keep'`;
  if (sinkNameOf(kind) !== 'row' || kind.table === undefined) return undefined;
  if (kind.hasNoMessageId && !kind.key)
    return `table ${kind.table} has no message_id, so each change would add a row. Set key to the columns that identify one`;
  if (deletes === 'follow' && kind.hasNoMessageId)
    return `table ${kind.table} has no message_id, so deleted rows cannot be found in it. Add this column, or use deletes: 'keep'`;
  return undefined;
}

/** Neither choice is safe for every copy: `keep` leaves deleted rows in it, and `follow` would empty an archive. */
const faultOfMissingDeletes = ({ given, target: { kind } }: Entry): string | undefined =>
  kind.copying && given.deletes === undefined
    ? "a copy has to say what happens to deleted rows. Next to kind, add deletes: 'follow' to delete them in the copy, too, or deletes: 'keep' to leave them there"
    : undefined;

const isListOfNames = (given: unknown): boolean =>
  Array.isArray(given) && given.every((name) => typeof name === 'string');

function faultOfFilters({ given, target: { kind, columns, except, where, map } }: Entry): string | undefined {
  const twice = (['except', 'where'] as const).find((option) => given[option] && kind.copying?.[option]);
  if (twice) return `${twice} is set both in copyOf and next to it. Remove one`;
  if (columns !== undefined && !isListOfNames(columns)) return 'columns must be a list of column names';
  if (except !== undefined && !isListOfNames(except)) return 'except must be a list of column names';
  const both = except?.find((name) => columns?.includes(name));
  if (both !== undefined) return `${both} is in both columns and except. Remove it from one of them`;
  if (where !== undefined && (typeof where !== 'string' || where.trim() === ''))
    return `where must be an SQL condition, such as 'not is_test'`;
  if (map !== undefined && typeof map !== 'function') return 'map must be a function that takes a row and returns one';
  return undefined;
}

function faultOfCopy({ target: { kind } }: Entry): string | undefined {
  if (!kind.copying) return undefined;
  const { create, record } = kind.copying;
  if (typeof create !== 'boolean') return 'create must be true or false';
  if (create && kind.schema) return 'it has both create and schema, and each would create the table. Remove one';
  if (!['all', 'failures'].includes(record)) return 'record must be "all" or "failures"';
  return undefined;
}

/** An ignored option is an error if it may be meant to hide data. In a copy of all columns, any option may be. */
function faultOfIgnored({ given, target: { kind } }: Entry): string | undefined {
  const ignored = [...((kind.copying && kind.warnings) ?? []), ...ignoredOptions(given, OPTIONS)];
  const isGuard = (warning: string) => GUARDS.some((option) => nearlyFits(option, warning.split(' ', 1).join()));
  return ignored.find((one) => kind.copying?.hasAllColumns || isGuard(one))?.replace(', so it is ignored', '');
}

function faultOfPattern({ name, given, target }: Entry): string | undefined {
  if (!isPattern(name) || typeof given.kind !== 'function') return undefined;
  const { kind } = target;
  const other = given.kind(filledIn(name, 'other'));
  if (!kind.copying) return 'the kind of a pattern must be copyOf(), or one kind of message for all its tables';
  if (kind.name === other.name)
    return `each table of a pattern needs its own kind. Remove name, or use * for the name of the table, as in name: 'app.*'`;
  if (kind.table === other.table)
    return `each table of a pattern needs its own copy. Remove table, or use * for the name of the table, as in table: 'replica.*'`;
  const single = (['aliases', 'primary', 'schema'] as const).find((option) => kind[option] !== undefined);
  if (single) return `${single} applies to a single table. Give that table its own entry`;
  if (typeof kind.lane !== 'string' && kind.lane?.name === undefined)
    return `the tables of a pattern share a lane, so it needs a name, as in lane: { name: 'copies' }`;
  return undefined;
}

function faultOfPair(other: Entry, one: Entry, sources: Sources): string | undefined {
  const both = `${other.place} and ${one.place}`;
  const isSameSource = other.source === one.source;
  const isSameEntry = isSameSource && other.name === one.name;
  const patterns = [other, one].filter(({ name }) => isPattern(name));
  if (isSameEntry && other.target.kind.name === one.target.kind.name)
    return `${one.place} has the kind "${one.target.kind.name}" twice. Remove one, or give a copy its own name and table`;
  if (isSameSource && !isSameEntry && patterns.length > 0)
    return identityOf(other.name) === identityOf(one.name) ? `${both} are the same pattern. Remove one` : undefined;

  // If a pattern is involved, find a table name that matches both entries, and check whether they would conflict on that table.
  const table = patterns.length > 0 ? commonMatchOf(other.name, one.name) : undefined;
  const applies = ({ source, name }: Entry) =>
    table !== undefined && patternOf(configuredTablesOf(sources[source]?.tables ?? {}), table)?.pattern === name;
  if (!patterns.every(applies)) return undefined;
  const [a, b] = [other, one].map(
    ({ name, given, target }) => (table && isPattern(name) ? targetOf(table, given) : target).kind,
  );
  if (a?.sink !== 'copy' || b?.sink !== 'copy' || a === b) return undefined;
  const isSameTable = identityOf(a.table ?? '') === identityOf(b.table ?? '');
  if (table !== undefined && (a.name === b.name || isSameTable))
    return `${both} would give a table such as ${table} the same ${isSameTable ? 'copy' : 'kind'}. Keep them apart with copyOf({ name: '${one.source}.*', table: '${one.source}.*' })`;
  // Two tables can get the same default kind name, because it leaves out the source and doesn't preserve special characters.
  if (a.name === b.name)
    return `${both} both have the kind "${a.name}". Give the table that you are adding its own name: copyOf({ name: '...' })`;
  if (isSameTable && (isSameEntry || a.copying?.create || b.copying?.create))
    return `${both} are both copied to ${a.table ?? ''}. Give one of them its own table: copyOf({ table: '...' })`;
  return undefined;
}

/** Reports tables and outboxes that would be published by two sources. Different URLs for the same database are only detected at runtime. */
function faultsOfSharing(sources: Sources): string[] {
  const all = Object.entries(sources).flatMap(([name, { url, tables = {} }]) => {
    const used = Object.entries(tables).filter(([, entries]) => entriesOf(entries).length > 0);
    return url ? [{ name, url, tables: used.map(([table]) => table.replace(/^public\./, '')) }] : [];
  });
  return pairsOf(all).flatMap(([other, one]) => {
    if (one.url !== other.url) return [];
    const both = `sources: ${other.name} and ${one.name} have the same url`;
    if (one.tables.length === 0 || other.tables.length === 0)
      return `${both}, so each would get only a part of the messages of ingestion.send. Remove the one without tables`;
    return one.tables
      .filter((table) => other.tables.includes(table))
      .map(
        (table) =>
          `${both} and table ${table}, so each would get only a part of its changes. Remove it from one of them`,
      );
  });
}
