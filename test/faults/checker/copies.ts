import pg from 'pg';
import { condensed } from './content.ts';
import { type Deviation, ofMessage } from './deviation.ts';
import { byMessage, type Filed } from './merge.ts';
import { rowMessageIdOf } from './message-id.ts';
import { CannotLookError, openSnapshot, type Snapshot } from './postgres.ts';
import { createSorter, type Sorter } from './sorter.ts';

/** A table of another application whose rows are copied to the destination. */
export interface Copied {
  table: string;
  url: string;
  /** Its name in the destination. */
  target: string;
  deletes: 'keep' | 'follow';
  /** Columns that both tables have, but that are masked or not copied. */
  ignored: readonly string[];
  /** The filter of the copy. Other rows count as deleted. */
  where?: string | undefined;
  /** The kind of the copy, if its table feeds several. By default, it has the name of the table. */
  kind?: string | undefined;
}

type Values = (string | null)[];
interface Row {
  key: string[];
  values: Values;
}

interface Column {
  name: string;
  type: string;
}

/** A kind of a table. `slot` is part of its message IDs, and `digest` is null if it has left the config. */
interface Target {
  kind: string;
  slot: string;
  digest: string | null;
}

const FETCH = 1_000;

/**
 * Compares a table with its copy, and resolves with the number of rows in the source. Rows that are not published yet, or whose messages are
 * waiting, dead or discarded, may differ.
 */
export async function compareCopy(
  copied: Copied,
  destinationUrl: string,
  find: (deviation: Deviation) => void,
): Promise<number> {
  const [rows, copies, unpublished] = [createSorter<Row>(), createSorter<Row>(), createSorter<true>()];
  const source = await openSnapshot(`the database of ${copied.table}`, copied.url);
  let endput: Snapshot | undefined;
  try {
    endput = await openSnapshot('endput', destinationUrl);
    const columns = await readTables(copied, { source, endput }, { rows, copies, unpublished });
    const stores = {
      rows: rows.batches(),
      copies: copies.batches(),
      unpublished: unpublished.batches(),
      states: readStates(endput),
    };
    let count = 0;
    for await (const { found } of byMessage(stores)) {
      count += found.rows.length;
      const deviation = found.unpublished.length === 0 && judgeRow(copied, columns, found);
      if (deviation) find(deviation);
    }
    return count;
  } finally {
    for (const sorter of [rows, copies, unpublished]) sorter.remove();
    await Promise.all([source.close(), endput?.close()]);
  }
}

function judgeRow(
  { table, deletes }: Copied,
  columns: readonly Column[],
  { rows: [row], copies, states: [state = 'stored'] }: { rows: Row[]; copies: Row[]; states: string[] },
): Deviation | undefined {
  const [copy] = copies;
  const about = `${table} ${JSON.stringify((row ?? copy)?.key)}`;
  if (copies.length > 1) return ofMessage('doubled', about, `the destination has ${copies.length} rows with this key`);
  if (state !== 'stored' && state !== 'deleted') return undefined;
  if (!copy) return row && ofMessage('lost', about, 'the row is not in the destination');
  if (!row) {
    const isKept = state === 'deleted' && deletes === 'keep';
    return isKept ? undefined : ofMessage('no_source', about, 'the row is in the destination, but not in its source');
  }
  const at = columns.findIndex((_, n) => row.values[n] !== copy.values[n]);
  if (at === -1) return undefined;
  const [is, should] = [JSON.stringify(copy.values[at]), JSON.stringify(row.values[at])];
  return ofMessage('wrong_content', about, `${columns[at]?.name ?? ''} is ${is}, its row says ${should}`);
}

/** Both servers have to write the same texts, and a policy must not hide rows silently. */
const SETTINGS = `
  select set_config('timezone', 'UTC', true), set_config('datestyle', 'ISO', true), set_config('intervalstyle', 'postgres', true),
         set_config('bytea_output', 'hex', true), set_config('extra_float_digits', '1', true), set_config('row_security', 'off', true)`;

