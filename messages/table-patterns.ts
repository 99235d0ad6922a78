// Expands a source's `tables` config into targets, which are (table, kind) pairs.
import { BodyError, fieldsOf } from './body.ts';
import { type Hide, hideFields } from './hide.ts';
import type { AnyKind, Kinds } from './message-kind.ts';
import type { AttachedTable, ConfiguredTables, SourceTable, SourceTables, TablePattern } from './source-table.ts';
import { filledIn, identityOf, isPattern, matches, specificityOf } from './table-names.ts';
import { baseKindName } from './virtual-hosts.ts';

export const entriesOf = (given: SourceTables[string]): readonly SourceTable[] => [given].flat();

/** Applies defaults to a config entry. Tolerates a missing kind in a JavaScript config, because `checkConfig` reports that. */
export function targetOf(table: string, { kind: given, deletes, ...entry }: SourceTable): AttachedTable {
  const kind = typeof given === 'function' ? given(table) : given;
  const { copying, verbatim, columns, table: destination } = fieldsOf(kind) as Partial<AnyKind>;
  const { onDelete, storeDeletion } = fieldsOf(kind);
  return {
    table,
    kind,
    deletes: deletes ?? ((onDelete ?? storeDeletion) && destination === undefined ? 'follow' : 'keep'),
    columns: verbatim && !copying?.hasAllColumns ? columns : entry.columns,
    except: copying?.except ?? entry.except,
    where: copying?.where ?? entry.where,
    map: copying?.map,
  };
}

export function configuredTablesOf(given: SourceTables): ConfiguredTables {
  const all = Object.entries(given).map(([name, entries]) => ({ name, entries: entriesOf(entries) }));
  const named = all.filter(({ name }) => !isPattern(name));
  return {
    tables: named.flatMap(({ name, entries }) => entries.map((entry) => targetOf(name, entry))),
    patterns: all
      .flatMap(({ name, entries }) => (isPattern(name) ? { pattern: name, entries } : []))
      .sort((a, b) => specificityOf(b.pattern) - specificityOf(a.pattern)),
    leftOut: named.flatMap(({ name, entries }) => (entries.length === 0 ? name : [])),
  };
}

/** Returns the pattern that applies to a table, if any. Explicitly listed tables never use a pattern. */
export function patternOf(
  { tables, patterns = [], leftOut = [] }: ConfiguredTables,
  name: string,
): TablePattern | undefined {
  const found = patterns.find(({ pattern }) => matches(pattern, name));
  const identity = identityOf(name);
  const isNamed = (other: string) => identityOf(other) === identity;
  return found && !tables.some(({ table }) => isNamed(table)) && !leftOut.some(isNamed) ? found : undefined;
}

/** Returns a source's targets: explicitly listed tables first, then pattern matches. `names` lists the database's tables as schema-qualified SQL names. */
export const tablesOf = (configured: ConfiguredTables, names: readonly string[]): AttachedTable[] => [
  ...configured.tables,
  ...names.flatMap((name) => {
    const { pattern, entries = [] } = patternOf(configured, name) ?? {};
    return entries.map((entry) => ({ ...targetOf(name, entry), pattern }));
  }),
];

/**
 * Returns the kinds to register at startup for a source's table patterns. `copyOf` creates one kind per table, but no table is known yet,
 * so it gets a placeholder kind. The placeholder has the lane and retry options that processes need to declare their queues.
 */
export const kindsOfPatterns = (source: string, configured: ConfiguredTables): AnyKind[] =>
  (configured.patterns ?? []).flatMap((found) =>
    found.entries.map((entry, n): AnyKind => {
      if (typeof entry.kind !== 'function') return entry.kind;
      const { lane, retries, keep }: Partial<AnyKind> = { ...entry.kind(filledIn(found.pattern, 'example')) };
      const refuse = () => {
        throw new BodyError(`${found.pattern} is a pattern of tables, and not a kind of message`);
      };
      return {
        name: `${source}:${found.pattern}${n > 0 ? `#${n + 1}` : ''}`,
        ...(lane && { lane }),
        ...(retries && { retries }),
        ...(keep !== undefined && { keep }),
        ...{ read: refuse, record: refuse, handle: refuse, title: () => undefined },
        standsFor: (system, table) =>
          system === source && patternOf(configured, table) === found ? targetOf(table, entry) : undefined,
      };
    }),
  );

/**
 * Registers a pattern-matched table's kind in `kinds` and returns the target. Returns an error message if the table cannot be copied, or
 * undefined if no pattern maps the table to this kind name.
 */
export function learnKind(
  kinds: Kinds,
  { source, table, kind: name }: { source: string; table: string; kind: string },
): AttachedTable | string | undefined {
  for (const { standsFor, lane, retries, keep } of kinds.values()) {
    const target = standsFor?.(source, table);
    if (target?.kind.name !== name) continue;
    const known = kinds.get(name);
    if (known?.matched?.source === source && known.matched.table === table) return { ...target, kind: known };
    const destination = identityOf(target.kind.table ?? table);
    const rival =
      known ??
      [...kinds.values()].find((other) => other.table !== undefined && identityOf(other.table) === destination);
    if (rival) {
      const other = rival.matched ? `${rival.matched.table} of source ${rival.matched.source}` : 'the config';
      const shared = known ? `the kind "${name}"` : `the destination table ${rival.table ?? ''}`;
      return `${table} of source ${source} would get ${shared}, which ${other} already uses. Give the table an entry of its own with copyOf({ name: '...', table: '...' }), or leave it out with '${table}': []`;
    }
    const kind = {
      ...target.kind,
      ...(lane && { lane }),
      ...(retries && { retries }),
      keep,
      matched: { source, table },
    };
    // This is the only place that mutates `kinds` at runtime.
    (kinds as Map<string, AnyKind>).set(name, kind);
    return { ...target, kind };
  }
  return undefined;
}

/**
 * Returns a kind's hidden fields. If the kind is not registered yet, finds it by matching the message's source and table against the
 * patterns. For a kind that this config lacks, other configs decide.
 */
export function hideOf(kinds: Kinds, name: string, origin?: unknown): Hide | undefined {
  const known = kinds.get(name);
  const { system, table } = fieldsOf(origin);
  if (known) return known.hide;
  const ofOthers = kinds.hiddenByOthers?.get(name) ?? kinds.hiddenByOthers?.get(baseKindName(name));
  if (ofOthers || typeof system !== 'string' || typeof table !== 'string') return ofOthers;
  const matching = [...kinds.values()].map(({ standsFor }) => standsFor?.(system, table)?.kind);
  return matching.find((kind) => kind?.name === name)?.hide;
}

/** Whether a kind may have hidden fields. An unknown kind may, because a table pattern could still create it. */
export function mayHide(kinds: Kinds, name: string): boolean {
  if (hideOf(kinds, name)) return true;
  return !kinds.get(name) && [...kinds.values()].some(({ standsFor }) => standsFor);
}

/** Redacts hidden columns from a source row's key. */
export function shownKeyOf<Key>(kinds: Kinds, row: { source: string; table?: string; kind?: string }, key: Key): Key {
  const hide = hideOf(kinds, row.kind ?? '', { system: row.source, table: row.table });
  return hide ? (hideFields(hide, key) as Key) : key;
}
