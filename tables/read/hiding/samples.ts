// Compares the first values of new tables and columns with the values that other tables withhold.
import { findAmong, findAnyValue, type Part, sampleOf } from '../../capture/copied-values.ts';
import type { Catalog, Inventory, KnownColumn, KnownTable } from '../../capture/inventory.ts';
import { askBriefly } from '../../capture/pages.ts';
import { isCanceled } from '../../capture/server.ts';
import { isDatabaseError } from '../../../db/errors.ts';
import { baseNameOf, looksSecret } from '../../../messages/secret-names.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { concernsTable } from '../problems.ts';
import { waits, waitsAsSecret } from './doubts.ts';
import { holdsAnything } from './lineage.ts';
import { isCovered, type Rules, viewsOf } from './rules.ts';
import type { Database } from '../../../db/pool.ts';

/** The rows in which a page has shown the first values of a column, as an SQL condition. */
export interface FirstValues {
  id: number;
  number: number;
  where: string;
}

/** Keeps the functions in filters from writing. It also cancels a slow statement before the server counts as unavailable, which would stop all tables. */
const limited = (text: string) =>
  `set transaction read only; set local statement_timeout = ${responseTimeout(3_000)}; ${text}`;

const hasKey = ({ columns }: KnownTable) => columns.some(({ isKey }) => isKey);

/** Divides the values of a table into those that it withholds and those that are known to be public. */
function divide(table: KnownTable, rules: Rules) {
  const { name } = table;
  const views = viewsOf(rules, table);
  const all = table.columns.filter(holdsAnything);
  const isWithheld = rules.of(name).isLeftOut || waitsAsSecret(table, rules);
  const filter = views.flatMap(({ target: { where } }) => (where === undefined ? [] : `(${where}\n)`)).join(' and ');
  const showing = (column: KnownColumn) =>
    views.filter((view) => !isWithheld && !view.hides(column.name) && !waits({ table, column, view, rules }));
  const secrets = all.filter((column) =>
    isWithheld
      ? looksSecret(column.name)
      : views.some((view) => view.conceals(column.name) || waits({ table, column, view, rules })),
  );
  // A table without a key must be excluded anyway, so its exclusion does not mean that its values are sensitive.
  const others = all.filter(
    (one) => hasKey(table) && !secrets.includes(one) && !one.isKey && !baseNameOf(one.name).endsWith('_id'),
  );
  const withheld: Part[] = [{ name, columns: secrets, isSecret: true }];
  if (isWithheld) withheld.push({ name, columns: others });
  else if (filter) withheld.push({ name, columns: others, where: `(${filter}) is not true` });
  const shown = hasKey(table) ? all.filter((one) => showing(one).length > 0) : [];
  const isPublic = (one: KnownColumn) =>
    !table.origins?.length &&
    !(one.sample ?? one.isWatched ?? one.origins ?? one.copiedFrom) &&
    showing(one).length === views.length;
  return {
    table,
    shown,
    withheld: withheld.filter(({ columns }) => columns.length > 0),
    published: { name, columns: shown.filter(isPublic), where: filter || 'true', isSecret: true },
  };
}

/** Notes in the inventory where the values come from. Resolves with the errors of the tables that could not be compared. */
export async function compareSamples(
  client: Database,
  { tables }: Inventory,
  rules: Rules,
  firstValues: readonly FirstValues[],
): Promise<Map<string, unknown>> {
  const failures = new Map<string, unknown>();
  const divided = tables.map((table) => divide(table, rules));
  const hiding = divided.filter(({ withheld }) => withheld.length > 0);
  const ask = async (text: string) =>
    (await askBriefly<{ hash: string }>(client, limited(text))).map(({ hash }) => hash);
  const failing = (affected: readonly { table: KnownTable }[]) => (error: unknown) => {
    if (!concernsTable(error)) throw error;
    for (const { table } of affected) failures.set(table.name, error);
    return [];
  };
  const search = (part: Part, hashes: string[]): Promise<string[]> =>
    ask(findAmong(part, hashes)).catch((error: unknown) => {
      if (isCanceled(error) && !part.isSlow) return search({ ...part, isSlow: true }, hashes);
      // If the filter fails, any row may be hidden, so we search all of them.
      if ((isDatabaseError(error) || isCanceled(error)) && part.where)
        return search({ ...part, where: undefined }, hashes);
      if (isDatabaseError(error, 'insufficient_privilege')) return [];
      throw error;
    });

  const samples = [];
  for (const { table, shown } of divided)
    for (const column of shown.filter(({ sample }) => sample)) {
      const others = hiding.filter(({ table: { name } }) =>
        column.isAdded
          ? name !== table.name && name !== column.hiddenIn
          : !isCovered(rules, table, { name, how: 'copied' }),
      );
      const where = firstValues.find(({ id, number }) => id === table.id && number === column.number)?.where;
      if (others.length === 0) column.sample = undefined;
      else if (column.sample === 'due' || where) {
        const hashes = await ask(sampleOf(table.name, column, where)).catch(failing([{ table }]));
        samples.push({ table, column, others, hashes, isFinal: hashes.length > 0 || where !== undefined });
      }
    }

  for (const other of hiding) {
    const seeking = samples.filter(({ others, hashes }) => hashes.length > 0 && others.includes(other));
    if (seeking.length === 0) continue;
    const sought = seeking.flatMap(({ hashes }) => hashes);
    const found = new Set<string>();
    for (const part of other.withheld)
      for (const hash of await search(part, sought).catch(failing(seeking))) found.add(hash);
    for (const { published } of divided)
      if (found.size > 0 && published.columns.length > 0)
        for (const hash of await ask(findAmong(published, [...found])).catch(failing([]))) found.delete(hash);
    const { name } = other.table;
    for (const { table, column } of seeking.filter(({ hashes }) => hashes.some((hash) => found.has(hash))))
      if (column.isAdded) column.copiedFrom = [...new Set(column.copiedFrom).add(name)];
      else if (!table.origins?.some((one) => one.name === name)) (table.origins ??= []).push({ name, how: 'copied' });
  }
  for (const { table, column, isFinal } of samples)
    if (!failures.has(table.name)) column.sample = isFinal ? undefined : 'awaited';
  return failures;
}

/** In tables that have lost a hidden column, marks the new columns that contain only nulls. They cannot have received the hidden values. */
export async function markEmptyColumns(client: Database, catalog: Catalog, before: Inventory, rules: Rules) {
  const known = new Map(before.tables.map((one) => [one.id, one]));
  for (const { id, name, columns } of catalog.tables) {
    const old = known.get(id);
    const dropped = old?.columns.filter(({ number }) => !columns.some((one) => one.number === number)) ?? [];
    if (!old || !dropped.some((one) => one.isSecret ?? viewsOf(rules, old).some((view) => view.hides(one.name))))
      continue;
    for (const column of columns)
      if (!old.columns.some(({ number, isAdded }) => number === column.number && !isAdded))
        try {
          column.isEmpty = (await askBriefly(client, limited(findAnyValue(name, column)))).length === 0;
        } catch (error) {
          if (!concernsTable(error)) throw error;
        }
  }
}
