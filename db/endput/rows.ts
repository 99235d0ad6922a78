import { hash } from 'node:crypto';
import pg from 'pg';
import type { AnyKind, Row } from '../../messages/kind.ts';
import type { Attempt, Message } from '../../messages/message.ts';
import { isDatabaseError, RowLeftOutError } from '../errors.ts';
import type { PoolClient } from '../pool.ts';
import { runTogether, type Statement } from '../together.ts';
import { copyRows, FEWEST_COPIED, findPlainTable, type NewRow, type NewRows } from './copy-rows.ts';

type TableOfKind = Pick<AnyKind, 'name' | 'table' | 'columns' | 'hasNoMessageId' | 'isCopy'>;

/** The table of a message kind with its schema. */
export const tableOf = ({ table }: Pick<AnyKind, 'table'>): string => (table.includes('.') ? table : `public.${table}`);

/** Rows that one statement writes. */
interface Write {
  kind: AnyKind;
  how: 'insert' | 'replace' | 'delete';
  /** The columns that identify a row. */
  key: readonly string[];
  rows: NewRow[];
  /** The version of one of the rows. */
  version: number;
}
const BY_MESSAGE_ID = ['message_id'];

export interface RowsPlan {
  /** Statements that find out into which tables the rows can be copied. They change nothing. */
  checks: Statement[];
  /** `found` are the counts of `checks`. Without them, all rows are inserted from JSON. Rejects with a `RowLeftOutError` if a rule or trigger suppressed a row. */
  store: (client: PoolClient, found?: readonly number[]) => Promise<void>;
}

/** Plans to write the rows of attempts that succeeded, and to delete those whose source rows were deleted, if the source asks for that. */
export function planRows(attempts: readonly Attempt[]): RowsPlan {
  const writes = writesOf(attempts);
  const large = writes.filter(({ how, rows }) => how === 'insert' && rows.length >= FEWEST_COPIED);
  return {
    checks: large.map((write) => findPlainTable(newRowsOf(write))),
    async store(client, found = []) {
      const plain = large.filter((_, index) => found[index] === 1);
      for (const write of writes)
        await writeRows(client, write, plain.includes(write) ? copyRows(newRowsOf(write)) : undefined);
    },
  };
}

const newRowsOf = ({ kind, rows }: Write): NewRows => ({ table: tableOf(kind), columns: kind.columns, rows });

function writesOf(attempts: readonly Attempt[]): Write[] {
  const writes: Write[] = [];
  const add = (message: Message, kind: AnyKind, how: Write['how'], key: Write['key'], row: Row, messageId?: string) => {
    const write = writes.find(
      (one) => one.kind === kind && one.how === how && (one.key === key || one.key.join() === key.join()),
    );
    if (write) write.rows.push({ messageId, row });
    else writes.push({ kind, how, key, rows: [{ messageId, row }], version: message.version?.number ?? 0 });
  };
  for (const { message, outcome } of attempts) {
    const { messageId, version, cycle } = message;
    if (outcome.state === 'stored') {
      const { kind } = outcome;
      const key = kind.isCopy ? Object.keys(JSON.parse(version?.key ?? '{}') as object) : kind.key;
      // Each new version begins a cycle, and an earlier one may have stored a row.
      const isFirst = !version || cycle === 0;
      const how = key || !(isFirst || kind.hasNoMessageId) ? 'replace' : 'insert';
      add(message, kind, how, key ?? BY_MESSAGE_ID, outcome.row, kind.hasNoMessageId ? undefined : messageId);
    } else if (outcome.state === 'deleted' && outcome.deletion.isFollowed) {
      const { kind, deletion } = outcome;
      const row = kind.isCopy ? deletion.key : { message_id: messageId };
      add(message, kind, 'delete', Object.keys(row), row);
    }
  }
  // A source publishes each table after those that its foreign keys refer to.
  return writes.sort((a, b) => a.version - b.version);
}

