import { expect, onTestFinished, test, vi } from 'vitest';
import { copyOf } from '../../../messages/source-table.ts';
import type { TableKind } from '../../../messages/message-kind.ts';
import type { Attempt } from '../../../messages/message.ts';
import { checkRow } from '../../../messages/row.ts';
import { openEndput } from '../../../test/harness/databases.ts';
import { inTransaction } from '../../pool.ts';
import { runTogether } from '../../together.ts';
import { FEWEST_COPIED } from './copy-rows.ts';
import { ALL_SINKS } from '../../../tables/copy/write.ts';

const { pool } = await openEndput();
const ID = '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a55';

const attemptOf = (key: Record<string, string>, outcome: object): Attempt =>
  ({ message: { messageId: ID, state: 'new', version: { key: JSON.stringify(key) } }, outcome }) as unknown as Attempt;
const stored = (kind: TableKind, key: Record<string, string>, data: object) =>
  attemptOf(key, { state: 'stored', kind, row: { ...key, ...data } });
const deleted = (kind: TableKind, key: Record<string, string>) =>
  attemptOf(key, { state: 'deleted', kind, deletion: { isFollowed: true, key } });
const store = (...attempts: Attempt[]) =>
  inTransaction(pool, async (client) => {
    const plan = ALL_SINKS.plan(attempts, { kinds: new Map() });
    await plan.write(client, await runTogether(client, plan.checks));
  });

test('copies keep the values of generated keys, of JSON, and of a column called message_id', async () => {
  await pool.query(
    'create table copies (id int generated always as identity primary key, message_id text, "Data" jsonb, price numeric(9, 2))',
  );
  const kind = copyOf({ columns: ['message_id', 'Data', 'price'] })('copies');
  const data = { message_id: 'mine', Data: '{"a": [1]}', price: '1.50' };
  await store(stored(kind, { id: '7' }, data), stored(kind, { id: '8' }, data));
  await store(stored(kind, { id: '7' }, { ...data, Data: null }), deleted(kind, { id: '8' }));
  expect((await pool.query('select * from copies')).rows).toEqual([
    { id: 7, message_id: 'mine', Data: null, price: '1.50' },
  ]);
});

test('rows are stored and deleted in a table whose domains forbid nulls, also after its columns have changed', async () => {
  await pool.query(`
    create domain required as text not null;
    create table people (id int primary key, old int, email required, team required default 'none')`);
  const kind = copyOf({ columns: ['email'] })('people');
  for (const change of ['drop column old', `add column city required default 'unknown'`, 'drop column city']) {
    await store(stored(kind, { id: '1' }, { email: 'ana' }), stored(kind, { id: '2' }, { email: 'ben' }));
    await store(deleted(kind, { id: '2' }));
    expect((await pool.query('select * from people')).rows).toMatchObject([{ id: 1, email: 'ana', team: 'none' }]);
    await pool.query(`alter table people ${change}`);
  }
  await expect(store(stored(kind, { id: '3' }, { email: null }))).rejects.toThrow('does not allow null values');
});

test('a copy is refused if its table lacks a column of the key', async () => {
  await pool.query('create table keyless (name text)');
  const kind = copyOf({ columns: ['name'] })('keyless');
  await expect(store(stored(kind, { id: '7' }, { name: 'a' }))).rejects.toMatchObject({ code: 'ROW_LEFT_OUT' });
});

test('a deletion removes the row that its message has stored, even if the kind finds rows by a key of its own', async () => {
  await pool.query('create table keyed (message_id uuid, name text)');
  const kind = { name: 'keyed', table: 'keyed', columns: ['name'], key: ['name'] } as unknown as TableKind;
  await store(stored(kind, { name: 'a' }, {}));
  await store(deleted(kind, { id: '7' }));
  expect((await pool.query('select from keyed')).rowCount).toBe(0);
});

test('tables are written in the order in which their source published them', async () => {
  await pool.query('create table parents (id int primary key); create table children (id int references parents)');
  const rowOf = (table: string, number: number) => {
    const attempt = stored(copyOf({ columns: [] })(table), { id: '1' }, {});
    Object.assign(attempt.message.version ?? {}, { number });
    return attempt;
  };
  await store(rowOf('children', 2), rowOf('parents', 1));
  expect((await pool.query('select id from children')).rows).toEqual([{ id: 1 }]);
});

