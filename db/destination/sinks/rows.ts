import { hash } from 'node:crypto';
import pg from 'pg';
import { hasTable, type TableKind } from '../../../messages/message-kind.ts';
import type { Attempt } from '../../../messages/message.ts';
import { checkRow } from '../../../messages/row.ts';
import { RowLeftOutError } from '../../errors.ts';
import { rowsOf } from '../../pool.ts';
import { runTogether, type Statement } from '../../together.ts';
import { byMessageId } from '../messages/change.ts';
import { copyRows, FEWEST_COPIED, findPlainTable, type NewRows } from './copy-rows.ts';
import { areSimple, describeColumns, jsonOf, type NewRow, simpleJsonOf } from './row-json.ts';
import type { How, Plan, Sink } from './sink.ts';
import { tableOf } from './table.ts';

/** Writes the handler's result to the kind's table. If the source propagates deletes, deleting a source row also deletes the stored row. */
export const rowSink: Sink<TableKind> = {
  accept: (kind, result) => ({ state: 'stored', kind, row: checkRow(result, kind) }),
  statements: ({ key, hasNoMessageId }, { changes, deletes }) => [
    ...(key ? [] : (['insert'] as const)),
    ...(key || (changes && !hasNoMessageId) ? (['replace'] as const) : []),
    ...(deletes ? (['delete'] as const) : []),
  ],
  statementOf,
  probe: (client, kind, how) => writeRows(client, { kind, how, rows: [] }),
  async parse(client, attempts, withValues) {
    for (const write of writesOf(attempts)) {
      const { table, values } = await serialize(client, withValues ? write : { ...write, rows: [] });
      await client.query(`select from ${rowsFrom(table)}`, values);
    }
  },
  plan: planRows,
};

/** A batch of rows written by a single statement. */
interface Write {
  kind: TableKind;
  how: How;
  rows: NewRow[];
  /** The first row's version, used to order the writes. */
  version: number;
}

/**
 * Plans the inserts, updates and deletes for these attempts. Large inserts use COPY if the plan's checks find that the table allows it, and
 * JSON otherwise. `write` rejects with a `RowLeftOutError` if a rule or trigger suppresses a row, or a value does not fit its column.
 */
function planRows(attempts: readonly Attempt[]): Plan {
  const writes = writesOf(attempts);
  const large = writes.filter(({ how, rows }) => how === 'insert' && rows.length >= FEWEST_COPIED);
  const keyed = new Set(writes.flatMap(({ kind }) => (kind.key ? tableOf(kind) : [])));
  return {
    checks: [...large.map((write) => findPlainTable(newRowsOf(write))), ...[...keyed].sort().map(lockKeys)],
    async write(client, found) {
      const plain = large.filter((_, index) => found[index] === 1);
      for (const write of writes) {
        const copy = plain.includes(write) ? copyRows(newRowsOf(write)) : undefined;
        if (copy) requireAll(write.kind, (await runTogether(client, [copy]))[0] ?? 0, write.rows.length);
        else await writeRows(client, write);
      }
    },
  };
}

function statementOf({ message: { version, cycle }, outcome }: Attempt): How | undefined {
  if (outcome.state === 'deleted') return outcome.deletion.isFollowed ? 'delete' : undefined;
  if (outcome.state !== 'stored') return undefined;
  const { key, hasNoMessageId } = outcome.kind;
  // Each new version starts a new cycle, so after cycle 0 there may already be a row to replace.
  return key || (version && cycle > 0 && !hasNoMessageId) ? 'replace' : 'insert';
}

/** MERGE cannot see uncommitted rows, so without this lock two consumers could both insert the same new key. */
const lockKeys = (table: string): Statement => ({
  name: 'lock_keys',
  text: `select from pg_advisory_xact_lock(hashtextextended('order-ingestion keys of ' || to_regclass($1)::oid, 0))`,
  values: [table],
});

const newRowsOf = ({ kind, rows }: Write): NewRows => ({ table: tableOf(kind), columns: kind.columns, rows });

const byTurn = (a: Attempt, b: Attempt) => (a.turn ?? 0) - (b.turn ?? 0);
/** Sorting by ID gives all transactions the same lock order, and keeps inserts at the end of the `message_id` index. */
const byId = (a: Attempt, b: Attempt) => byMessageId(a.message, b.message);

