import { pino } from 'pino';
import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { planAttach, planHandover } from '../../capture/attach.ts';
import { planMigration } from '../../capture/migrations/plan.ts';
import { readRows, TableChangedError } from '../../capture/pages.ts';
import { createSourcePool } from '../../capture/pool.ts';
import { runPlan } from '../../capture/steps.ts';
import { type Pool, withClient } from '../../../db/pool.ts';
import { defineKind } from '../../../messages/define-kind.ts';
import type { TextRow } from '../../../messages/message-kind.ts';
import { copyOf, type Decisions, type SourceTables } from '../../../messages/source-table.ts';
import { configuredTablesOf } from '../../../messages/table-patterns.ts';
import { createDatabase, queryOnce } from '../../../test/harness/databases.ts';
import { createAttached } from '../attached.fixture.ts';
import { type OpenedTables, openTables } from '../tables.ts';

const logger = pino({ level: 'silent' });
const copy = (options: Parameters<typeof copyOf>[0] = {}) => ({
  kind: copyOf({ create: true, ...options }),
  deletes: 'keep' as const,
});
const handler = defineKind({ name: 'search', data: Type.Object({}), handle: () => undefined });
const mask = (row: TextRow) => ({ ...row, ssn: 'masked' });
const PAGE = { after: undefined, limit: 10 };

const EXCEPT = { t: copy({ except: ['ssn'] }) };
const MAP = { t: copy({ map: (row) => mask(row) }) };
const LIST = { t: copy({ columns: ['id', 'note'] }) };
const WHERE = { t: copy({ where: 'not is_private' }) };
const NONE = { t: [] };
const REUSE = 'alter table t rename ssn to number; alter table t add ssn text';
const SWAP = 'alter table t rename ssn to x; alter table t rename note to ssn; alter table t rename x to note';
const TABLE_SWAP = 'alter table t rename to x; alter table open rename to t; alter table x rename to open';
const backup = (columns: string) => `create table b as select ${columns} from t; alter table b add primary key (id)`;
const filled = (select: string, type = 'text') =>
  `create table b (n serial primary key, q ${type}); insert into b (q) select ${select}`;
const AS_JSON = `alter table t alter ssn type jsonb using jsonb_build_object('value', ssn)`;
const ATTACH = 'alter table parts attach partition t for values in (1)';

