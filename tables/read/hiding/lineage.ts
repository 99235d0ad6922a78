// Compares the source's tables and columns with those we saw last time, and records where their data may have come from, such as through a rename.
import type {
  Catalog,
  CatalogTable,
  ColumnOrigin,
  Inventory,
  KnownColumn,
  KnownTable,
  StartedTable,
  TableOrigin,
} from '../../capture/inventory.ts';
import { baseNameOf, holdsAnything, isSecretColumn, looksSecret } from '../../../messages/secret-names.ts';
import { plainNameOf } from '../../../messages/table-names.ts';
import { hidesData, isCovered, type Rules, viewsOf } from './rules.ts';
import { screen } from './screening.ts';

interface Tracing {
  rules: Rules;
  before: Inventory;
  /** The inventory saved by the `attach` command. If no source has seen a table yet, this may tell us which columns it started with. */
  attached: Inventory | undefined;
  /** The timestamp for new tables and columns. Undefined on first startup, when nothing is reported as new. */
  now: string | undefined;
  /** The tables that are being published. Only given if the existing tables still have to be screened for secrets. */
  started: readonly StartedTable[] | undefined;
}

/** A table paired with its previous inventory entry. */
interface Traced {
  found: CatalogTable;
  old: KnownTable | undefined;
  /** True if the previous entry matched by OID. A restored or recreated table can only match by name or triggers. */
  isSame: boolean;
  table: KnownTable;
}

export function trace(catalog: Catalog, tracing: Tracing): Inventory {
  const { rules, before, attached, now, started } = tracing;
  const isRestored = before.epoch !== null && before.epoch !== catalog.epoch;
  const byId = new Map(before.tables.map((one) => [one.id, one]));
  const usedNames = new Set([...(before.named ?? []), ...before.tables.map(({ name }) => name)]);

  const all = catalog.tables.map((found): Traced => {
    const { id, name, stem = null, ancestors } = found;
    const same = isRestored ? undefined : byId.get(id);
    const old =
      same ??
      before.tables.find((one) => isRestored && stem !== null && one.stem === stem) ??
      before.tables.find((one) => one.name === name);
    const earlier =
      !old && attached?.epoch === catalog.epoch ? attached.tables.find((one) => one.id === id) : undefined;
    // We don't record the columns of partitions, so compare a detached one with its former parent. Match by name, as column numbers may differ.
    const parent = found.isPartition
      ? undefined
      : old?.ancestors?.map((one) => byId.get(one)).find((one) => one?.columns.length);
    const wasPartition = parent !== undefined && old?.columns.length === 0;
    const traced = wasPartition
      ? traceColumns(found, parent, false, tracing)
      : traceColumns(found, old ?? earlier, Boolean(same ?? earlier), tracing);
    const table: KnownTable = { ...old, id, name, stem, ancestors, ...traced };
    if (old?.name !== name || (old.ancestors?.length && ancestors.length === 0)) {
      table.addedAt = found.isPartition ? undefined : now;
      table.isSuccessor = old?.name !== name && usedNames.has(name);
      for (const column of table.columns) column.addedAt = undefined;
    }
    if (!old) {
      table.isLater = true;
      table.isSecret = rules.holdsSecrets && !found.isPartition && looksSecret(plainNameOf(name));
      for (const column of table.columns) column.isSecret = isSecret(column, rules);
    }
    if (started) screen(table, found.isPartition, started, rules);
    // A table that is swapped in with the triggers of its predecessor has its stem, too.
    if (table.isLater && (!old || (!same && (!stem || (!isRestored && stem === old.stem)))))
      for (const column of table.columns) if (holdsAnything(column)) column.sample = 'due';
    for (const { number, inputs } of found.columns)
      for (const column of inputs.length > 0 ? table.columns.filter((one) => one.number === number) : [])
        for (const input of table.columns) if (inputs.includes(input.name)) inheritSecret(column, input, name, rules);
    return { found, old, isSame: same !== undefined, table };
  });

  const current = new Map(all.map(({ table }) => [table.id, table]));
  const successors = new Map([...all, ...all.filter(({ isSame }) => isSame)].map(({ old, table }) => [old, table]));
  const inherit = (
    heir: KnownTable,
    from: KnownTable,
    how: TableOrigin['how'],
    { columns } = successors.get(from) ?? from,
  ) => {
    const names = [...(from.hides || hidesData(rules, from) ? [from] : []), ...(from.origins ?? [])];
    heir.origins = distinct([...(heir.origins ?? []), ...names.map(({ name }) => ({ name, how }))]);
    for (const column of heir.columns) {
      const model = columns.find(({ name }) => name === column.name);
      column.origins = distinct([...(column.origins ?? []), ...(model?.origins ?? [])]);
      column.isWatched ||= model?.isWatched;
      // A new partition just repeats its parent's column names, so do not flag those names as new.
      if (how === 'attached') continue;
      column.isSecret ||= model?.isSecret;
      column.secretOf ??= model?.secretOf;
      column.hiddenIn ??= model?.hiddenIn;
    }
  };

  // Tables with hidden data that a new table could have been copied from, including dropped tables and other new tables.
  const models = [
    ...before.tables,
    ...all.flatMap(({ isSame, old, table }) => (isSame && old?.columns.length ? [] : table)),
  ].filter((one) => one.columns.length > 0 && (one.origins?.length || hidesData(rules, one)));
  const moves = all.map(({ found, old, isSame, table }) => {
    if (old && old.name !== table.name && !found.isPartition) inherit(table, old, 'renamed', table);
    const parents = old?.ancestors?.flatMap((id) => byId.get(id) ?? []) ?? [];
    for (const parent of parents)
      if (!found.ancestors.includes(successors.get(parent)?.id ?? 0)) inherit(table, parent, 'detached');
    if (!isSame && !found.isPartition && isNewTable(table, old, isRestored))
      for (const model of models)
        if (model.name !== table.name && resembles(table, model, rules)) inherit(table, model, 'similar');
    const kept = parents.map((parent) => successors.get(parent)?.id);
    return { old, table, joined: old?.ancestors ? found.ancestors.filter((id) => !kept.includes(id)) : [] };
  });
  for (const { old, table, joined } of moves)
    for (const parent of joined.flatMap((id) => current.get(id) ?? []))
      inherit(parent, { ...(old ?? table), origins: table.origins }, 'attached', table);

  noteHiddenNames(all, models, rules);
  const tables = all.map(({ table }) => pruned(table, rules));
  const named = [...usedNames, ...tables.map(({ name }) => name)].filter((name) => rules.of(name).isExact);
  return { epoch: catalog.epoch, tables, named: [...new Set(named)].sort(), isScreened: rules.holdsSecrets };
}

