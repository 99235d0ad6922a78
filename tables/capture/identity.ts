// Decides which table a change list belongs to. Its triggers alone cannot tell, because tools copy them to other tables.
//
// Each list has a *mark*: a constant function with the table's OID, a hash of its name, the list's own OID, and a generation (see
// `missed.ts`). Unlike a row, a function costs the triggers nothing to read, and every role can find it in the catalog.
// `ingestion.mark_table` writes the mark, and `ingestion.is_marked` makes the triggers ignore other tables.

/** The default names of the triggers that we create on an attached table. */
export const TRIGGERS = ['ingestion_truncate', 'ingestion_insert', 'ingestion_update', 'ingestion_delete'] as const;

export const markOf = ({ stem }: { stem: string }): string => `ingestion.mark_of_${stem}()`;

export const OUR_SCHEMA = `(select to_regnamespace('ingestion')::oid)`;

/** SQL for the OID of one of our tables. Unlike `to_regclass`, it needs no permission. `name` is SQL, like `stem` below. */
export const ownTable = (name: string): string =>
  `(select oid from pg_class where relname = (${name})::name and relnamespace = ${OUR_SCHEMA})`;

/** An SQL condition that is true if function `p` is a trigger function of this change list. */
export const isNoteOf = (stem: string): string => `p.pronamespace = ${OUR_SCHEMA}
  and p.proname = any (array[${['new', 'gone', 'truncated'].map((what) => `'note_${what}_' || ${stem}`).join(', ')}]::name[])`;

/** SQL for the value of a mark. It is null if the list has no mark. */
export const readMark = (stem: string): string =>
  `(select substring(prosrc from '[{][0-9,]+[}]')::oid[] from pg_proc
     where proname = ('mark_of_' || ${stem})::name and pronamespace = ${OUR_SCHEMA} and pronargs = 0)`;

/** Excludes the triggers `t` that a partition has on behalf of its parent. */
const IS_ON_ROOT = `t.tgparentid = 0 and t.tgname !~ '^ingestion_truncate_[0-9a-f]{8}$'`;

/**
 * SQL that ranks the claim of a table to a list whose triggers it has. The name comes first, so that a table that is swapped in takes over.
 * The OID follows a rename. After a restore, OIDs mean nothing, and any table may be the one. Otherwise, the table is a clone and has no rank.
 */
const rankOf = (table: string, stem: string): string => `(
  select case when hashtext(nspname || '.' || relname)::oid = mark[2] then 1
              when mark[3] is distinct from ${ownTable(`'changes_' || ${stem}`)} or mark is null then 3
              when c.oid = mark[1] then 2 end as rank
    from pg_class c join pg_namespace n on n.oid = relnamespace, lateral (select ${readMark(stem)} as mark offset 0) m
   where c.oid = ${table} offset 0)`;

/**
 * SQL for subquery `g`, which lists the triggers that call our functions, including those of clones. `event` is one of `TRIGGERS`. A function
 * of the application may have such a name, too, but it has no mark and does not write to a list.
 */
export const CALLING_TRIGGERS = `
  (select tgrelid, tgname, s.stem,
          'ingestion_' || case when tgtype & 32 > 0 then 'truncate' when tgtype & 4 > 0 then 'insert'
                               when tgtype & 8 > 0 then 'delete' else 'update' end as event
     from pg_trigger t, lateral (
            select prosrc, substr(proname, 6 + strpos(substr(proname, 6), '_')) as stem from pg_proc
             where oid = tgfoid and pronamespace = ${OUR_SCHEMA} and proname ~ '^note_(new|gone|truncated)_' offset 0) s
    where not tgisinternal and ${IS_ON_ROOT}
      and (${readMark('s.stem')} is not null or prosrc ~ 'ingestion[.](note_slowly[(]|changes_[a-z0-9_]+ [(]k1,)')) g`;

/** Like `CALLING_TRIGGERS`, but only for the table that each list belongs to. A table has at most one list. Ties go to the older table. */
export const OWN_TRIGGERS = `
  (select o.* from (select * from ${CALLING_TRIGGERS}) o
    where (select case when own.rank = 1 then true when own.rank > 1 then
                    not exists (select from pg_proc p, lateral (
                                  select tgrelid from pg_depend join pg_trigger t on t.oid = objid
                                   where refclassid = 'pg_proc'::regclass and refobjid = p.oid and classid = 'pg_trigger'::regclass
                                     and ${IS_ON_ROOT} and tgrelid <> o.tgrelid offset 0) rival
                                 where ${isNoteOf('o.stem')} and (${rankOf('rival.tgrelid', 'o.stem')}, rival.tgrelid) < (own.rank, o.tgrelid))
                    and not exists (select from ${CALLING_TRIGGERS}
                                     where g.tgrelid = o.tgrelid and g.stem <> o.stem and ${rankOf('o.tgrelid', 'g.stem')} < own.rank) end
             from ${rankOf('o.tgrelid', 'o.stem')} own)) g`;