/** The entries, the migration, and the table that has to stop. Each case has a schema of its own. */
type Case = [SourceTables, string, string?];
const CASES: Record<string, Case> = {
  reused: [EXCEPT, REUSE, 't'],
  reused_pattern: [{ 't*': EXCEPT.t }, REUSE, 't'],
  reused_handler: [{ t: { kind: handler, except: ['ssn'] } }, REUSE, 't'],
  reused_map: [MAP, REUSE, 't'],
  swapped: [EXCEPT, SWAP, 't'],
  swapped_map: [MAP, SWAP, 't'],
  swapped_list: [LIST, SWAP, 't'],
  computed: [EXCEPT, 'alter table t add g text generated always as (left(ssn, 6)) stored', 't'],
  moved: [EXCEPT, 'alter table t add x text; update t set x = ssn; alter table t drop ssn, add ssn text', 't'],
  emptied: [EXCEPT, `alter table t add ssn_old text; update t set ssn_old = ssn, ssn = ''`, 't'],
  filter: [WHERE, 'alter table t rename is_private to x; alter table t add is_private bool default false', 't'],
  rekeyed: [LIST, 'alter table t drop constraint t_pkey, add primary key (ssn)', 't'],
  backup: [EXCEPT, backup('*'), 'b'],
  backup_rows: [WHERE, backup('id, ssn'), 'b'],
  backup_alias: [MAP, backup('id, ssn as x'), 'b'],
  backup_dropped: [NONE, `${backup('*')}; drop table t`, 'b'],
  json_left_out: [NONE, `${AS_JSON}; ${filled('ssn from t', 'jsonb')}`, 'b'],
  json_field: [EXCEPT, `${AS_JSON}; ${filled(`ssn ->> 'value' from t`)}`, 'b'],
  json_row: [EXCEPT, filled('to_jsonb(t) from t', 'jsonb'), 'b'],
  as_array: [EXCEPT, filled('array[ssn] from t', 'text[]'), 'b'],
  as_bytes: [EXCEPT, filled('ssn::bytea from t', 'bytea'), 'b'],
  hidden_rows: [WHERE, filled('ssn from t'), 'b'],
  keyless_backup: [
    { ...NONE, 'u*': [] },
    'create table u (staff_id int, pay int, since date); create table b (staff_id int primary key, pay int)',
    'b',
  ],
  table_swap: [{ ...NONE, open: copy() }, TABLE_SWAP, 'open'],
  attached: [NONE, ATTACH, 'parts'],
  detached: [
    { ...NONE, parts: EXCEPT.t },
    `insert into parts values (2, '', 'SECRET'); alter table parts detach partition part`,
    'part',
  ],
  detached_reused: [
    { ...NONE, 'part*': EXCEPT.t },
    `insert into parts values (2, '', 'SECRET'); alter table parts detach partition part; ${REUSE.replaceAll(' t ', ' part ')}`,
    'part',
  ],

  added: [EXCEPT, 'alter table t add bio text, add ssn_checked_at date; alter table t rename note to remark'],
  dropped: [{ 't*': EXCEPT.t }, 'alter table t add nick text, drop ssn'],
  status: [NONE, `update t set note = 'completed'; ${filled('note from t')}`],
  keyless: [NONE, `alter table t drop id; update t set note = 'In a log'; ${filled('note from t')}`],
  keyless_ids: [
    { ...EXCEPT, 'u*': [] },
    'create table u (post_id int, user_id int, at date, url text); create table b (post_id int primary key, user_id int, at date)',
  ],
  shared: [
    WHERE,
    `update t set note = 'In both rows'; insert into t select 2, note, '', false from t; ${filled('note from t')}`,
  ],
  generic: [
    { ...EXCEPT, 'u*': [] },
    'create table u (id int primary key, created date, key text, value text); create table b (like u including all, run int)',
  ],
  widened: [EXCEPT, 'alter table t drop note, add bio text'],
  renamed_map: [MAP, 'alter table t rename note to remark'],
  retyped: [
    EXCEPT,
    'alter table t add x varchar; update t set x = ssn; alter table t drop ssn; alter table t rename x to ssn',
  ],
  rebuilt: [EXCEPT, `${backup('*')}; drop table t; alter table b rename to t`],
  left_out: [NONE, 'drop table t; create table later (id int primary key, title text)'],
};

async function createCases(cases: Record<string, Case>) {
  const database = await createDatabase();
  const pools: Pool[] = [];
  onTestFinished(() => Promise.all(pools.map((pool) => pool.end())).then(database.drop));
  const connect = () => {
    const pool = createSourcePool(database.url, { name: 'test', logger });
    pools.push(pool);
    return pool;
  };
  const sql = (text: string) => queryOnce(database.url, text);
  const tables: Record<string, SourceTables[string]> = {};
  const names: string[] = [];
  for (const [schema, [entries, migration]] of Object.entries(cases)) {
    await sql(`
      create schema ${schema}; set search_path = ${schema};
      create table t (id int primary key, note text, ssn text not null, is_private bool); insert into t values (1, 'plain', 'SECRET-${schema}', true);
      ${migration.includes('open') ? 'create table open (like t including all);' : ''}
      ${migration.includes('parts') ? 'create table parts (like t including all) partition by list (id); create table part partition of parts for values in (2)' : ''}`);
    for (const [name, entry] of Object.entries({ '*': copy(), ...entries })) tables[`${schema}.${name}`] = entry;
    if (entries.t !== NONE.t) names.push(`${schema}.t`);
  }
  await withClient(connect(), async (client) => runPlan(client, await planAttach(client, names)));
  return {
    sql,
    migrate: () =>
      sql(
        Object.entries(cases)
          .map(([schema, [, migration]]) => `set search_path = ${schema}; ${migration}`)
          .join(';'),
      ),
    /** Opens the tables as a source does that has just started. */
    open: async (decisions: Decisions = {}, system = 'app') => {
      const pool = connect();
      const given = { ...configuredTablesOf(tables), ...decisions, system, claims: true, attaching: { pool, logger } };
      return { ...(await openTables(pool, given)), pool };
    },
  };
}

