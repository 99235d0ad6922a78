import { expect, test } from 'vitest';
import { settle } from '../../db/destination/messages/settle.ts';
import { FEWEST_COPIED } from '../../db/destination/sinks/copy-rows.ts';
import { isDatabaseError } from '../../db/errors.ts';
import { rowsOf } from '../../db/pool.ts';
import { ALL_SINKS } from '../../tables/copy/write.ts';
import { postgresUrl } from '../../test/harness/context.ts';
import { queryOnce } from '../../test/harness/databases.ts';
import { deliveryOf } from '../../test/harness/deliveries.ts';
import { TRUST } from '../../test/harness/fake-broker.ts';
import { openCopies } from './copies.fixture.ts';
import { readDelivery } from '../broker/deliveries.ts';
import { successOf } from '../tasks/waiting-copies.ts';

type Copies = Awaited<ReturnType<typeof openCopies>>;

async function expectEqual(copies: Copies): Promise<void> {
  await copies.catchUp();
  expect(await copies.unfinished()).toEqual([]);
  expect(await copies.inDestination()).toEqual(await copies.inSource());
}

/** Runs each change in the source, and expects an equal copy after it. */
async function expectEqualAfter(copies: Copies, ...changes: string[]): Promise<void> {
  for (const change of changes) {
    await copies.source.query(change);
    await expectEqual(copies);
  }
}

test('a foreign key deletes or changes no row that the source still has', async () => {
  const copies = await openCopies(`
    create table customers (id int primary key, email text not null unique);
    create table carts (id int primary key, customer int not null references customers on update cascade on delete cascade);
    create table lines (id int primary key, cart int not null references carts on delete cascade);
    create table notes (id int primary key, customer int default 1 references customers on update cascade on delete set default,
                        email text references customers (email) on update cascade on delete set null)`);
  await expectEqualAfter(
    copies,
    `insert into customers values (1, 'ana'), (2, 'ana2'), (3, 'bo'); insert into carts values (10, 1), (20, 2), (30, 3);
     insert into lines values (100, 10), (200, 20), (300, 30); insert into notes values (1, 2, 'ana2'), (2, 3, 'ana')`,
    'update carts set customer = 1 where customer = 2; delete from customers where id = 2',
    'update customers set id = 4 where id = 3',
    // The note is the same afterwards, so it is not published.
    `update customers set email = 'old' where id = 1; update customers set email = 'ana' where id = 4; update notes set email = 'ana' where id = 2;
     update customers set email = 'new' where id = 4`,
    `update customers set email = email || '!'; update customers set email = case id when 1 then 'new' else 'old' end`,
    // The notes refer to the address, which stays.
    'update customers set id = 5 where id = 4',
    'delete from notes; delete from customers',
  );
});

test('a deletion that would cascade into a copy waits and says why, while one into another table goes through', async () => {
  const copies = await openCopies(`
    create table parents (id int primary key); create table children (id int primary key, parent int references parents on delete cascade)`);
  await expectEqualAfter(copies, 'insert into parents values (1), (2)');
  await copies.destination.query(`
    create table public.derived (parent int references parents on delete cascade);
    insert into children values (1, 1); insert into public.derived values (2)`);
  await copies.source.query('delete from parents');
  await copies.catchUp();
  expect(await copies.unfinished()).toMatchObject([
    { state: 'waiting', error: expect.stringContaining('rows of table app.children still refer to it') as string },
  ]);
  const text =
    'select (select count(*)::int from children) as children, (select count(*)::int from public.derived) as derived';
  expect(await rowsOf(copies.destination, text)).toEqual([{ children: 1, derived: 0 }]);
});

test('chains and cycles that span many batches are stored and deleted, and each row fires its trigger once', async () => {
  const copies = await openCopies(`
    create table chain (id int primary key, next int references chain);
    create table ring (id int primary key, next int not null references ring deferrable initially deferred)`);
  await copies.destination.query(`
    create table public.fired (id int);
    create function public.note() returns trigger language plpgsql as 'begin insert into public.fired values (new.id); return null; end';
    create trigger note after insert or update on chain for each row execute function public.note()`);
  await expectEqualAfter(
    copies,
    `insert into chain select n, nullif(n + 1, 201) from generate_series(1, 200) n;
     insert into ring select n, n % 50 + 1 from generate_series(1, 50) n`,
    'delete from chain; delete from ring',
  );
  expect((await copies.destination.query('select from public.fired')).rowCount).toBe(200);
});