/** Whether a table with an unknown OID is really new, rather than a restored or recreated table of the same name. */
function isNewTable({ stem, columns }: KnownTable, old: KnownTable | undefined, isRestored: boolean): boolean {
  if (!old) return true;
  if (old.stem && (isRestored || (stem && stem !== old.stem))) return old.stem !== stem;
  return old.columns.length > 0 && columns.some(({ name }) => !old.columns.some((one) => one.name === name));
}

/** Deduplicates by name, keeping the first origin. */
const distinct = <Origin extends { name: string }>(all: readonly Origin[]): Origin[] =>
  all.filter(({ name }, n) => all.findIndex((one) => one.name === name) === n);

const canHold = (column: KnownColumn, other: KnownColumn): boolean =>
  holdsAnything(column) || column.category === other.category;

const isSecret = (column: KnownColumn, rules: Rules): boolean => rules.holdsSecrets && isSecretColumn(column);

function inheritSecret(heir: KnownColumn, from: KnownColumn, table: string, rules: Rules): void {
  if (!from.isSecret || rules.allows(`${table}.${from.name}`)) return;
  heir.isSecret = true;
  heir.secretOf ??= from.secretOf ?? from.name;
}

export const hasOwnName = ({ name, ownNames = [name] }: KnownColumn): boolean => ownNames.includes(name);

