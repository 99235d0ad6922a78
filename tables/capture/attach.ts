import pg from 'pg';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { readSqlFile } from '../../runtime/package-files.ts';
import { hasRow, rowsOf } from '../../db/pool.ts';
import { KEEP_PUBLIC_FIRST, PREFERS_OUR_SCHEMA } from '../../db/search-path.ts';
import {
  type Attachment,
  attachmentOf,
  exists,
  findHolder,
  readAttachments,
  renameSql,
  requireSameKey,
} from './attachments.ts';
import { detachStep } from './detach.ts';
import { convertListSql, listSql } from './list.ts';
import { hasHeirs } from './listing.ts';
import type { Step } from './steps.ts';
import { changesOf, describeTable, digestOf, stemOf, type TableShape, TRIGGERS } from './table.ts';
import {
  adapterOf,
  dropMoveTriggerSql,
  functionsSql,
  hasMoveTrigger,
  keyLiteral,
  keyNumbersOf,
  partitionsSql,
  replaceTriggersSql,
  triggersSql,
  unsuffixedTriggers,
  unwatchedPartitions,
} from './triggers.ts';

/** Plans the steps to prepare the database and attach or update the named tables. If `names` is empty, updates all attached tables. */
export const planAttach = async (client: pg.ClientBase, names: readonly string[]): Promise<Step[]> =>
  planTables(client, await describeTables(client, names));

/** Like `planAttach`, but takes table descriptions instead of names. */
export async function planTables(client: pg.ClientBase, tables: readonly TableShape[]): Promise<Step[]> {
  const steps = await planShared(client);
  let all = await readAttachments(client);
  if (tables.length === 0) for (const attachment of all) steps.push(...(await planRefresh(client, attachment)));
  // Process attached tables first, because a renamed table must release its old name before a new table can take it.
  for (const table of tables.toSorted((a, b) => b.triggers.length - a.triggers.length)) {
    const attachment = attachmentOf(all, table);
    if (attachment) {
      steps.push(...(await planUpdate(client, table, attachment, all)));
      all = all.map((one) => (one === attachment ? { ...one, name: table.name } : one));
    } else steps.push(...(await planNew(client, table, all)));
  }
  if (steps.length === 0 && (await hasRow(client, MISSING_GRANTS))) steps.push({ subject: SHARED, sql: '' });
  return withGrants(steps);
}

export const withGrants = (steps: readonly Step[]): Step[] =>
  steps.map((step) => ({ ...step, sql: step.sql + GRANT_TO_OWNERS }));

/** Describes the named tables, removing duplicates. */
export async function describeTables(client: pg.ClientBase, names: readonly string[]): Promise<TableShape[]> {
  const tables = new Map<string, TableShape>();
  for (const name of names) {
    const table = await describeTable(client, name);
    tables.set(table.name, table);
  }
  return [...tables.values()];
}

const SHARED = 'schema ingestion';

/** We use a table comment to store a digest of the SQL that was last applied. */
const digestComment = (what: string, sql: string): string => `${what} (${digestOf(sql)})`;
const hasComment = (client: pg.ClientBase, table: string, comment: string): Promise<boolean> =>
  hasRow(client, `select where obj_description(to_regclass($1), 'pg_class') = $2`, [table, comment]);

export async function planShared(client: pg.ClientBase): Promise<Step[]> {
  const shared = await readSqlFile(new URL('schema.sql', import.meta.url));
  const comment = digestComment('Messages that wait to be published', shared);
  if (await hasComment(client, 'ingestion.outbox', comment)) return [];
  const hasSchema = await hasRow(client, `select from pg_namespace where nspname = 'ingestion'`);
  const create = hasSchema ? '' : 'create schema ingestion;\n';
  const sql = `${create}${KEEP_PUBLIC_FIRST}\n${shared}\ncomment on table ingestion.outbox is '${comment}';\n`;
  return [{ subject: SHARED, sql, addsTables: true }];
}

const listComment = (table: TableShape): string => digestComment('Keys of changed rows', functionsSql(table));

/** SQL appended to every step that creates or replaces a table's functions. */
const finishSql = (table: TableShape): string => `
update ingestion.attached_tables set stem = '${table.stem}', key = ${keyLiteral(table)}, key_numbers = ${keyNumbersOf(table)}
 where name = ${pg.escapeLiteral(table.name)};
select ${adapterOf(table)};
comment on table ${changesOf(table)} is '${listComment(table)}';
`;