test('unique values move between rows', async () => {
  const copies = await openCopies(`
    create table users (id int primary key, email varchar(20) not null check (email like '%@%'), rank int not null unique check (rank > 0),
                        code int unique, is_main boolean not null default false);
    create unique index on users (lower(email)); create unique index on users (is_main) where is_main;
    create table posts (id int primary key, code int references users (code))`);
  await expectEqualAfter(
    copies,
    `insert into users select n, n || '@a', n, n, n = 30 from generate_series(1, 30) n; insert into posts values (1, 5)`,
    'update users set rank = rank + 100; update users set rank = rank - 99',
    `update users set email = 'x' || email, rank = rank + 100; update users set email = (31 - id) || '@A', rank = 31 - id`,
    'update users set code = null where id < 3; update users set code = 3 - id where id < 3',
    'update users set is_main = false; update users set is_main = true where id = 1',
    'update users set id = 99 where id = 5',
  );
});

test('identity and generated columns outside the key are copied, and the sequence stays where it is', async () => {
  const copies = await openCopies(`
    create table items (code text primary key, number int generated always as identity, price int, doubled int generated always as (price * 2) stored);
    create table tags (id int primary key, item text references items on delete cascade)`);
  await expectEqualAfter(
    copies,
    `insert into items (code, price) values ('a', 1), ('b', 2); insert into tags values (1, 'a')`,
    'update items set price = price + 1',
    `delete from items where code = 'a'; insert into items (code, price) values ('a', 7); insert into tags values (1, 'a')`,
  );
  expect(await rowsOf(copies.destination, `select nextval('items_number_seq')::int`)).toEqual([{ nextval: 1 }]);
});

test('a row that the destination rejects holds up only the rows that need it', async () => {
  const copies = await openCopies('create table nodes (id int primary key, next int references nodes)');
  await copies.destination.query('alter table nodes add check (id <> 2)');
  await copies.source.query('insert into nodes values (1, 2), (2, 1), (3, 4), (4, 3), (5, 6), (6, null)');
  await copies.catchUp();
  expect((await copies.unfinished()).map(({ state }) => state)).toEqual(['waiting', 'dead']);
  expect((await copies.inDestination())['app.nodes']).toHaveLength(4);
});

test('a row that has died of waiting is stored once its parent arrives, unless its lane is paused', async () => {
  const copies = await openCopies('create table nodes (id int primary key, next int references nodes)', {
    retries: true,
  });
  const { broker, pool } = copies;
  await copies.source.query('insert into nodes values (1, 2), (2, null)');
  const changes = await copies.changes();
  changes.slice(0, 1).forEach(broker.publish);
  await copies.catchUp();
  expect(await copies.unfinished()).toMatchObject([{ state: 'dead' }]);
  await pool.query(`insert into ingestion.lanes (name, paused_at, kinds) values ('primary', now(), '{app.nodes}')`);
  changes.slice(1).forEach(broker.publish);
  await copies.catchUp();
  expect(await copies.unfinished()).toMatchObject([{ state: 'dead' }]);
  await pool.query('update ingestion.lanes set paused_at = null');
  await expectEqual(copies);
});

const SHOP = `
  create table stores (id int primary key, manager int not null, code text not null unique);
  create table staff (id int primary key, store int not null references stores on update cascade deferrable initially deferred,
                      boss int references staff on update cascade on delete set null);
  alter table stores add foreign key (manager) references staff on update cascade deferrable initially deferred;
  create table customers (id int primary key, email text not null unique, last_cart int, number int generated always as identity);
  create table carts (id int primary key, customer int not null references customers on update cascade on delete cascade,
                      store text references stores (code) on update cascade on delete set null);
  alter table customers add foreign key (last_cart) references carts on update cascade on delete set null;
  create table lines (cart int references carts on update cascade on delete cascade, n int, amount int, primary key (cart, n));
  create table payments (id int primary key, customer int) partition by range (id);
  create table early partition of payments for values from (minvalue) to (10); create table late partition of payments default;
  alter table early add foreign key (customer) references customers on update cascade on delete restrict`;

