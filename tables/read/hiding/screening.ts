// Finds the secrets among the tables and columns that exist already. `lineage.ts` finds those that a migration adds later.
import type { KnownColumn, KnownTable, StartedTable } from '../../capture/inventory.ts';
import { isSecretColumn, looksSecret } from '../../../messages/secret-names.ts';
import { plainNameOf } from '../../../messages/table-names.ts';
import { type Rules, viewsOf } from './rules.ts';

/** Marks the table and its columns if their names suggest secrets, unless a running copy or handler already gets them. */
export function screen(table: KnownTable, isPartition: boolean, started: readonly StartedTable[], rules: Rules): void {
  const views = viewsOf(rules, table);
  const own = started.find(({ name, stem }) => name === table.name || (stem !== null && stem === table.stem));
  const running = views.length > 0 ? own : undefined;
  if (!running && !isPartition) table.isSecret ||= looksSecret(plainNameOf(table.name));
  for (const column of table.columns) {
    const isPublished = running && hasReceived(running, column) && views.some((view) => !view.hides(column.name));
    if (!isPublished) column.isSecret ||= isSecretColumn(column);
  }
}

/** Only a copy of all columns records their names. For other kinds, we have to rely on the current config. */
function hasReceived({ targets }: StartedTable, { name, ownNames = [] }: KnownColumn): boolean {
  if (!targets) return true;
  const names = [name, ...ownNames];
  const active = targets.filter(({ digest }) => digest !== null);
  return active.some(({ columns }) => !columns || names.some((one) => columns.includes(one)));
}