/** Stores the same row several times. Resolves with what the table contains, or with the code of the error. */
async function storeRepeatedly(count: number, value: unknown) {
  const kind = { name: 'many', table: 'many', columns: ['value'] } as unknown as TableKind;
  const attempt = {
    message: { messageId: ID },
    outcome: { state: 'stored', kind, row: checkRow({ value }, kind) },
  } as unknown as Attempt;
  await pool.query('truncate many');
  return store(...Array.from({ length: count }, () => attempt)).then(
    async () => {
      const text = 'select message_id, value::text, count(*) / $1::float8 as share from many group by 1, 2';
      return (await pool.query<object>(text, [count])).rows;
    },
    (error: unknown) => (error as { code: string }).code,
  );
}

const DOCUMENT = '{"id": 820982911946154508}';
const TIME = new Date('2026-03-01T12:00:00.123Z');

test.each<[string, [unknown, unknown][]]>([
  [
    'jsonb',
    [
      [{ id: 820982911946154508n }, DOCUMENT],
      [DOCUMENT, DOCUMENT],
      [[1, { at: TIME }], '[1, {"at": "2026-03-01T12:00:00.123Z"}]'],
      [' []', '[]'],
      ['{not JSON', '"{not JSON"'],
      ['12', '"12"'],
      [null, null],
    ],
  ],
  [
    'document',
    [
      [DOCUMENT, DOCUMENT],
      [{ a: '{}' }, '{"a": "{}"}'],
    ],
  ],
  [
    'document[]',
    [
      [[{ a: 1 }, '[2]', null], '{"{\\"a\\": 1}",[2],NULL}'],
      ['{}', '{}'],
    ],
  ],
  [
    'float8',
    [
      [NaN, 'NaN'],
      [Infinity, 'Infinity'],
      [-Infinity, '-Infinity'],
    ],
  ],
  ['float8[]', [[[[NaN], [1.5]], '{{NaN},{1.5}}']]],
  ['int8', [[820982911946154508n, '820982911946154508']]],
  ['numeric', [[{ toJSON: () => '1.50' }, '1.50']]],
  ['interval', [[{ toPostgres: () => '2 days' }, '2 days']]],
  [
    'bytea',
    [
      [Buffer.from([0, 255]), '\\x00ff'],
      [new Uint8Array([1, 2, 3]).subarray(1), '\\x0203'],
    ],
  ],
  ['bytea[]', [[[Buffer.from([1])], '{"\\\\x01"}']]],
  [
    'text',
    [
      [Buffer.from('é'), 'é'],
      [{ a: 1 }, '{"a":1}'],
      ['{"a":  1}', '{"a":  1}'],
    ],
  ],
  ['measure', [[{ id: 820982911946154508n, ratio: NaN }, '(820982911946154508,NaN)']]],
])('a column of type %s stores what pg accepts, in one row and in many', async (type, values) => {
  await pool.query(`
    drop table if exists many; drop domain if exists document; drop type if exists measure;
    create domain document as jsonb; create type measure as (id int8, ratio float8);
    create table many (message_id uuid, value ${type})`);
  for (const [given, value] of values)
    for (const count of [1, FEWEST_COPIED])
      expect(await storeRepeatedly(count, given)).toEqual([{ message_id: ID, value, share: 1 }]);
});

test.each(['timestamptz', 'timestamp', 'date', 'date[]'])(
  'a Date in a column of type %s is stored as by pg',
  async (type) => {
    vi.stubEnv('TZ', 'Pacific/Chatham');
    onTestFinished(() => void vi.unstubAllEnvs());
    const given = type === 'date[]' ? [TIME] : TIME;
    await pool.query(`drop table if exists many; create table many (message_id uuid, value ${type})`);
    const { rows } = await pool.query<object>(`select $1::${type}::text as value`, [given]);
    for (const count of [1, FEWEST_COPIED]) expect(await storeRepeatedly(count, given)).toMatchObject(rows);
  },
);

test.each([
  ['text', ['', '\\N', 'a\tb\r\n\\.\n"c" 🙂', null, true, 1e21, NaN, ['a'], '\ud800'], ''],
  ['numeric(4, 1)', ['1.25', 3, 1e9, 'many'], ''],
  ['varchar(2)', ['ab', 'abc'], ''],
  ['jsonb', ['{"a": 1}', 'a'], ''],
  ['int[]', [[1, null], '{1}'], ''],
  ['int generated always as identity', [1], ''],
  [
    'text',
    ['a'],
    'alter table many enable row level security, force row level security; create policy open on many using (true)',
  ],
  [
    'text',
    ['a'],
    `create function skip() returns trigger language plpgsql as 'begin return null; end';
     create trigger skip before insert on many for each row execute function skip()`,
  ],
  // This comes last, because PostgreSQL never plans a statement again once a rule has reduced it to nothing.
  ['text', ['a'], 'create rule ignored as on insert to many do instead nothing'],
])('many rows are stored like a single one: %s, case %#', async (type, values, change) => {
  await pool.query(`drop table if exists many; create table many (message_id uuid, value ${type}); ${change}`);
  for (const value of values)
    expect(await storeRepeatedly(FEWEST_COPIED, value)).toEqual(await storeRepeatedly(1, value));
});