function traceColumns(
  found: CatalogTable,
  old: KnownTable | undefined,
  hasSameNumbers: boolean,
  { rules, now }: Tracing,
): Pick<KnownTable, 'columns' | 'formerNames'> {
  const before = old?.columns ?? [];
  const usedNames = new Set([...(old?.formerNames ?? []), ...before.map(({ name }) => name)]);
  const pairs = found.columns.map(({ inputs, isEmpty, ...column }) => ({
    ...{ column, inputs, isEmpty },
    was: before.find((one) => (hasSameNumbers ? one.number === column.number : one.name === column.name)),
  }));
  const dropped = before.filter((one) => !pairs.some(({ was }) => was === one));
  const hadKey = before.some(({ isKey }) => isKey);

  const columns = pairs.map(({ column: current, inputs, isEmpty, was }, place) => {
    const column: KnownColumn = { ...was, ...current };
    const { name } = column;
    const origins = (was?.origins ?? []).filter((one) => one.name === name || !['key', 'filter'].includes(one.how));
    const note = (how: ColumnOrigin['how'], others: readonly KnownColumn[]) => {
      for (const other of others) {
        origins.push(...[other, ...(other.origins ?? [])].map((one) => ({ name: one.name, how })));
        inheritSecret(column, other, found.name, rules);
      }
    };
    const fitting = (others: readonly KnownColumn[]) => others.filter((one) => canHold(column, one));
    const namesakes = was ? [] : before.filter((one) => baseNameOf(one.name) === baseNameOf(name));
    if (!was && before.length > 0) {
      const namesake = namesakes.find((one) => canHold(one, column));
      column.addedAt = now;
      column.isAdded = true;
      if (holdsAnything(column)) column.sample = 'due';
      // A column that is dropped and added again under the same name needs no new decision.
      column.isSecret = namesake?.isSecret === true || (namesake?.name !== name && isSecret(column, rules));
      column.hiddenIn = namesake?.hiddenIn;
    }
    if (!was && old?.columns.length !== 0) {
      column.isWatched = true;
      note('similar', fitting(namesakes));
    }
    if (was && was.name !== name) {
      column.isSecret = !looksSecret(was.name) && isSecret(column, rules);
      note('renamed', [was]);
    }
    if (was?.category !== undefined && was.category !== column.category) {
      column.isWatched = column.isAdded = true;
      column.isSecret ||= !isSecretColumn(was) && isSecret(column, rules);
    }
    if (column.isWatched && column.isAdded && !isEmpty) note('replaced', fitting(dropped));
    note(
      'computed',
      pairs.flatMap((one) => (inputs.includes(one.column.name) ? [one.column, ...(one.was ? [one.was] : [])] : [])),
    );
    // After a restore, column numbers no longer identify columns, but their order is preserved and new columns still come last. So a column
    // that appears out of order may be an old column under a new name.
    const isAhead = pairs.slice(place + 1).some((one) => one.was && one.was.number < (was?.number ?? Infinity));
    const isOvertaken = was && before.indexOf(was) < place && pairs.slice(0, place).every((one) => one.was);
    if (!hasSameNumbers && (isAhead || isOvertaken))
      note('replaced', fitting(before.slice(place, place + 1 + dropped.length)));

    const ownNames = was ? (was.ownNames ?? [was.name]) : [];
    if (was?.name !== name && before.length > 0) column.ownNames = usedNames.has(name) ? ownNames : [...ownNames, name];
    column.origins = distinct(origins.filter((one) => one.name !== name || ['key', 'filter'].includes(one.how)));
    if (was?.name !== name && !hasOwnName(column)) column.origins.push({ name, how: 'filter' });
    if (hadKey && column.isKey && !before.some((one) => one.isKey && (one === was || one.name === name)))
      column.origins.push({ name, how: 'key' });
    // A table briefly has no key while the key is being replaced, so remember the old key.
    if (was?.isKey && !found.columns.some(({ isKey }) => isKey)) column.isKey = true;
    return column;
  });
  return {
    columns,
    formerNames: columns.length === 0 ? [] : [...usedNames].filter((name) => !columns.some((one) => one.name === name)),
  };
}

/** Two tables that share this many columns, not counting keys and timestamps, may be copies. Smaller overlaps are often coincidental. */
const DISTINCTIVE = 3;