async function planNew(client: pg.ClientBase, given: TableShape, all: readonly Attachment[]): Promise<Step[]> {
  await refuseInheritance(client, given);
  const { name } = given;
  // If this table replaces an attached table of the same name, it inherits that table's message IDs.
  const previous = all.find((one) => one.name === name);
  const holder = previous && (await findHolder(client, previous));
  const hasList = previous?.stem !== undefined && (await exists(client, changesOf({ stem: previous.stem })));
  const leftovers = previous && (hasList || holder) ? [detachStep(previous, holder)] : [];
  let stem = stemOf(name);
  for (let n = 2; all.some((one) => one !== previous && one.stem === stem); n++) stem = stemOf(`${name} ${n}`);
  const table = { ...given, stem, triggers: [] };
  const register = `
-- Releases up to 1.3.0 have recorded only the names of the previous key.
update ingestion.attached_tables set key_shape = '{}'
 where name = ${pg.escapeLiteral(name)} and key_shape is null and source is not null and key <> ${keyLiteral(table)};
insert into ingestion.attached_tables (name) values (${pg.escapeLiteral(name)})
on conflict (name) do update
  set published = null, walk_requested = true, walk = null, walked_rows = 0${hasList ? '' : ', source = null'};
select ingestion.note_tables();
`;
  const partitions = table.isPartitioned ? partitionsSql(table) : '';
  // The application's table is locked last, so that writers wait as briefly as possible.
  const sql = listSql(table) + functionsSql(table) + register + finishSql(table) + triggersSql(table) + partitions;
  return [...leftovers, { subject: name, sql, addsTables: true }];
}

async function refuseInheritance(client: pg.ClientBase, { name, isPartitioned }: TableShape): Promise<void> {
  if (!isPartitioned && (await hasRow(client, 'select from pg_inherits where inhparent = $1::regclass', [name])))
    throw new ConfigurationError(hasHeirs(name));
  const inherited = `select from pg_trigger where tgrelid = $1::regclass and tgname ~ '^ingestion_insert' and tgparentid <> 0`;
  if (await hasRow(client, inherited, [name]))
    throw new ConfigurationError(`${name} is a partition of an attached table, which already publishes its rows`);
}

/** Plans an update to an attached table, preserving the change list and each existing trigger's enabled state. */
async function planUpdate(
  client: pg.ClientBase,
  table: TableShape,
  attachment: Attachment,
  all: readonly Attachment[],
): Promise<Step[]> {
  await requireSameKey(client, table, attachment);
  const stepOf = (sql: string): Step[] => (sql === '' ? [] : [{ subject: table.name, sql }]);
  const triggers = triggersSql(table);
  const snapshot = `update ingestion.attached_tables set walk_requested = true where namespace = '${attachment.namespace}';`;
  return [
    ...stepOf(attachment.name === table.name ? '' : renameSql(all, attachment, table.name)),
    ...(await planList(client, attachment)),
    ...(await planFunctions(client, table)),
    ...stepOf(triggers && snapshot + triggers),
    ...(await planPartitions(client, table)),
  ];
}

/** Plans updates to an attached table's change list and trigger functions. If the table, key or a trigger is gone, only the list is updated. */
export async function planRefresh(client: pg.ClientBase, attachment: Attachment): Promise<Step[]> {
  const steps = await planList(client, attachment);
  if ((await findHolder(client, attachment))?.name !== attachment.name) return steps;
  try {
    const table = await describeTable(client, attachment.name);
    await requireSameKey(client, table, attachment);
    if (table.triggers.length < TRIGGERS.length) return steps;
    return [...steps, ...(await planFunctions(client, table)), ...(await planPartitions(client, table))];
  } catch (error) {
    if (error instanceof ConfigurationError) return steps;
    throw error;
  }
}

async function planList(client: pg.ClientBase, attachment: Attachment): Promise<Step[]> {
  const sql = await convertListSql(client, attachment);
  return sql === undefined
    ? []
    : [{ subject: attachment.name, sql, rebuilds: changesOf({ stem: attachment.stem ?? '' }) }];
}

async function planFunctions(client: pg.ClientBase, table: TableShape): Promise<Step[]> {
  if (await hasComment(client, changesOf(table), listComment(table))) return [];
  const dropMove = (await hasRow(client, hasMoveTrigger(table))) ? dropMoveTriggerSql(table) : '';
  return [{ subject: table.name, sql: dropMove + functionsSql(table) + finishSql(table), isOptional: dropMove === '' }];
}

