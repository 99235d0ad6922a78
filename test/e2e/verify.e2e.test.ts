import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { runVerify, type VerifyOptions } from '../../apis/verify/command.ts';
import { runRepublish } from '../../apis/verify/republish.ts';
import type { Difference } from '../../tables/verify/result.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { order } from '../../plugins/orders/kind.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { createDestination, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { type OurProcess, startSource, startStorefront } from '../harness/processes.ts';
import { call, createSharedSystem } from '../harness/system.ts';
import { messagesIn, withChannel } from '../harness/vhosts.ts';
import project from './verified/ingestion.config.ts';

const PROJECT = 'test/e2e/verified';
type System = Awaited<ReturnType<typeof createSharedSystem>>;

const textOf = ({ table, type, key, columns, is_dead: isDead }: Difference & { table: string | null }) =>
  [table, type, Object.values(key).join('/'), ...columns, ...(isDead ? ['(dead)'] : [])].join(' ');

/** Statements whose changes leave no trace, as if they had bypassed the triggers. */
const withoutPublishing = (table: string, text: string) =>
  `${text}; delete from ingestion.changes_public_${table} where xmin = pg_current_xact_id()::xid`;

/** Runs the command in this process, and resolves with its report and a line for each difference. */
async function verifyWith(
  env: NodeJS.ProcessEnv,
  config: Parameters<typeof runVerify>[1],
  options: VerifyOptions,
  timeout = 180_000,
) {
  const found: string[] = [];
  const report = await runVerify(env, config, { ...options, onDifference: (one) => found.push(textOf(one)) }, timeout);
  return { ...report, found: found.sort() };
}

describe('attached tables', () => {
  let system: System;
  let env: Record<string, string>;
  let consumer: OurProcess;
  let source: OurProcess;
  let storefront: OurProcess;
  const inSource = (text: string) => queryOnce(env.SHOP_DATABASE_URL ?? '', text);
  const unnoticed = (table: string, text: string) => inSource(withoutPublishing(table, text));
  /** Without a `url`, the API of the source is asked. */
  const configWith = (url: string | undefined) => ({
    kinds: new Map(project.kinds),
    sources: { shop: { attached: { tables: [], ...project.sources.shop?.attached, url } } },
  });
  const verify = (options: VerifyOptions = {}, timeout?: number) =>
    verifyWith(env, configWith(env.SHOP_DATABASE_URL), options, timeout);
  const verifyThroughApi = (options: VerifyOptions) => verifyWith(env, configWith(undefined), options);
  const command = (...args: string[]) =>
    new Promise<{ code: unknown; text: string }>((resolve) => {
      const options = { cwd: join(ROOT, PROJECT), env: { ...process.env, ...env } };
      execFile(process.execPath, [join(ROOT, 'dist/cli.js'), ...args], options, (error, stdout, stderr) =>
        resolve({ code: error?.code ?? 0, text: stdout || stderr }),
      );
    });
  const startConsumer = async () => (consumer = await system.startConsumer(env, true, undefined, PROJECT));
  const untilBalance = (balanced: boolean) =>
    eventually(async () => expect((await call(storefront, 'GET', '/v0/balance')).body).toMatchObject({ balanced }));
  const ITEMS = 'select id::int, name, price::float8, "Details"::jsonb from items order by id';
  const expectEqualItems = async () => expect(await system.endput(ITEMS)).toEqual(await inSource(ITEMS));

  beforeAll(async () => {
    system = await createSharedSystem({ sources: 1, createDestination });
    const { rabbitmq, management, endput, attemptLog, sources } = system.urls;
    env = {
      ...{ RABBITMQ_URL: rabbitmq, RABBITMQ_MANAGEMENT_URL: management },
      ...{ DESTINATION_DATABASE_URL: endput, ATTEMPT_LOG_URL: attemptLog, SHOP_DATABASE_URL: sources[0] ?? '' },
    };
    await inSource(`
      create table items (id int primary key, name text, price numeric, "Details" json);
      create table notes (region int, code text collate "C", body text, primary key (region, code));
      create table reminders (id uuid primary key, email text, amount numeric, extra jsonb);
      create table users (team int not null, login text not null, email text, salary numeric(8, 2), password text, is_test bool, unique (team, login));
      create table tags (id int primary key, name text);
      insert into users select team, login, login || '@example.com', 5000, 'secret', login = 'test'
        from generate_series(1, 3) team, unnest('{ana,bo,test}'::text[]) login;
      insert into tags values (1, 'filtered'), (2, 'two'), (3, 'three');
      insert into items select n, nullif('item ' || n, 'item 3'), n / 2 * 0.5, json_build_object('b', n, 'a', 1) from generate_series(1, 9000) n
        where n <= 100 or n > 5500;
      insert into notes select n % 3, 'code ' || n, 'a note' from generate_series(1, 700) n;
      insert into reminders select md5(n::text)::uuid, n || '@example.com', 1.50, '{"z": 1, "big": 12345678901234567890}' from generate_series(1, 20) n`);
    // The types and the order of the keys differ from the source's.
    await system.endput(`
      create table items (id bigint primary key, name varchar(50) check (name <> 'refused'), price numeric(12, 2), "Details" jsonb);
      create table notes (region int, code text collate ucs_basic, body text, primary key (region, code));
      create table users (team bigint, login text, email varchar(20), salary numeric(8, 2), is_test bool, dropped text default 'kept', primary key (team, login));
      create table indexed (message_id uuid primary key, entry text, run uuid);
      create table sent (message_id uuid primary key, address text)`);
    const attached = await command(
      'attach',
      env.SHOP_DATABASE_URL ?? '',
      'public.items',
      'public.notes',
      'public.reminders',
      'public.users',
      'public.tags',
    );
    expect(attached).toMatchObject({ code: 0 });
    [source] = await Promise.all([startSource({ ...env, SYSTEM: 'shop' }, true, PROJECT), startConsumer()]);
    env.SOURCE_API_URLS = `shop=${source.url}`;
    storefront = await startStorefront({ ...env, VERIFY_INTERVAL: '0s' }, true, undefined, PROJECT);
    env.INGESTION_URL = storefront.url;
    await eventually(async () => expect(await system.endput('select from sent')).toHaveLength(20));
    await untilBalance(true);
  });
  afterAll(async () => {
    await Promise.all([source.stop(), storefront.stop()]);
    await system.stop();
  });

  test('equal tables are equal, although their types differ', async () => {
    const { code, text } = await command('verify');
    expect(text).toContain('shop public.items: equal (3,600 rows)\n');
    expect(text).toContain('shop public.notes: equal (700 rows)\n');
    expect(text).toContain('shop public.reminders: processed (20 rows; what the handler has stored is not compared)\n');
    expect(text).toContain('shop public.users (users): equal (6 rows)\n');
    expect(text).toContain('shop public.users (search): processed (9 rows;');
    expect(text).toContain('shop public.tags: equal (2 rows)\n');
    expect(code).toBe(0);
    expect(await command('verify', 'itms')).toEqual({
      code: 2,
      text: expect.stringContaining('Did you mean public.items?') as string,
    });
  });

  test('a table is not compared if map throws only in verify, but a dead letter of map is a difference', async () => {
    vi.stubEnv('BREAK_MAP', 'yes');
    const { code, text } = await command('verify', 'users').finally(() => vi.unstubAllEnvs());
    expect(text).toContain('public.users (users): NOT VERIFIED: map threw RangeError at ');
    expect(code).toBe(2);
    const recorded = `select result -> 'different' as different from ingestion.verifications where kind = 'users'`;
    expect(await system.endput(recorded)).toEqual([{ different: 0 }]);

    const setEmail = (email: string) => inSource(`update users set email = '${email}' where (team, login) = (1, 'bo')`);
    await setEmail('unmappable');
    await eventually(async () =>
      expect((await command('verify', 'users')).text).toContain('1 of the differences at the desk as dead letters'),
    );
    await setEmail('bo@example.com');
    await eventually(async () => expect((await command('verify', 'users')).text).toContain('(users): equal (6 rows)'));
    await untilBalance(true);
  });

  test('rows that were changed, deleted or added in the destination are named, unbalance the books, and are repaired', async () => {
    await system.endput(`
      update items set name = '' where id = 3;
      update items set price = price + 0.01, "Details" = '{}' where id = 8000;
      delete from items where id in (1, 9000);
      insert into items (id) values (0), (5000000000);
      update notes set body = 'a note ' where code = 'code 650'`);
    const { code, text } = await command('verify', 'items', '--json');
    const { differences } = JSON.parse(text) as { differences: Parameters<typeof textOf>[0][] };
    expect(differences.map(textOf).sort()).toEqual([
      'public.items different 3 name',
      'public.items different 8000 price Details',
      'public.items missing 1',
      'public.items missing 9000',
      'public.items surplus 0',
      'public.items surplus 5000000000',
    ]);
    expect(code).toBe(1);
    await untilBalance(false);
    const books = await command('balance');
    expect(books.text).toContain('2 missing, 2 different, 2 surplus');
    expect(books.code).toBe(1);

    expect(await verify({ repair: true, tables: ['shop:items'] })).toMatchObject({
      code: 0,
      tables: [{ after_repair: { missing: 0, different: 0, surplus: 0 } }],
    });
    const repaired = await command('verify', '--repair');
    expect(repaired.text).toContain('shop public.notes: different in body: region = 2, code = "code 650"\n');
    expect(repaired.code).toBe(0);
    await expectEqualItems();
    expect(await system.endput(`select distinct body from notes`)).toEqual([{ body: 'a note' }]);
    await untilBalance(true);
    const recorded = `select from ingestion_log.attempts where document ->> 'title' = 'items 8000'`;
    await eventually(async () => expect(await queryOnce(system.urls.attemptLog, recorded)).toHaveLength(2));
  });

  test('changes that the triggers have missed are found and repaired as deletes says, and the books balance afterwards', async () => {
    await unnoticed(
      'items',
      `update items set price = 7 where id = 20; delete from items where id in (21, 22); insert into items values (9001, 'new')`,
    );
    // Neither table has this row any more, but its message is still counted.
    await system.endput('delete from items where id = 22');
    await unnoticed('notes', `delete from notes where code = 'code 1'`);
    await unnoticed(
      'reminders',
      `update reminders set email = 'new@example.com' where email = '1@example.com'; delete from reminders where email = '2@example.com';
       insert into reminders values (md5('0')::uuid, '0@example.com')`,
    );
    const expected = [
      'public.items different 20 price',
      'public.items missing 9001',
      'public.items surplus 21',
      'public.notes surplus 1/code 1',
      'public.reminders different c4ca4238-a0b9-2382-0dcc-509a6f75849b',
      'public.reminders missing cfcd2084-95d5-65ef-66e7-dff9f98764da',
      'public.reminders surplus c81e728d-9d4c-2f63-6f06-7f89cc14862c',
    ];
    expect(await verify({ repair: true })).toMatchObject({ code: 0, found: expected });
    await expectEqualItems();
    const sent = await system.endput(`select address from sent where address ~ '^(NEW|[012])@' order by 1`);
    expect(sent).toEqual([{ address: '0@EXAMPLE.COM' }, { address: 'NEW@EXAMPLE.COM' }]);
    expect(await system.endput('select from notes')).toHaveLength(700);
    expect(await verify({ tables: ['notes'] })).toMatchObject({ code: 0, tables: [{ rows: 699, kept: 1 }] });
    await untilBalance(true);
  });

  const RUNS = 'select entry, run from indexed order by entry';
  /** Resolves with the entries of the index whose handler has run again during `work`. */
  async function rerunBy(work: () => Promise<unknown>): Promise<string[]> {
    const before = new Set((await system.endput<{ run: string }>(RUNS)).map(({ run }) => run));
    await work();
    return (await system.endput<{ entry: string; run: string }>(RUNS)).flatMap(({ entry, run }) =>
      before.has(run) ? [] : entry,
    );
  }

  test('a copy has to have the masked values of the rows in its filter, and its repair leaves other kinds alone', async () => {
    const ask = async () => {
      const about = { table: 'public.users', kind: 'users', forms: Array(5).fill('text') };
      const { body } = await call(source, 'POST', '/v0/verify/list', { ...about, after: null, up_to: null });
      return [body, (await call(source, 'POST', '/v0/verify/find', { ...about, keys: [['1', 'bo']] })).body];
    };
    const answers = await ask();
    expect(answers).toMatchObject([{ rows: { length: 6 } }, { digests: [expect.any(String)] }]);
    await unnoticed('users', `update users set password = 'other', salary = 1 where login = 'bo'`);
    expect(await ask()).toEqual(answers);
    await unnoticed('users', `update users set salary = 5000 where login = 'bo'`);

    await system.endput(`
      update users set email = 'ana@example.com' where (team, login) = (1, 'ana');
      delete from users where (team, login) = (2, 'bo');
      insert into users (team, login) values (3, 'test'), (5000000000, 'unfit');
      insert into tags values (1, 'filtered'); update tags set name = null where id = 3`);
    const tables = ['users', 'tags'];
    const foundWith = (email: string, name: string) => [
      ...[`public.tags different 3${name}`, 'public.tags surplus 1'],
      ...[`public.users different 1/ana${email}`, 'public.users missing 2/bo', 'public.users surplus 3/test'],
    ];
    expect(await verifyThroughApi({ tables })).toMatchObject({
      code: 1,
      found: [...foundWith('', ''), 'public.users surplus 5000000000/unfit'],
    });
    expect(
      await system.endput(
        `select kind, result -> 'surplus' as surplus from ingestion.verifications where table_name = 'public.users' order by 1`,
      ),
    ).toEqual([
      { kind: 'search', surplus: 0 },
      { kind: 'users', surplus: 2 },
    ]);
    await system.endput(`delete from users where login = 'unfit'`);
    const repair = async () =>
      expect(await verify({ tables, repair: true })).toMatchObject({ code: 0, found: foundWith(' email', ' name') });
    expect(await rerunBy(repair)).toEqual([]);
    await untilBalance(true);
  });

  test('a rerun processes the unchanged rows of one kind once more, whichever of their later versions arrives', async () => {
    const republish = (body: object) => call(source, 'POST', '/v0/rows/republish', { table: 'public.users', ...body });
    const republishAll = (options: { kind?: string; rerun?: boolean }) =>
      runRepublish(env, configWith(undefined), { table: 'users', wait: true, ...options }, 180_000);
    for (const [body, message] of [
      [{ rerun: true }, 'Name the one to rerun: users, search'],
      [{ kind: 'serch' }, 'Its kinds are: users, search'],
      [{ from: ['one'] }, 'does not fit the key of public.users, which is (team, login)'],
      [{ to: ['1', 'a', 'b'] }, 'more values than the key'],
    ] as const)
      expect(await republish(body)).toMatchObject({
        status: 400,
        body: { message: expect.stringContaining(message) as string },
      });

    // The messages of the request never arrive, so only those of a plain snapshot can make the handler run.
    await consumer.stop();
    const range = ['--from', '1', '--from', 'bo', '--to', '2'];
    expect(await command('republish', 'users', '--kind', 'search', '--rerun', ...range)).toEqual({
      code: 0,
      text: 'Source shop will publish 5 rows of public.users again, and search will process them again.\n',
    });
    await eventually(async () => expect(await inSource('select from ingestion.changes_public_users')).toEqual([]));
    const purged = await withChannel(env.RABBITMQ_URL ?? '', (channel) => channel.purgeQueue('lane_search'));
    expect(purged.messageCount).toBeGreaterThan(0);
    await startConsumer();
    await system.endput(`update users set email = 'damaged' where team = 1;
      update ingestion.messages set state = 'discarded', died_at = now(), reason = 'invalid_message'
       where message_id = (select message_id from indexed where entry = '2/bo')`);
    expect(await rerunBy(() => republishAll({}))).toEqual(['1/bo', '1/test', '2/ana', '2/test']);
    expect(await system.endput(`select from users where email = 'damaged'`)).toHaveLength(2);

    const rewrite = async () =>
      expect(await republishAll({ kind: 'users', rerun: true })).toMatchObject({
        kinds: ['users'],
        rows: 9,
        waited_for: null,
        dead: 0,
      });
    expect(await rerunBy(rewrite)).toEqual([]);
    expect(await system.endput(`select from users where email = 'damaged'`)).toEqual([]);
    expect(await system.endput(`select kind from ingestion.messages where state = 'discarded'`)).toEqual([
      { kind: 'search' },
    ]);
    await untilBalance(true);
  });

  test('a new column only makes those rows of a handler differ in which it has a value', async () => {
    await inSource('alter table reminders add phone text, add fax text');
    await unnoticed('reminders', `update reminders set fax = '555' where id = md5('3')::uuid`);
    const found = ['public.reminders different eccbc87e-4b5c-e2fe-2830-8fd9f2a7baf3'];
    expect(await verify({ tables: ['reminders'] })).toMatchObject({ code: 1, found });
    await unnoticed('reminders', 'update reminders set fax = null');
    expect(await verify({ tables: ['reminders'] })).toMatchObject({ code: 0, tables: [{ in_flight: 0 }] });
  });

  test('a change that a consumer or a queue holds is not reported, but one that the broker has dropped is', async () => {
    const { token } = await logIn(storefront);
    const untilPublished = () =>
      eventually(async () => expect(await inSource('select from ingestion.changes_public_items')).toEqual([]));
    expect((await call(storefront, 'POST', '/v0/lanes/copies/pause', undefined, token)).status).toBe(200);
    await eventually(() => expect(consumer.logLines().join()).toContain('the lane was paused'));
    await inSource(`insert into items values (9002, 'held')`);
    await untilPublished();
    await eventually(async () => expect(await messagesIn(env.RABBITMQ_URL ?? '', 'lane_copies')).toBe(0));
    const held = { in_flight: 1, waited_for: 'a consumer has not finished earlier messages of lane copies' };
    expect(await verify({ tables: ['items'] }, 1)).toMatchObject({ code: 0, found: [], tables: [held] });

    await consumer.stop();
    await inSource(`update items set name = 'queued' where id = 30`);
    await untilPublished();
    const queued = { in_flight: 2, waited_for: 'no consumer reads lane copies' };
    expect(await verify({ tables: ['items'] })).toMatchObject({ code: 0, found: [], tables: [queued] });

    await withChannel(env.RABBITMQ_URL ?? '', (channel) => channel.purgeQueue('lane_copies'));
    await call(storefront, 'POST', '/v0/lanes/copies/resume', undefined, token);
    await startConsumer();
    const found = ['public.items different 30 name', 'public.items missing 9002'];
    expect(await verify({ tables: ['items'], repair: true })).toMatchObject({ code: 0, found });
    await expectEqualItems();
    await untilBalance(true);
  });

  test('while the application writes, exactly the damaged rows are reported', async () => {
    await system.endput(`update items set name = 'damaged' where id = 8500`);
    await unnoticed('items', `update items set name = 'unnoticed' where id = 8600`);
    const done = new AbortController();
    const writing = (async () => {
      for (let n = 0; !done.signal.aborted; n += 1)
        await inSource(`
          update items set name = case name when 'on' then 'off' else 'on' end where id in (40, 7000, ${5501 + (n % 2000)});
          ${n % 2 === 0 ? 'insert into items values (9500), (9501) on conflict do nothing' : 'delete from items where id >= 9500'}`);
    })();
    const report = await verify({ tables: ['items'] }).finally(() => done.abort());
    await writing;
    expect(report.found).toEqual(['public.items different 8500 name', 'public.items different 8600 name']);
    expect(await verify({ repair: true })).toMatchObject({ code: 0 });
    await eventually(expectEqualItems);
  });

  test('a dead letter is a difference that the books account for', async () => {
    await inSource(`update items set name = 'refused' where id = 50`);
    const dead = `select from ingestion.messages where state = 'dead' and kind = 'items'`;
    await eventually(async () => expect(await system.endput(dead)).toHaveLength(1));
    expect((await verify({ tables: ['items'] })).found).toEqual(['public.items different 50 name (dead)']);
    await untilBalance(true);
    await system.endput('alter table items drop constraint items_name_check');
    expect(await verify({ repair: true })).toMatchObject({ code: 0 });
    await expectEqualItems();
  });

  test('rows that cannot arrive are not called equal, and keep a known difference on record', async () => {
    await system.endput(`update items set name = 'damaged' where id = 60`);
    expect(await verify({ tables: ['items'] })).toMatchObject({ code: 1 });
    await system.endput(`
      create function broken() returns trigger language plpgsql as 'begin perform from no_such_table; return new; end';
      create trigger broken before update on items for each row execute function broken()`);
    const blocked = expect.stringContaining('its messages wait for table public.items') as string;
    await inSource(`update items set name = 'blocked' where id = 60`);
    await eventually(async () => {
      expect((await call(storefront, 'GET', '/v0/balance')).body).toMatchObject({
        queues: { held: [{ lane: 'copies' }] },
      });
    });
    expect(await verify({ tables: ['items'] })).toMatchObject({ code: 2, found: [], tables: [{ problem: blocked }] });
    await untilBalance(false);
    await system.endput('drop trigger broken on items');
    await eventually(expectEqualItems);

    await source.stop();
    await inSource(`update notes set body = 'later' where code = 'code 3'`);
    const waiting = { in_flight: 1, waited_for: 'source shop is not publishing' };
    expect(await verify({ tables: ['notes'] })).toMatchObject({ code: 0, found: [], tables: [waiting] });
    source = await startSource({ ...env, SYSTEM: 'shop', HTTP_PORT: String(source.port) }, true, PROJECT);
    await eventually(async () => expect(await system.endput(`select from notes where body = 'later'`)).toHaveLength(1));
    expect(await verify({ tables: ['items', 'notes'] })).toMatchObject({ code: 0, tables: [{}, { in_flight: 0 }] });
    await untilBalance(true);
  });

  test('a table that cannot be compared is named, and keeps its known differences', async () => {
    await system.endput(`delete from notes where code = 'code 2'`);
    expect(await verify({ tables: ['notes'] })).toMatchObject({ code: 1 });
    await system.endput('alter table notes rename body to renamed');
    const { code, tables } = await verify({ tables: ['items', 'notes', 'reminders'] });
    expect(tables.map(({ problem }) => problem)).toEqual([
      null,
      expect.stringContaining('no column body in public.notes'),
      null,
    ]);
    expect(code).toBe(2);
    await untilBalance(false);
    await system.endput('alter table notes rename renamed to body');
    expect(await verify({ repair: true })).toMatchObject({ code: 0, found: ['public.notes missing 2/code 2'] });
  });

  test('a storefront finds a truncated table in the background, through the API of the source', async () => {
    await system.endput('truncate notes');
    await storefront.stop();
    storefront = await startStorefront({ ...env, VERIFY_INTERVAL: '1s' }, true, undefined, PROJECT);
    const untilMetric = (value: number) =>
      eventually(async () => {
        const metrics = await (await fetch(`${storefront.url}/metrics`)).text();
        expect(metrics).toContain(
          `storefront_table_differences{system="shop",table="public.notes",kind="notes"} ${value}\n`,
        );
      });
    await untilMetric(699);
    await untilBalance(false);
    expect(await verify({ repair: true, tables: ['notes'] })).toMatchObject({ code: 0 });
    expect(await system.endput('select from notes')).toHaveLength(699);
    await untilMetric(0);
    await untilBalance(true);

    // Any client of the API could guess short values from the digests of single columns.
    const question = { table: 'public.items', forms: ['text', 'text', 'text', 'text'], keys: [['1']] };
    expect((await call(source, 'POST', '/v0/verify/inspect', question)).body).toMatchObject({
      rows: [{ key: ['1'], columns: null }],
    });
  });
});

test('a restored destination gets the current prices of orders from before 1.2.0, and loses those that were deleted', async ({
  onTestFinished,
}) => {
  const system = await createSharedSystem({ sources: 1, env: { PUBLISH: 'continuously' } });
  onTestFinished(() => system.stop());
  const [source] = await Promise.all([system.embedSource(0), system.embedConsumer()]);
  const storefront = await system.embedStorefront();
  const inSource = (text: string) => queryOnce(system.urls.sources[0] ?? '', text);
  await inSource(
    `insert into orders (product, price, created_at) select 'tea', price, '2026-01-16 17:51:41.88+00' from unnest(array[1, 2, 3, 0, 0, 0]) price`,
  );
  const states = `select string_agg(state, ' ' order by state) as states from ingestion.messages`;
  await eventually(async () =>
    expect(await system.endput(states)).toEqual([{ states: 'dead dead dead stored stored stored' }]),
  );
  // An operator corrects one of the dead letters.
  const [letter] = await system.endput<{ id: string; body: { order: object } }>(
    `select message_id as id, convert_from(body, 'UTF8')::json as body from ingestion.message_bodies where convert_from(body, 'UTF8') ~ '"id":6'`,
  );
  const edit = { cycle: 0, body: { ...letter?.body, order: { ...letter?.body.order, price: '6' } } };
  await call(storefront, 'POST', `/v0/dead-letters/${letter?.id ?? ''}/edit`, edit, (await logIn(storefront)).token);
  await eventually(async () => expect(await system.endput('select from orders')).toHaveLength(4));

  await system.endput('update ingestion.messages set version = null, content = null');
  await inSource(
    withoutPublishing('orders', 'update orders set price = 20 where id = 2; delete from orders where id in (3, 4)'),
  );
  const env = {
    DESTINATION_DATABASE_URL: system.urls.endput,
    RABBITMQ_URL: system.urls.rabbitmq,
    SOURCE_API_URLS: `${system.systemName(0)}=${source.url}`,
  };
  expect(await verifyWith(env, { kinds: kindsOf(order), sources: {} }, { repair: true })).toMatchObject({
    code: 0,
    found: [
      'public.orders different 2/2026-01-16 17:51:41.88+00 price',
      'public.orders surplus 3/2026-01-16 17:51:41.88+00',
      'public.orders surplus 4/2026-01-16 17:51:41.88+00',
    ],
    tables: [{ overruled: 1 }],
  });
  const prices = await system.endput(`select string_agg(price::text, ' ' order by source_id) as prices from orders`);
  expect(prices).toEqual([{ prices: '1.00 20.00 3.00 6.00' }]);
  await eventually(async () =>
    expect((await call(storefront, 'GET', '/v0/balance')).body).toMatchObject({ balanced: true }),
  );
});