test('many rows are stored with COPY', async () => {
  await pool.query('drop table if exists many');
  await pool.query('create table many (message_id uuid, value text, statement text default current_query())');
  expect(await storeRepeatedly(FEWEST_COPIED, 'a\tb')).toEqual([{ message_id: ID, value: 'a\tb', share: 1 }]);
  expect((await pool.query('select distinct left(statement, 4) as how from many')).rows).toEqual([{ how: 'copy' }]);
});

test('a value that its column cannot hold is refused with the name of the column', async () => {
  await pool.query('create table notes (message_id uuid, details jsonb)');
  const kind = { name: 'note', table: 'notes', columns: ['details'] } as unknown as TableKind;
  await expect(store(stored(kind, {}, { details: { ratio: NaN } }))).rejects.toThrow(
    'column "details" cannot hold NaN',
  );
});

test.each([
  ['"pageUrl"', '"pageUrl"'],
  ['"pageUrl"', 'pageUrl'],
  ['pageUrl', 'pageUrl'],
  ['"a, ""b"""', '"a, ""b"""'],
  ['"user"', 'user'],
])('a column that was created as %s gets its values if the kind calls it %s', async (created, name) => {
  await pool.query(`drop table if exists visits; create table visits (message_id uuid, ${created} text, n int)`);
  const kind = { name: 'visit', table: 'visits', columns: [name, 'n'] } as unknown as TableKind;
  const visit = stored(kind, {}, { [name]: '/home', n: 1 });
  await store(visit);
  await store(...Array.from({ length: FEWEST_COPIED }, () => visit));
  await store(stored({ ...kind, key: [name] }, {}, { [name]: '/home', n: 2 }));
  const { rows } = await pool.query(`select ${created} as url, n, count(*)::int from visits group by 1, 2`);
  expect(rows).toEqual([{ url: '/home', n: 2, count: FEWEST_COPIED + 1 }]);
});

test.each(['', 'unique'])('of several rows with one key, the last one wins: %s', async (constraint) => {
  await pool.query(`drop table if exists stock; create table stock (sku numeric ${constraint}, n int)`);
  const kind = {
    name: 'stock',
    table: 'stock',
    columns: ['sku', 'n'],
    key: ['sku'],
    hasNoMessageId: true,
  } as unknown as TableKind;
  const level = (sku: unknown, turn: number) => ({ ...stored(kind, {}, { sku, n: turn }), turn });
  const read = async () => (await pool.query<object>('select sku::int, n from stock order by n')).rows;
  await store(level(1, 1), level('1.0', 3), level(1, 2), level(null, 4), level(null, 5));
  expect(await read()).toEqual([
    { sku: 1, n: 3 },
    { sku: null, n: 4 },
    { sku: null, n: 5 },
  ]);

  // Other consumers write the same new keys at the same time.
  await pool.query('truncate stock');
  for (let sku = 0; sku < 5; sku += 1) await Promise.all([1, 2, 3, 4].map(() => store(level(sku, sku))));
  expect(await read()).toEqual([0, 1, 2, 3, 4].map((sku) => ({ sku, n: sku })));
});

test('a copy without a list of columns writes those that each row has', async () => {
  await pool.query(`create table growing (id int primary key, a text, b text default 'unset')`);
  const kind = copyOf()('growing');
  await store(stored(kind, { id: '1' }, { a: 'old', b: 'kept' }));
  await store(
    deleted(kind, { id: '9' }),
    stored(kind, { id: '1' }, { a: 'new' }),
    stored(kind, { id: '2' }, { a: null, b: 'given' }),
    stored(kind, { id: '3' }, { a: 'only' }),
  );
  expect((await pool.query({ text: 'select * from growing order by id', rowMode: 'array' })).rows).toEqual([
    [1, 'new', 'kept'],
    [2, null, 'given'],
    [3, 'only', 'unset'],
  ]);
});