async function expectOutcomes({ tables, stopped, pool }: OpenedTables & { pool: Pool }, cases: Record<string, Case>) {
  const wanted = Object.entries(cases).flatMap(([schema, [, , table]]) => (table ? `${schema}.${table}` : []));
  expect(stopped.map(({ table }) => table).sort(), stopped.map(({ reason }) => reason).join('\n')).toEqual(
    wanted.sort(),
  );
  for (const table of tables)
    expect(JSON.stringify((await readRows(pool, table, PAGE)).rows.map(table.targets[0].messageOf))).not.toContain(
      'SECRET',
    );
}

const only = (...names: string[]) => Object.fromEntries(Object.entries(CASES).filter(([name]) => names.includes(name)));

test('a migration that moves hidden data stops that table until the operator follows the advice, and others stop nothing', async () => {
  const { open, migrate } = await createCases(CASES);
  const first = await open();
  expect(first).toMatchObject({ stopped: [], added: [] });
  await migrate();
  for (const name of ['swapped.t', 'table_swap.open', 'attached.parts']) {
    const table = first.tables.find(({ shape }) => shape.name === name);
    await expect(table && readRows(first.pool, table, PAGE)).rejects.toThrow(TableChangedError);
  }
  await expectOutcomes(await open(), CASES);
  let { stopped } = await open();
  expect(stopped).toHaveLength(Object.values(CASES).filter(([, , table]) => table).length);
  const allow = stopped
    .flatMap(({ reason }) => reason.match(/(?<=add |, )'[^']+'/g) ?? [])
    .map((one) => one.replaceAll("'", ''));
  ({ stopped } = await open({ allow }));
  expect(stopped.filter(({ reason }) => reason.includes('option allow'))).toEqual([]);
});

test.each(['before', 'after'])(
  'an excluded table stops no other if allow says %s the migration that it hides nothing',
  async (when) => {
    const cases = only('backup_dropped', 'json_left_out', 'attached', 'keyless_backup');
    const allow = Object.keys(cases).map((schema) => `* from ${schema}.t`);
    const { open, migrate } = await createCases(cases);
    const first = when === 'before' ? { allow } : {};
    await open(first);
    await migrate();
    await open(first);
    expect((await open({ allow })).stopped).toMatchObject([{ table: 'keyless_backup.b' }]);
  },
);

test('hidden data stays hidden if the migration comes before the first start', async () => {
  const cases = only('reused', 'swapped_map', 'backup', 'table_swap', 'attached', 'detached', 'added', 'left_out');
  const { open, migrate } = await createCases(cases);
  await migrate();
  const opened = await open();
  await expectOutcomes(opened, cases);
  expect(opened.added).toEqual([]);
});

test.for([
  [
    'a restore has assigned other numbers',
    String.raw`update ingestion.inventories set inventory = regexp_replace(inventory::text, '("(id|number|epoch)": "?|"ancestors": \[(?=\d))', '\11', 'g')::jsonb`,
  ],
  [
    'the inventory is migrated from what release 1.3.0 has recorded',
    `delete from ingestion.inventories;
     create table ingestion.hidden_tables (source text, id oid, name text, pattern text, columns text[])`,
  ],
] as const)('hidden data stays hidden if %s', async ([, change]) => {
  const cases = only('reused', 'swapped', 'reused_map', 'computed', 'backup', 'widened');
  const { open, migrate, sql } = await createCases(cases);
  const { tables, pool } = await open();
  for (const { shape, definition } of tables)
    await pool.query('update ingestion.attached_tables set definition = $2 where name = $1', [shape.name, definition]);
  await sql(change);
  await migrate();
  await withClient(pool, async (client) => runPlan(client, await planMigration(client)));
  await expectOutcomes(await open(), cases);
  await expectOutcomes(await open(), cases);
});

test('a hidden table stays hidden in other schemas, and under another source', async () => {
  const { open, sql } = await createCases({ a: [NONE, ''], b: [EXCEPT, ''] });
  const { pool } = await open();
  await sql('alter table a.t rename to u; alter index a.t_pkey rename to u_pkey; alter table a.u set schema public');
  expect((await open()).stopped).toEqual([]);
  await sql('alter table u set schema b');
  await withClient(pool, async (client) => runPlan(client, [await planHandover(client, ['b.t'], 'next')]));
  expect((await open({}, 'next')).stopped).toMatchObject([{ table: 'b.u' }]);
});

test('allowing the values of one table does not allow those of another', async () => {
  const { open, sql } = await createCases({ a: [EXCEPT, ''], b: [EXCEPT, ''] });
  await sql('alter table b.t drop note');
  await open();
  await sql(`create table a.c (like a.t including all); insert into a.c select id, ssn, '' from b.t`);
  expect((await open({ allow: ['a.c from a.t'] })).stopped[0]?.reason).toContain('a.c has values of b.t');
});

test('a dropped hidden column only casts doubt on added columns with values, and the remedy is complete', async () => {
  const { open, sql } = await createCases({ a: [{ ...EXCEPT, u: copy({ except: ['pin'] }) }, ''] });
  await open();
  for (const step of [
    `create table a.u (id text primary key, name text, pin text); insert into a.u values ('1', 'Ana', '1234')`,
    'alter table a.u add nick text, add x text; update a.u set x = reverse(pin)',
    'alter table a.u drop pin',
  ])
    await sql(step).then(() => open());
  const reason = (await open()).stopped[0]?.reason ?? '';
  expect(reason.match(/moved to \w+|remove pin from except/g)).toEqual(['moved to x', 'remove pin from except']);
});

test('columns wait under the name of a secret, and so do their successors', async () => {
  const { open, sql } = await createCases({ a: [EXCEPT, ''] });
  const waiting = async () => (await open()).added?.filter(({ waits }) => waits) ?? [];
  await waiting();
  const names = ['accesstoken', 'pw_hash', 'otp_seed', 'session_key', 'card_number', 'jwt'];
  await sql(`alter table a.t rename note to client_secret;
             alter table a.t ${names.map((name) => `add ${name} text`).join()}, add g text generated always as (left(jwt, 3)) stored`);
  expect((await waiting()).map(({ column }) => column)).toEqual(['client_secret', ...names, 'g']);
  await sql('alter table a.t rename jwt to x');
  const waits = expect.stringContaining('may have the values of jwt') as string;
  expect((await waiting()).slice(-2)).toMatchObject([
    { column: 'x', waits },
    { column: 'g', waits },
  ]);
});

const USERS = `create table users (id int primary key, ssn text); insert into users values (1, 'SECRET-1')`;

test('a table stops for good when a row shows a hidden value in a new column', async () => {
  const shop = await createAttached(USERS, {});
  const tables = { 'public.*': copy({ except: ['ssn'], where: 'id > 0' }) };
  const source = await shop.start({ tables, isContinuous: false });
  await shop.sql(`alter table users add extra jsonb; update users set extra = '[1]'`);
  expect(await source.run()).toMatchObject({ state: 'finished' });
  await shop.sql(`update users set extra = jsonb_build_array(ssn)`);
  await source.run();
  await source.stop();
  await shop.sql(`update users set ssn = null`);
  const next = await shop.start({ tables, isContinuous: false });
  await next.run();
  expect(JSON.stringify((await next.state()).stopped)).toContain('has been copied to extra');
  expect(JSON.stringify(await shop.published())).not.toContain('SECRET');
});

test('new tables and columns that are filled later stop only if they get hidden or waiting values', async () => {
  const older = ['apps', 'teams'].map(
    (name) => `create table ${name} (id int primary key); insert into ${name} values (1)`,
  );
  const shop = await createAttached([USERS, ...older].join(';'), {});
  const tables = { 'public.*': copy(), users: copy({ except: ['ssn'] }) };
  const source = await shop.start({ tables, isContinuous: false });
  await shop.sql(`alter table apps add api_token text default 'SECRET-token'`);
  await source.run();
  await shop.sql(`
    alter table apps add auth text; alter table teams add x text default ''; alter table users add bytes bytea;
    ${['of_hidden', 'of_waiting', 'plain'].map((name) => `create table ${name} (id int primary key, q text)`).join(';')}`);
  expect(await source.run()).toMatchObject({ state: 'finished' });
  await shop.sql(`insert into plain values (1, 'Nothing to hide')`);
  expect(await source.run()).toMatchObject({ state: 'finished' });
  expect((await shop.rowsOf('plain'))[1]?.data?.q).toBe('Nothing to hide');
  await shop.sql(`
    update apps set auth = api_token; update teams set x = (select ssn from users); update users set bytes = ssn::bytea;
    insert into of_hidden select id, ssn from users; insert into of_waiting select id, api_token from apps`);
  await source.run();
  expect(
    JSON.stringify((await source.state()).stopped)
      .match(/(?<=add 'public.)[^']+/g)
      ?.sort(),
  ).toEqual([
    'apps.auth from api_token',
    'of_hidden from public.users',
    'of_waiting from public.apps',
    'teams.x from public.users',
    'users.bytes from ssn',
  ]);
  expect(JSON.stringify(await shop.published())).not.toContain('SECRET');
});

test('new columns and tables are reported, and secrets wait while the rest is published', async () => {
  const shop = await createAttached(`${USERS}; create table teams (id int primary key, name text)`, {});
  const tables = { 'public.*': copy(), users: copy({ except: ['ssn'] }) };
  const start = (allow: string[]) => shop.start({ tables, isContinuous: false, decisions: { allow } });
  const source = await start([]);
  await source.run();
  expect(await source.state()).not.toHaveProperty('added');
  await shop.sql(`
    alter table users add "twoFactorSecret" text, add "hasPassword" bool; update users set "twoFactorSecret" = 'SECRET', "hasPassword" = true;
    alter table teams add ssn text; insert into teams values (1, 'plain', 'SECRET');
    create table certs (id int primary key, "privateKey" text); insert into certs values (1, 'SECRET');
    create table api_keys (id int primary key, value text); insert into api_keys values (1, 'SECRET')`);
  await source.run();
  const { added, stopped } = await source.state();
  const waits = expect.stringContaining('option allow') as string;
  expect(added).toMatchObject([
    { table: 'public.users', column: 'twoFactorSecret', waits },
    { table: 'public.users', column: 'hasPassword', waits: null },
    { table: 'public.teams', column: 'ssn', waits },
    { table: 'public.certs', column: null },
    { table: 'public.certs', column: 'privateKey', waits },
    { table: 'public.api_keys', column: null },
  ]);
  expect(stopped).toMatchObject([{ table: 'public.api_keys', reason: waits }]);
  expect((await shop.rowsOf('users'))[1]?.data).toHaveProperty('hasPassword');
  expect(JSON.stringify(await shop.published())).not.toContain('SECRET');
  const compared = JSON.stringify((await source.call('POST', '/v0/verify/tables', {})).body);
  expect(compared.match(/hasPassword|twoFactorSecret/g)).toEqual(['hasPassword']);
  await source.stop();

  const decided = await start(['public.users.twoFactorSecret', 'public.api_keys']);
  expect(await decided.run()).toMatchObject({ state: 'finished' });
  expect(((await decided.state()).added as unknown[]).slice(1)).toEqual((added as unknown[]).slice(1));
  expect((await shop.rowsOf('users'))[1]?.data?.twoFactorSecret).toBe('SECRET');
  expect((await shop.rowsOf('certs'))[1]?.data).toEqual({ id: '1' });
});
