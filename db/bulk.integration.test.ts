import fc from 'fast-check';
import { expect, test } from 'vitest';
import { openEndput } from '../test/harness/databases.ts';
import { bulkOf } from './bulk.ts';
import { rowsOf, withClient } from './pool.ts';
import { runTogether } from './together.ts';

const { pool } = await openEndput();
await pool.query(
  'create table things (place serial, id uuid, name text, bytes bytea, small int, large bigint, at timestamptz)',
);

const thing = fc.record(
  {
    id: fc.uuid(),
    name: fc.string({ unit: fc.constantFrom('a', '\\', '\n', '\x1f', 'é', '語', '🙂'), minLength: 1, size: 'medium' }),
    bytes: fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    small: fc.integer(),
    large: fc.maxSafeInteger(),
    at: fc.integer({ min: 0, max: Date.UTC(2200, 0) }),
  },
  { requiredKeys: [] },
);
type Thing = typeof thing extends fc.Arbitrary<infer Value> ? Value : never;
const THINGS = bulkOf<Thing>({
  id: ['uuid', ({ id }) => id],
  name: ['text', ({ name }) => name],
  bytes: ['bytea', ({ bytes }) => bytes],
  small: ['int4', ({ small }) => small],
  large: ['int8', ({ large }) => large],
  at: ['timestamptz', ({ at }) => at],
});

async function expectUnchanged(things: Thing[]) {
  const select = 'select id, name, bytes, small, large::float8, (extract(epoch from at) * 1000)::float8 as at';
  const expected = things.map((one) => ({
    id: null,
    name: null,
    bytes: null,
    small: null,
    large: null,
    at: null,
    ...one,
  }));
  expect(await rowsOf(pool, `${select} from ${THINGS.unnest()}`, THINGS.values(things))).toEqual(expected);
  await pool.query('delete from things');
  expect(await withClient(pool, (client) => runTogether(client, [THINGS.copy('things', things)]))).toEqual([
    things.length,
  ]);
  expect(await rowsOf(pool, `${select} from things order by place`)).toEqual(expected);
}

test('any values arrive unchanged, as parameters and with COPY', () =>
  fc.assert(fc.asyncProperty(fc.array(thing), expectUnchanged)));

test('rows of several megabytes arrive unchanged', () =>
  expectUnchanged([1, 2, 3].map((small) => ({ small, name: '語'.repeat(small * 300_000) }))));

test('a connection can be used again after a COPY that the server refused before reading its data', () =>
  withClient(pool, async (client) => {
    const things = [{ name: 'a'.repeat(1_000_000) }];
    await expect(runTogether(client, [THINGS.copy('missing', things)])).rejects.toThrow('"missing" does not exist');
    expect(await runTogether(client, [THINGS.copy('things', things)])).toEqual([1]);
  }));

test.each([
  { id: '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a5' },
  { id: '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a555' },
  { id: '0190a5b4-6a0e-4c3e-9d1f-2b7c3f1e4a5g' },
  { small: 2 ** 31 },
  { large: 2 ** 63 },
  { large: 0.5 },
  { at: NaN },
])('%o is refused instead of being changed', (invalid) => {
  expect(() => THINGS.values([invalid])).toThrow(RangeError);
});
