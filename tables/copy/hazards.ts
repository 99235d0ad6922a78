import pg from 'pg';
import { baseTypeOf } from '../../db/exact-text.ts';
import { type Database, hasRow, rowsOf } from '../../db/pool.ts';

/** Catalog queries about copied tables that only `doctor` needs. */

/** Maps a table's column names to their types, with domains resolved. */
export async function readTypes(client: Database, table: string): Promise<Map<string, string>> {
  const text = `select attname::text, ${baseTypeOf('atttypid', 'atttypmod')} from pg_attribute
                 where attrelid = to_regclass($1) and attnum > 0 and not attisdropped order by attnum`;
  return new Map(await rowsOf<[string, string]>(client, { text, values: [table], rowMode: 'array' }));
}

export interface Trigger {
  /** The table's OID. */
  id: number;
  table: string;
  name: string;
  /** True for a row-level BEFORE trigger, which can modify the row. */
  isBefore: boolean;
  /** The trigger function's body, with comments stripped. */
  source: string;
  firstArgument: string;
}

/** Reads the triggers that fire on our writes, including triggers on partitions. */
export const readTriggers = (client: pg.ClientBase, ids: readonly number[]): Promise<Trigger[]> =>
  rowsOf(
    client,
    `select id::int8::float8 as id, tgrelid::regclass::text as table, quote_ident(tgname) as name, tgtype & 3 = 3 as "isBefore",
            regexp_replace(prosrc, '--[^\\n]*', '', 'g') as source, split_part(encode(tgargs, 'escape'), '\\000', 1) as "firstArgument"
       from pg_trigger join pg_proc p on p.oid = tgfoid
            join unnest($1::oid[]) id on id = coalesce(pg_partition_root(tgrelid), tgrelid)
      where not tgisinternal and tgparentid = 0 and tgenabled in ('O', 'A') order by 2, 3`,
    [ids],
  );

interface Sequence {
  /** The table's OID. */
  id: number;
  column: string;
  sequence: string;
  /** SQL that advances the sequence. */
  setval: string;
}

/** Finds integer column sequences that have never been used or that lag behind the table's highest primary key. */
export async function readLaggingSequences(client: pg.ClientBase, ids: readonly number[]): Promise<Sequence[]> {
  const sequences = await rowsOf<
    Omit<Sequence, 'setval'> & { table: string; name: string; last: string | null; isKey: boolean }
  >(
    client,
    `select attrelid::int8::float8 as id, attrelid::regclass::text as table, attname as column, quote_ident(attname) as name,
            seqrelid::regclass::text as sequence,
            case when has_sequence_privilege(seqrelid, 'select, usage') then pg_sequence_last_value(seqrelid) end as last,
            exists (select from pg_constraint where conrelid = attrelid and contype = 'p' and conkey[1] = attnum) as "isKey"
       from pg_attribute, lateral (
              select objid from pg_depend
               where classid = 'pg_class'::regclass and refobjid = attrelid and refobjsubid = attnum and deptype = 'i'
               union
              select refobjid from pg_attrdef d join pg_depend on classid = 'pg_attrdef'::regclass and objid = d.oid
               where adrelid = attrelid and adnum = attnum) used (id) join pg_sequence on seqrelid = used.id
      where attrelid = any ($1::oid[]) and atttypid in ('int2'::regtype, 'int4'::regtype, 'int8'::regtype) order by 2, attnum`,
    [ids],
  );
  const lagging: Sequence[] = [];
  for (const { table, name, last, isKey, ...found } of sequences) {
    const isBehind = () => hasRow(client, `select from ${table} having max(${name}) > $1::bigint`, [last]);
    const setval = `select setval(${pg.escapeLiteral(found.sequence)}, max(${name})) from ${table}`;
    if (last === null || (isKey && (await isBehind()))) lagging.push({ ...found, setval });
  }
  return lagging;
}