async function planPartitions(client: pg.ClientBase, table: TableShape): Promise<Step[]> {
  const steps: Step[] = [];
  if (await hasRow(client, unsuffixedTriggers(table)))
    steps.push({ subject: table.name, sql: replaceTriggersSql(table) });
  if (await hasRow(client, unwatchedPartitions(table)))
    steps.push({ subject: table.name, sql: partitionsSql(table), isOptional: true });
  return steps;
}

/**
 * SQL that lists the missing grants on our schema that application roles need to run `pg_dump`. It covers the database owner, owners of attached
 * tables, and any other table owner who can read all tables. A role whose search path starts with our schema is skipped, because it would then try to
 * create its tables there and fail. If the destination shares this database, its tables are excluded because they contain password hashes.
 */
const MISSING_GRANTS = `
    with own as (select oid as schema from pg_namespace where nspname = 'ingestion'),
    tables as (
      select c.oid, relowner from own, pg_class c join pg_namespace n on n.oid = relnamespace
       where relkind in ('r', 'p') and n.oid <> schema and nspname !~ '^(pg_|information_schema$)'
    ), owners as (
      select datdba as role from pg_database where datname = current_database()
       union select relowner from tables join pg_trigger on tgrelid = tables.oid and tgname ~ '^ingestion_insert'
       union select relowner from (select distinct relowner from tables) o
              where not exists (select from tables where not has_table_privilege(o.relowner, tables.oid, 'select'))
    ), readers as (
      select role from owners where role::regrole::text <> 'ingestion' or not ${PREFERS_OUR_SCHEMA}
    )
    select format('grant usage on schema ingestion to %s', role::regrole) as statement from readers, own
     where not has_schema_privilege(role, schema, 'usage') and has_schema_privilege(schema, 'usage with grant option')
     union all
    select format('grant select on ingestion.%I to %s', relname, role::regrole) from readers, own join pg_class c on relnamespace = schema
     where relkind in ('r', 'S') and not has_table_privilege(role, c.oid, 'select') and pg_has_role(relowner, 'usage')
       and relname ~ '^(attached_tables|versions|outbox|unlisted_changes|former_keys|hidden_tables|inventories|changes_)'`;

const GRANT_TO_OWNERS = `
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

/** Plans grants for the source's database user. They are needed when an administrator runs the SQL on that user's behalf. */
export async function planGrants(client: pg.ClientBase, names: readonly string[]): Promise<Step> {
  const [{ user } = { user: '' }] = await rowsOf<{ user: string }>(client, 'select quote_ident(current_user) as user');
  const tables = (await describeTables(client, names)).map(({ name }) => name);
  const sql = `
grant usage on schema ingestion to ${user};
grant select, insert, update, delete on all tables in schema ingestion to ${user};
grant usage, select, update on all sequences in schema ingestion to ${user};
${tables.map((table) => `grant select on ${table} to ${user};\n`).join('')}`;
  return { subject: SHARED, sql };
}

/** True if our tables exist but the user cannot read them. This happens after a restore with `--no-owner`. */
export const lacksAccess = (client: pg.ClientBase): Promise<boolean> =>
  hasRow(
    client,
    `select from pg_class c join pg_namespace n on n.oid = relnamespace
      where nspname = 'ingestion' and relname = 'attached_tables'
        and not (has_schema_privilege(n.oid, 'usage') and has_table_privilege(c.oid, 'select'))`,
  );

/**
 * Plans the handover of tables to a new source, which republishes all their rows and so moves their messages to its own balance. The outbox
 * is handed over too if no tables are given, or if its current source is losing its last table.
 */
export async function planHandover(client: pg.ClientBase, names: readonly string[], source: string): Promise<Step> {
  const tables = (await describeTables(client, names)).map(({ name }) => pg.escapeLiteral(name));
  const to = pg.escapeLiteral(source);
  const given = `name = any (array[${tables.join(', ')}]::text[])`;
  const losesLastTable = ` and (select bool_and(${given}) from ingestion.attached_tables t where t.source = s.source and stem is not null)`;
  const sql = `
update ingestion.outbox_sent s
   set source = ${to}, messages = case when source is null then messages else coalesce((others ->> ${to})::bigint, 0) end,
       others = case when source is null then others else (others - ${to}) || jsonb_build_object(source, messages) end
 where source is distinct from ${to}${tables.length > 0 ? losesLastTable : ''};
insert into ingestion.inventories
select ${to}, inventory from ingestion.inventories join ingestion.attached_tables using (source) where ${given} limit 1 on conflict do nothing;
update ingestion.attached_tables set source = ${to}, walk_requested = true where ${given} and source is distinct from ${to};
`;
  return { subject: SHARED, sql };
}
