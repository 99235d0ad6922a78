import pg from 'pg';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { hasRow, rowsOf } from '../../db/pool.ts';
import {
  type Attachment,
  attachmentOf,
  exists,
  findHolder,
  readAttachments,
  readAttachmentsOf,
  renameSql,
  requireSameKey,
} from './attachments.ts';
import { planAlways } from './always.ts';
import { detachStep } from './detach.ts';
import { findGap, findGaps, findOutboxGap, type Gap, sealOf } from './gaps.ts';
import { FOLLOW_OWNER, GRANT_TO_OWNERS, grantAllSql, grantListSql, MISSING_GRANTS } from './grants.ts';
import { CALLING_TRIGGERS, OUR_SCHEMA, TRIGGERS } from './identity.ts';
import { planIndexes } from './indexes.ts';
import { listSql } from './list.ts';
import { isPermitted } from './missed.ts';
import { isStemTaken, OWN_RELATIONS, refuseTakenNames } from './own-objects.ts';
import { hasComment, planShared, SHARED } from './shared.ts';
import { avoidDeadlock, type Step } from './steps.ts';
import { changesOf, describeTable, digestOf, stemOf, type TableShape } from './table.ts';
import {
  adapterOf,
  dropAllSql,
  functionsSql,
  keyLiteral,
  keyNumbersOf,
  partitionsSql,
  rebuildFunctionsSql,
  triggersSql,
  unwatchedPartitions,
} from './triggers.ts';

/** Plans the steps to prepare the database and attach or update the named tables. If `names` is empty, updates all attached tables. */
export async function planAttach(client: pg.ClientBase, names: readonly string[]): Promise<Step[]> {
  const tables = await describeTables(client, names);
  const cleanup: Step[] = [];
  for (const table of tables) cleanup.push(...(await planCleanup(client, table)));
  return [...cleanup, ...(await planTables(client, tables))];
}

/** Like `planAttach`, but takes table descriptions instead of names. */
export async function planTables(client: pg.ClientBase, tables: readonly TableShape[]): Promise<Step[]> {
  await refuseTakenNames(client);
  let all = await readAttachments(client);
  const steps = [...(await planOwners(client)), ...(await planShared(client))];
  steps.push(...(await planIndexes(client, tables.filter(({ triggers }) => triggers.length === 0).length)));
  if (tables.length === 0) for (const attachment of all) steps.push(...(await planRefresh(client, attachment)));
  const gaps = await findGaps(
    client,
    tables.map(({ name }) => name),
  );
  // Process attached tables first, because a renamed table must release its old name before a new table can take it.
  const sorted = tables.toSorted((a, b) => b.triggers.length - a.triggers.length);
  const firstNew = sorted.findIndex(({ triggers }) => triggers.length === 0);
  for (const [n, table] of sorted.entries()) {
    const attachment = attachmentOf(all, table);
    const gap = gaps.get(table.name);
    if (gap?.problem === 'unusable') throw new ConfigurationError(gap.reason);
    if (attachment && (await exists(client, changesOf(table)))) {
      steps.push(...(await planUpdate(client, table, attachment, all, gap)));
      all = all.map((one) => (one === attachment ? { ...one, name: table.name } : one));
    } else steps.push(...(await planNew(client, table, all, firstNew >= 0 && n > firstNew && n < sorted.length - 1)));
  }
  return withGrants(steps.length > 0 ? steps : await planMissingGrants(client));
}

/**
 * Plans to attach a table right after another one, without repeating the work that examines all tables. The table must have existed when
 * `planTables` attached the first one, and `planMissingGrants` must follow the last one.
 */
export async function planAnother(client: pg.ClientBase, table: TableShape): Promise<Step[]> {
  const gap = await findGap(client, table.name);
  if (gap?.problem === 'unusable') throw new ConfigurationError(gap.reason);
  return [
    ...(await planIndexes(client, 1)),
    ...(await planNew(client, table, await readAttachmentsOf(client, table), true)),
  ];
}

/** Plans an empty step if `withGrants` has something to add. */
export const planMissingGrants = async (client: pg.ClientBase): Promise<Step[]> =>
  (await hasRow(client, MISSING_GRANTS)) ? [{ subject: SHARED, sql: '' }] : [];

/** Plans the repair of the shared functions if they have lost access to our tables. */
export const planOwners = async (client: pg.ClientBase): Promise<Step[]> =>
  (await findOutboxGap(client))?.needsRebuild ? [{ subject: SHARED, sql: FOLLOW_OWNER }] : [];