function writesOf(attempts: readonly Attempt[]): Write[] {
  const writes: Write[] = [];
  const hasKey = attempts.some(({ outcome }) => outcome.state === 'stored' && outcome.kind.key);
  for (const attempt of attempts.toSorted(hasKey ? byTurn : byId)) {
    const { message, outcome } = attempt;
    const how = statementOf(attempt);
    if (how === undefined || !('kind' in outcome) || !hasTable(outcome.kind)) continue;
    const kind = outcome.kind;
    const messageId = kind.hasNoMessageId ? undefined : message.messageId;
    const row = { messageId, row: outcome.state === 'stored' ? outcome.row : {} };
    const write = writes.find((one) => one.kind === kind && one.how === how);
    if (write) write.rows.push(row);
    else writes.push({ kind, how, rows: [row], version: message.version?.number ?? 0 });
  }
  // Sources publish tables in foreign key order, so sorting by version writes parent tables first.
  return writes.sort((a, b) => a.version - b.version);
}

async function serialize(client: pg.ClientBase, { kind, how, rows }: Omit<Write, 'version'>) {
  const table = tableOf(kind);
  const given = how === 'delete' ? [] : kind.columns;
  const described = areSimple(given, rows) ? undefined : await describeColumns(client, table, given);
  return { table, given, described, values: [described ? jsonOf(described, rows) : simpleJsonOf(rows)] };
}

async function writeRows(client: pg.ClientBase, write: Omit<Write, 'version'>): Promise<void> {
  const { kind, how, rows } = write;
  const { table, given, described, values } = await serialize(client, write);
  const inSql = (name: string) => pg.escapeIdentifier(described?.find((one) => one.given === name)?.name ?? name);
  const target: Target = {
    table,
    columns: [...(kind.hasNoMessageId ? [] : ['message_id']), ...given].map(inSql),
    key: (kind.key ?? ['message_id']).map(inSql),
    repeats: kind.key !== undefined,
  };
  const text = STATEMENTS[how](target);
  // Use a hash as the prepared statement's name. A name built from the table and key could exceed 63 bytes and be truncated.
  const count = (await client.query({ name: hash('md5', text), text, values })).rowCount ?? 0;
  if (count >= rows.length || how === 'delete' || (how === 'replace' && changedBy(target).length === 0)) return;
  const [last] = await rowsOf<{ rows: number }>(
    client,
    `select count(*)::int as rows from ${lastRowsOf(target)} s`,
    values,
  );
  requireAll(kind, count, last?.rows ?? rows.length);
}

function requireAll({ table }: TableKind, count: number, rows: number): void {
  if (count < rows)
    throw new RowLeftOutError(`table ${table} stored only ${count} of ${rows} rows: check its triggers and rules`);
}

/** The table to write to. All names are ready to interpolate into SQL. */
interface Target {
  table: string;
  /** The columns to write. All other columns get their defaults. */
  columns: readonly string[];
  key: readonly string[];
  /** Whether the batch may contain duplicate keys. */
  repeats: boolean;
}

/** Each statement takes its rows as a JSON array in `$1`. */
const STATEMENTS: Record<How, (target: Target) => string> = {
  insert: ({ table, columns }) =>
    `insert into ${table} (${columns.join(', ')}) select ${columns.join(', ')} from ${rowsFrom(table)}`,
  replace: replaceRows,
  delete: ({ table }) => `delete from ${table} t using ${rowsFrom(table)} s where t.message_id = s.message_id`,
};

/**
 * SQL that turns the JSON in `$1` into rows. The first argument is a row of nulls, because with a plain null, PostgreSQL would validate
 * omitted columns too, and fail on NOT NULL domains.
 */
const rowsFrom = (table: string) => `json_populate_recordset(row((null::${table}).*)::${table}, $1)`;

/** Keeps the last row per key. This is done in SQL because `1` and `1.0` may be the same key. Keys containing a null are always distinct. */
function lastRowsOf({ table, columns, key, repeats }: Target): string {
  if (!repeats) return rowsFrom(table);
  const same = `${key.join(', ')}, case when num_nulls(${key.join(', ')}) > 0 then "row number" end`;
  const numbered = `select ${columns.join(', ')}, row_number() over () as "row number" from ${rowsFrom(table)}`;
  return `(select distinct on (${same}) * from (${numbered}) numbered order by ${same}, "row number" desc)`;
}

const changedBy = ({ columns, key }: Target) => columns.filter((name) => !key.includes(name));

/** Updates existing rows and inserts new ones. Unlike ON CONFLICT, MERGE does not require a unique index. */
function replaceRows(target: Target): string {
  const { table, columns, key } = target;
  const update = changedBy(target)
    .map((name) => `${name} = s.${name}`)
    .join(', ');
  return `
    merge into ${table} t using ${lastRowsOf(target)} s on ${key.map((name) => `t.${name} = s.${name}`).join(' and ')}
     when matched then ${update === '' ? 'do nothing' : `update set ${update}`}
     when not matched then insert (${columns.join(', ')}) overriding system value
                           values (${columns.map((name) => `s.${name}`).join(', ')})`;
}
