// A trigger that may not write to its change list lets the write succeed, and leaves a *notice* that makes the source take a snapshot.
//
// The notice is an empty large object with a comment, which is the only data that a role without any permission can store. It commits with
// the write, so it still counts if the permissions are back before a source looks. `ingestion.mark_table` removes it. If it may not, it
// gives the mark a new generation, which voids the notice.
import { readMark } from './identity.ts';

/** The permissions that the owner of the trigger functions needs in schema `ingestion`, besides USAGE. */
export const needsOf = (list: string) => ({
  tables: [
    [list, 'insert'],
    ['unlisted_changes', 'insert'],
    ['attached_tables', 'select'],
  ] as const,
  functions: ['note_slowly', 'find_key', 'list_types', 'key_text', 'is_marked'],
});

/** SQL for the comment of a notice. `stem` is SQL. */
export const noticeOf = (stem: string): string =>
  `format('ingestion.changes_%s lacks changes (%s)', ${stem}, (${readMark(stem)})[4])`;

export const NOTICES = `pg_description where classoid = 'pg_largeobject'::regclass`;

/** A PL/pgSQL condition that is true if the current user can use a table of ours. It raises an error if the schema is out of reach. */
export const mayUse = (table: string, privilege: string): string =>
  `pg_catalog.has_table_privilege('ingestion.${table}'::pg_catalog.regclass, '${privilege}')
      and not pg_catalog.row_security_active('ingestion.${table}'::pg_catalog.regclass)`;

/** Like `mayUse`, for everything that the triggers need. */
export function isPermitted(stem: string): string {
  const { tables, functions } = needsOf(`changes_${stem}`);
  return [
    `pg_catalog.has_schema_privilege('ingestion', 'usage')`,
    ...tables.map(([table, privilege]) => mayUse(table, privilege)),
    ...functions.map((name) => `pg_catalog.has_function_privilege('ingestion.${name}'::pg_catalog.regproc, 'execute')`),
  ].join('\n      and ');
}

/** PL/pgSQL that leaves a notice and returns, unless the trigger has all its permissions. It cannot be a function in our schema. */
export const unlessPermitted = (stem: string): string => `
  declare
    is_permitted boolean; former_path pg_catalog.text; wording pg_catalog.text;
  begin
    begin
      is_permitted := ${isPermitted(stem)};
    exception when syntax_error_or_access_rule_violation or invalid_schema_name then null;
    end;
    if is_permitted is not true then
      former_path := pg_catalog.current_setting('search_path');
      perform pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
      -- Keeps the notice from being removed before this transaction ends.
      perform pg_advisory_xact_lock_shared(hashtextextended('ingestion.changes_${stem}', 0));
      wording := ${noticeOf(`'${stem}'`)};
      -- The search takes a while, so a transaction remembers that it is done.
      if current_setting('ingestion.notice_${stem}', true) is distinct from wording then
        if not exists (select from ${NOTICES} and description = wording) then
          -- pg_dump fails on a large object that it may not read.
          execute format('comment on large object %s is %L; grant select on large object %1$s to public', lo_create(0), wording);
        end if;
        perform set_config('ingestion.notice_${stem}', wording, true);
      end if;
      perform set_config('search_path', former_path, true);
      return null;
    end if;
  end;`;

/** SQL that removes the notices of a change list, as far as the user may. */
export const dropNoticesSql = (stem: string): string => `
select count(lo_unlink(m.oid)) from pg_largeobject_metadata m, ${NOTICES}
   and objoid = m.oid and description ^@ 'ingestion.changes_${stem} lacks changes (' and pg_has_role(lomowner, 'usage');
`;