async function writeRows(client: PoolClient, { kind, how, key, rows }: Write, copy?: Statement): Promise<void> {
  const { text, isExact } = STATEMENTS[how](kind, key, rows[0]?.row ?? {});
  let [count] = copy ? await runTogether(client, [copy]) : [];
  if (count === undefined) {
    // PostgreSQL cuts the name of a statement after 63 bytes, so it cannot consist of the names of a table and its key.
    const query = { name: hash('md5', text), text, values: [`[${rows.map(jsonOf).join(',')}]`] };
    const { rowCount } = await client.query(query).catch((error: unknown) => {
      // Only the source knows the key of a copy, so the consumer could not check its columns at startup.
      throw kind.isCopy && isDatabaseError(error, 'undefined_column') ? new RowLeftOutError(error.message) : error;
    });
    count = rowCount ?? 0;
  }
  if (isExact && count !== rows.length)
    throw new RowLeftOutError(
      `table ${kind.table} stored only ${count} of ${rows.length} rows: check its triggers and rules`,
    );
}

/** Adds the message ID to the text, because copying the row would take longer than writing it. */
function jsonOf({ messageId, row }: NewRow): string {
  const text = JSON.stringify(row);
  return messageId === undefined ? text : `{"message_id":"${messageId}"${text === '{}' ? '' : ','}${text.slice(1)}`;
}

/** A statement that gets its rows as a JSON array. `isExact`: it has to write each of them. */
interface FromJson {
  text: string;
  isExact: boolean;
}
const STATEMENTS: Record<Write['how'], (kind: AnyKind, key: Write['key'], row: Row) => FromJson> = {
  insert: (kind) => ({ text: insertRows(kind), isExact: true }),
  replace: replaceRows,
  delete: (kind, key) => ({
    text: `delete from ${tableOf(kind)} t using ${rowsFrom(kind)} s where ${isSameRow(kind, key)}`,
    isExact: false,
  }),
};

/** Columns that the kind does not name get their defaults. */
export function insertRows({ columns, hasNoMessageId, ...kind }: Omit<TableOfKind, 'name'>): string {
  const names = [...(hasNoMessageId ? [] : ['message_id']), ...columns.map((name) => quoted(kind, name))].join(', ');
  const overriding = kind.isCopy ? ' overriding system value' : '';
  return `insert into ${tableOf(kind)} (${names})${overriding} select ${names} from ${rowsFrom(kind)}`;
}

/** Starts from a row of nulls. With a null instead, PostgreSQL checks the domains of missing columns, too, and they may forbid nulls. */
const rowsFrom = (kind: Pick<AnyKind, 'table'>) =>
  `json_populate_recordset(row((null::${tableOf(kind)}).*)::${tableOf(kind)}, $1)`;

/** Kinds of users name their columns as in SQL. */
const quoted = ({ isCopy }: Pick<AnyKind, 'isCopy'>, name: string): string =>
  isCopy ? pg.escapeIdentifier(name) : name;

const isSameRow = (kind: AnyKind, key: readonly string[]): string =>
  key.map((name) => `t.${quoted(kind, name)} = s.${quoted(kind, name)}`).join(' and ');

/** Updates rows that exist and inserts the others. Unlike an upsert, MERGE needs no unique index. */
function replaceRows(kind: AnyKind, key: readonly string[], row: Row): FromJson {
  const own = kind.isCopy ? Object.keys(row) : kind.columns;
  const names = kind.hasNoMessageId ? own : ['message_id', ...own];
  const columns = names.map((name) => quoted(kind, name));
  const changed = names.filter((name) => !key.includes(name)).map((name) => quoted(kind, name));
  // The texts of a copy are the values as PostgreSQL writes them.
  const values = columns.map((name) => (kind.isCopy ? `ingestion.unquoted(${name}) as ${name}` : name)).join(', ');
  const update = changed.map((name) => `${name} = s.${name}`).join(', ');
  return {
    text: `
      merge into ${tableOf(kind)} t using (select ${values} from ${rowsFrom(kind)}) s on ${isSameRow(kind, key)}
       when matched then ${changed.length === 0 ? 'do nothing' : `update set ${update}`}
       when not matched then insert (${columns.join(', ')}) overriding system value
                             values (${columns.map((name) => `s.${name}`).join(', ')})`,
    isExact: changed.length > 0,
  };
}
