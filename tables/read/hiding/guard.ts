// The config hides data by name, and migrations change names. The guard keeps hidden data from being published under a new name.
import { isDeepStrictEqual } from 'node:util';
import { SAMPLE, SHORTEST } from '../../capture/copied-values.ts';
import {
  type Inventory,
  isAsCataloged,
  saveInventory,
  type KnownTable,
  readCatalog,
  readInventories,
  readPublishedNames,
  readStartedTables,
} from '../../capture/inventory.ts';
import { comparedKey, type Page, TableChangedError } from '../../capture/pages.ts';
import type { TableShape } from '../../capture/table.ts';
import type { ConfiguredTables } from '../../../messages/source-table.ts';
import { type Addition, REPORTED_FOR } from '../table-state.ts';
import { concernsTable, TableProblem } from '../problems.ts';
import { clear, type Clearance, doubtOfTable } from './doubts.ts';
import { trace } from './lineage.ts';
import { createRules } from './rules.ts';
import { compareSamples, type FirstValues, markEmptyColumns } from './samples.ts';
import { checkNames, findUnknownEntries, mayBeMeant } from './typos.ts';
import type { Database } from '../../../db/pool.ts';

/** Permission to publish a table. It is only valid until the table's schema changes. */
export interface Permit {
  /** An SQL condition that holds while the permit is valid. */
  isCurrent: string;
  /** The columns that each kind must withhold or watch, keyed by kind name. */
  clearances: ReadonlyMap<string, Clearance>;
}

export interface Guard {
  /** Throws if a table must not be attached. */
  admit: (table: string) => void;
  /** Throws if a table must not be published. */
  permitOf: (table: string) => Permit;
  /** Records that a hidden value was found in another column. The table is stopped the next time it is opened. */
  noteCopy: (table: string, columns: { to: number; from: number }) => void;
  /** Throws if the page has values in a new column that was empty until now. This makes us reopen the table and check them for hidden data. */
  checkPage: (shape: TableShape, page: Page) => void;
  added: Addition[];
  /** The names in the config that are meant to hide a column, but resemble none. */
  warnings: string[];
}

interface Guarding extends ConfiguredTables {
  system: string;
  claims?: boolean;
}

/** A running source's unpersisted state. */
interface Memory {
  /** The inventory, until the database is attached and can store it. */
  inventory?: Inventory | undefined;
  copies: { id: number; to: number; from: string }[];
  firstValues: FirstValues[];
}
const memories = new WeakMap<Database, Memory>();

export const hasChanged = (table: string): TableProblem =>
  new TableProblem('locked', `A migration is changing ${table}. Wait until it has ended`);

/** Fails closed: if the inventory cannot be read, the returned guard throws that error for every table. */
export const guardHidden = (client: Database, config: Guarding): Promise<Guard> =>
  createGuard(client, config).catch((error: unknown) => {
    if (!concernsTable(error)) throw error;
    const refuse = () => {
      throw error;
    };
    return { admit: refuse, permitOf: refuse, noteCopy: refuse, checkPage: refuse, added: [], warnings: [] };
  });

