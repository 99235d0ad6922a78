import pg from 'pg';
import { hasRow } from '../../db/pool.ts';
import { isNoteOf } from './identity.ts';
import { avoidDeadlock, dollarQuoted, type Step } from './steps.ts';
import type { TableShape } from './table.ts';

/**
 * Plans to set our triggers to `enable always` again, which `enable trigger all` undoes. Only the owner of a table can. A source sees that
 * the triggers have changed, so it publishes the rows that they have missed.
 */
export async function planAlways(client: pg.ClientBase, { name, stem }: TableShape): Promise<Step[]> {
  // Enabling a trigger also enables those of the partitions, so we wait while an operator has any of them disabled.
  const statements = `
    with recursive tree (id) as (select to_regclass(${pg.escapeLiteral(name)})::oid union select inhrelid from pg_inherits join tree on id = inhparent)
    select string_agg(format('alter table %s enable always trigger %I', id::regclass, tgname), '; ') filter (where tgenabled = 'O')
      from tree, lateral (select * from pg_trigger where tgrelid = id offset 0) t
     where (select ${isNoteOf(`'${stem}'`)} from pg_proc p where p.oid = tgfoid)
    having bool_or(tgenabled = 'O') and bool_and(tgenabled in ('O', 'A') and (select pg_has_role(relowner, 'usage') from pg_class where oid = id))`;
  if (!(await hasRow(client, statements))) return [];
  const sql = `
lock table only ${name} in share row exclusive mode;${avoidDeadlock(name, false)}
do ${dollarQuoted(`
begin
  execute coalesce((${statements}), '');
end`)};
`;
  return [{ subject: name, sql }];
}
