import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { createSourcePool } from '../../capture/pool.ts';
import type { TextRow } from '../../../messages/message-kind.ts';
import { copyOf, type SourceTables } from '../../../messages/source-table.ts';
import { configuredTablesOf } from '../../../messages/table-patterns.ts';
import { createAttached } from '../attached.fixture.ts';
import { openTables } from '../tables.ts';

const logger = pino({ level: 'silent' });
const copy = (options: Parameters<typeof copyOf>[0] = {}) => ({ kind: copyOf(options), deletes: 'keep' as const });
const all = (options: Parameters<typeof copyOf>[0] = {}) => ({ 'public.*': copy(options) });

async function createShop() {
  const shop = await createAttached(
    `create table people (id int primary key, email text, phone_number text, password_hash text, token_sent_at date);
     create table audit_2026 (id int primary key, line text); create table teams (id int primary key, name text);
     insert into people values (1, 'a@example.org', '1', 'SECRET'); insert into audit_2026 values (1, ''); insert into teams values (1, '')`,
    {},
  );
  await shop.attach('people', 'audit_2026', 'teams');
  const pool = createSourcePool(shop.url, { name: 'test', logger });
  onTestFinished(() => pool.end());
  const open = (tables: SourceTables, allow: string[] = []) =>
    openTables(pool, { ...configuredTablesOf(tables), allow, system: 'shop', claims: true });
  /** Leaves out the entries that are stopped because their table does not exist. */
  const stoppedBy = async (tables: SourceTables, allow?: string[]) =>
    (await open(tables, allow)).stopped.flatMap(({ table }) =>
      table in tables && table !== 'public.people' ? [] : table,
    );
  return { ...shop, open, stoppedBy };
}

test('a misspelled column stops the table that has a similar one, until it is corrected or allowed', async () => {
  const { open, stoppedBy } = await createShop();
  const names = [
    'pasword_hash',
    'passwordHash',
    'PASSWORD_HASH',
    'pasword',
    'hashed_password',
    '*_hash',
    'emial',
    '"email"',
    'phone',
  ];
  for (const name of [...names, 'people.email'])
    expect(await stoppedBy(all({ except: ['birthday', name] })), name).toEqual(['public.people']);
  expect(await stoppedBy(all({ hide: ['emial'] }))).toEqual(['public.people']);
  const map = (row: TextRow) => (row.emial ? { ...row, emial: null } : row);
  expect(await stoppedBy(all({ map }))).toEqual(['public.people']);
  expect(await stoppedBy({ 'public.people': copy({ map }) })).toEqual(['public.people']);

  const reason = (await open(all({ except: ['emial'] }))).stopped[0]?.reason ?? '';
  expect(reason).toContain(
    'except of public.* names emial, but there is no such column. It may mean email of public.people',
  );
  expect(await stoppedBy(all({ except: ['emial'] }), reason.match(/(?<=add ')[^']+/g) ?? [])).toEqual([]);
});

test('a name that resembles no published column only causes a warning', async () => {
  const { open } = await createShop();
  const map = (row: TextRow) => (row.email ? { ...row, email: null } : row);
  expect(
    await open(all({ except: ['password_hash', 'password', 'token'], hide: ['phone_number'], map })),
  ).toMatchObject({
    stopped: [],
    warnings: ['password', 'token'].map(
      (name) => expect.stringContaining(`except of public.* names ${name},`) as string,
    ),
  });
});

test('the former name of a column stops its table', async () => {
  const { sql, stoppedBy } = await createShop();
  expect(await stoppedBy(all({ hide: ['email'] }))).toEqual([]);
  await sql('alter table people rename email to contact');
  expect(await stoppedBy(all({ hide: ['email'] }))).toEqual(['public.people']);
  expect(await stoppedBy(all({ except: ['email'] }))).toEqual(['public.people']);
  expect(await stoppedBy(all({ hide: ['email', 'contact'] }))).toEqual([]);
});

test('a misspelled table or pattern stops the table that it may mean, even if that is already published', async () => {
  const { start, stoppedBy } = await createShop();
  const source = await start({ tables: all(), isContinuous: false });
  expect(await source.run()).toMatchObject({ state: 'finished', published: 3 });
  await source.stop();
  for (const [entries, stopped] of [
    [{ 'public.poeple': [] }, ['public.people']],
    [{ 'public.poeple': copy({ where: 'id > 1' }) }, ['public.people']],
    [{ 'public.peopel': copy({ hide: ['name'] }) }, ['public.people', 'public.teams']],
    [{ 'public.persons': copy({ except: ['password_hash'] }) }, ['public.people']],
    [{ 'public.adit_*': [] }, ['public.audit_2026']],
    [{ 'pubic.audit_*': [] }, ['public.audit_2026']],
    [{ 'public.peopel*': copy({ except: ['email'] }) }, ['public.people']],
    // `public.*` is the more specific pattern.
    [{ '*.team*': [] }, ['public.teams']],
    [{ 'public.tmp_*': [], 'archive.*': [], '*.*': [], 'public.migrations': [] }, []],
  ] satisfies [SourceTables, string[]][])
    expect((await stoppedBy({ ...all(), ...entries })).sort(), Object.keys(entries).join()).toEqual(stopped);
  expect(await stoppedBy({ ...all(), 'public.adit_*': [], audit_2026: copy() })).toEqual([]);
});
