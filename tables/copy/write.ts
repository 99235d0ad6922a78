import { hash } from 'node:crypto';
import type pg from 'pg';
import { createSinks } from '../../db/destination/sinks/sinks.ts';
import type { Row, TableKind } from '../../messages/message-kind.ts';
import type { Attempt } from '../../messages/message.ts';
import { blamingValues, InvalidValueError, refusalOf, RowLeftOutError } from '../../db/errors.ts';
import { hasRow, rowsOf } from '../../db/pool.ts';
import { findFences, withoutOutdated } from '../../db/destination/messages/replaced-keys.ts';
import type { Plan, PlanOptions, Sink } from '../../db/destination/sinks/sink.ts';
import { tableOf } from '../../db/destination/sinks/table.ts';
import { type Column, describeTables, findUnchanged, FIX_SETTINGS, type Table } from './catalog.ts';
import { refuseCascades, withNaturalKeys } from './needs.ts';
import { copyNewRows } from './new-rows.ts';
import type { Group } from './order.ts';
import {
  agreeIn,
  changesCopy,
  changesOf,
  describeTablesOf,
  emptyPart,
  hasUniqueKey,
  isDeletedRow,
  isSameRow,
  type Part,
  partsIn,
  partsOf,
  POSITION,
  quoted,
  ROUNDED,
  withChanges,
} from './parts.ts';

/** Keeps a destination table in sync with a source table. Values arrive in the source's own text format, so they need no validation. */
const copySink: Sink<TableKind> = {
  accept: (kind, row) => ({ state: 'stored', kind, row: row as Row }),
  statements: (_, { deletes }) => (deletes ? ['replace', 'delete'] : ['replace']),
  statementOf: (attempt) =>
    changesCopy(attempt) ? (attempt.outcome.state === 'deleted' ? 'delete' : 'replace') : undefined,
  probe: (client, kind, how) => probeCopy(client, kind, how === 'delete'),
  parse: parseCopies,
  plan: planCopies,
};

export const ALL_SINKS = createSinks(copySink);

/** Caches each copy's table description. Revalidating is much cheaper than rereading, and needs no extra round trip. */
const described = new WeakMap<TableKind, Table>();

function planCopies(attempts: readonly Attempt[], options: PlanOptions): Plan {
  const plan = planCurrent(attempts, options);
  const fences = findFences(attempts);
  if (!fences) return plan;
  return {
    checks: [fences, ...plan.checks],
    write: async (client, [fenced, ...found]) =>
      fenced === 0
        ? plan.write(client, found)
        : planCurrent(await withoutOutdated(client, attempts, { settled: true }), options).write(client, []),
  };
}

function planCurrent(attempts: readonly Attempt[], options: PlanOptions): Plan {
  const changes = changesOf(attempts);
  const known = changes.flatMap(({ kind }) => described.get(kind) ?? []);
  const areKnown = known.length === changes.length;
  return {
    checks: areKnown
      ? [FIX_SETTINGS, ...changes.map(({ kind }, n) => findUnchanged(tableOf(kind), known[n] as Table))]
      : [],
    async write(client, found) {
      const areUnchanged = found.slice(1).filter((rows) => rows === 1).length === changes.length;
      const tables = areUnchanged ? known : await describeTablesOf(client, changes);
      for (const [n, { kind }] of changes.entries()) described.set(kind, tables[n] as Table);
      await writeInOrder(client, partsIn(tables, changes), options);
    },
  };
}

/**
 * Writes these attempts' changes to the copied tables. `client` must be in a transaction, and the caller must roll back on error. Unchanged
 * rows are skipped, so replaying a change does not fire row triggers again.
 */
export async function writeCopies(
  client: pg.ClientBase,
  attempts: readonly Attempt[],
  options: PlanOptions,
): Promise<void> {
  await writeInOrder(client, await partsOf(client, attempts), options);
}