/** Each `?` becomes a small random number, and `#` and `%` stand for the same number each. `any` picks the key of a row. */
const any = (table: string) => `(select id from ${table} order by md5(id || ' ?') limit 1)`;
/** Stores never reuse a key, because their codes would then pass between existing rows while carts refer to them. */
const FRESH = `(select nextval('public.fresh'))`;
const CHANGES = [
  `insert into stores values (${FRESH}, %, 'code ' || ${FRESH}); insert into staff values (%, (select max(id) from stores), ${any('staff')})`,
  `insert into staff values (?, ${any('stores')}, ${any('staff')})`,
  `update staff set boss = ${any('staff')} where id = ${any('staff')}`,
  `update stores set manager = ${any('staff')}, code = 'code ' || ${FRESH} where id = ${any('stores')}`,
  `update stores set id = ${FRESH} where id = (select min(id) from stores)`,
  'delete from staff where store = (select min(id) from stores); delete from stores where id = (select min(id) from stores)',
  `insert into customers values (#, 'mail ?'); insert into carts values (%, #, (select max(code) from stores));
   update customers set last_cart = % where id = #; insert into lines values (%, 1, ?), (%, 2, ?)`,
  `insert into carts values (#, ${any('customers')}, (select min(code) from stores)); insert into lines values (#, 1, ?)`,
  `update customers set email = 'mail ?' where id = ${any('customers')}`,
  `update carts set customer = ${any('customers')} where customer = #; delete from customers where id = #`,
  `insert into payments values (?, ${any('customers')})`,
  'delete from payments where id < ?',
  ...['staff', 'customers', 'carts'].map((table) => `update ${table} set id = ? where id = ${any(table)}`),
  ...['staff', 'customers', 'carts'].map((table) => `delete from ${table} where id = ${any(table)}`),
];

const SEED = Number(process.env.TEST_SEED ?? 0);

test.each([SEED + 1, SEED + 2])(
  'random changes that reach several crashing consumers in any order leave an equal copy (seed %i)',
  async (seed) => {
    let state = seed * 7_919;
    const random = (below: number) => (state = (state * 48_271) % 2_147_483_647) % below;
    const copies = await openCopies(SHOP);
    const { source, broker } = copies;
    await source.query('create sequence public.fresh');
    const late: Awaited<ReturnType<Copies['changes']>> = [];
    for (let round = 1; round <= 12; round += 1) {
      for (let n = 0; n < 25; n += 1) {
        const change = (CHANGES[random(CHANGES.length)] ?? '')
          .replaceAll('#', String(random(20)))
          .replaceAll('%', String(random(20)))
          .replaceAll('?', () => String(random(20)));
        await source.query(change).catch((error: unknown) => {
          if (!isDatabaseError(error) || !error.code?.startsWith('23')) throw error;
        });
      }
      late.push(...(await copies.changes()));
      const isLast = round % 4 === 0;
      while (late.length > (isLast ? 0 : 8)) late.splice(random(late.length), 1).forEach(broker.publish);
      await Promise.all([broker.consume({ killedAt: 5 + random(60) }), broker.consume(), copies.search()]);
      if (isLast) await expectEqual(copies);
    }
    expect(broker.deadLetters.length).toBe(0);
    expect(broker.tooEarly).toEqual([]);
  },
);

/** Types, and values that are easily changed on their way. */
const VALUES: Record<string, string[]> = {
  money: ['1234.56', '-92233720368547758.08'],
  'money[]': [`'{{1234.5,NULL},{-0.01,7}}'::numeric[]`],
  price: ['1234.56'],
  'price[]': [`'{1234.56}'::numeric[]`],
  document: [`'{"a": [1.0, null]}'`],
  json: [`'null'`, `'"text"'`, `' {"a":1, "a":2}'`],
  jsonb: [`'null'`, `'"{}"'`, `'12345678901234567890.10'`],
  'jsonb[]': [`array['null', '{"a": 1}', null]`],
  'text[]': [`'[0:2]={NULL,"NULL",""}'`],
  xml: [`xmlparse(content 'a <b/> c')`],
  float8: [`'-0'`, `'0.1'::float8 + '0.2'`, `'NaN'`, `'5e-324'`],
  float4: [`'16777217'`, `'-Infinity'`],
  numeric: [`'1.500'`, `'NaN'`],
  date: [`'0003-02-01'`, `'0044-03-15 BC'`, `'infinity'`],
  timestamptz: [`'1850-01-02 03:04:05.678901+01'`],
  timetz: [`'24:00+05:45'`],
  interval: [`'-1 year +2 days -03:00'`, `'-1 day +02:00'`, `'-1 month -2 days'`],
  tstzmultirange: [`'{[2020-01-02,2020-03-04)}'`],
  bytea: [`'\\x005c27ff'`],
  'char(4)': [`'a'`],
  bpchar: [`'a  '`],
  '"char"': [`''`, `'\\351'`],
  'bit(3)': [`B'010'`],
  varbit: [`B''`],
  inet: [`'10.0.0.1'`],
  point: [`'(-0,0.1)'`],
  tsvector: [`'a:1A ''b c'':2'`],
  regclass: [`'app.everything'`, `'-'`],
  'regtype[]': [`'{app.price,int4}'`],
  regproc: [`'now'`],
  regconfig: [`'english'`],
};