export const withGrants = (steps: readonly Step[]): Step[] =>
  steps.map((step) => (step.hasGrants ? step : { ...step, sql: step.sql + GRANT_TO_OWNERS }));

/** Describes the named tables, removing duplicates. */
export async function describeTables(client: pg.ClientBase, names: readonly string[]): Promise<TableShape[]> {
  const tables = new Map<string, TableShape>();
  for (const name of names) {
    const table = await describeTable(client, name);
    tables.set(table.name, table);
  }
  return [...tables.values()];
}

/** The comment of a change list has a digest of the SQL that last created its functions. */
const listComment = (table: TableShape): string => `Keys of changed rows (${digestOf(functionsSql(table))})`;

/** SQL appended to every step that creates or replaces a table's functions. */
export const finishSql = (table: TableShape): string => `
update ingestion.attached_tables set stem = '${table.stem}', key = ${keyLiteral(table)}, key_numbers = ${keyNumbersOf(table)}
 where name = ${pg.escapeLiteral(table.name)};
select ${adapterOf(table)};
do $$ begin execute format('comment on table ${changesOf(table)} is %L', '${listComment(table)}, seal ' || ${sealOf(`'${table.stem}'`)}); end $$;
`;

async function planNew(
  client: pg.ClientBase,
  given: TableShape,
  all: readonly Attachment[],
  isAnother: boolean,
): Promise<Step[]> {
  await refusePartition(client, given);
  const { name } = given;
  // If this table replaces an attached table of the same name, it inherits that table's message IDs.
  const previous = all.find((one) => one.name === name);
  const holder = previous && (await findHolder(client, previous));
  const hasList = previous?.stem !== undefined && (await exists(client, changesOf({ stem: previous.stem })));
  const leftovers = previous && (hasList || holder) ? [detachStep(previous, holder)] : [];
  const freed = leftovers.length > 0 ? [previous?.stem] : [];
  // A restore of only the schema brings back a list and its triggers, but not their attachment.
  if (given.triggers.length > 0 && !freed.includes(given.stem)) {
    leftovers.push({ subject: name, sql: dropAllSql(given, given) });
    freed.push(given.stem);
  }
  const isTaken = async (stem: string) =>
    [...all, ...(await readAttachmentsOf(client, { ...given, stem }))].some(
      (one) => one.namespace !== previous?.namespace && one.stem === stem,
    ) ||
    (!freed.includes(stem) && (await isStemTaken(client, stem)));
  let stem = stemOf(name);
  for (let n = 2; await isTaken(stem); n++) stem = stemOf(`${name} ${n}`);
  const table = { ...given, stem, triggers: [] };
  const register = `
-- If no source has described the previous key, only its names show that it was replaced.
update ingestion.attached_tables set key_shape = '{}'
 where name = ${pg.escapeLiteral(name)} and key_shape is null and source is not null and key <> ${keyLiteral(table)};
insert into ingestion.attached_tables (name) values (${pg.escapeLiteral(name)})
on conflict (name) do update
  set published = null, walk_requested = true, walk = null, walked_rows = 0${hasList ? '' : ', source = null'};
${isAnother ? grantListSql(table) : 'select ingestion.note_tables();'}
`;
  const partitions = table.isPartitioned ? partitionsSql(table) : '';
  // The application's table is locked last, so that writers wait as briefly as possible.
  const sql = listSql(table) + functionsSql(table) + register + finishSql(table) + triggersSql(table) + partitions;
  return [...leftovers, { subject: name, sql, addsTables: true, hasGrants: isAnother }];
}

async function refusePartition(client: pg.ClientBase, { name }: TableShape): Promise<void> {
  const inherited = `select from pg_trigger join pg_proc p on p.oid = tgfoid
                      where tgrelid = $1::regclass and tgparentid <> 0 and pronamespace = ${OUR_SCHEMA} and proname ^@ 'note_new_'`;
  if (await hasRow(client, inherited, [name]))
    throw new ConfigurationError(`${name} is a partition of an attached table, which already publishes its rows`);
}

/** Plans an update to an attached table, preserving the change list. Disabled triggers stay disabled. */
async function planUpdate(
  client: pg.ClientBase,
  table: TableShape,
  attachment: Attachment,
  all: readonly Attachment[],
  gap: Gap | undefined,
): Promise<Step[]> {
  requireSameKey(table, attachment);
  const stepOf = (sql: string): Step[] => (sql === '' ? [] : [{ subject: table.name, sql }]);
  const triggers = triggersSql(table);
  const snapshot = `update ingestion.attached_tables set walk_requested = true where namespace = '${attachment.namespace}';`;
  const first = stepOf(attachment.name === table.name ? '' : renameSql(all, attachment, table.name));
  if (gap?.needsRebuild) return [...first, rebuildStep(table)];
  return [
    ...first,
    ...(await planFunctions(client, table)),
    ...stepOf(triggers && snapshot + triggers),
    ...(await planPartitions(client, table)),
    ...(await planAlways(client, table)),
  ];
}

