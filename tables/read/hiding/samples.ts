// Samples new tables and columns as soon as they have data, to detect values that were copied from another table's hidden data.
import { findAmong, findAnyValue, type Part, sampleOf } from '../../capture/copied-values.ts';
import type { Catalog, Inventory, KnownColumn, KnownTable } from '../../capture/inventory.ts';
import { askBriefly } from '../../capture/pages.ts';
import { isCanceled } from '../../capture/server.ts';
import { isDatabaseError } from '../../../db/errors.ts';
import { baseNameOf, holdsAnything, looksSecret } from '../../../messages/secret-names.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { concernsTable } from '../problems.ts';
import { waits, waitsAsSecret } from './doubts.ts';
import { isCovered, type Rules, viewsOf } from './rules.ts';
import type { Database } from '../../../db/pool.ts';

/** Identifies the rows in which a previously empty column now has values. The fields are the table's OID, the column number and an SQL filter. */
export interface FirstValues {
  id: number;
  number: number;
  where: string;
}

/** Read-only mode stops user filters from writing. The timeout keeps a slow query from looking like an outage, which would stop all tables. */
const limited = (text: string) =>
  `set transaction read only; set local statement_timeout = ${responseTimeout(3_000)}; ${text}`;

const hasKey = ({ columns }: KnownTable) => columns.some(({ isKey }) => isKey);

/** Splits a table's data into withheld and known-public parts. */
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
  // Keyless tables have to be excluded anyway, so excluding one does not imply that its values are sensitive.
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

/** Detects new columns that contain values hidden in other tables, and flags them in the inventory. Resolves with any query errors, by table name. */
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
      // If the filter fails, any row could be hidden, so fall back to searching all rows.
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

/** Sets `isEmpty` on new, all-null columns of tables that have lost a hidden column. An empty column cannot hold the hidden values. */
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
