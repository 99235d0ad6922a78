// A target is a (table, kind) pair. This file decides which row data each target receives.
import { unlessCopied } from '../capture/copied-values.ts';
import type { Definition } from '../capture/definitions.ts';
import { checkFilter, columnsIn } from '../capture/filter.ts';
import type { PublishableRow, Selection } from '../capture/row-texts.ts';
import { onSource, sourceHas } from '../capture/server.ts';
import type { Column, TableShape } from '../capture/table.ts';
import {
  hasTargets,
  saveTargets,
  namespaceOf,
  planTargets,
  readTargets,
  type WantedTarget,
} from '../capture/targets.ts';
import { readDescription } from '../capture/describe.ts';
import { textOf } from '../../db/exact-text.ts';
import { hashOf } from '../../messages/body.ts';
import { type Checker, needsNumber } from '../../messages/numbers.ts';
import type { Outgoing } from '../../messages/outgoing.ts';
import type { AttachedTable } from '../../messages/source-table.ts';
import type { TableDescription } from '../../rabbitmq/descriptions.ts';
import { hasChanged, type Permit } from './hiding/guard.ts';
import { messageOfRow, rowMessageId, type RowStamp } from './outgoing.ts';
import { TableProblem } from './problems.ts';
import type { Database } from '../../db/pool.ts';

export interface Target extends Selection {
  /** The message kind. */
  type: string;
  /** Identifies the target in the source database. See `KeptTarget`. */
  slot: string;
  /** Builds the message for a row read with this selection, applying `map`. */
  messageOf: (row: PublishableRow) => Outgoing;
  /** The columns that the messages depend on, including key and filter columns. */
  published: readonly string[];
  /** The columns that the destination stores exactly as sent. */
  verbatim: readonly string[];
  deletes: RowStamp['deletes'];
  /** True if `map` may change values, in which case the original values must never leave the source. */
  isMapped?: boolean;
  /** The target's config entry. Undefined for plugin tables. */
  given?: AttachedTable;
  /** Only set for a copy, and only in the source process. */
  description?: TableDescription | undefined;
}

interface Opening {
  system: string;
  shape: TableShape;
  definition: Definition;
  namespace: string;
  keySince?: number | undefined;
  /** Whether to save the targets and start any required snapshots. If false, nothing is modified. */
  claims: boolean;
  permit: Permit;
  /** The `RUNNING_DATABASE_ID` of the source database. */
  database: string;
}

/** Opens an attached table's targets. Rejects with a `ConfigurationError` if any target cannot be published. */
export async function openTargets(
  client: Database,
  opening: Opening,
  entries: readonly AttachedTable[],
): Promise<{ targets: Target[]; isCurrent?: string }> {
  const { shape, namespace, claims, permit } = opening;
  if (!(await sourceHas(client, `select where ${permit.isCurrent}`))) throw hasChanged(shape.name);
  const wanted = entries.map((entry) => wantedOf(entry, opening));
  for (const { kind, where } of entries)
    if (where !== undefined) await checkFilter(client, shape.name, kind.name, where);
  const descriptions = new Map<AttachedTable, TableDescription>();
  for (const entry of entries)
    if (claims && entry.kind.copying) descriptions.set(entry, await describeTarget(client, entry, opening));
  for (;;) {
    const kept = await readTargets(client, namespace);
    const plan = planTargets(shape.name, kept, wanted);
    const targets = entries.map((entry) => {
      const { slot = '' } = plan.targets.find(({ kind }) => kind === entry.kind.name) ?? {};
      return targetOf(entry, opening, slot, descriptions.get(entry));
    });
    if (!claims) return { targets, isCurrent: permit.isCurrent };
    if (await saveTargets(client, namespace, kept, plan))
      return { targets, isCurrent: `${permit.isCurrent} and ${hasTargets(namespace, plan.targets)}` };
  }
}

/** Description cache. Sources reopen their tables every few seconds, but a description only changes when the table's definition does. */
const described = new WeakMap<Database, Map<string, { from: string; result: TableDescription }>>();

async function describeTarget(
  client: Database,
  given: AttachedTable,
  { system, shape, definition, permit, keySince }: Opening,
): Promise<TableDescription> {
  const selection = {
    key: namesOf(shape.key),
    published: namesOf(columnsOf(given, shape, permit)),
    except: [...(given.except ?? []), ...waitingOf(given, permit)],
  };
  const kind = given.kind.name;
  const from = JSON.stringify([system, shape.name, selection, definition, keySince]);
  const known = described.get(client) ?? new Map<string, { from: string; result: TableDescription }>();
  const last = known.get(kind);
  if (last?.from === from) return last.result;
  const description = {
    ...(await onSource(() => readDescription(client, shape.name, selection))),
    ...(keySince !== undefined && { keySince }),
    ...(definition.hasRowSecurity && { hasRowSecurity: true }),
  };
  const content = { source: system, table: shape.name, kind, description };
  const result = { id: hashOf(JSON.stringify(content)).replaceAll('-', '').slice(0, 16), ...content };
  described.set(client, known.set(kind, { from, result }));
  return result;
}

