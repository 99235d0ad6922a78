import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from '../../../messages/define-kind.ts';
import { copyOf, type Decisions, type SourceTables } from '../../../messages/source-table.ts';
import { createAttached } from '../attached.fixture.ts';
import type { Addition } from '../table-state.ts';

const copy = (options: Parameters<typeof copyOf>[0] = {}) => ({ kind: copyOf(options), deletes: 'follow' as const });
const search = { kind: defineKind({ name: 'search', data: Type.Object({}), handle: () => undefined }) };

const tableOf = (name: string, value: string) => `
  create table ${name} (id int primary key, name text, password text);
  insert into ${name} values (1, 'Ana', '${value}-${name}');`;

async function createShop(sql: string) {
  const shop = await createAttached(sql, {});
  /** Starts a source, publishes everything, and stops it. Resolves with what waits for a decision. */
  async function publish(tables: SourceTables, decisions: Decisions = {}) {
    const source = await shop.start({ tables, decisions, isContinuous: false });
    await source.run();
    const state = (await source.state()) as { added?: Addition[]; stopped?: { table: string; reason: string }[] };
    await source.stop();
    const waiting = state.added?.filter(({ waits }) => waits) ?? [];
    return {
      columns: Object.fromEntries(waiting.map(({ table, column, waits }) => [`${table}.${column}`, waits])),
      tables: Object.fromEntries(state.stopped?.map(({ table, reason }) => [table, reason]) ?? []),
    };
  }
  const dataOf = async (table: string) => (await shop.rowsOf(table))[1]?.data;
  return { ...shop, publish, dataOf, everything: async () => JSON.stringify(await shop.published()) };
}

test.for(['attach', 'a pattern'])('existing secrets wait until they are hidden or allowed, after %s', async (how) => {
  const shop = await createShop(`
    ${tableOf('users', 'SECRET')} ${tableOf('staff', 'SECRET')}
    alter table staff add hint text generated always as (left(password, 7)) stored;
    create table api_keys (id int primary key, value text); insert into api_keys values (1, 'SECRET-key');
    create table logins (token text primary key); insert into logins values ('SECRET-login')`);
  if (how === 'attach') await shop.attach('users', 'staff', 'api_keys', 'logins');
  const all = { 'public.*': copy() };
  await shop.publish(all);
  await shop.sql(`update users set password = 'SECRET-changed'`);

  const { columns, tables } = await shop.publish(all);
  expect(Object.keys(columns)).toEqual(['public.users.password', 'public.staff.password', 'public.staff.hint']);
  expect(columns['public.users.password']).toMatch(/add except: \['password'] to copyOf.*add 'public.users.password'/);
  expect(tables).toEqual({
    'public.api_keys': expect.stringContaining("add 'public.api_keys'") as string,
    'public.logins': expect.stringContaining("'public.logins': []") as string,
  });
  expect(await shop.dataOf('users')).toEqual({ id: '1', name: 'Ana' });
  expect(await shop.everything()).not.toContain('SECRET');

  const decided = { ...all, staff: copy({ except: ['password', 'hint'] }), logins: [] };
  const allow = ['public.users.password', 'public.api_keys'];
  expect(await shop.publish(decided, { allow })).toEqual({ columns: {}, tables: {} });
  expect(await shop.dataOf('users')).toMatchObject({ password: 'SECRET-changed' });
  expect(await shop.dataOf('api_keys')).toMatchObject({ value: 'SECRET-key' });
  expect(await shop.everything()).not.toMatch(/SECRET-(staff|login)/);
});

test('secrets that are already published continue, and all others wait', async () => {
  const shop = await createShop(`
    ${tableOf('users', 'KNOWN')} ${tableOf('indexed', 'KNOWN')} ${tableOf('tokens', 'KNOWN')}
    ${tableOf('hidden', 'SECRET')} create table later (id int primary key, pin_secret text); insert into later values (1, 'SECRET-later')`);
  await shop.attach('users', 'indexed', 'hidden', 'later');
  const running = { users: copy(), indexed: search, 'tok*': copy() };
  await shop.publish({ ...running, hidden: copy({ except: ['password'] }) }, { newSecrets: 'publish' });
  // A stored inventory may lack the field.
  await shop.sql(`
    update ingestion.inventories set inventory = inventory - 'isScreened';
    alter table users add password_v2 text default 'SECRET-added';
    ${['users', 'indexed', 'tokens'].map((name) => `update ${name} set password = 'KNOWN-changed'`).join(';')}`);

  await shop.publish({ ...running, hidden: copy() });
  const { columns, tables } = await shop.publish({ ...running, hidden: copy(), later: copy() });
  expect(Object.keys(columns)).toEqual([
    'public.users.password_v2',
    'public.hidden.password',
    'public.later.pin_secret',
  ]);
  expect(tables).toEqual({});
  for (const table of ['users', 'indexed', 'tokens'])
    expect(await shop.dataOf(table)).toMatchObject({ password: 'KNOWN-changed' });
  expect(await shop.everything()).not.toContain('SECRET');
});

test('a secret that columns lists is published, and waits once the list is removed', async () => {
  const shop = await createShop(tableOf('users', 'LISTED'));
  await shop.attach('users');
  expect((await shop.publish({ users: copy({ columns: ['password'] }) })).columns).toEqual({});
  expect(await shop.dataOf('users')).toMatchObject({ password: 'LISTED-users' });
  expect(Object.keys((await shop.publish({ users: copy() })).columns)).toEqual(['public.users.password']);
});

test('a column waits once its new type can hold a secret', async () => {
  const shop = await createShop('create table users (id int primary key, token bool); insert into users values (1)');
  expect((await shop.publish({ '*': copy() })).columns).toEqual({});
  await shop.sql(`alter table users alter token type text using 'SECRET'`);
  expect(Object.keys((await shop.publish({ '*': copy() })).columns)).toEqual(['public.users.token']);
  expect(await shop.everything()).not.toContain('SECRET');
});
