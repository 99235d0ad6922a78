// Row hashing. The source and the destination run the same statements, so rows can be compared without transferring their values.
import pg from 'pg';
import { blamingValues, refusalOf } from '../../db/errors.ts';
import { baseTypeOf, textOf } from '../../db/exact-text.ts';
import { type Database, isolateRefused, rowsOf } from '../../db/pool.ts';

export interface ColumnType {
  /** The unquoted name. */
  name: string;
  declared: string;
  /** The base type without modifiers, such as `numeric` for a domain over `numeric(10, 2)`. */
  type: string;
  /** Identifies the sort order. Columns with equal `order` values sort identically. */
  order: string;
}

/**
 * The ways to format a value for hashing. The "text" form is the type's text output. The "given" form is the string as published, which
 * differs only if the user's `map` function changed it. The other forms normalize values so that they compare equal across types.
 */
export const FORMS = ['text', 'given', 'number', 'json', 'time', 'trimmed'] as const;
export type Form = (typeof FORMS)[number];

/** One side of a comparison. `transact` runs statements with settings that make text output identical on every server. */
export interface Compared {
  /** The table name as an SQL identifier. */
  table: string;
  /** An SQL filter on the table's columns. Rows that do not match are treated as missing. */
  where?: string | undefined;
  key: readonly ColumnType[];
  columns: readonly (ColumnType & { form: Form })[];
  transact: <T>(work: (client: pg.ClientBase) => Promise<T>) => Promise<T>;
}

/** The values of a primary key as text. */
export type Key = string[];

/** Covers keys where `after` < key <= `upTo`. Null means unbounded. */
export interface KeyRange {
  after: Key | null;
  upTo: Key | null;
}

interface RowDigest {
  digest: string;
  /** One digest for each column. */
  columns: string[];
}

/** Resolves with the columns of a table or view, or with an empty list if it does not exist. */
export const describeColumns = (client: Database, table: string): Promise<ColumnType[]> =>
  rowsOf(
    client,
    `select name, declared, type,
            case when type in ('smallint', 'integer', 'bigint') then 'integer'
                 else concat_ws(' ', replace(type, 'character varying', 'text'), case collname when 'default' then (
                        select concat_ws(' ', d ->> 'datcollate', nullif(d ->> 'datlocprovider', 'c'), d ->> 'daticulocale', d ->> 'datlocale')
                          from to_jsonb((select d from pg_database d where datname = current_database())) d) else collname end, labels) end as "order"
       from (select attnum, attname::text as name, format_type(atttypid, atttypmod) as declared, ${baseTypeOf('atttypid')} as type, collname::text,
                    (select md5(array_agg(enumlabel order by enumsortorder)::text) from pg_enum
                      where enumtypid in (atttypid, (select typbasetype from pg_type where oid = atttypid))) as labels
               from pg_attribute left join pg_collation c on c.oid = attcollation
              where attrelid = to_regclass($1) and attnum > 0 and not attisdropped) a
      order by attnum`,
    [table],
  );

const FAMILIES: readonly [Form, string[]][] = [
  ['number', ['smallint', 'integer', 'bigint', 'numeric', 'real', 'double precision', 'money']],
  ['json', ['json', 'jsonb']],
  ['time', ['date', 'timestamp without time zone', 'timestamp with time zone']],
  ['trimmed', ['character', 'character varying', 'text']],
];

const familyOf = (type: string): Form | undefined =>
  FAMILIES.find(([, types]) => types.includes(type.replace('[]', '')))?.[0];
const isArray = ({ type }: ColumnType): boolean => type.endsWith('[]');

/** Chooses a common format for comparing a source column with its destination column. `isMapped` means that a `map` function may alter values. */
export function formOf(source: ColumnType, destination: ColumnType, isMapped = false): Form {
  if (source.declared === destination.declared) return 'text';
  const plain = isMapped ? 'given' : 'text';
  const form = familyOf(destination.type);
  // Trailing spaces are insignificant only in a `character` column, which pads its values.
  if (form === undefined || (form === 'trimmed' && destination.type.replace('[]', '') !== 'character')) return plain;
  if (isArray(destination)) return isArray(source) && familyOf(source.type) === form ? form : plain;
  return isMapped || (!isArray(source) && [form, 'trimmed'].includes(familyOf(source.type) ?? '')) ? form : plain;
}

/** Whether every value of a column can be converted to the given comparison format. For example, text may not be a valid number. */
export const hasForm = ({ type }: ColumnType, form: Form): boolean =>
  form === 'text' || form === 'given' || familyOf(type) === form;

