import { readFile } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import pg from 'pg';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { CodedError, reasonOf } from '../../runtime/logger.ts';
import { isDatabaseError } from '../errors.ts';
import { hasRow, rowsOf } from '../pool.ts';
import {
  attachSql,
  changesOf,
  describeTable,
  detachSql,
  functionsSql,
  partitionsSql,
  type TableShape,
  unwatchedPartitions,
} from './table.ts';

/** Milliseconds for which attaching waits for transactions that write to a table. Others wait behind it for up to `LOCK_TIMEOUT`. */
const PATIENCE = 60_000;
/** Milliseconds between two attempts, in which those others can write. */
const BREAK = 3_000;
const LOCK_TIMEOUT = `set local lock_timeout = '2s';`;

/** Returns the SQL that prepares a database and attaches tables. Empty if nothing is missing. */
export async function planAttach(client: pg.ClientBase, names: readonly string[]): Promise<string> {
  const tables: TableShape[] = [];
  const leftovers: TableShape[] = [];
  const additions: string[] = [];
  for (const table of await describeTables(client, names)) {
    const attachment = await attachmentOf(client, table);
    if (attachment === 'whole') {
      if (await hasRow(client, unwatchedPartitions(table))) additions.push(functionsSql(table), partitionsSql(table));
      continue;
    }
    if (attachment === 'leftover') leftovers.push(table);
    if (attachment === 'renamed')
      throw new ConfigurationError(
        `${table.name} was attached under another name. Detach it under that name first, and attach it again`,
      );
    await refuseInheritance(client, table);
    tables.push(table);
  }
  if (tables.length === 0 && additions.length === 0 && (await isPrepared(client))) return '';
  return [...leftovers.map(detachSql), await sqlToAttach(client, tables), ...additions].join('');
}

const isPrepared = (client: pg.ClientBase): Promise<boolean> =>
  hasRow(client, `select where to_regclass('ingestion.outbox') is not null`);

/** Describes each table once, even if it is named twice. */
async function describeTables(client: pg.ClientBase, names: readonly string[]): Promise<TableShape[]> {
  const tables = new Map<string, TableShape>();
  for (const name of names) {
    const table = await describeTable(client, name);
    tables.set(table.name, table);
  }
  return [...tables.values()];
}

async function refuseInheritance(client: pg.ClientBase, { name, isPartitioned }: TableShape): Promise<void> {
  if (!isPartitioned && (await hasRow(client, 'select from pg_inherits where inhparent = $1::regclass', [name])))
    throw new ConfigurationError(
      `Other tables inherit from ${name}, and neither its primary key nor its triggers cover their rows. Attach those tables instead`,
    );
}

/** Returns a warning for each key column in which equal values can have different texts, and therefore different message IDs. */
export async function warnOfKeys(client: pg.ClientBase, names: readonly string[]): Promise<string[]> {
  const columns = await rowsOf<{ name: string }>(
    client,
    `select format('%s.%I', attrelid::regclass, attname) as name
       from pg_constraint join pg_attribute on attrelid = conrelid and attnum = any (conkey)
            join pg_type t on t.oid = atttypid join pg_type base on base.oid = coalesce(nullif(t.typbasetype, 0), t.oid)
            left join pg_collation c on c.oid = attcollation
      where conrelid = any ($1::text[]::regclass[]) and contype = 'p'
        and (base.typname in ('citext', 'interval') or not collisdeterministic
             or (base.typname = 'numeric' and greatest(atttypmod, t.typtypmod) = -1))
      order by 1`,
    [names],
  );
  return columns.map(
    ({ name }) =>
      `Equal values of ${name} can be spelled differently, like 1.0 and 1.00, or Ana and ana. A row whose key changes its spelling ` +
      'counts twice, so always write a key in the same way.',
  );
}

/** The same for tables that are known to be unattached. */
export async function sqlToAttach(client: pg.ClientBase, tables: readonly TableShape[]): Promise<string> {
  const hasSchema = await hasRow(client, `select from pg_namespace where nspname = 'ingestion'`);
  const shared = await readFile(new URL('schema.sql', import.meta.url), 'utf8');
  return [
    ...(hasSchema ? [] : ['create schema ingestion;\n']),
    shared,
    ...tables.map(
      (table) => `${attachSql(table)}
insert into ingestion.attached_tables (name) values (${pg.escapeLiteral(table.name)})
on conflict (name) do update set published = null, walk_requested = true, walk = null, walked_rows = 0;
`,
    ),
  ].join('\n');
}

