import { setTimeout } from 'node:timers/promises';
import type { OpenedTables } from '../tables/read/tables.ts';
import type { Report } from './finding.ts';
import { warningsOfUnused } from '../tables/read/hiding/unused.ts';

/** How long a table may stay locked before we report it, in milliseconds. */
const BRIEF_LOCK = 2_000;

/** Reports each table that a source cannot publish. Resolves with true if there is none. */
export async function checkPublished(report: Report, open: () => Promise<OpenedTables>): Promise<boolean> {
  let opened = await open();
  if (opened.stopped.some(({ problem }) => problem === 'locked')) opened = await setTimeout(BRIEF_LOCK).then(open);
  const { tables, stopped } = opened;
  for (const { table, reason } of stopped) report.problem('tables', `${table} cannot be published: ${reason}`);
  for (const warning of warningsOfUnused(opened)) report.warning('tables', warning);
  if (tables.length > 0) report.ok('tables', `can publish ${tables.map(({ shape }) => shape.name).join(', ')}`);
  return stopped.length === 0;
}