async function writeInOrder(client: pg.ClientBase, parts: readonly Part[], options: PlanOptions): Promise<void> {
  const { kinds, together, mayCopy } = options;
  if (parts.length === 0) return;
  for (const { kind, table } of parts) await refuseClosed(client, kind, table);
  // Parents are stored before their children, and deleted after them.
  const statements = together
    ? [await withNaturalKeys(client, parts, kinds)]
    : [
        ...parts.flatMap((part) => (part.put.length > 0 ? [[{ ...part, gone: [] }]] : [])),
        ...parts.flatMap((part) => (part.gone.length > 0 ? [[{ ...part, put: [] }]] : [])).reverse(),
      ];
  if (together && together.parked.length > 0) {
    await refuseCascades(client, parts, kinds, 'before parking');
    for (const part of parts) await park(client, part, together.parked);
  }
  for (const some of statements) {
    await refuseCascades(client, some, kinds);
    const isCopied = mayCopy && !together && (await copyNewRows(client, some[0] as Part));
    if (!isCopied) await writeParts(client, some);
  }
}

/** Dry-runs a copy's write statement and rejects with any database error. Writes nothing and fires no triggers. `client` must be in a transaction. */
export async function probeCopy(client: pg.ClientBase, kind: TableKind, isFollowed = false): Promise<void> {
  await client.query(FIX_SETTINGS.text);
  const [table] = (await describeTables(client, [tableOf(kind)])) as [Table];
  await refuseClosed(client, kind, table);
  // Use the destination's primary key as a stand-in for the source's key.
  const primary = table.columns.filter(({ isPrimary }) => isPrimary).map(({ name }) => name);
  const part = emptyPart(kind, table, primary);
  if (part.columns.length === 0) return;
  const { text, values } = withChanges([primary.length > 0 ? part : { ...part, key: part.columns.slice(0, 1) }]);
  const steps = stepsOf(part, 0, primary.length > 0 ? isSameRow(part) : 'false');
  await client.query(`explain ${text}, ${[...steps.put, ...(isFollowed ? steps.gone : [])].join(', ')} select`, values);
}

async function parseCopies(client: pg.ClientBase, attempts: readonly Attempt[], withValues: boolean): Promise<void> {
  for (const part of await partsOf(client, attempts))
    for (const one of [part, { ...part, columns: part.key, put: part.gone }]) {
      const { text, values } = withChanges([{ ...one, put: withValues ? one.put : [], gone: [] }]);
      await client.query(`${text} select from put0`, values);
    }
}

/** True if a deletion's key is invalid for the destination's column types, in which case the row cannot exist there. */
export async function rejectsKey(client: pg.ClientBase, attempt: Attempt): Promise<boolean> {
  try {
    await blamingValues((withValues) => parseCopies(client, [attempt], withValues));
    return false;
  } catch (error) {
    if (refusalOf(error) === undefined) throw error;
    return !(error instanceof RowLeftOutError) || error instanceof InvalidValueError;
  }
}

/** If row-level security allows us no writes, deletes would silently match no rows. Make PostgreSQL raise a permission error instead. */
async function refuseClosed(client: pg.ClientBase, kind: TableKind, { isClosed }: Table): Promise<void> {
  if (isClosed) await client.query(`set local row_security to off; select from ${tableOf(kind)} limit 0`);
}

/** What the write statement reports for one copied table. */
interface Result {
  /** The number of rows written or already up to date. */
  stored?: number;
  rounded?: string | null;
}

async function writeParts(client: pg.ClientBase, parts: readonly Part[]): Promise<void> {
  const steps = parts.flatMap((part, n) => {
    const { put, gone } = stepsOf(part, n);
    return [...(part.gone.length > 0 ? gone : []), ...(part.put.length > 0 ? put : [])];
  });
  const changes = withChanges(parts);
  const text = `${changes.text}, ${steps.join(', ')} select ${parts.map(resultOf).join(', ')}`;
  // Only prepare single-table statements. Plans live as long as the connection, and there are too many possible table combinations.
  const name = parts.length === 1 ? { name: hash('md5', text) } : {};
  const [results = []] = await rowsOf<Result[]>(client, { ...name, text, values: changes.values, rowMode: 'array' });
  for (const [n, part] of parts.entries()) {
    const { stored = 0, rounded } = results[n] ?? {};
    const { kind, put } = part;
    if (rounded)
      throw new RowLeftOutError(
        `column ${rounded} of table ${kind.table} would round the amount: set lc_monetary of the destination to that of the source`,
      );
    if (stored !== put.length)
      throw new RowLeftOutError(
        `table ${kind.table} stored only ${stored} of ${put.length} rows: check its triggers and rules`,
      );
    if (put.length > 0) for (const column of identitiesOf(part)) await renumber(client, part, column);
  }
}