/** The permissions that a source needs if not its user, but an administrator runs the SQL. */
export async function planGrants(client: pg.ClientBase, names: readonly string[]): Promise<string> {
  const [{ user } = { user: '' }] = await rowsOf<{ user: string }>(client, 'select quote_ident(current_user) as user');
  const tables = (await describeTables(client, names)).map(({ name }) => name);
  return `
grant usage on schema ingestion to ${user};
grant select, insert, update, delete on all tables in schema ingestion to ${user};
grant usage, select, update on all sequences in schema ingestion to ${user};
${tables.map((table) => `grant select on ${table} to ${user};\n`).join('')}`;
}

/**
 * Returns `leftover` for a list of changes whose table was dropped and created again, so that it has no triggers, and `renamed` for triggers
 * whose list has the name of another table.
 */
export async function attachmentOf(
  client: pg.Pool | pg.ClientBase,
  table: Pick<TableShape, 'name'>,
): Promise<'whole' | 'leftover' | 'renamed' | 'none'> {
  const [found] = await rowsOf<{ hasList: boolean; hasTriggers: boolean }>(
    client,
    `select to_regclass($1) is not null as "hasList",
            exists (select from pg_trigger where tgrelid = to_regclass($2) and tgname = 'ingestion_insert') as "hasTriggers"`,
    [changesOf(table), table.name],
  );
  if (found?.hasList) return found.hasTriggers ? 'whole' : 'leftover';
  return found?.hasTriggers ? 'renamed' : 'none';
}

/** Returns the SQL that detaches tables, which may no longer exist. Without names, it removes what the tables have shared. */
export async function planDetach(client: pg.ClientBase, names: readonly string[]): Promise<string> {
  if (names.length === 0) return planRemoval(client);
  const texts: string[] = [];
  for (const given of names) {
    const name = await describeTable(client, given).then(
      (table) => table.name,
      () => given,
    );
    if (!['whole', 'leftover'].includes(await attachmentOf(client, { name })))
      throw new ConfigurationError(`${name} is not attached. Write its name with the schema, such as public.invoices`);
    texts.push(detachSql({ name }));
  }
  return texts.join('');
}

async function planRemoval(client: pg.ClientBase): Promise<string> {
  if (!(await isPrepared(client))) throw new ConfigurationError('This database is not attached');
  const attached: string[] = [];
  for (const table of await rowsOf<{ name: string }>(
    client,
    'select name from ingestion.attached_tables order by name',
  ))
    if (['whole', 'leftover'].includes(await attachmentOf(client, table))) attached.push(table.name);
  if (attached.length > 0) throw new ConfigurationError(`Detach these tables first: ${attached.join(' ')}`);
  return `
lock table ingestion.outbox;
do $$
begin
  if exists (select from ingestion.outbox) then
    raise exception 'ingestion.outbox has unpublished messages. Run the source until it is empty';
  end if;
  -- If the database is attached again, the books need the number of messages that were sent.
  if not exists (select from ingestion.outbox_sent where messages > 0) then drop table ingestion.outbox_sent; end if;
end
$$;
drop function if exists ingestion.send, ingestion.next_version, ingestion.key_columns;
drop table ingestion.outbox;
drop sequence ingestion.versions;
`;
}

/** SQL that an administrator can run as it is. */
export const asScript = (sql: string): string => `begin;\n${LOCK_TIMEOUT}\n${sql}\ncommit;\n`;

/** Runs the SQL in a transaction. Repeats it while other transactions hold locks on a table, for up to a minute. */
export async function runPlan(client: pg.ClientBase, sql: string): Promise<void> {
  const giveUpAt = Date.now() + PATIENCE;
  for (;;) {
    try {
      await client.query(asScript(sql));
      return;
    } catch (error) {
      await client.query('rollback');
      if (isDatabaseError(error, 'lock_not_available')) {
        if (Date.now() < giveUpAt) {
          await setTimeout(BREAK);
          continue;
        }
        const why = 'transactions have been using the table for a minute. Try again when it is less busy';
        throw new CodedError('TABLE_BUSY', why, { cause: error });
      }
      const advice = isDatabaseError(error, 'insufficient_privilege')
        ? '. This user needs the permissions SELECT and TRIGGER on each table and partition, and a schema "ingestion" of its own: create schema ' +
          'ingestion authorization USER. Or let an administrator run what --dry-run prints'
        : '';
      throw new CodedError('ATTACH_FAILED', `${reasonOf(error)}${advice}`, { cause: error });
    }
  }
}