function targetOf(
  given: AttachedTable,
  { system, shape, namespace, permit }: Opening,
  slot: string,
  description: Target['description'],
): Target {
  const { kind, deletes, where, map } = given;
  const key = namesOf(shape.key);
  const stamp: RowStamp = { system, kind: kind.name, table: shape.name, key, deletes, map };
  if (kind.copying?.create) stamp.description = description?.id;
  const write = kind.verbatim ? textOf : (column: Column) => jsonOf(column, kind.schemaChecker);
  const guarded = (column: Column) => {
    const watched = permit.clearances.get(kind.name)?.watched.find((one) => one.column.name === column.plainName);
    return watched ? unlessCopied(write(column), watched.column, watched.hidden) : write(column);
  };
  const values = Object.fromEntries(
    columnsOf(given, shape, permit).map((column) => [column.plainName, guarded(column)]),
  );
  const handlesDeletions = 'onDelete' in kind || 'storeDeletion' in kind;
  const keyValues = handlesDeletions
    ? Object.fromEntries(shape.key.map((column) => [column.plainName, write(column)]))
    : undefined;
  const ofIds = namespaceOf(namespace, slot);
  const messageOf = (row: PublishableRow) =>
    messageOfRow(row, stamp, rowMessageId(ofIds, row.key), row.successor && rowMessageId(ofIds, row.successor));
  const contained = [...new Set([...key, ...Object.keys(values)])];
  const published = [...contained, ...columnsIn(where ?? '', namesOf(shape.columns))];
  const verbatim = kind.verbatim ? contained : [];
  return {
    type: kind.name,
    slot,
    values,
    keyValues,
    where,
    messageOf,
    published,
    verbatim,
    deletes,
    isMapped: !!map,
    given,
    description,
  };
}

function wantedOf(given: AttachedTable, { shape, definition, permit, database }: Opening): WantedTarget {
  const waiting = waitingOf(given, permit);
  const { kind, columns, except = [], where, map } = given;
  const names = namesOf(columnsOf(given, shape, permit)).sort();
  const hidden = except.filter((name) => Object.hasOwn(definition.columns, name)).sort();
  const published = columns ? names : { except: kind.verbatim ? hidden : except.toSorted() };
  return {
    kind: kind.name,
    aliases: kind.aliases ?? [],
    digest: hashOf(JSON.stringify([kind.name, published, where?.trim(), map?.toString()])),
    isPlain: where === undefined && !map && except.length === 0 && (!kind.verbatim || columns !== undefined),
    // Track columns for copies only. A handler that receives all columns should not rerun just because a column was added.
    ...(kind.verbatim && !columns && { columns: names }),
    // Record what we need to skip the snapshot when an empty column is added. Skipping is only safe if the column should be null in the
    // copy, too, which we only know if we create the table and no `map` function changes the rows.
    ...(kind.copying?.create &&
      !columns &&
      !map && {
        files: hashOf(JSON.stringify(definition.files)),
        // A migration may have added a column since the definition was read.
        filled: names.filter((name) => !Object.hasOwn(definition.columns, name) || definition.filled?.includes(name)),
      }),
    ...(waiting.length > 0 && { waiting }),
    database,
  };
}

const waitingOf = ({ kind }: AttachedTable, { clearances }: Permit): string[] =>
  clearances.get(kind.name)?.waiting.map(({ name }) => name) ?? [];

const namesOf = (columns: readonly Column[]): string[] => columns.map(({ plainName }) => plainName);

/** Returns the columns in a target's message payload. Throws a `TableProblem` if the config does not match the table. */
function columnsOf(given: AttachedTable, shape: TableShape, permit: Permit): Column[] {
  const { kind, columns: wanted, except = [], pattern } = given;
  const { name, columns, key } = shape;
  const has = (one: string) => columns.some(({ plainName }) => plainName === one);
  const omitted = [...except, ...waitingOf(given, permit)];
  const visible = columns.filter(({ plainName }) => !omitted.includes(plainName));
  const known = `Its columns are ${namesOf(columns).join(', ')}`;
  const missing = wanted?.filter((one) => !has(one)) ?? [];
  if (missing.length > 0)
    throw new TableProblem(
      'column',
      `${name} has no column ${missing.join(', ')}. ${known}. Add it again, or correct the columns in the config and restart the consumers and the source`,
    );
  const unknown = pattern === undefined && !wanted ? except.filter((one) => !has(one)) : [];
  if (unknown.length > 0)
    throw new TableProblem(
      'column',
      `${name} has no column ${unknown.join(', ')}, which except names. It may be misspelled or renamed, and would then be published. ` +
        `${known}. Correct except in the config, and restart the source`,
    );
  const shown = pattern === undefined && kind.verbatim ? (kind.hide ?? []).filter((one) => !has(one)) : [];
  if (shown.length > 0)
    throw new TableProblem(
      'column',
      `${name} has no column ${shown.join(', ')}, which hide names. It may be misspelled or renamed, and would then be shown. ` +
        `${known}. Correct hide in the config, and restart all processes`,
    );
  const ofKey = key.find(({ plainName }) => except.includes(plainName));
  if (ofKey)
    throw new TableProblem(
      'column',
      `Column ${ofKey.plainName} belongs to the key of ${name}, which every message contains. Remove it from except, or leave the table out`,
    );
  return visible.filter(({ plainName }) => wanted?.includes(plainName) ?? true);
}

/**
 * SQL that formats a value for handlers. Large integers and decimals become strings so that JavaScript does not round them, unless the
 * schema requires a number. `parseBody` later converts any remaining number to a string only if it would lose precision.
 */
export function jsonOf({ name, plainName, type, baseType = type }: Column, checker?: Checker): string {
  const isList = baseType.endsWith('[]');
  if (/^numeric(\[])?$/.test(baseType) && checker && needsNumber(checker, plainName, isList)) return `t.${name}`;
  if (baseType === 'numeric[]') return `t.${name}::text[]`;
  if (baseType === 'money[]') return `t.${name}::numeric[]::text[]`;
  if (baseType === 'money' || baseType === 'numeric') return `t.${name}::numeric::text`;
  if (type !== 'bigint') return `t.${name}`;
  return `case when t.${name} between -9007199254740991 and 9007199254740991 then to_json(t.${name}) else to_json(t.${name}::text) end`;
}
