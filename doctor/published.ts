import { setTimeout } from 'node:timers/promises';
import type { OpenedTables } from '../tables/read/tables.ts';
import type { Report } from './finding.ts';

/** How long a table may stay locked before we report it, in milliseconds. */
const BRIEF_LOCK = 2_000;

/** Reports each table that a source cannot publish. Resolves with true if there is none. */
export async function checkPublished(report: Report, open: () => Promise<OpenedTables>): Promise<boolean> {
  let opened = await open();
  if (opened.stopped.some(({ problem }) => problem === 'locked')) opened = await setTimeout(BRIEF_LOCK).then(open);
  const { tables, stopped } = opened;
  for (const { table, reason } of stopped) report.problem('tables', `${table} cannot be published: ${reason}`);
  if (stopped.length === 0) for (const warning of warningsOfUnused(tables)) report.warning('tables', warning);
  if (tables.length > 0) report.ok('tables', `can publish ${tables.map(({ shape }) => shape.name).join(', ')}`);
  return stopped.length === 0;
}

/** A table that a pattern matches may lack a column in `except` or `hide`, but at least one of them should have it. */
function warningsOfUnused(tables: OpenedTables['tables']): string[] {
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