/** Replaces a table's functions and triggers, keeps its waiting changes, and requests a snapshot for those that were missed. */
export function rebuildStep(table: TableShape): Step {
  const sql = `
-- Fails before it locks the table if the user does not own the list.
comment on table ${changesOf(table)} is null;
grant all on ${changesOf(table)}, ingestion.unlisted_changes to current_user;
${rebuildFunctionsSql(table)}${finishSql(table)}
update ingestion.attached_tables set walk_requested = true where stem = '${table.stem}';
${triggersSql({ ...table, triggers: [] })}${table.isPartitioned ? partitionsSql(table) : ''}
do $$
begin
  if (${isPermitted(table.stem)}) is not true then
    raise insufficient_privilege using message = 'the new triggers would lack permissions in schema ingestion, too';
  end if;
end
$$;
`;
  return { subject: table.name, sql };
}

/**
 * Plans to drop the triggers that a clone has from its original, which only cost time. Only its owner can. A source leaves them, because the
 * tool that has created them may still be at work.
 */
async function planCleanup(client: pg.ClientBase, { name, takenNames }: TableShape): Promise<Step[]> {
  if (!takenNames?.length) return [];
  const found = await rowsOf<{ sql: string }>(
    client,
    `select string_agg(format('drop trigger if exists %I on %s;', tgname, $1::text), ' ') as sql
       from ${CALLING_TRIGGERS} join pg_class c on c.oid = tgrelid
      where tgrelid = $1::text::regclass and tgname = any ($2) and pg_has_role(relowner, 'usage') having count(*) > 0`,
    [name, takenNames],
  );
  return found.map(({ sql }) => ({ subject: name, sql: avoidDeadlock(name, true) + sql }));
}

/** Plans updates to an attached table's trigger functions. Plans nothing if the table, its key or a trigger is gone. */
export async function planRefresh(client: pg.ClientBase, attachment: Attachment): Promise<Step[]> {
  if ((await findHolder(client, attachment))?.name !== attachment.name) return [];
  try {
    const table = await describeTable(client, attachment.name);
    requireSameKey(table, attachment);
    if (table.triggers.length < TRIGGERS.length || !(await exists(client, changesOf(table)))) return [];
    if ((await findGap(client, table.name))?.needsRebuild) return [rebuildStep(table)];
    return [
      ...(await planFunctions(client, table)),
      ...(await planPartitions(client, table)),
      ...(await planAlways(client, table)),
    ];
  } catch (error) {
    if (error instanceof ConfigurationError) return [];
    throw error;
  }
}

async function planFunctions(client: pg.ClientBase, table: TableShape): Promise<Step[]> {
  if (await hasComment(client, changesOf(table), listComment(table))) return [];
  return [{ subject: table.name, sql: functionsSql(table) + finishSql(table) }];
}

const planPartitions = async (client: pg.ClientBase, table: TableShape): Promise<Step[]> =>
  (await hasRow(client, unwatchedPartitions(table))) ? [{ subject: table.name, sql: partitionsSql(table) }] : [];

/** Plans grants for the source's database user. They are needed when an administrator runs the SQL on that user's behalf. */
export async function planGrants(client: pg.ClientBase, names: readonly string[]): Promise<Step> {
  const [{ user } = { user: '' }] = await rowsOf<{ user: string }>(client, 'select current_user as user');
  const tables = (await describeTables(client, names)).map(({ name }) => name);
  const reading = tables.map((table) => `grant select on ${table} to ${pg.escapeIdentifier(user)};\n`);
  const sql = grantAllSql(pg.escapeLiteral(user)) + reading.join('');
  return { subject: SHARED, sql };
}

/** True if the user lacks one of the permissions on our tables that `planGrants` gives. */
export const lacksGrants = (client: pg.ClientBase): Promise<boolean> =>
  hasRow(
    client,
    `select from pg_class, unnest(case relkind when 'S' then '{select, update}' else '{select, update, insert, delete}'::text[] end) privilege
      where oid in (${OWN_RELATIONS}) and not has_table_privilege(oid, privilege)`,
  );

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