function valueOf(column: Compared['columns'][number]): string {
  const { form } = column;
  const name = pg.escapeIdentifier(column.name);
  const text = textOf({ name, type: column.declared, baseType: column.type });
  if (form === 'text' || form === 'given') return text;
  const write = (value: string): string =>
    ({
      number: `trim_scale((${value})::numeric)::text`,
      json: `(${value})::jsonb::text`,
      time: `(${value})::timestamptz::text`,
      trimmed: `rtrim(${value})`,
    })[form];
  if (!isArray(column)) return write(form === 'json' || form === 'time' ? `t.${name}` : text);
  return `case when t.${name} is not null then concat(array_dims(t.${name}), array(select ${write('e')} from unnest((${text})::text[]) e)) end`;
}

/** SQL for one side's rows, aliased as `t`. */
const relationOf = ({ table, where }: Compared): string =>
  where === undefined ? `${table} t` : `(select * from ${table} t where (${where}\n)) t`;

const rowOf = ({ columns }: Compared): string => `row(${columns.map(valueOf).join(', ')})::text`;

/** Hashes a string's UTF-8 bytes. SQL_ASCII databases skip the conversion, because they store raw bytes that may be invalid UTF-8. */
const digestOf = (text: string): string =>
  `md5(convert_to(${text}, case getdatabaseencoding() when 'SQL_ASCII' then 'SQL_ASCII' else 'UTF8' end))`;

const namesOf = ({ key }: Pick<Compared, 'key'>): string[] => key.map(({ name }) => `t.${pg.escapeIdentifier(name)}`);

/** Returns the type to cast the other database's keys to. Avoids plain `character` and `bit`, which would truncate the key. */
export const castOf = ({ type, order }: Pick<ColumnType, 'type' | 'order'>): string =>
  order === 'integer' ? 'bigint' : type.replace(/^character(?! )/, 'bpchar').replace(/^bit(?! )/, '"bit"');

/** Builds the clauses and parameters that select a range in key order. Parameter numbering starts at `$2`. */
export function clausesOf(side: Compared, { after, upTo }: KeyRange): { from: string; values: string[] } {
  const order = namesOf(side).join(', ');
  const values: string[] = [];
  const bound = (operator: string, key: Key | null) =>
    key
      ? `(${order}) ${operator} (${side.key.map((one, n) => `$${values.push(key[n] ?? '') + 1}::text::${castOf(one)}`).join(', ')})`
      : 'true';
  return {
    from: `from ${relationOf(side)} where ${bound('>', after)} and ${bound('<=', upTo)} order by ${order}`,
    values,
  };
}

export const keyTextOf = (side: Compared): string =>
  `array[${namesOf(side)
    .map((name) => `${name}::text collate "C"`)
    .join(', ')}]`;

interface RangeHash {
  rows: number;
  hash: string;
  /** The last row's key, or null if there were fewer than `limit` rows. */
  last: Key | null;
}

/** Hashes the first `limit` rows in a range. Equal rows produce equal hashes unless the databases differ in encoding or byte order. */
export function hashRange(side: Compared, range: KeyRange, limit: number): Promise<RangeHash> {
  const { from, values } = clausesOf(side, range);
  const text = `
    select count(*)::int as rows, coalesce(sum(hash), 0)::text as hash,
           case when count(*) = $1::int then (
             select ${keyTextOf(side)} from (select ${namesOf(side).join(', ')} ${from} offset $1::int - 1 limit 1) t) end as last
      from (select hashtextextended(${rowOf(side)}, 0) as hash ${from} limit $1::int) hashed`;
  return side.transact(async (client) => {
    const [found = { rows: 0, hash: '0', last: null }] = await rowsOf<RangeHash>(client, text, [limit, ...values]);
    return found;
  });
}

/** Lists the first `limit` rows of a range. */
export function listRange(side: Compared, range: KeyRange, limit: number): Promise<{ key: Key; digest: string }[]> {
  const { from, values } = clausesOf(side, range);
  const text = `select ${keyTextOf(side)} as key, ${digestOf(rowOf(side))} as digest ${from} limit $1`;
  return side.transact((client) => rowsOf(client, text, [limit, ...values]));
}

