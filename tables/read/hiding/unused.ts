// Finds names in `except` and `hide` that may be misspelled, which would expose the columns that they are meant to hide.
import type { Logger } from '../../../runtime/logger.ts';
import type { OpenedTables } from '../tables.ts';

/** A table that a pattern matches may lack a column in `except` or `hide`, but at least one of them should have it. */
export function warningsOfUnused({ tables, stopped }: OpenedTables): string[] {
  // A stopped table may be the one that has the column.
  if (stopped.length > 0) return [];
  const isUsed = new Map<string, boolean>();
  for (const { shape, targets } of tables)
    for (const { kind, pattern, except = [] } of targets.flatMap(({ given }) => given ?? []))
      for (const [option, names, result] of [
        ['except', except, 'published'],
        ['hide', (kind.verbatim && kind.hide) ?? [], 'shown'],
      ] as const)
        for (const name of names) {
          const text = `${option} of ${pattern ?? shape.name} names ${name}, but none of its tables has such a column. If the name is misspelled, the column is ${result}`;
          isUsed.set(text, isUsed.get(text) === true || shape.columns.some(({ plainName }) => plainName === name));
        }
  return [...isUsed].flatMap(([text, used]) => (used ? [] : text));
}

/** Returns a function that logs each of these warnings once, however often the tables are opened. */
export function createUnusedCheck(logger: Logger): (opened: OpenedTables) => void {
  const logged = new Set<string>();
  return (opened) => {
    for (const warning of warningsOfUnused(opened)) {
      if (!logged.has(warning)) logger.warn(warning);
      logged.add(warning);
    }
  };
}