/** Updates the inventory and checks each table against it. The inventory is only saved if `claims` is set. */
async function createGuard(client: Database, config: Guarding): Promise<Guard> {
  const { system, claims } = config;
  const memory = memories.get(client) ?? { copies: [], firstValues: [] };
  if (claims) memories.set(client, memory);
  const { canKeep, own, attached } = await readInventories(client, system);
  const previous = own ?? memory.inventory;
  const catalog = await readCatalog(client, previous);
  const rules = createRules(config, catalog);
  const before = previous ??
    attached ?? { ...catalog, tables: catalog.tables.map(({ id, name }) => ({ id, name, columns: [] })) };
  await markEmptyColumns(client, catalog, before, rules);
  const started = rules.holdsSecrets && !previous?.isScreened ? await readStartedTables(client) : undefined;
  const traced = trace(catalog, { rules, before, attached, started, now: previous && new Date().toISOString() });
  const copies = [...memory.copies];
  for (const { id, to, from } of copies) {
    const column = traced.tables.find((one) => one.id === id)?.columns.find(({ number }) => number === to);
    if (column) (column.origins ??= []).push({ name: from, how: 'copied' });
  }
  const firstValues = [...memory.firstValues];
  const failures = await compareSamples(client, traced, rules, firstValues);
  // The JSON round trip drops undefined fields, so that the result can be compared with the stored inventory.
  const inventory = JSON.parse(JSON.stringify(traced)) as Inventory;
  if (claims) {
    if (canKeep && !isDeepStrictEqual(own, inventory) && !(await saveInventory(client, system, own, inventory)))
      return createGuard(client, config);
    memory.inventory = canKeep ? undefined : inventory;
    memory.copies = memory.copies.filter((one) => !copies.includes(one));
    memory.firstValues = memory.firstValues.filter((one) => !firstValues.includes(one));
  }

  const unknown = findUnknownEntries(config, inventory, rules);
  const published = unknown.length > 0 ? await readPublishedNames(client, system) : undefined;
  const { problems, warnings } = checkNames(inventory, rules);
  const tables = new Map(
    inventory.tables.map((table) => [
      table.name,
      { table, cleared: problems.get(table) ?? clear(table, rules, canKeep) },
    ]),
  );

  function admit(name: string) {
    const found = tables.get(name);
    if (!found) throw hasChanged(name);
    const { table } = found;
    if (failures.has(name)) throw failures.get(name);
    const doubt = doubtOfTable(table, rules);
    if (doubt) throw doubt;
    if (rules.of(name).isExact) return found;
    // A config entry that hides data but matches no table may be meant for this one.
    const isPublished = Boolean(table.stem && published?.has(name));
    const entry = unknown.find((one) => mayBeMeant(one, table, rules, { isPublished, canKeep }));
    if (entry === undefined) return found;
    throw new TableProblem(
      'unusable',
      `The config hides data of ${entry}, but that entry applies to no table, so ${name} may have that data. Correct or remove the entry of ${entry}, or give ${name} an entry of its own`,
    );
  }

  return {
    admit,
    warnings,
    permitOf(name) {
      const { table, cleared } = admit(name);
      if (cleared instanceof TableProblem) throw cleared;
      return { isCurrent: isAsCataloged(table, inventory), clearances: cleared };
    },
    noteCopy(name, { to, from }) {
      const { id = 0, columns = [] } = tables.get(name)?.table ?? {};
      for (const one of columns) if (one.number === from) memory.copies.push({ id, to, from: one.name });
    },
    checkPage(shape, { byTarget }) {
      const { table, cleared } = admit(shape.name);
      const awaited = new Set(cleared instanceof Map ? [...cleared.values()].flatMap((one) => one.awaited) : []);
      if (awaited.size === 0) return;
      const rows = byTarget.flat().map(({ key, text }) => ({ key, filled: filledIn(text) }));
      const found = [...awaited].flatMap(({ name, number }) => {
        const first = rows.filter(({ filled }) => filled.includes(name)).slice(0, SAMPLE.sought);
        const where = first.flatMap(({ key }) => comparedKey(shape, '=', key)).join(' or ');
        return where ? { id: table.id, number, where } : [];
      });
      memory.firstValues.push(...found);
      if (found.length > 0)
        throw new TableChangedError(`New columns of ${shape.name} are being checked for hidden values. Wait a moment`);
    },
    added: [...tables.values()].flatMap(({ table, cleared }) =>
      additionsOf(table, cleared instanceof Map ? [...cleared.values()] : []),
    ),
  };
}

/** Returns the columns of a JSON row whose values are long enough to check for copies of hidden data. Short values could match by chance. */
const filledIn = (text: unknown): string[] =>
  Object.entries(typeof text === 'string' ? (JSON.parse(text) as object) : {}).flatMap(([name, value]) =>
    (typeof value === 'string' ? value : JSON.stringify(value)).length >= SHORTEST.contained ? name : [],
  );

function additionsOf({ name: table, addedAt, columns }: KnownTable, clearances: readonly Clearance[]): Addition[] {
  const isRecent = (time: string | undefined): time is string =>
    time !== undefined && Date.now() - Date.parse(time) < REPORTED_FOR;
  const waiting = clearances.flatMap((one) => one.waiting);
  return [
    ...(isRecent(addedAt) ? [{ table, column: null, since: addedAt, waits: null }] : []),
    ...columns.flatMap(({ name: column, addedAt: since }) => {
      const waits = waiting.find(({ name }) => name === column)?.reason ?? null;
      return waits !== null || isRecent(since) ? { table, column, since: since ?? null, waits } : [];
    }),
  ];
}
