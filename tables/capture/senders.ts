// Decides who may write to the outbox. Readers have `usage` on our schema, too, so the deciding privilege is `execute` on `ingestion.send`.
// All other functions for sending call this one as their caller.
import { OUR_SCHEMA } from './identity.ts';

export const SEND = 'function ingestion.send(text, json)';

/** Selects the function. It is public when it is new, and after a restore without privileges. */
export const FIND_SEND = `
      select oid as id, proowner, pronamespace, has_function_privilege('public', oid, 'execute') as is_public from pg_proc
       where proname = 'send' and pronamespace = ${OUR_SCHEMA} and pronargs = 2 and prosrc ~ 'send[.]kind'`;

/**
 * The part of `MISSING_GRANTS` that replaces the public grant. It reads the lists `tables`, `callers` and `owners` of that query. Roles
 * that could send until now get a grant of their own, unless they evidently have their access for reading.
 */
export const SENDER_GRANTS = `
    with send as (${FIND_SEND} and pg_has_role(proowner, 'usage')),
    users as (select grantee from send join pg_namespace n on n.oid = pronamespace, aclexplode(nspacl) where privilege_type = 'USAGE'),
    former as (
      select r.oid from send, pg_roles r
       where case when not is_public or not has_schema_privilege(r.oid, pronamespace, 'usage') then false
                  when rolname ^@ 'pg_' then rolname = 'pg_write_all_data'
                  when exists (select from tables t where t.relowner <> r.oid and has_table_privilege(r.oid, t.oid, 'insert, update, delete')) then true
                  -- A role for backups has been granted our tables along with the schema.
                  when r.oid in (table users) then r.oid in (select relowner from tables) or not exists (
                    select from pg_class, aclexplode(relacl) where relnamespace = pronamespace and grantee = r.oid
                    having bool_and(privilege_type = 'SELECT'))
                  else 0 in (table users) and not exists (
                    select from pg_class c where relnamespace = pronamespace and relkind in ('r', 'v') and has_table_privilege(r.oid, c.oid, 'select')) end
    ), senders (role) as (
      select datdba from pg_database where datname = current_database()
       union select relowner from callers
       union select role from owners where not exists (select from tables t where not has_table_privilege(role, t.oid, 'insert'))
       union table former
    )
    select format('grant execute on ${SEND} to %s', role::regrole) from send, senders
     where not pg_has_role(role, proowner, 'usage') and (is_public or not has_function_privilege(role, id, 'execute'))
     union all
    select 'revoke execute on ${SEND} from public' from send where is_public`;
