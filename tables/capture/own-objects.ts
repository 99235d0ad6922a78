// Tells our objects in schema `ingestion` from those of an application that has a schema with this name. We recognize them by their
// structure, because a restore can drop owners and comments.
import pg from 'pg';
import type { Database } from '../../db/pool.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { CALLING_TRIGGERS, OUR_SCHEMA } from './identity.ts';
import { RETIRED_FUNCTIONS, RETIRED_TABLES } from './migrations/retired.ts';
import { askSource, sourceHas } from './server.ts';

/** The first columns of each shared table. They never change. */
const TABLES = {
  attached_tables: 'name namespace published walk_requested walk walked',
  outbox: 'n message_id kind data',
  outbox_sent: 'single messages',
  unlisted_changes: 'stem n key rows',
  former_keys: 'stem id key',
  inventories: 'source inventory',
  ...RETIRED_TABLES,
};

/** A part of the body of each shared function. These parts never change. */
const FUNCTIONS = {
  'send(text, json)': 'a message may have at most',
  'send(text, json, timestamp with time zone)': 'ingestion.complete_entry(',
  'send(text, json, interval)': 'at => clock_timestamp() + delay',
  'cancel(text, uuid)': 'ingestion.complete_entry(',
  'complete_entry(uuid, timestamp with time zone, uuid)': 'complete_entry.at',
  'next_version()': `hashtextextended('ingestion.next_version', 0)`,
  'find_key(oid, text[], smallint[])': 'attrelid = of_table',
  'key_text(anyelement)': `format('%s', value)`,
  'is_valid(text, regtype)': 'select $1::%s',
  'list_types(regclass, text[])': 'attrelid = list',
  'note_slowly(text, oid, text[], anyelement, integer, text)': 'of_stem',
  'note_tables()': 'ingestion.inventories',
  'adapt_list(text)': 'of_stem',
  'mark_table(text)': 'of_stem',
  'is_marked(oid, oid[], oid)': 'mark[3]',
  ...RETIRED_FUNCTIONS,
};

const valuesOf = (entries: Record<string, string>): string =>
  `(values ${Object.entries(entries)
    .map((entry) => `(${entry.map(pg.escapeLiteral).join(', ')})`)
    .join(', ')}) known (name, proof)`;

const COLUMNS = `(select string_agg(attname || ' ', '' order by attnum) from pg_attribute where attrelid = c.oid and attnum > 0 and not attisdropped)`;

/** We create this table first and never drop it, so nothing is ours without it. */
export const IS_INSTALLED = `exists (select from pg_class c
  where relnamespace = ${OUR_SCHEMA} and relname = 'attached_tables' and ${COLUMNS} ^@ '${TABLES.attached_tables} ')`;

/** SQL that lists what has the name of one of our shared objects: its `type`, `id`, qualified `name`, and whether it `is_ours`. */
export const SHARED_OBJECTS = `(
  with found as (
    select 'table' as type, c.oid as id, name, relkind = 'r' and ${COLUMNS} ^@ (proof || ' ') as fits
      from ${valuesOf(TABLES)} join pg_class c on relname = name::name and relnamespace = ${OUR_SCHEMA}
     union all
    select 'function', p.oid, name, strpos(prosrc, proof) > 0
      from ${valuesOf(FUNCTIONS)}
           join pg_proc p on proname = split_part(name, '(', 1)::name and pronamespace = ${OUR_SCHEMA}
     where name = format('%s(%s)', proname, replace(oidvectortypes(proargtypes), '"', '')))
  select type, id, 'ingestion.' || name as name, (fits and ${IS_INSTALLED}) is true as is_ours
    from (table found union all
          select 'sequence', c.oid, name, relkind = 'S' and (select fits from found where found.name = proof)
            from ${valuesOf({ versions: 'next_version()', outbox_n_seq: 'outbox' })}
                 join pg_class c on relname = name::name and relnamespace = ${OUR_SCHEMA}) objects) shared`;

/** SQL that selects the OIDs of all change lists. */
export const LISTS = `
  select oid from pg_class c
   where relnamespace = ${OUR_SCHEMA} and relkind = 'r' and relname ^@ 'changes_' and ${COLUMNS} ~ '^(k[0-9]+ )*n rows '`;

/** SQL that selects the OIDs of all our tables and sequences. */
export const OWN_RELATIONS = `select id from ${SHARED_OBJECTS} where is_ours and type <> 'function' union all ${LISTS}`;

export const hasOwnTable = (client: Database, name: keyof typeof TABLES): Promise<boolean> =>
  sourceHas(
    client,
    `select from pg_class c where relnamespace = ${OUR_SCHEMA} and relname = $1 and ${COLUMNS} ^@ $2 and ${IS_INSTALLED}`,
    [name, `${TABLES[name]} `],
  );

export const readSharedObjects = (client: Database) =>
  askSource<{ type: string; name: string; isOurs: boolean }>(
    client,
    `select type, name, is_ours as "isOurs" from ${SHARED_OBJECTS} order by type = 'sequence', type, name`,
  );

/** Rejects with a `ConfigurationError` if an object of the application has a name that we need. */
export async function refuseTakenNames(client: Database): Promise<void> {
  const taken = (await readSharedObjects(client)).flatMap(({ name, isOurs }) => (isOurs ? [] : name));
  if (taken.length > 0)
    throw new ConfigurationError(
      `Schema ingestion has objects that order-ingestion did not create, but whose names it needs: ${taken.join(', ')}. ` +
        'Nothing was changed. Rename them or move them to another schema',
    );
}

/** Whether any object has a name that a new change list or its functions would get. */
export const isStemTaken = (client: Database, stem: string): Promise<boolean> =>
  sourceHas(
    client,
    `select from pg_class where relnamespace = ${OUR_SCHEMA} and relname = ('changes_' || $1)::name
      union all select from pg_proc, unnest('{note_new, note_gone, note_truncated, adapt_list, shorten_list, mark_of}'::text[]) start
                 where pronamespace = ${OUR_SCHEMA} and proname = (start || '_' || $1)::name`,
    [stem],
  );

/** Names the application's tables in schema `ingestion`. If a destination shares the database, its tables would be among them, so we name none. */
export async function warnOfOtherTables(client: Database): Promise<string[]> {
  const found = await askSource<{ names: string }>(
    client,
    `select string_agg(format('ingestion.%I', relname), ', ' order by relname) as names from pg_class
      where relnamespace = ${OUR_SCHEMA} and relkind in ('r', 'p') and not relispartition and oid not in (${OWN_RELATIONS})
        and oid not in (select tgrelid from ${CALLING_TRIGGERS})
     having not bool_or(relname = 'store_format')`,
  );
  return found.map(
    ({ names }) =>
      `These tables share schema ingestion with ours, so no pattern matches them, and they are neither changed nor copied: ${names}. ` +
      'To copy them, move them to another schema.',
  );
}
