// A source table's key is its primary key or a suitable unique index.
import type { Field } from '../../messages/description.ts';
import { askSource, sourceHas } from './server.ts';
import type { Database } from '../../db/pool.ts';

/** A column's catalog number and unquoted name. */
export interface NumberedColumn {
  number: number;
  plainName: string;
}

/** A primary key, or a unique index that identifies each row. */
export interface UniqueKey {
  numbers: readonly number[];
  isPrimary: boolean;
}

/**
 * SQL that returns a table's `UniqueKey`s as JSON, best first. To qualify, an index must be valid and not partial, have only NOT NULL
 * columns, and compare values the same way as `=`.
 */
export const uniqueKeysOf = (table: string): string => `(
  select coalesce(json_agg(json_build_object('numbers', numbers, 'isPrimary', indisprimary)
                           order by indisprimary desc, indisreplident desc, indnkeyatts, indexrelid), '[]')
    from pg_index, lateral (
           select array_agg(attnum order by place) as numbers, count(distinct attnum) as usable
             from unnest(indkey::int2[], indclass::oid[], indcollation::oid[]) with ordinality k (attnum, class, collation_id, place)
                  join pg_attribute using (attnum) join pg_opclass o on o.oid = class
            where attrelid = indrelid and attnotnull and opcdefault and collation_id = attcollation
              -- Since PostgreSQL 18, NOT NULL can be added without checking the existing rows.
              and not exists (select from pg_constraint where conrelid = attrelid and contype = 'n' and not convalidated and attnum = any (conkey))
         ) k
   where indrelid = ${table} and (indisprimary or indisunique and indisvalid and indpred is null) and usable = indnkeyatts)`;

/** The key columns chosen when the table was attached. Message IDs are derived from their values, so the choice must stay stable. */
export interface RecordedKey {
  /** Undefined if the key is unknown. */
  key: readonly string[] | undefined;
  /** The column numbers, which still identify a column after a rename. */
  keyNumbers: readonly number[] | undefined;
}

/** The value of `ingestion.attached_tables.key_shape`. */
export interface KeyShape {
  /** Each `id` combines the table OID and the column number. Omitted if the key is known to be gone. */
  columns?: readonly (Field & { id: string })[];
  /** The table may be republished under new message IDs without operator approval, for example because its old messages have been retired. */
  isReleased?: true;
  /** A key column was once renamed. If the source table is later replaced, its key counts as new, because a copy may have missed the rename. */
  wasRenamed?: true;
  /** A key column's type changed. A copy may have kept a wider type that formats the key differently. */
  wasRetyped?: true;
}

interface Identity {
  name: string;
  stem: string | null;
}

/**
 * Returns a lookup for the key columns recorded for a table. It matches on `stem`, the suffix of the table's trigger functions, or else on name.
 * With `only`, it knows just that table.
 */
export async function readRecordedKeys(client: Database, only?: Identity) {
  const isReadable = await sourceHas(
    client,
    `select from pg_class c join pg_namespace n on n.oid = relnamespace join pg_attribute on attrelid = c.oid
      where nspname = 'ingestion' and relname = 'attached_tables' and attname = 'key_numbers'
        and has_schema_privilege(n.oid, 'usage') and has_table_privilege(c.oid, 'select')`,
  );
  const text = `select name, stem, key, key_numbers as "keyNumbers" from ingestion.attached_tables
                 where key is not null and ($1::text is null or ${only?.stem ? 'stem' : 'name'} = $1)`;
  const all = isReadable ? await askSource<RecordedKey & Identity>(client, text, [only?.stem ?? only?.name]) : [];
  const [byStem, byName] = [new Map(all.map((one) => [one.stem, one])), new Map(all.map((one) => [one.name, one]))];
  return ({ name, stem }: Identity): RecordedKey | undefined => {
    if (stem !== null) return byStem.get(stem);
    // The recorded column numbers belong to an earlier table with this name, so only the names apply.
    return { key: byName.get(name)?.key, keyNumbers: undefined };
  };
}

/** Resolves a recorded key to its columns, mirroring `ingestion.find_key`. Dropped columns map to undefined. */
export const columnsOfKey = <Column extends NumberedColumn>(
  columns: readonly Column[],
  { key = [], keyNumbers }: RecordedKey,
): (Column | undefined)[] =>
  key.map(
    (name, n) =>
      columns.find(({ plainName }) => plainName === name) ?? columns.find(({ number }) => number === keyNumbers?.[n]),
  );

/** Returns the key columns chosen when the table was attached, if they are still unique. Otherwise returns the best available key, or an empty array. */
export function chooseKey<Column extends NumberedColumn>(
  columns: readonly Column[],
  keys: readonly UniqueKey[],
  recorded: RecordedKey | undefined,
): Column[] {
  const kept = recorded ? columnsOfKey(columns, recorded).map((column) => column?.number) : [];
  const isUnique = keys.some(
    ({ numbers }) => numbers.length === kept.length && numbers.every((one) => kept.includes(one)),
  );
  return (isUnique ? kept : (keys[0]?.numbers ?? [])).flatMap(
    (one) => columns.find(({ number }) => number === one) ?? [],
  );
}

export function isRecordedKey(
  columns: readonly NumberedColumn[],
  key: readonly NumberedColumn[],
  recorded: RecordedKey,
): boolean {
  const kept = columnsOfKey(columns, recorded);
  return kept.length === key.length && kept.every((column, n) => column === key[n]);
}

export const lacksKey = (table: string): string =>
  `${table} has no primary key, and no unique index on columns that are all NOT NULL. Add one of them`;
