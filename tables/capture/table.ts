import { createHash } from 'node:crypto';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { baseTypeOf, typeRowOf } from '../../db/exact-text.ts';
import { OWN_TRIGGERS } from './identity.ts';
import { chooseKey, lacksKey, type NumberedColumn, readRecordedKeys, type UniqueKey, uniqueKeysOf } from './keys.ts';
import { askSource, preparedAs, SourceUnavailableError } from './server.ts';
import type { Database } from '../../db/pool.ts';

export interface Column extends NumberedColumn {
  /** The SQL identifier, quoted if necessary. */
  name: string;
  type: string;
  /** The underlying type, with domains resolved and modifiers stripped. */
  baseType?: string;
  /** The underlying type with domains resolved, or null if it is built in. Change lists store custom-typed key columns as text. */
  customType?: string | null;
}

/** An application table, as described by the catalog. */
export interface TableShape {
  /** The schema-qualified SQL name. */
  name: string;
  /** The key columns come first. */
  columns: readonly Column[];
  /** The primary key, or the unique key used in its place. */
  key: readonly Column[];
  isPartitioned: boolean;
  /** Which of our `TRIGGERS` exist on the table. Empty if the table is not attached. */
  triggers: readonly string[];
  /** The names of the table's other triggers, which ours must not take. */
  takenNames?: readonly string[];
  /** The name suffix for this table's objects in the `ingestion` schema, e.g. `public_invoices`. Stable across table renames. */
  stem: string;
}

/** Types with a lower OID are built in and never change. */
export const FIRST_CUSTOM_ID = 16_384;

/** Looks up a table by its SQL name. If the table cannot be used as a source, throws a `ConfigurationError` with the reason. */
export async function describeTable(client: Database, given: string): Promise<TableShape> {
  const [table] = await askSource<{
    id: number;
    name: string;
    kind: string;
    keys: UniqueKey[];
    triggers: string[];
    takenNames: string[];
    stem: string | null;
  }>(client, {
    ...preparedAs(client, 'describe_table'),
    text: `select c.oid::int8::float8 as id, format('%I.%I', nspname, relname) as name, relkind as kind, triggers, stem,
            ${uniqueKeysOf('c.oid')} as keys,
            array(select tgname::text from pg_trigger where tgrelid = c.oid and not tgisinternal except select unnest(names)) as "takenNames"
       from pg_class c join pg_namespace n on n.oid = relnamespace,
            lateral (select coalesce(array_agg(event), '{}') as triggers, array_agg(tgname::text) as names, min(stem) as stem
                       from ${OWN_TRIGGERS} where tgrelid = c.oid) own
      where c.oid = to_regclass($1)`,
    values: [given],
  }).catch((error: unknown) => {
    if (error instanceof SourceUnavailableError) throw error;
    throw new ConfigurationError(`"${given}" is not the name of a table: ${(error as Error).message}`);
  });
  if (!table)
    throw new ConfigurationError(
      `There is no table ${given} in this database. Names with capital letters need double quotes, such as public."Invoices"`,
    );
  if (table.kind !== 'r' && table.kind !== 'p')
    throw new ConfigurationError(`${table.name} is not a table. Attach the tables that it reads`);
  const columns = await readTableColumns(client, table.id);
  const { name, keys, triggers, takenNames, stem } = table;
  const key = chooseKey(columns, keys, (await readRecordedKeys(client, table))(table));
  if (key.length === 0) throw new ConfigurationError(lacksKey(name));
  return {
    name,
    columns: [...new Set([...key, ...columns])],
    key,
    isPartitioned: table.kind === 'p',
    triggers,
    takenNames,
    stem: stem ?? stemOf(name),
  };
}

/** Reads the columns of the table with this OID. */
export const readTableColumns = (client: Database, id: number): Promise<Column[]> =>
  askSource<Column>(client, {
    text: `select quote_ident(attname) as name, attname::text as "plainName", format_type(atttypid, atttypmod) as type,
            ${baseTypeOf('atttypid')} as "baseType", attnum as number,
            (with recursive layers (id) as (select atttypid union all select typbasetype from layers, ${typeRowOf('id')} t)
             select format_type(id, -1) from layers, ${typeRowOf('id')} t where typtype <> 'd' and id >= ${FIRST_CUSTOM_ID}) as "customType"
       from pg_attribute where attrelid = $1::oid and attnum > 0 and not attisdropped order by attnum`,
    values: [id],
  });

export const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 8);

/** Derives the name suffix for a newly attached table's change list and trigger functions, e.g. `public_invoices`. */
export function stemOf(name: string): string {
  const plain = name.replaceAll(/[^a-z0-9_]+/gi, '_').toLowerCase();
  // The result must be unique, and PostgreSQL truncates names to 63 characters, so long or ambiguous names get a hash.
  const isUnique = /^[a-z0-9]+\.[a-z0-9_]+$/.test(name) && plain.length <= 45;
  return isUnique ? plain : `${plain.slice(0, 36)}_${digestOf(name)}`;
}

export const changesOf = ({ stem }: Pick<TableShape, 'stem'>): string => `ingestion.changes_${stem}`;

/** Columns of the change list: k1, k2 and so on. */
export const keyNames = ({ key }: Pick<TableShape, 'key'>): string[] => key.map((_, n) => `k${n + 1}`);

/** SQL for the key columns of row `t`. */
export const keyOfRow = ({ key }: TableShape): string[] => key.map(({ name }) => `t.${name}`);
