// Gives roles the permissions on our objects that they need. Other objects in schema `ingestion` are left alone.
import pg from 'pg';
import { PREFERS_OUR_SCHEMA } from '../../db/search-path.ts';
import { OUR_SCHEMA } from './identity.ts';
import { OWN_RELATIONS, SHARED_OBJECTS } from './own-objects.ts';
import { SEND, SENDER_GRANTS } from './senders.ts';
import { dollarQuoted } from './steps.ts';
import { changesOf, type TableShape } from './table.ts';
import { triggerFunctionsOf } from './triggers.ts';

/**
 * SQL that lists the missing grants on our schema that application roles need to run `pg_dump`. It covers the database owner, owners of attached
 * tables, and any other table owner who can read all tables. A role whose search path starts with our schema is skipped, because it would then try to
 * create its tables there and fail. If the destination shares this database, its tables are excluded because they contain password hashes.
 * The owner of a table also gets EXECUTE on its trigger functions, without which it could not clone the table with its triggers.
 */
export const MISSING_GRANTS = `
    with own as (select oid as schema from pg_namespace where nspname = 'ingestion'),
    tables as (
      select c.oid, relowner from own, pg_class c join pg_namespace n on n.oid = relnamespace
       where relkind in ('r', 'p') and n.oid <> schema and nspname !~ '^(pg_|information_schema$)'
    ), callers as materialized (
      select (select relowner from pg_class where oid = tgrelid), tgfoid from pg_trigger, own
       where not tgisinternal and tgparentid = 0 and (select pronamespace = schema and proname ^@ 'note_' from pg_proc where oid = tgfoid)
    ), owners as (
      select datdba as role from pg_database where datname = current_database()
       union select relowner from callers
       union select relowner from (select distinct relowner from tables) o
              where not exists (select from tables where not has_table_privilege(o.relowner, tables.oid, 'select'))
    ), readers as (
      select role from owners where role::regrole::text <> 'ingestion' or not ${PREFERS_OUR_SCHEMA}
    )
    select format('grant usage on schema ingestion to %s', role::regrole) as statement from readers, own
     where not has_schema_privilege(role, schema, 'usage') and has_schema_privilege(schema, 'usage with grant option')
     union all
    select format('grant select on ingestion.%I to %s', relname, role::regrole) from readers, own join pg_class c on relnamespace = schema
     where relkind in ('r', 'S') and pg_has_role(relowner, 'usage')
       and case when not has_table_privilege(role, c.oid, 'select') then c.oid in (${OWN_RELATIONS}) end
     union
    select format('grant execute on function ingestion.%I() to %s', proname, relowner::regrole)
      from (select * from callers where not has_function_privilege(relowner, tgfoid, 'execute') offset 0) lacking, pg_proc p
     where p.oid = tgfoid and strpos(prosrc, 'ingestion.is_marked(') > 0 and pg_has_role(proowner, 'usage')
     union (${SENDER_GRANTS})
     order by 1`;

export const GRANT_TO_OWNERS = `
-- The owners of the application must still be able to dump their database.
do $$
declare
  missing record;
begin
  for missing in${MISSING_GRANTS}
  loop
    execute missing.statement;
  end loop;
end
$$;
`;

/**
 * The part of `GRANT_TO_OWNERS` that keeps dumps and clones working after another table is attached, without examining all tables. The new
 * list becomes readable for the owners of the database and of the table, if they can use our schema.
 */
export const grantListSql = (table: TableShape): string => `
do ${dollarQuoted(`
declare
  reader regrole;
begin
  execute format('grant execute on function ${triggerFunctionsOf(table).join(', ')} to %s',
                 (select relowner::regrole from pg_class where oid = ${pg.escapeLiteral(table.name)}::regclass));
  for reader in select datdba from pg_database where datname = current_database()
                 union select relowner from pg_class where oid = ${pg.escapeLiteral(table.name)}::regclass
  loop
    if has_schema_privilege(reader, ${OUR_SCHEMA}, 'usage') and not has_table_privilege(reader, '${changesOf(table)}', 'select') then
      execute format('grant select on ${changesOf(table)} to %s', reader);
    end if;
  end loop;
end`)};
`;

/** SQL that lets a role send, and use all our tables and sequences. `role` is SQL for its unquoted name. */
export const grantAllSql = (role: string): string => `
do ${dollarQuoted(`
begin
  execute format('grant usage on schema ingestion to %I; grant execute on ${SEND} to %1$I', ${role});
  execute (select coalesce(string_agg(format('grant select, update, %s on ingestion.%I to %I',
                                             case relkind when 'S' then 'usage' else 'insert, delete' end, relname, ${role}), ';'), '')
             from pg_class where oid in (${OWN_RELATIONS}));
end`)};
`;

const OUTBOX_OWNER = `(select pg_get_userbyid(relowner) from pg_class where oid = 'ingestion.outbox'::regclass)`;

/** SQL that gives the shared functions and the sequence to the owner of our tables. Scripts that change owners often leave them out. */
export const FOLLOW_OWNER = `
do $$
declare
  heir name := ${OUTBOX_OWNER};
  o record;
begin
  execute format('grant usage on schema ingestion to %I', heir);
  perform pg_advisory_xact_lock(hashtextextended('ingestion.next_version', 0));
  for o in with own as (select * from ${SHARED_OBJECTS} where is_ours)
           select type, name, pg_get_functiondef(id) as definition, proowner as owner, coalesce(proacl, acldefault('f', proowner)) as acl
             from own join pg_proc p on p.oid = id where type = 'function'
            union all
           select type, name, format('create sequence %s start %s', name, greatest((date_part('epoch', clock_timestamp()) * 1000000)::bigint,
                    case when has_sequence_privilege(id, 'select') then pg_sequence_last_value(id) + 1 end)), relowner, relacl
             from own join pg_class c on c.oid = id where name = 'ingestion.versions'
  loop
    -- The owner of the schema cannot alter the object of another role, but can drop it.
    if not pg_has_role(o.owner, 'usage') then
      execute format('drop %s %s; %s; revoke all on %1$s %2$s from public', o.type, o.name, o.definition);
      execute (select coalesce(string_agg(format('grant %s on %s %s to %s', privilege_type, o.type, o.name,
                                                 case grantee when 0 then 'public' else grantee::regrole::text end), ';'), '')
                 from aclexplode(o.acl) where grantee <> o.owner);
    end if;
    execute format('alter %s %s owner to %I; grant all on %1$s %2$s to %3$I', o.type, o.name, heir);
  end loop;
end
$$;${grantAllSql(OUTBOX_OWNER)}`;