/** SQL fragments for looking up rows by key. The keys form a relation `k` with columns `k1`, `k2`, etc. and a 1-based position `n`. */
export function lookupOf(side: Pick<Compared, 'key'>, keys: readonly Key[]) {
  const names = side.key.map((_, n) => `k${n + 1}`);
  const arrays = side.key.map((_, n) => `$${n + 1}::text[]`).join(', ');
  const typed = side.key.map((one, n) => `k${n + 1}::${castOf(one)} as k${n + 1}`).join(', ');
  return {
    given: `(select n, ${typed} from unnest(${arrays}) with ordinality as k (${names.join(', ')}, n)) k`,
    isSame: namesOf(side)
      .map((name, n) => `${name} = k.k${n + 1}`)
      .join(' and '),
    values: side.key.map((_, n) => keys.map((key) => key[n])),
  };
}

/**
 * SQL for a relation `d` containing the `RowDigest` of the row that matches `isSame`, or nulls if no row matches. Duplicate rows, which are
 * possible without a primary key, produce a different digest than a single row.
 */
export const digestsOf = (side: Compared, isSame: string, withColumns: boolean): string => `
  lateral (select string_agg(${digestOf(rowOf(side))}, '') as digest,
                  ${withColumns ? `min(array[${side.columns.map((one) => digestOf(`quote_nullable(${valueOf(one)})`)).join(', ')}]::text[])` : 'null'} as columns
             from ${relationOf(side)} where ${isSame}) d`;

/** Runs `find` and resolves with one result per key. Keys that cannot be cast to the table's key types yield null. */
export async function forKeys<Item, Found>(
  keys: readonly Item[],
  find: (some: readonly Item[]) => Promise<Found[]>,
): Promise<(Found | null)[]> {
  const found = new Map<Item, Found>();
  await isolateRefused(
    keys,
    async (some) =>
      (await blamingValues((withValues) => find(withValues ? some : []))).forEach((one, n) =>
        found.set(some[n] as Item, one),
      ),
    refusalOf,
  );
  return keys.map((key) => found.get(key) ?? null);
}

/** Maps each key to its row's digest, or to null if the row does not exist. */
export const findDigests = (side: Compared, keys: readonly Key[]): Promise<(string | null)[]> =>
  forKeys(keys, async (some) => {
    const { given, isSame, values } = lookupOf(side, some);
    const text = `select d.digest from ${given}, ${digestsOf(side, isSame, false)} order by k.n`;
    const rows = await side.transact((client) => rowsOf<{ digest: string | null }>(client, text, values));
    return rows.map(({ digest }) => digest);
  });

/** Maps each key to its exact text as stored in the table, or to null if the row does not exist. */
export const findKeys = (side: Compared, keys: readonly Key[]): Promise<(Key | null)[]> =>
  forKeys(keys, async (some) => {
    const { given, isSame, values } = lookupOf(side, some);
    const text = `select (select ${keyTextOf(side)} from ${relationOf(side)} where ${isSame} limit 1) as key from ${given} order by k.n`;
    const rows = await side.transact((client) => rowsOf<{ key: Key | null }>(client, text, values));
    return rows.map(({ key }) => key);
  });

/** A sentinel digest for rows whose values cannot be converted. It never matches a stored row. */
const UNFIT: RowDigest = { digest: 'unfit', columns: [] };

/** Computes the digests of rows from their published values. A missing or unconvertible row gets a digest that matches no stored row. */
export async function digestValues(
  side: Compared,
  rows: readonly (Readonly<Record<string, unknown>> | undefined)[],
): Promise<RowDigest[]> {
  const typed = side.columns.map((column, n) => {
    const value = `(r ->> ${n})`;
    const isTyped =
      column.form === 'text' || (isArray(column) && hasForm(column, column.form) && column.form !== 'given');
    // Cast through `numeric`. Money values are published as plain numbers, because `money` parsing depends on `lc_monetary`.
    const amount = /^money(\[\])?$/.test(column.type) ? `::${column.type.replace('money', 'numeric')}` : '';
    const sql = `${isTyped ? `${value}${amount}::${column.declared}` : value} as ${pg.escapeIdentifier(column.name)}`;
    return { sql, column: isTyped ? column : { ...column, declared: 'text', type: 'text' } };
  });
  const one: Compared = {
    ...side,
    ...{ table: `(select ${typed.map(({ sql }) => sql).join(', ')})`, where: undefined },
    columns: typed.map(({ column }) => column),
  };
  const text = `select d.* from json_array_elements($1::json) with ordinality given (r, n), ${digestsOf(one, 'true', true)} order by n`;
  const given = rows.filter((row) => row !== undefined);
  const found = await forKeys(given, (some) => {
    const values = JSON.stringify(some.map((row) => side.columns.map(({ name }) => row[name])));
    return side.transact((client) => rowsOf<RowDigest>(client, text, [values]));
  });
  return rows.map((row) => (row && found.shift()) ?? UNFIT);
}