const outsideKey = ({ columns, key }: Part): Column[] => columns.filter((column) => !key.includes(column));
const identitiesOf = (part: Part): Column[] => outsideKey(part).filter(({ sequence }) => sequence !== null);
/** The columns that an UPDATE sets. Includes key columns where equal values can differ in text form. */
const updatedOf = (part: Part): string[] =>
  [...part.key.filter(({ hasSpellings }) => hasSpellings), ...outsideKey(part)].flatMap((column) =>
    column.isGenerated || column.sequence !== null ? [] : quoted(column),
  );

/** SQL that checks if a change would alter the stored row. Compares bytes, because some types lack `=` and others treat distinct values as equal. */
function differs(part: Part): string {
  const names = updatedOf(part);
  const rowOf = (alias: string) => `row(${names.map((name) => `${alias}.${name}`).join(', ')})`;
  return names.length === 0 ? 'false' : `record_image_ne(${rowOf('t')}, ${rowOf('s')})`;
}

/** Returns the CTEs that write one copy's changes. An upsert would need a unique index, and MERGE could not share a statement with other tables. */
function stepsOf(part: Part, n: number, isSame = isSameRow(part)): Record<'put' | 'gone', string[]> {
  const table = tableOf(part.kind);
  const inserted = part.columns.flatMap((column) => (column.isGenerated ? [] : quoted(column))).join(', ');
  const set = updatedOf(part).map((name) => `${name} = s.${name}`);
  // New messages almost always need an INSERT, and others an UPDATE. Run the likelier statement first, and the other only if rows are left.
  const areNew = part.put.length > 0 && part.put.every(({ message }) => message.state === 'new' && !message.replaces);
  const ifLeftBy = (step: string) => `and (select count(*) from ${step}${n}) < (select count(*) from put${n})`;
  const update = `update ${table} t set ${set.join(', ')} from put${n} s
                   where ${isSame} and ${differs(part)} ${areNew ? ifLeftBy('inserted') : ''} returning 1`;
  const { key, naturalKey = [] } = part;
  const isNew = (row: string) => `not exists (select from ${table} x where ${agreeIn(key, 'x', row)})`;
  const isGone = `exists (select from gone${n} g where ${agreeIn(key, 'g', 't')})`;
  const hasMoved = (row: string) => `${agreeIn(naturalKey, 't', row)} and ${isNew(row)} and ${isGone}`;
  const unlessMoved = (from: string, row: string) =>
    naturalKey.length === 0 ? '' : `and not exists (select from ${from} where ${hasMoved(row)})`;
  const setKey = key.map((column) => `${quoted(column)} = s.${quoted(column)}`);
  const move = `update ${table} t set ${[...new Set([...setKey, ...set])].join(', ')} from put${n} s where ${hasMoved('s')} returning 1`;
  const writes = [
    `inserted${n} as (insert into ${table} (${inserted}) overriding system value select ${inserted} from put${n} s
                       where not exists (select from ${table} t where ${isSame}) ${unlessMoved(`${table} t`, 's')}
                             ${areNew || !hasUniqueKey(part) ? '' : ifLeftBy('updated')} returning 1)`,
    `updated${n} as (${set.length > 0 ? update : 'select where false'})`,
  ];
  return {
    gone: [
      `deleted${n} as (delete from ${table} t using gone${n} s where ${key.length > 0 ? isDeletedRow(part) : isSame} ${unlessMoved(`put${n} p`, 'p')} returning 1)`,
    ],
    put: [
      `moved${n} as (${naturalKey.length > 0 ? move : 'select where false'})`,
      ...(areNew ? writes : writes.reverse()),
    ],
  };
}

/**
 * SQL that counts the rows written to one table. Order matters, because counting a CTE is what runs it: deletes free up unique values for
 * updates, and updates free them for inserts. The remaining subqueries see the table as it was before the statement.
 */
function resultOf(part: Part, n: number): string {
  const count = (relation: string) => `(select count(*) from ${relation})`;
  const matches = `put${n} s join ${tableOf(part.kind)} t on ${isSameRow(part)}`;
  const written = ['moved', 'updated', 'inserted'].map((step) => count(`${step}${n}`)).join(' + ');
  const ofPut = [
    `'stored', ${written} + case when ${written} < ${count(`put${n}`)} then ${count(`${matches} and not ${differs(part)}`)} else 0 end`,
    `'rounded', (select min(${ROUNDED}) from put${n})`,
  ];
  const fields = [
    ...(part.gone.length > 0 ? [`'deleted', ${count(`deleted${n}`)}`] : []),
    ...(part.put.length > 0 ? ofPut : []),
  ];
  return `json_build_object(${fields.join(', ')})`;
}

