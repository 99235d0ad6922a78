import { createHash } from 'node:crypto';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { baseTypeOf } from '../../db/exact-text.ts';
import { chooseKey, lacksKey, type NumberedColumn, readRecordedKeys, type UniqueKey, uniqueKeysOf } from './keys.ts';
import { askSource, SourceUnavailableError } from './server.ts';
import type { Database } from '../../db/pool.ts';

export interface Column extends NumberedColumn {
  /** The SQL identifier, quoted if necessary. */
  name: string;
  type: string;
  /** The type without its domains and modifiers. */
  baseType?: string;
  /** The type without its domains, unless that is a built-in type. A change list stores such key columns as text. */
  customType?: string | null;
}

/** A table of the user, as the database describes it. */
export interface TableShape {
  /** The schema-qualified SQL name. */
  name: string;
  /** The key columns come first. */
  columns: readonly Column[];
  /** The primary key, or the unique key that stands in for it. */
  key: readonly Column[];
  hasPrimaryKey: boolean;
  isPartitioned: boolean;
  /** Our triggers on it, as `TRIGGERS` names them. Empty unless it is attached. */
  triggers: readonly string[];
  /** The suffix of the names of the table's objects in schema `ingestion`, such as `public_invoices`. It stays the same if the table is renamed. */
  stem: string;
  /**
   * False if schema `ingestion` is still from release 1.3.0 or older. It then lacks `is_valid` and `former_keys`, and change lists store custom key
   * types as they are, not as text.
   */
  isSchemaCurrent?: boolean;
}

/** Types with lower IDs are built in, and never change. */
export const FIRST_CUSTOM_ID = 16_384;

/** The triggers of an attached table. Each calls a function whose name ends with the stem. */
export const TRIGGERS = ['ingestion_truncate', 'ingestion_insert', 'ingestion_update', 'ingestion_delete'] as const;

/** SQL for the name of a trigger without the suffix that it has on a partitioned table. */
const TRIGGER_NAME = `regexp_replace(tgname, '(insert|update|delete)_[0-9a-f]{8}$', '\\1')`;

/** Selects our triggers as `g`, with their `stem`. It leaves out the copies that partitions inherit. */
export const OWN_TRIGGERS = `
  (select tgrelid, ${TRIGGER_NAME} as tgname, substring(proname from '^note_[a-z]+_(.*)') as stem
     from pg_trigger join pg_proc p on p.oid = tgfoid join pg_namespace on nspname = 'ingestion' and pg_namespace.oid = pronamespace
    where tgname ~ '^ingestion_(insert|update|delete|truncate$)' and tgparentid = 0) g`;

/** Finds a table by its name in SQL. Throws a `ConfigurationError` that says why it cannot be a source. */
export async function describeTable(client: Database, given: string): Promise<TableShape> {
  const [table] = await askSource<{
    id: number;
    name: string;
    kind: string;
    keys: UniqueKey[];
    triggers: string[];
    stem: string | null;
    isSchemaCurrent: boolean;
  }>(client, {
    text: `select c.oid::int8::float8 as id, format('%I.%I', nspname, relname) as name, relkind as kind, triggers, stem,
            ${uniqueKeysOf('c.oid')} as keys,
            exists (select from pg_proc where proname = 'is_valid' and pronamespace = to_regnamespace('ingestion')) as "isSchemaCurrent"
       from pg_class c join pg_namespace n on n.oid = relnamespace,
            lateral (select coalesce(array_agg(tgname), '{}') as triggers, min(stem) as stem from ${OWN_TRIGGERS} where tgrelid = c.oid) own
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
  const columns = await askSource<Column>(client, {
    text: `select quote_ident(attname) as name, attname::text as "plainName", format_type(atttypid, atttypmod) as type,
            ${baseTypeOf('atttypid')} as "baseType", attnum as number,
            (with recursive layers (id) as (select atttypid union all select typbasetype from layers join pg_type on oid = id)
             select format_type(id, -1) from layers join pg_type on oid = id where typtype <> 'd' and id >= ${FIRST_CUSTOM_ID}) as "customType"
       from pg_attribute where attrelid = $1::oid and attnum > 0 and not attisdropped order by attnum`,
    values: [table.id],
  });
  const { name, keys, triggers, stem, isSchemaCurrent } = table;
  const key = chooseKey(columns, keys, (await readRecordedKeys(client))(table));
  if (key.length === 0) throw new ConfigurationError(lacksKey(name));
  return {
    name,
    columns: [...new Set([...key, ...columns])],
    key,
    hasPrimaryKey: keys.some(({ isPrimary }) => isPrimary),
    isPartitioned: table.kind === 'p',
    triggers,
    stem: stem ?? stemOf(name),
    isSchemaCurrent,
  };
}

export const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 8);

/** The stem that a table gets when it is attached under this name. */
export function stemOf(name: string): string {
  const plain = name.replaceAll(/[^a-z0-9_]+/gi, '_').toLowerCase();
  // Stems must be unique, and PostgreSQL truncates names to 63 characters, so long or ambiguous names get a hash.
  const isUnique = /^[a-z0-9]+\.[a-z0-9_]+$/.test(name) && plain.length <= 45;
  return isUnique ? plain : `${plain.slice(0, 36)}_${digestOf(name)}`;
}

export const changesOf = ({ stem }: Pick<TableShape, 'stem'>): string => `ingestion.changes_${stem}`;

/** Columns of the change list: k1, k2 and so on. */
export const keyNames = ({ key }: Pick<TableShape, 'key'>): string[] => key.map((_, n) => `k${n + 1}`);

/** SQL for the key columns of row `t`. */
export const keyOfRow = ({ key }: TableShape): string[] => key.map(({ name }) => `t.${name}`);