/** Adds the rows of both tables under their message IDs. Resolves with the columns that are compared. */
async function readTables(
  { table, target, ignored, where = 'true', kind }: Copied,
  { source, endput }: Record<'source' | 'endput', Snapshot>,
  into: { rows: Sorter<Row>; copies: Sorter<Row>; unpublished: Sorter<true> },
): Promise<Column[]> {
  await Promise.all([source.query(SETTINGS), endput.query(SETTINGS)]);
  const { namespace, changes, key } = await readAttachment(source, table, kind);
  const types = new Map((await describe(source, table)).map(({ name, type }) => [name, type]));
  const columns = (await describe(endput, target)).filter(({ name }) => types.has(name) && !ignored.includes(name));
  const add = (sorter: Sorter<Row>, rows: readonly Row[]) => {
    for (const { key, values } of rows)
      sorter.add(rowMessageIdOf(namespace, key), { key, values: values.map((value) => value && condensed(value)) });
  };

  const sourceColumns = columns.map(({ name }) => ({ name, type: types.get(name) ?? '' }));
  for await (const rows of source.batches<Row>(`${selectRows(table, key, sourceColumns)} t where ${where}`, FETCH)) {
    for (const [n, { name, type }] of columns.entries()) {
      if (types.get(name) === type) continue;
      const values = await convert(
        endput,
        type,
        rows.map((row) => row.values[n] ?? null),
      );
      for (const [at, row] of rows.entries()) row.values[n] = values[at] ?? null;
    }
    add(into.rows, rows);
  }
  const listed = key.map((_, n) => `k${n + 1}::text`).join(', ');
  for await (const rows of source.batches<Pick<Row, 'key'>>(
    `select distinct array[${listed}] as key from ${changes}`,
    FETCH,
  ))
    for (const row of rows) into.unpublished.add(rowMessageIdOf(namespace, row.key), true);
  for await (const rows of endput.batches<Row>(selectRows(target, key, columns), FETCH)) add(into.copies, rows);
  return columns;
}

async function readAttachment(source: Snapshot, table: string, kind = table.replace(/^public\./, '')) {
  const [found] = await source.query<{ namespace: string; changes: string; key: string[]; targets: Target[] | null }>(`
    select a.namespace, list.oid::regclass::text as changes, a.targets,
           array(select quote_ident(name) from unnest(a.key) with ordinality as k (name, place) order by place) as key
      from pg_class t join ingestion.attached_tables a on a.name = format('%s.%I', t.relnamespace::regnamespace, t.relname)
           join pg_trigger on tgrelid = t.oid and tgname ~ '^ingestion_insert' join pg_proc p on p.oid = tgfoid
           join pg_class list on list.relnamespace = p.pronamespace and list.relname = regexp_replace(proname, '^note_new_', 'changes_')
     where t.oid = ${pg.escapeLiteral(table)}::regclass`);
  if (!found) throw new CannotLookError(`${table} is not attached`);
  const active = found.targets?.filter(({ digest }) => digest !== null) ?? [];
  const own = active.find((one) => active.length === 1 || one.kind === kind);
  if (!own && active.length > 0)
    throw new CannotLookError(`${table} feeds several kinds. Name that of the copy with --copy-kind`);
  return { ...found, namespace: own?.slot ? `${found.namespace}/${own.slot}` : found.namespace };
}

const describe = (snapshot: Snapshot, table: string): Promise<Column[]> =>
  snapshot.query<Column>(`
    select attname::text as name, format_type(atttypid, atttypmod) as type from pg_attribute
     where attrelid = ${pg.escapeLiteral(table)}::regclass and attnum > 0 and not attisdropped order by attnum`);

const textOf = (value: string, type: string): string => `${value}${type === 'money' ? '::numeric' : ''}::text`;

const selectRows = (table: string, key: readonly string[], columns: readonly Column[]): string =>
  `select array[${key.map((name) => `${name}::text`).join(', ')}] as key,
          array[${columns.map(({ name, type }) => textOf(pg.escapeIdentifier(name), type)).join(', ')}]::text[] as values from ${table}`;

/** Returns values as a type of the destination writes them. Those that it rejects, as in a dead letter, stay as they are. */
async function convert(endput: Snapshot, type: string, values: Values): Promise<Values> {
  const text = `select ${textOf(`value::${type}`, type)} as value from json_array_elements_text(${pg.escapeLiteral(JSON.stringify(values))})`;
  await endput.query('savepoint converting');
  const converted = await endput.query<{ value: string | null }>(text).catch(() => undefined);
  await endput.query('rollback to converting; release converting');
  if (converted) return converted.map(({ value }) => value);
  if (values.length === 1) return values;
  const half = Math.ceil(values.length / 2);
  return [
    ...(await convert(endput, type, values.slice(0, half))),
    ...(await convert(endput, type, values.slice(half))),
  ];
}

/** Reads the states of all messages that are not stored, sorted by ID. */
async function* readStates(endput: Snapshot): AsyncGenerator<Filed<string>[]> {
  const text = `select message_id::text as "messageId", state as value from ingestion.messages where state <> 'stored' order by message_id`;
  yield* endput.batches<Filed<string>>(text, FETCH);
}