/** Fixes rows whose identity column value differs from the source. */
async function renumber(client: pg.ClientBase, part: Part, column: Column): Promise<void> {
  const { text, values } = withChanges([part]);
  const different = await rowsOf<{ n: number }>(
    client,
    `${text} select s.${POSITION}::int as n from put0 s join ${tableOf(part.kind)} t on ${isSameRow(part)} where not ${agreeIn([column], 't', 's')}`,
    values,
  );
  for (const { n } of different)
    await setIdentity(client, { ...part, put: part.put.slice(n - 1, n), gone: [] }, column);
}

/** Sets a `generated always` column to the source's value. PostgreSQL only allows the sequence's next value, so we briefly move the sequence. */
async function setIdentity(client: pg.ClientBase, part: Part, column: Column): Promise<void> {
  const { sequence } = column;
  const mayMove = `select pg_advisory_xact_lock(hashtextextended($1, 0))
                    where has_sequence_privilege($1, 'select') and has_sequence_privilege($1, 'update')`;
  const problem = `identity column ${column.name} of table ${part.kind.table} has another value in the source`;
  if (!(await hasRow(client, mayMove, [sequence])))
    throw new RowLeftOutError(`${problem}: grant select and update on sequence ${String(sequence)} to the consumer`);
  const { text, values } = withChanges([part]);
  const name = quoted(column);
  const [before] = await rowsOf<{ last_value: string; is_called: boolean }>(
    client,
    `${text} select q.last_value, q.is_called, setval($3, s.${name}, false) from ${String(sequence)} q, put0 s`,
    [...values, sequence],
  );
  const [after] = await rowsOf<{ is_equal: boolean }>(
    client,
    `${text} update ${tableOf(part.kind)} t set ${name} = default from put0 s where ${isSameRow(part)}
     returning t.${name} = s.${name} as is_equal`,
    values,
  );
  await client.query('select setval($1, $2, $3)', [sequence, before?.last_value, before?.is_called]);
  if (!after?.is_equal) throw new RowLeftOutError(`${problem}: make it "generated by default" in the destination`);
}

/** PostgreSQL checks unique indexes after each row, so rows that swap values need temporary values first. */
async function park(client: pg.ClientBase, part: Part, parked: Readonly<Group['parked']>): Promise<void> {
  const own = new Set(part.put);
  for (const column of part.columns) {
    const here = parked.filter((one) => one.column === column.name && own.has(one.attempt));
    const attempts = new Set(here.map(({ attempt }) => attempt));
    const positions = part.put.flatMap((attempt, n) => (attempts.has(attempt) ? n + 1 : []));
    const value = here.every(({ mayBeNull }) => mayBeNull) ? 'null' : temporaryValue(part, column);
    if (positions.length === 0 || value === undefined) continue;
    const { text, values } = withChanges([part]);
    await client.query(
      `${text} update ${tableOf(part.kind)} t set ${quoted(column)} = (${value})::${column.type}
         from (select *, row_number() over ()::int as "ingestion.rank" from put0 where ${POSITION} = any ($3::bigint[])) s
        where ${isSameRow(part)}`,
      [...values, positions],
    );
  }
}

/** SQL for a value not used by any stored or incoming row. Undefined if the type is not supported. */
function temporaryValue({ kind }: Part, column: Column): string | undefined {
  const { baseType } = column;
  const name = quoted(column);
  const highest = `greatest((select max(${name}) from ${tableOf(kind)}), (select max(${name}) from put0))`;
  if (/^(smallint|integer|bigint|numeric|real|double precision|date)$/.test(baseType))
    return `${highest} + s."ingestion.rank"`;
  if (/^timestamp with(out)? time zone$/.test(baseType)) return `${highest} + s."ingestion.rank" * interval '1 s'`;
  if (baseType === 'uuid') return 'gen_random_uuid()';
  // Keep the old text as a suffix, in case a check constraint enforces a format.
  if (/^(text|character|character varying|(.*\.)?citext)$/.test(baseType))
    return `left(md5(random()::text), 8) || t.${name}`;
  return undefined;
}