/** Whether a new table looks like a full or partial copy of `model`, a table with hidden data. */
function resembles(table: KnownTable, model: KnownTable, rules: Rules): boolean {
  const twinOf = (column: KnownColumn) =>
    model.columns.find((one) => one.name === column.name && (!one.category || canHold(column, one)));
  const common = table.columns.flatMap((column) => twinOf(column) ?? []);
  const views = viewsOf(rules, model);
  const hidesRows =
    views.length === 0 || Boolean(model.origins?.length) || views.some(({ target }) => target.where !== undefined);
  const isHidden = ({ name, origins }: KnownColumn) =>
    hidesRows || origins?.length || views.some((view) => view.hides(name) || view.mayMap(name));
  const isWhole = common.length === model.columns.length;
  if (!common.some((one) => isHidden(one) && (!one.isKey || (isWhole && hidesRows)))) return false;
  const [own, other] = [baseNameOf(plainNameOf(table.name)), baseNameOf(plainNameOf(model.name))];
  // A table without a key has to be left out, so it may hide nothing. IDs and times are then no evidence of a copy.
  const isCoincidence =
    !model.origins?.length &&
    !model.columns.some(({ isKey }) => isKey) &&
    views.length === 0 &&
    common.every(({ name, category }) => category === 'D' || (category !== 'S' && /(^|_)id$/.test(baseNameOf(name))));
  return (
    own === other ||
    (common.length > 1 && !isCoincidence && table.columns.every((one) => one.isKey || twinOf(one))) ||
    (isWhole &&
      (common.filter((one) => !one.isKey && one.category !== 'D').length >= DISTINCTIVE || own.includes(other)))
  );
}

/** Flags new columns named like another table's hidden column. A migration that moves a column usually keeps its name. */
function noteHiddenNames(all: readonly Traced[], models: readonly KnownTable[], rules: Rules): void {
  const hidden = models.flatMap((model) => {
    const views = viewsOf(rules, model);
    return model.columns.flatMap((column) =>
      !column.isKey && views.some((view) => view.conceals(column.name)) ? { model, column } : [],
    );
  });
  for (const { old, isSame, table } of all) {
    if (old ? old.columns.length === 0 : rules.of(table.name).isExact) continue;
    const isOther = ({ name }: KnownTable) => name !== table.name && !table.origins?.some((one) => one.name === name);
    for (const own of table.columns) {
      if (old?.columns.some(({ name, number }) => name === own.name || (isSame && number === own.number))) continue;
      const found = hidden.find(
        ({ model, column }) =>
          isOther(model) && baseNameOf(column.name) === baseNameOf(own.name) && canHold(own, column),
      );
      if (found && !viewsOf(rules, table).every((view) => view.hides(own.name))) own.hiddenIn ??= found.model.name;
    }
  }
}

/** Forgets which tables and columns the data came from, unless those are hidden now. Otherwise, hiding them later would flag old migrations as leaks. */
function pruned(table: KnownTable, rules: Rules): KnownTable {
  const origins = table.origins?.filter((origin) => !isCovered(rules, table, origin)) ?? [];
  const views = viewsOf(rules, table);
  const hides = hidesData(rules, table);
  // Keep all origins until we know which options apply to the table.
  const isOpen = origins.length > 0 || views.length === 0;
  const matters = ({ name, how }: ColumnOrigin) =>
    isOpen ||
    how === 'copied' ||
    views.some((view) =>
      how === 'filter' ? view.filtersBy(name) : view.hides(name) || (how === 'renamed' && view.target.map),
    );
  const withholds = hides || origins.length > 0 || table.columns.some((one) => one.isSecret || one.hiddenIn);
  const columns = table.columns.map((column) => {
    const kept = column.origins?.filter(matters);
    return {
      ...column,
      origins: kept?.length ? kept : undefined,
      isSecret: column.isSecret || undefined,
      isWatched: (column.isWatched && withholds) || undefined,
      addedAt: views.length > 0 ? column.addedAt : undefined,
    };
  });
  return { ...table, origins, columns, hides, addedAt: views.length > 0 ? table.addedAt : undefined };
}