test('values are copied exactly, whatever the settings of the two databases', async () => {
  const types = Object.keys(VALUES);
  const copies = await openCopies(
    `create domain price as money; create domain document as jsonb check (jsonb_typeof(value) = 'object');
     create table everything (id int primary key, ${types.map((type, n) => `c${n} ${type}`).join()})`,
    {
      settings: [
        ...[`datestyle to 'SQL, DMY'`, 'intervalstyle to sql_standard', `timezone to 'Asia/Kathmandu'`],
        ...['extra_float_digits to -5', 'bytea_output to escape', 'xmloption to document', 'array_nulls to off'],
      ],
    },
  );
  const { source, destination } = copies;
  const rows = [0, 1, 2, 3].map(
    (id) => `(${id}, ${types.map((type) => `(${VALUES[type]?.[id] ?? 'null'})::${type}`).join()})`,
  );
  // The second change makes the consumer update the rows.
  for (const change of [
    `insert into everything values ${rows.join()}`,
    'update everything set id = id + 10; update everything set id = 13 - id',
  ]) {
    await expectEqualAfter(copies, change);
    const text = 'select t::text from everything t order by id';
    expect(await rowsOf(destination, text)).toEqual(await rowsOf(source, text));
  }
});

test('COPY stores the same values, and leaves tables that already have the rows to an ordinary statement', async () => {
  const types = Object.keys(VALUES).filter((type) => !/money|price/.test(type));
  const copies = await openCopies(
    `create domain price as money; create domain document as jsonb check (jsonb_typeof(value) = 'object'); create type mood as enum ('a\b');
     create table everything (id int generated always as identity primary key, twice int generated always as (id * 2) stored, mood mood[],
                              "a ""note" text, ${types.map((type, n) => `c${n} ${type}`).join()});
     create table filled (id int primary key, name text); create table indexless (id int primary key, name text)`,
    { settings: ['xmloption to document', 'array_nulls to off'], options: {} },
  );
  const { source, destination, pool, kinds } = copies;
  await destination.query(`
    alter table indexless drop constraint indexless_pkey; insert into filled values (7, 'old'); insert into indexless values (7, 'old');
    create table public.statements (text text);
    create function public.note() returns trigger language plpgsql as 'begin insert into public.statements values (current_query()); return null; end';
    create trigger note after insert on everything execute function public.note()`);
  const rows = Array.from({ length: FEWEST_COPIED }, (_, n) => {
    const values = types.map((type) => `(${VALUES[type]?.[n % 4] ?? 'null'})::${type}`);
    return `(default, default, array['a\b'::mood], E'\\N\t\r\n\\.\n', ${values.join()})`;
  });
  await source.query(`
    insert into everything values ${rows.join()}; insert into filled select id, 'new' from everything; insert into indexless table filled`);
  // The fake broker delivers too few messages at a time.
  const messages = (await copies.changes()).flatMap(({ body, type, headers, userId }) =>
    readDelivery(deliveryOf(body, { type, headers, userId }), kinds, TRUST.sources).members.flatMap(
      ({ message }) => message ?? [],
    ),
  );
  for (const { name } of kinds.values()) {
    const attempts = messages.flatMap((message) => (message.kind === name && successOf(message, kinds)) || []);
    expect(await settle(pool, attempts, { kinds, sinks: ALL_SINKS })).toHaveLength(FEWEST_COPIED);
  }
  expect(await copies.inDestination()).toEqual(await copies.inSource());
  expect((await destination.query('select from indexless')).rowCount).toBe(FEWEST_COPIED);
  expect(await rowsOf(destination, 'select left(text, 4) as command from public.statements')).toEqual([
    { command: 'copy' },
  ]);
});

test('amounts of money are the same in a destination with another locale, if de_DE.UTF-8 is installed', async ({
  skip,
}) => {
  const locale = `lc_monetary to 'de_DE.UTF-8'`;
  await queryOnce(postgresUrl(), `set ${locale}`).catch(() => skip('needs the locale de_DE.UTF-8'));
  const schema =
    'create domain price as money; create table prices (id int primary key, a money, b money[], c price, d price[])';
  await expectEqualAfter(
    await openCopies(schema, { settings: [locale] }),
    `insert into prices values (1, 1234.56, '{1234.5,NULL}', 0.5, '{-7.25}')`,
  );
});

test.each([
  ['numeric', '1.005', 'money', 'column value of table app.narrow would round the amount'],
  ['text', 'long', 'varchar(3)', 'value too long'],
])('a %s value %s that does not fit into %s becomes a dead letter', async (from, value, to, error) => {
  const copies = await openCopies(`create table narrow (id int primary key, value ${from})`);
  await copies.destination.query(`alter table narrow alter value type ${to}`);
  await copies.source.query('insert into narrow values (1, $1)', [value]);
  await copies.catchUp();
  expect(await copies.unfinished()).toMatchObject([{ state: 'dead', error: expect.stringContaining(error) as string }]);
});
