// Finds likely typos in `except` and `hide`. A typo would expose the column it was meant to hide.
import type { Logger } from '../../../runtime/logger.ts';
import type { OpenedTables } from '../tables.ts';

/** Warns if a column listed in `except` or `hide` exists in none of the tables that the pattern matches. */
export function warningsOfUnused({ tables, stopped }: OpenedTables): string[] {
  // The column could belong to a stopped table, so do not warn.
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

/** Returns a function that logs each warning only once, no matter how often the tables are reopened. */
export function createUnusedCheck(logger: Logger): (opened: OpenedTables) => void {
  const logged = new Set<string>();
  return (opened) => {
    for (const warning of warningsOfUnused(opened)) {
      if (!logged.has(warning)) logger.warn(warning);
      logged.add(warning);
    }
  };
}
